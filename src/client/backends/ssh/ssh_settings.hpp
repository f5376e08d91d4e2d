// The settings that ssh would use for a command, as `ssh -G` prints them.
//
// Threads: the event loop's.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "net/line_process.hpp"

namespace dexlock {

class SshSettings {
 public:
  // Runs `ssh -G` for the result of ssh_argv(). If ssh fails, `done` gets empty settings. If it
  // cannot be started, the result is null and `done` is not called.
  [[nodiscard]] static std::unique_ptr<LineProcess> query(
      boost::asio::io_context& loop, std::vector<std::string> command, const ProcessPlace& place,
      std::function<void(const SshSettings&)> done);

  void add_line(std::string_view line);

  // Returns the first value of a setting, or an empty string.
  [[nodiscard]] std::string value(const std::string& name) const;
  // Returns all settings, one on each line.
  [[nodiscard]] std::string text() const;
  [[nodiscard]] bool has_proxy() const;
  // Returns true if a setting depends on the working directory or on a variable.
  [[nodiscard]] bool depends_on_caller() const;
  // Returns the name under which ssh looks up the server's host key.
  [[nodiscard]] std::string host_key_alias() const;
  // Returns true if `other`, which has an address as its host name, logs in exactly as these do.
  [[nodiscard]] bool differs_only_in_address(const SshSettings& other) const;

 private:
  std::multimap<std::string, std::string> values_;
};

}  // namespace dexlock
