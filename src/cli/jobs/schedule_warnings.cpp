#include "cli/jobs/schedule_warnings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "base/quoted_text.hpp"

namespace dexlock {

std::vector<std::string> schedule_warnings(const Schedule& schedule, DueTime now) {
  std::vector<std::string> warnings;
  if (const char* const variable = std::getenv("CRON_TZ");
      variable != nullptr && *variable != '\0') {
    const auto zone = TimeZone::load(variable);
    if (!zone || !zone->has_offsets_of(schedule.zone(), now)) {
      warnings.push_back(fmt::format(
          "warning: CRON_TZ is {}, but --schedule uses the time zone {}, so runs can be skipped; "
          "start the expression with the scheduler's zone, as in 'CRON_TZ=Europe/Berlin 7 3 * * "
          "*', or remove the variable if your cron ignores it, as Debian's does",
          quoted_text(variable), schedule.zone().name()));
    }
  }
  if (const std::string range = backward_range_in(schedule.stored({}).expression); !range.empty()) {
    warnings.push_back(fmt::format(
        "warning: --schedule ignores the range {}, as Debian's cron does, because it runs "
        "backward; start each range with its lower end (write 6-7 for Saturday and Sunday)",
        quoted_text(range)));
  }
  return warnings;
}

std::optional<std::string> kubernetes_schedule_warning(const Schedule& schedule) {
  const std::string expression = schedule.stored({}).expression;
  if (!is_due_on_other_days_in_kubernetes(expression)) {
    return std::nullopt;
  }
  return fmt::format(
      "warning: Kubernetes and cron combine the two day fields of '{}' differently, and --schedule "
      "follows cron; in a CronJob, list the days without a *, as in 1-31/2",
      expression);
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
