#include "client/api/call_engine.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/try.hpp"
#include "client/api/admission.hpp"
#include "client/api/client_state.hpp"
#include "client/backends/keeper_access.hpp"
#include "client/engine/quorum_status.hpp"
#include "client/ops/blocking_engine.hpp"
#include "client/runtime/system_runtime.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {

struct CallEngine::Resources {
  SystemRuntime runtime;
  std::optional<KeeperAccess> keeper;
};

Result<ClientContext> context_for_lock(const std::string& name, const Client& client) {
  TRY(LockName::parse(name));
  TRY_ASSIGN(const auto fixed, ClientState::settings_of(client));
  TRY_ASSIGN(auto context, fixed ? Result<ClientContext>(fixed->client) : ClientContext::load());
  warn_of_ignored_configs(context);
  return context;
}

Result<CallEngine> CallEngine::open(const std::string& name, const Options& options,
                                    const Client& client) {
  TRY_ASSIGN(auto context, context_for_lock(name, client));
  return CallEngine(std::move(context), name, options);
}

CallEngine::CallEngine(ClientContext context, std::string name, const Options& options)
    : name_(std::move(name)), remarks_(options.remarks), own_(std::make_shared<Resources>()) {
  EngineOptions blocking = blocking_call_options(options.forms_group, remarks_);
  if (options.keeper) {
    blocking.keeper = &own_->keeper.emplace(*options.keeper);
  }
  handle_ = std::make_unique<DrivenEngine>(own_->runtime, std::move(context), std::move(blocking));
}

Result<AmendOutcome> CallEngine::amend(const Amendment& amendment) {
  return run<AmendOutcome>(
      [&](Engine& on, auto done) { return start_amend(on, name_, amendment, std::move(done)); });
}

CallEngine::~CallEngine() {
  if (!handle_) {
    return;
  }
  Cluster& cluster = engine().cluster();
  if (remarks_ != nullptr) {
    std::ranges::move(describe_servers(cluster, name_), std::back_inserter(remarks_->notes));
  }
  if (!own_->keeper) {
    return;
  }
  if (remarks_ != nullptr && !own_->keeper->note.empty()) {
    remarks_->notes.push_back(own_->keeper->note);
  }
  cluster.hand_back_connections();
}

}  // namespace dexlock
