#include "client/config/data_loss_advice.hpp"

#include "protocol/paxos/assembly.hpp"

namespace dexlock {

std::string data_loss_advice(const Config& config) {
  return is_external(config) ? std::string(store_wording(config).data_loss_advice)
                             : start_over_advice();
}

}  // namespace dexlock
