// Reads a plain-file store's reply to a request for its sealed records. A lock whose files are
// missing, malformed or fail their checksum is returned as damaged, and affects no other lock.
//
// Threads: one.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "client/engine/link.hpp"

namespace dexlock {

// A very long lock name is stored only inside its record. If that record is damaged, the lock is
// returned under this prefix followed by its file name. No lock name starts with a slash.
inline constexpr std::string_view kUnnamedLockPrefix = "/";

class SealedFilesReader {
 public:
  // Only locks whose names sort after `after` are returned.
  SealedFilesReader(std::string server, std::string after)
      : server_(std::move(server)), after_(std::move(after)) {}

  // Takes one line without its request number. Returns the outcome after the last line.
  [[nodiscard]] std::optional<Told> on_result(std::string_view result);

 private:
  void add_content(std::string_view line);
  [[nodiscard]] SealedRecords finish();

  std::string server_;
  std::string after_;
  std::size_t announced_ = 0;
  std::map<std::string, std::string> unread_;  // Maps a lock's file name to its content ID.
  SealedRecords sealed_;
};

}  // namespace dexlock
