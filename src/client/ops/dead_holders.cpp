#include "client/ops/dead_holders.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "client/ops/lock_editor.hpp"

namespace dexlock {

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
  const auto on_outcome = [this, client](const Result<AmendOutcome>& outcome) {
    if (outcome && std::holds_alternative<Amended>(*outcome)) {
      // Its other locks may have the same control group.
      engine_.with_files([state = engine_.context().paths.state(), client] {
        state.host().unmark_holder(state.path(), client);
        return Runtime::Task();
      });
    }
    release_.reset();
    released_();
  };
  release_ = start_amend(engine_, name_, ReleaseDead{client, token}, on_outcome);
}

}  // namespace dexlock
