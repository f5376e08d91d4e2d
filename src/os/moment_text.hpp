// Moments of the wall clock, for people.
//
// Threads: any.
#pragma once

#include <chrono>
#include <optional>
#include <set>
#include <string>

namespace dexlock {

// Returns "2026-12-20 22:15:03 CET" in this machine's time zone, or "-" if it is out of range.
[[nodiscard]] std::string moment_text(std::chrono::milliseconds since_1970);

// Formats the times of a table. Scripts read its columns by position, so the cells have no time
// zone, and the zone follows the last heading instead.
class TableTimes {
 public:
  // Returns "2026-12-20 22:15:03", or "-" if there is no time.
  [[nodiscard]] std::string cell(std::optional<std::chrono::milliseconds> since_1970);

  // Appends a note such as "(times in CET)" to the first line, if any cell had a time.
  [[nodiscard]] std::string with_zone(std::string table) const;

 private:
  std::set<std::string> zones_;  // There are two if the table spans a daylight saving change.
};

}  // namespace dexlock
