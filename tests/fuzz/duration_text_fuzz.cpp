// Durations: within the limits whatever was written, zero only for zero.
#include "fuzz/fuzz.hpp"
#include "os/duration_text.hpp"

void dexlock::fuzz::consume(std::string_view text) {
  const DurationLimits limits{std::chrono::milliseconds(0), kDurationMax};
  const auto value = parse_duration(text, limits, "TIMEOUT");
  const auto idle = parse_idle_time(text, {}, "--idle");
  if (idle) {
    INVARIANT(idle->count() >= 0 && *idle <= std::chrono::days(3650));
    INVARIANT(parse_idle_time(duration_text(*idle), {}, "") == *idle);
  }
  if (!value) {
    INVARIANT(value.error().code == Errc::bad_argument);
    INVARIANT(is_one_line(value.error().text));
    return;
  }
  INVARIANT(*value >= limits.min && *value <= limits.max);
  INVARIANT((value->count() == 0) == (text.find_first_of("123456789") == std::string_view::npos));
  INVARIANT(parse_duration(std::to_string(value->count()) + "ms", limits, "") == *value);
  INVARIANT(is_one_line(duration_text(*value)));
  INVARIANT(parse_duration(duration_text(*value), limits, "") == *value);
  INVARIANT(idle == std::chrono::ceil<std::chrono::seconds>(*value));
}
