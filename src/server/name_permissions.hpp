// Who may use which locks: a file with one line for each certificate, read as
// os/config_file.hpp says.
//
//   web1             web/  deploy         locks whose names begin with web/ or deploy
//   "Backup Host 1"  *                    all locks
//
// The first word is the common name in a client's certificate. Who is not named may use none.
//
// Threads: plain values.
#pragma once

#include <filesystem>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "dexlock/error.hpp"

namespace dexlock {

class NamePermissions {
 public:
  // bad_config: with the line.
  static Result<NamePermissions> read(const std::filesystem::path& file);
  static Result<NamePermissions> parse(std::string_view bytes,
                                       const std::filesystem::path& file = "permissions");

  [[nodiscard]] bool may_use(const std::string& client, std::string_view lock) const;
  [[nodiscard]] bool may_use_any(const std::string& client) const {
    return prefixes_.contains(client);
  }
  // May use all of them, and so see their names.
  [[nodiscard]] bool may_list(const std::string& client) const;
  // Returns true if `other` gives this client the same prefixes.
  [[nodiscard]] bool same_for(const std::string& client, const NamePermissions& other) const;

 private:
  std::map<std::string, std::vector<std::string>> prefixes_;
};

}  // namespace dexlock
