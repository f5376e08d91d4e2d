// The five time fields of a crontab line, with the syntax and the meaning that Debian's cron gives
// them. The two additions of Kubernetes, ? and 0/15, are rewritten into that syntax.
//
// Threads: pure functions.
#pragma once

#include <bitset>
#include <chrono>
#include <string>
#include <string_view>

#include "dexlock/error.hpp"

namespace dexlock {

struct CronExpression {
  using Values = std::bitset<64>;

  Values minutes;
  Values hours;
  Values days;
  Values months;
  Values weekdays;  // Sunday is 0.
  // If neither day field starts with *, it is enough that one of them matches.
  bool either_day_matches = false;
  // If the minute or the hour starts with *, the job ignores daylight saving changes.
  bool follows_clock = false;

  friend bool operator==(const CronExpression&, const CronExpression&) = default;

  [[nodiscard]] bool matches(std::chrono::local_days day) const;
};

// Parses five fields, or a name such as @daily. Fails with bad_argument and the cause.
[[nodiscard]] Result<CronExpression> parse_cron_expression(std::string_view text);

// Rewrites ? and N/STEP with the meaning that Kubernetes gives them, so that every version can read
// the stored expression. Anything else stays as it is.
[[nodiscard]] std::string in_cron_syntax(std::string_view text);

// These two take a valid expression. The first returns an empty string if there is no such range.
[[nodiscard]] std::string backward_range_in(std::string_view text);
[[nodiscard]] bool is_due_on_other_days_in_kubernetes(std::string_view text);

}  // namespace dexlock
