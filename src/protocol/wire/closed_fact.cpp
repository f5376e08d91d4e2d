#include "protocol/wire/closed_fact.hpp"

#include "base/escape.hpp"
#include "protocol/wire/closed_store.hpp"
#include "protocol/wire/self_report.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kClosedField = "closed=";

}  // namespace

void add_closed_fact(ServerFacts& facts, std::string_view where_to) {
  if (!where_to.empty()) {
    facts.later.push_back(std::string(kClosedField) + escape_text(where_to));
  }
}

std::optional<std::string> closed_fact_of(const ServerFacts& facts) {
  for (const std::string_view field : facts.later) {
    if (field.starts_with(kClosedField)) {
      return unescape_text(field.substr(kClosedField.size())).value_or("elsewhere");
    }
  }
  // A server of version 0.3.0 mentions it only at the end of its warning.
  const std::string warning = self_report_of(facts).value_or(SelfReport()).warning;
  const auto at = warning.find(kRefusesNewNames);
  return at == std::string::npos ? std::nullopt
                                 : std::optional(warning.substr(at + kRefusesNewNames.size()));
}

}  // namespace dexlock
