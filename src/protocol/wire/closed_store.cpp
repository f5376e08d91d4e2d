#include "protocol/wire/closed_store.hpp"

#include "base/escape.hpp"
#include "protocol/record/later_fields.hpp"
#include "protocol/wire/self_report.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kClosedField = "closed=";
// Released servers send this text and released clients search for it, so it must not change.
constexpr std::string_view kRefusesNewNames =
    "refuses new lock names because its locks are migrating ";

}  // namespace

std::string closed_store_text(std::string_view where_to) {
  return std::string(kRefusesNewNames) + std::string(where_to);
}

bool mentions_closed_store(std::string_view message) { return message.contains(kRefusesNewNames); }

void add_closed_fact(ServerFacts& facts, std::string_view where_to) {
  if (!where_to.empty()) {
    facts.later.push_back(std::string(kClosedField) + escape_text(where_to));
  }
}

std::optional<std::string> closed_fact_of(const ServerFacts& facts) {
  if (const auto note = later_value(facts.later, kClosedField)) {
    return unescape_text(*note).value_or("elsewhere");
  }
  // A server of version 0.3.0 mentions it only at the end of its warning.
  const std::string warning = self_report_of(facts).value_or(SelfReport()).warning;
  const auto at = warning.find(kRefusesNewNames);
  return at == std::string::npos ? std::nullopt
                                 : std::optional(warning.substr(at + kRefusesNewNames.size()));
}

}  // namespace dexlock
