#include "failover/control_change.hpp"

#include <chrono>
#include <memory>

#include "base/try.hpp"
#include "client/api/async_calls.hpp"
#include "client/api/server_condition.hpp"
#include "dexlock/client.hpp"
#include "dexlock/lease.hpp"
#include "dexlock/value.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kUsualChangeTime{10'000};  // This applies to each step.

// A quick failure of the measurement may be a brief outage, which the acquisition waits out.
Result<std::unique_ptr<Lease>> lock_for_change(const std::string& name,
                                               const std::string& command) {
  TRY_ASSIGN(const Client connections, Client::connect());
  const auto began = std::chrono::steady_clock::now();
  if (const auto measured = measure_servers(name);
      !measured && std::chrono::steady_clock::now() - began >= kUsualChangeTime) {
    return std::unexpected(measured.error());
  }
  ignore_turns_on_plain_servers();
  return Lease::acquire({.name = name,
                         .timeout = timeout_for_servers(kControlTimeout),
                         .command = command,
                         .wait = limit_for_servers(kUsualChangeTime)});
}

Result<void> store_and_release(Lease& lease, const std::string& text) {
  auto stored = lease.set_value(text, limit_for_servers(kUsualChangeTime));
  static_cast<void>(lease.release(limit_for_servers(kUsualChangeTime)));
  return stored;
}

}  // namespace

Result<ControlRecord> change_control(const std::string& package,
                                     const std::function<void(ControlRecord&)>& change) {
  TRY_ASSIGN(const auto lease, lock_for_change(control_of(package), "failover " + package));
  TRY_ASSIGN(const auto stored,
             read_value(control_of(package), limit_for_servers(kUsualChangeTime)));
  ControlRecord record;
  if (stored) {
    record = parse_control(stored->text).value_or(ControlRecord{});
  }
  change(record);
  TRY(store_and_release(*lease, text_of(record)));
  return record;
}

Result<void> clear_stored_value(const std::string& name) {
  TRY_ASSIGN(const auto lease, lock_for_change(name, "failover forget"));
  return store_and_release(*lease, "");
}

}  // namespace dexlock
