// What every lease of this process begins with: the configuration, this user's places, and who
// asks. It is read anew once a second at most, so that a program which takes locks all the time
// need not ask the disk each time.
//
// Threads: any.
#pragma once

#include <memory>

#include "client/client_context.hpp"
#include "client/host/who_text.hpp"

namespace dexlock {

struct LeaseContext {
  ClientContext client;
  std::string who;  // as who_text(), without a command
};

// Errors: as ClientContext::load().
[[nodiscard]] Result<std::shared_ptr<const LeaseContext>> lease_context();

}  // namespace dexlock
