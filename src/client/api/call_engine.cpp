#include "client/api/call_engine.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "client/api/shared_engine.hpp"
#include "client/engine/quorum_status.hpp"
#include "client/link/keeper_pool.hpp"
#include "client/ops/blocking_engine.hpp"
#include "client/runtime/system_runtime.hpp"
#include "lock/lock_name.hpp"

namespace dexlock {

struct CallEngine::Own {
  SystemRuntime runtime;
  std::optional<KeeperPool> pool;
};

Result<CallEngine> CallEngine::open(const std::string& name, const Options& options) {
  if (const auto parsed = LockName::parse(name); !parsed) {
    return std::unexpected(parsed.error());
  }
  auto context = ClientContext::load_for(name);
  if (!context) {
    return std::unexpected(context.error());
  }
  return CallEngine(std::move(*context), name, options);
}

CallEngine::CallEngine(ClientContext context, std::string name, const Options& options)
    : name_(std::move(name)), remarks_(options.remarks) {
  if (const auto shared = options.needs_own_thread ? nullptr : SharedEngine::find(context);
      shared && !shared->in_callback()) {
    handle_ = shared;
    if (auto news = remarks_ != nullptr ? context.memory.members().news() : std::nullopt) {
      remarks_->warnings.push_back(std::move(*news));
    }
    return;
  }
  own_ = std::make_shared<Own>();
  EngineOptions own = blocking_call_options(options.forms_group, remarks_);
  if (options.keeper) {
    own.pool = &own_->pool.emplace(*options.keeper, context.paths.state_dir);
  }
  handle_ = std::make_shared<DrivenEngine>(own_->runtime, std::move(context), std::move(own));
}

CallEngine::~CallEngine() {
  if (!handle_) {
    return;
  }
  Cluster& cluster = engine().cluster();
  const auto add_notes = [&] {
    std::ranges::move(describe_servers(cluster, name_), std::back_inserter(remarks_->notes));
  };
  if (remarks_ != nullptr && own_) {
    add_notes();
  } else if (remarks_ != nullptr) {
    handle_->call(add_notes);
  }
  if (!own_ || !own_->pool) {
    return;
  }
  if (remarks_ != nullptr && !own_->pool->note().empty()) {
    remarks_->notes.push_back(own_->pool->note());
  }
  if (!engine().has_failed()) {
    cluster.forget_requests();
    own_->runtime.run_ready();  // The keeper must not get a connection with half a request on it.
    cluster.hand_back_connections();
  }
}

}  // namespace dexlock
