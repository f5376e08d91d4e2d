#include "client/admin/sealed_cleanup.hpp"

#include <algorithm>
#include <chrono>
#include <optional>
#include <set>
#include <utility>
#include <variant>

#include "client/ops/membership_change.hpp"
#include "protocol/paxos/abandonment.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::seconds kCleanupLimit{10};
// A former member is often lost, so it gets only this long, plus the time that the members took.
constexpr std::chrono::milliseconds kFormerMemberGrace{250};

bool all_have_begun(const BlockingQueries& queries, const Group& group) {
  std::set<std::string> begun;
  for (std::size_t server = 0; server < queries.size(); ++server) {
    const auto& greeting = queries.server(server).greeting;
    if (greeting && greeting->identity.active && greeting->identity.proposed &&
        same_change(*greeting->identity.proposed, group)) {
      begun.insert(greeting->identity.incarnation);
    }
  }
  return std::ranges::includes(begun, group.members);
}

}  // namespace

std::vector<std::string> drop_sealed_records(BlockingQueries& queries, const Group& group) {
  std::vector<std::string> errors;
  if (group.epoch == Epoch{1} || !all_have_begun(queries, group)) {
    return errors;
  }
  for (std::size_t server = 0; server < queries.size(); ++server) {
    const auto& greeting = queries.server(server).greeting;
    if (!greeting || !greeting->identity.proposed || greeting->identity.proposed->id != group.id) {
      continue;
    }
    const Where where{group.id, greeting->identity.incarnation, group.epoch};
    queries.ask(server, PruneRequest{where, DropSealed{}}, [&errors](const Told& reply) {
      if (const auto* fault = std::get_if<Fault>(&reply)) {
        errors.push_back(fault->text);
      }
    });
  }
  queries.settle();
  return errors;
}

void drop_sealed_records(Runtime& runtime, Config config, const Group& group) {
  auto servers = servers_around(group, config.servers);
  if (!servers) {
    return;
  }
  config.servers = std::move(*servers);
  BlockingQueries queries(runtime, std::move(config), std::nullopt,
                          {.answer = kCleanupLimit, .connect = kCleanupLimit});
  const SteadyTime start = queries.steady_now();
  queries.start_connecting(false);
  const auto all_connected = queries.all_connected(false);
  queries.run_until([&] { return all_have_begun(queries, group) || all_connected(); });
  const SteadyTime end = queries.steady_now() + kFormerMemberGrace + (queries.steady_now() - start);
  queries.run_until([&] { return all_connected() || queries.has_reached(end); });
  drop_sealed_records(queries, group);
}

}  // namespace dexlock
