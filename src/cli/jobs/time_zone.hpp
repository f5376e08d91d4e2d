// A zone from the system's time zone database. Abseil reads the database.
//
// Threads: any. load() and host_zone_name() read files.
#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "dexlock/error.hpp"

namespace dexlock {

class TimeZone {
 public:
  // The moments at which a clock shows one local time. They differ only around a clock change.
  struct Moments {
    std::chrono::sys_seconds first;
    std::chrono::sys_seconds second;
    bool is_skipped = false;  // The clock jumped over that time. Both are the moment of the jump.
  };

  // Accepts a name such as Europe/Berlin. Fails with bad_argument. UTC needs no database.
  [[nodiscard]] static Result<TimeZone> load(const std::string& name);

  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] std::chrono::seconds offset_at(std::chrono::sys_seconds moment) const;
  [[nodiscard]] std::string abbreviation_at(std::chrono::sys_seconds moment) const;
  [[nodiscard]] Moments moments_of(std::chrono::local_seconds local) const;

 private:
  struct Rules;

  TimeZone(std::string name, std::shared_ptr<const Rules> rules);

  std::string name_;
  std::shared_ptr<const Rules> rules_;
};

// Returns a name for this host's zone that other hosts can load too. It comes from TZ, or else from
// the file `localtime` in the directory `etc`. Fails with bad_argument.
[[nodiscard]] Result<std::string> host_zone_name(const std::string& etc = "/etc");

}  // namespace dexlock
