// Client::inspect() and its asynchronous forms.
#include <utility>

#include "base/try.hpp"
#include "client/api/async_calls.hpp"
#include "client/api/lock_inspection.hpp"
#include "client/api/shared_source.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {
namespace {

Result<LeaseSource> source_for_inspection(const std::string& name, const Client& client) {
  TRY(LockName::parse(name));
  return shared_source(client, EngineUse::inspection);
}

void inspect_on(const LeaseSource& source, const std::string& name, TimeLimit limit,
                Completion<LockInfo> done) {
  start_detached<LockInfo>(
      source.engine,
      [name, limit](Engine& engine, Completion<LockInfo> finished) {
        return start_inspection(engine, name, limit, std::move(finished));
      },
      std::move(done));
}

}  // namespace

Result<LockInfo> Client::inspect(const std::string& name, std::chrono::milliseconds limit) const {
  TRY_ASSIGN(const auto source, source_for_inspection(name, *this));
  return wait_outside_callback<LockInfo>(
      *source.engine, [&](auto done) { inspect_on(source, name, limit, std::move(done)); });
}

void Client::async_inspect(const std::string& name, Executor executor, Done<LockInfo> done,
                           std::chrono::milliseconds limit) const {
  dexlock::async_inspect(name, limit, std::move(executor), std::move(done), *this);
}

void async_inspect(const std::string& name, TimeLimit limit, Executor executor,
                   std::function<void(Result<LockInfo>)> done, const Client& client) {
  auto report = through<LockInfo>(std::move(executor), std::move(done));
  if (const auto source = source_for_inspection(name, client)) {
    inspect_on(*source, name, limit, std::move(report));
  } else {
    report(std::unexpected(source.error()));
  }
}

}  // namespace dexlock
