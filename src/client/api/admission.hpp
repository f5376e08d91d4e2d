// Refuses new requests while an ignored configuration directory may select other locks. Renewals,
// releases and repairs are never refused for this reason.
//
// Threads: any. If the files cannot decide, a call waits a few seconds for the servers.
#pragma once

#include <functional>

#include "client/config/client_context.hpp"
#include "client/host/owner_state.hpp"
#include "dexlock/examination.hpp"

namespace dexlock {

// Succeeds if each ignored directory leads to the same group as the one in use.
[[nodiscard]] Result<void> admit_request(const ClientContext& context);
// Works like admit_request(), but always lets an owner renew its lock.
[[nodiscard]] Result<void> admit_owner(const ClientContext& context, const OwnerState& owner);

// Returns the ignored configuration if the owner acquired its lock through that one, before another
// directory hid it. Otherwise returns `context`.
[[nodiscard]] ClientContext context_of_holder(ClientContext context, const OwnerState& owner);

// The remaining functions compare the directories like admit_request(), but create no store.

// This is for commands whose answer would be wrong if it came from the other group. It succeeds if
// the configuration cannot be loaded, because the command then reports that itself.
[[nodiscard]] Result<void> check_ignored_configs();
// This is for reads and repairs, which have to work with either group.
void warn_of_ignored_configs(const ClientContext& context);
void examine_ignored_configs(const std::function<void(const Diagnosis&)>& tell);

}  // namespace dexlock
