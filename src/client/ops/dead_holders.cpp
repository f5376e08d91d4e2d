#include "client/ops/dead_holders.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace dexlock {
namespace {

LockDriverOptions apart(Runtime& runtime, std::string name, std::optional<SeenLock> seen) {
  return {.name = std::move(name),
          .claim = {.client = runtime.new_client_id()},
          .terms = {.lease = std::chrono::milliseconds(100)},
          .fences = true,  // whom the dead one had to fence is still to be found
          .seen = std::move(seen)};
}

}  // namespace

DeadHolders::DeadHolders(Engine& engine, std::string name, std::function<void()> released)
    : engine_(engine), name_(std::move(name)), released_(std::move(released)) {}

void DeadHolders::look(const Record& record, std::function<void()> none) {
  if (looking_ || release_) {
    return;
  }
  std::vector<std::pair<ClientId, FencingToken>> holders;
  for (const Holder& holder : record.holders) {
    if (holder.token > tried_) {
      holders.emplace_back(holder.client, holder.token);
    }
  }
  if (holders.empty()) {
    none();
    return;
  }
  looking_ = true;
  auto settled = alive_.only([this, none = std::move(none)](const auto& found) {
    looking_ = false;
    if (found) {
      release(found->first, found->second);
    } else {
      none();
    }
  });
  engine_.with_files([settled, state = engine_.context().paths.state(),
                      holders = std::move(holders)]() -> Runtime::Task {
    const auto dead = std::ranges::find_if(holders, [&](const auto& holder) {
      return state.host().is_holder_dead(state.path(), holder.first);
    });
    const auto found = dead == holders.end() ? std::nullopt : std::optional(*dead);
    return [settled, found]() mutable { settled(found); };
  });
}

void DeadHolders::release(const ClientId& client, FencingToken token) {
  tried_ = token;  // once
  release_ = std::make_unique<DeadRelease>(
      engine_.cluster(), name_, std::nullopt, alive_.only([this, client](bool gone) {
        if (gone) {  // its other locks may have the same control group
          engine_.with_files([state = engine_.context().paths.state(), client] {
            state.host().unmark_holder(state.path(), client);
            return Runtime::Task();
          });
        }
        release_.reset();
        released_();
      }));
  release_->release_dead(client, token);
}

DeadRelease::DeadRelease(Cluster& cluster, std::string name, std::optional<SeenLock> seen,
                         Done done)
    : driver_(
          cluster, apart(cluster.runtime(), std::move(name), std::move(seen)),
          {.on_event = [&runtime = cluster.runtime(), done = std::move(done)](const Event& event) {
            const bool gone = std::holds_alternative<Amended>(event);
            const bool ends = std::holds_alternative<NotAmended>(event) ||
                              std::holds_alternative<NoQuorum>(event) ||
                              std::holds_alternative<AlarmRaised>(event);
            if (gone || ends) {
              runtime.post([done, gone] { done(gone); });
            }
          }}) {}

void DeadRelease::release_dead(ClientId client, FencingToken token) {
  driver_.amend(ReleaseDead{std::move(client), token});
}

}  // namespace dexlock
