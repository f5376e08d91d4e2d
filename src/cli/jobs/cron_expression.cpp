#include "cli/jobs/cron_expression.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <string>
#include <utility>

#include "base/fields.hpp"
#include "base/quoted_text.hpp"
#include "base/text.hpp"
#include "base/try.hpp"

namespace dexlock {
namespace {

struct CronField {
  std::string_view title;
  unsigned first;
  unsigned last;
  std::string_view names{};  // Each name has three letters and a space.
};

constexpr std::array<CronField, 5> kCronFields{{
    {"minute", 0, 59},
    {"hour", 0, 23},
    {"day of the month", 1, 31},
    {"month", 1, 12, "jan feb mar apr may jun jul aug sep oct nov dec "},
    {"day of the week", 0, 7, "sun mon tue wed thu fri sat "},
}};

constexpr std::array<std::pair<std::string_view, std::string_view>, 7> kCronAliases{{
    {"@yearly", "0 0 1 1 *"},
    {"@annually", "0 0 1 1 *"},
    {"@monthly", "0 0 1 * *"},
    {"@weekly", "0 0 * * 0"},
    {"@daily", "0 0 * * *"},
    {"@midnight", "0 0 * * *"},
    {"@hourly", "0 * * * *"},
}};

std::optional<unsigned> cron_number(std::string_view text) {
  unsigned number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(number)
                                                                  : std::nullopt;
}

Result<unsigned> cron_value(const CronField& field, std::string_view text) {
  constexpr std::size_t kNameBytes = 4;
  const std::string name = ascii_lowercase(text) + ' ';
  if (const auto at = field.names.find(name); name.size() == kNameBytes && at % kNameBytes == 0) {
    return field.first + static_cast<unsigned>(at / kNameBytes);
  }
  if (const auto number = cron_number(text);
      number && *number >= field.first && *number <= field.last) {
    return *number;
  }
  return fail(Errc::bad_argument,
              fmt::format("the {} {} is not a number from {} to {}{}{}", field.title,
                          quoted_text(text), field.first, field.last,
                          field.names.empty() ? "" : " or a three-letter name such as ",
                          field.names.substr(0, kNameBytes - 1)));
}

// As in cron, a range that runs backward is empty.
Result<CronExpression::Values> cron_range(const CronField& field, std::string_view text) {
  const std::size_t slash = text.find('/');
  const std::string_view range = text.substr(0, slash);
  const auto step = slash == std::string_view::npos ? 1U : cron_number(text.substr(slash + 1));
  if (!step || *step == 0) {
    return fail(Errc::bad_argument, fmt::format("the step in the {} {} is not a positive number",
                                                field.title, quoted_text(text)));
  }
  unsigned first = field.first;
  unsigned last = field.last;
  if (range != "*") {
    const std::size_t dash = range.find('-');
    TRY_ASSIGN(first, cron_value(field, range.substr(0, dash)));
    last = first;
    if (dash != std::string_view::npos) {
      TRY_ASSIGN(last, cron_value(field, range.substr(dash + 1)));
    } else if (slash != std::string_view::npos) {
      return fail(Errc::bad_argument,
                  fmt::format("the step in the {} {} needs a range, such as {}-{}/{}", field.title,
                              quoted_text(text), first, field.last, *step));
    }
  }
  CronExpression::Values values;
  for (std::uint64_t value = first; value <= last; value += *step) {
    values.set(value);
  }
  return values;
}

Result<CronExpression::Values> cron_list(const CronField& field, std::string_view text) {
  CronExpression::Values values;
  const auto ranges = split_fields(text, ',', SIZE_MAX);
  for (const std::string_view range : *ranges) {
    TRY_ASSIGN(const auto more, cron_range(field, range));
    values |= more;
  }
  return values;
}

Result<std::string_view> expand_cron_alias(std::string_view text) {
  if (!text.starts_with('@')) {
    return text;
  }
  for (const auto& [alias, fields] : kCronAliases) {
    if (alias == text) {
      return fields;
    }
  }
  return fail(Errc::bad_argument,
              text == "@reboot"
                  ? "@reboot has no due times; use run without --schedule"
                  : quoted_text(text) +
                        " is not one of @hourly, @daily, @midnight, @weekly, @monthly, @yearly "
                        "and @annually");
}

constexpr std::size_t kDayOfMonthField = 2;
constexpr std::size_t kDayOfWeekField = 4;

std::string range_in_cron_syntax(std::size_t index, std::string_view text) {
  const CronField& field = kCronFields.at(index);
  const std::size_t slash = std::min(text.find('/'), text.size());
  const std::string_view range = text.substr(0, slash);
  const std::string_view step = text.substr(slash);
  if (range == "?" && (step.empty() || step == "/1")) {
    return "*";
  }
  const auto first = range == "?" ? field.first : cron_value(field, range);
  if (step.empty() || !first) {
    return std::string(text);
  }
  // A * would change how the two day fields combine. Kubernetes has no weekday 7.
  const unsigned last = index == kDayOfWeekField ? std::max(field.last - 1, *first) : field.last;
  return *first == field.first && index < kDayOfMonthField
             ? fmt::format("*{}", step)
             : fmt::format("{}-{}{}", *first, last, step);
}

}  // namespace

std::string in_cron_syntax(std::string_view text) {
  const auto fields = split_words(text, " ");
  if (fields.size() != kCronFields.size()) {
    return std::string(text);
  }
  std::string result;
  for (std::size_t at = 0; at < fields.size(); ++at) {
    const char* separator = at == 0 ? "" : " ";
    const auto ranges = split_fields(fields[at], ',', SIZE_MAX);
    for (const std::string_view range : *ranges) {
      result += std::exchange(separator, ",") + range_in_cron_syntax(at, range);
    }
  }
  return result;
}

std::string backward_range_in(std::string_view text) {
  const auto fields = split_words(text, " ");
  for (std::size_t at = 0; at < fields.size() && fields.size() == kCronFields.size(); ++at) {
    for (const std::string_view range : split_words(fields[at], ",")) {
      if (const auto values = cron_range(kCronFields.at(at), range); values && values->none()) {
        return std::string(range);
      }
    }
  }
  return "";
}

// Kubernetes requires both day fields to match only if one of them lists * without a step. Cron
// does so if one of them starts with *.
bool is_due_on_other_days_in_kubernetes(std::string_view text) {
  const auto cron = parse_cron_expression(text);
  const auto fields = split_words(text, " ");
  if (!cron || fields.size() != kCronFields.size()) {
    return false;
  }
  const auto lists_star = [&](std::size_t at) {
    return std::ranges::any_of(split_words(fields[at], ","), [](std::string_view range) {
      return range == "*" || range == "*/1";
    });
  };
  const bool either_day_matches = !lists_star(kDayOfMonthField) && !lists_star(kDayOfWeekField);
  const bool is_every_day = cron->days.count() == kCronFields[kDayOfMonthField].last &&
                            cron->weekdays.count() == kCronFields[kDayOfWeekField].last;
  return either_day_matches != cron->either_day_matches && !is_every_day;
}

bool CronExpression::matches(std::chrono::local_days day) const {
  const std::chrono::year_month_day date(day);
  const bool by_date = days[static_cast<unsigned>(date.day())];
  const bool by_weekday = weekdays[std::chrono::weekday(day).c_encoding()];
  return months[static_cast<unsigned>(date.month())] &&
         (either_day_matches ? by_date || by_weekday : by_date && by_weekday);
}

Result<CronExpression> parse_cron_expression(std::string_view text) {
  TRY_ASSIGN(text, expand_cron_alias(text));
  const auto fields = split_words(text, " ");
  if (fields.size() != kCronFields.size()) {
    return fail(Errc::bad_argument,
                fmt::format("it needs five fields (minute, hour, day of the month, month and day "
                            "of the week) in one quoted argument, but has {}",
                            fields.size()));
  }
  std::array<CronExpression::Values, kCronFields.size()> values;
  for (std::size_t at = 0; at < fields.size(); ++at) {
    TRY_ASSIGN(values[at], cron_list(kCronFields[at], fields[at]));
  }
  const auto is_wild = [&](std::size_t at) { return fields[at].starts_with('*'); };
  CronExpression cron{.minutes = values[0],
                      .hours = values[1],
                      .days = values[2],
                      .months = values[3],
                      .weekdays = values[4],
                      .either_day_matches = !is_wild(2) && !is_wild(4),
                      .follows_clock = is_wild(0) || is_wild(1)};
  constexpr std::size_t kOtherSunday = 7;
  cron.weekdays[0] = cron.weekdays[0] || cron.weekdays[kOtherSunday];
  cron.weekdays.reset(kOtherSunday);
  return cron;
}

}  // namespace dexlock
