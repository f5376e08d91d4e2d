#include "cli/jobs/schedule_warnings.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "base/quoted_text.hpp"

namespace dexlock {

std::optional<std::string> backward_range_warning(const Schedule& schedule) {
  const std::string range = backward_range_in(schedule.stored({}).expression);
  if (range.empty()) {
    return std::nullopt;
  }
  return fmt::format(
      "warning: --schedule ignores the range {}, as Debian's cron does, because it runs "
      "backward; start each range with its lower end (write 6-7 for Saturday and Sunday)",
      quoted_text(range));
}

std::optional<std::string> unquoted_schedule_error(std::span<const std::string> words) {
  constexpr std::ptrdiff_t kFieldsOfCron = 5;
  const auto end = std::ranges::find(words, "--");
  const auto option = std::find(words.begin(), end, "--schedule");
  if (end - option <= kFieldsOfCron || option[1].find_first_of("@ \t\n") != std::string::npos) {
    return std::nullopt;
  }
  return "--schedule needs the whole cron expression as one argument; put it in quotes, as in "
         "--schedule '7 3 * * *'";
}

}  // namespace dexlock
