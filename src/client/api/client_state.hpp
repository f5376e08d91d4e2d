// What a Client consists of, and the default client that serves the calls without one.
//
// Threads: any. It has no mutex, so a child of fork() can use it.
#pragma once

#include <sys/types.h>

#include <memory>

#include "client/config/config_places.hpp"
#include "client/ops/lock_request.hpp"
#include "dexlock/client.hpp"

namespace dexlock {

class ClientState {
 public:
  enum class Connecting { early, on_demand };
  [[nodiscard]] static Result<Client> connect(const ConfigPlaces& places,
                                              Connecting connecting = Connecting::early);
  [[nodiscard]] static Client make_default();

  // Returns the client's fixed settings, or null for the default client, which has none.
  [[nodiscard]] static Result<std::shared_ptr<const LeaseContext>> settings_of(
      const Client& client);

 private:
  ConfigPlaces places_;
  pid_t process_ = 0;
  std::shared_ptr<const LeaseContext> context_;
  std::shared_ptr<void> connections_;
};

}  // namespace dexlock
