#include "client/admin/round_limit_check.hpp"

#include <fmt/format.h>

#include <memory>
#include <variant>

namespace dexlock {
namespace {

// A server that can parse this prepare answers `low`, because the ballot is of another epoch.
bool refuses_large_rounds(BlockingQueries& queries, std::size_t server, const std::string& name) {
  const auto epoch = static_cast<std::uint32_t>(queries.place(server).epoch.value + 1);
  const auto refuses = std::make_shared<bool>(false);
  queries.request(server, name, Prepare{.ballot = {.epoch = epoch, .round = kReleasedRoundMax + 1}},
                  [refuses](const Reply& reply) {
                    const auto* fault = std::get_if<Fault>(&reply);
                    *refuses = fault != nullptr && fault->kind == FaultKind::refused;
                  });
  queries.settle();
  return *refuses;
}

}  // namespace

void RoundLimitCheck::add(const std::string& name, const std::vector<ShownState>& shown) {
  for (const ShownState& one : shown) {
    if (one.state.promised.round > round_) {
      round_ = one.state.promised.round;
      busiest_ = name;
    }
  }
}

std::optional<Diagnosis> RoundLimitCheck::examine(BlockingQueries& queries,
                                                  std::size_t server) const {
  if (round_ <= kReleasedRoundMax / 2 || !queries.voter(server) ||
      !refuses_large_rounds(queries, server, busiest_)) {
    return std::nullopt;
  }
  if (round_ >= kReleasedRoundMax) {
    return Diagnosis{.grade = Grade::fail,
                     .check = "locks",
                     .text = "this server can no longer grant " + busiest_ +
                             ", because that lock has used up the round numbers that servers "
                             "before version 0.6.0 can store",
                     .remedy = "upgrade dex-lock on this server"};
  }
  return Diagnosis{
      .grade = Grade::warn,
      .check = "locks",
      .text = fmt::format("{} has used {}% of the round numbers that servers before version 0.6.0 "
                          "can store, and this server will stop granting it at 100%",
                          busiest_, round_ * 100 / kReleasedRoundMax),
      .remedy =
          "upgrade this server and all clients, or run dex-lock reconfigure with the list "
          "unchanged to reset the numbers"};
}

}  // namespace dexlock
