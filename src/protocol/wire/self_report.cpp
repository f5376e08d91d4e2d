#include "protocol/wire/self_report.hpp"

#include <cstddef>
#include <string_view>

#include "base/escape.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kProblemField = "problem=";
constexpr std::string_view kWarningField = "warning=";
constexpr std::string_view kDeniedField = "denied=";
constexpr std::size_t kDenialBytesMax = 300;
constexpr std::size_t kReportBytesMax = 2000;  // Both texts must fit into one line when escaped.

std::optional<std::string> reported_text(const ServerFacts& facts, std::string_view key) {
  for (const std::string_view field : facts.later) {
    if (field.starts_with(key)) {
      const std::string_view text = field.substr(key.size());
      return text == "-" ? std::string() : unescape_text(text).value_or(std::string(text));
    }
  }
  return std::nullopt;
}

}  // namespace

void add_self_report(ServerFacts& facts, const SelfReport& report) {
  const auto add = [&facts](std::string_view key, std::string_view text) {
    facts.later.push_back(std::string(key) + escape_text(text.substr(0, kReportBytesMax)));
  };
  add(kProblemField, report.problem.empty() ? "-" : std::string_view(report.problem));
  if (!report.warning.empty()) {
    add(kWarningField, report.warning);
  }
}

std::optional<SelfReport> self_report_of(const ServerFacts& facts) {
  const auto problem = reported_text(facts, kProblemField);
  if (!problem) {
    return std::nullopt;
  }
  return SelfReport{*problem, reported_text(facts, kWarningField).value_or("")};
}

std::string denial_field(std::string_view why) {
  return std::string(kDeniedField) + escape_text(why.substr(0, kDenialBytesMax));
}

std::optional<std::string> denial_of(const ServerFacts& facts) {
  return reported_text(facts, kDeniedField);
}

}  // namespace dexlock
