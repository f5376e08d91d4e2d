#include "dexlock/client.hpp"

#include "client/api/shared_engine.hpp"

namespace dexlock {

Result<Client> Client::connect() {
  const auto context = ClientContext::load();
  if (!context) {
    return std::unexpected(context.error());
  }
  return Client(SharedEngine::of(*context));
}

}  // namespace dexlock
