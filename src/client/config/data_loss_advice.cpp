#include "client/config/data_loss_advice.hpp"

#include "protocol/paxos/assembly.hpp"

namespace dexlock {

std::string data_loss_advice(const Config& config) {
  if (has_server(config, ServerEntry::Kind::postgresql)) {
    return "run dex-lock restored --above TOKEN with the highest fencing token that any of your "
           "resources has seen";
  }
  if (has_server(config, ServerEntry::Kind::kubernetes)) {
    return "stop every program that uses the locks, then follow \"Recover from lost Leases\" in "
           "docs/kubernetes.md";
  }
  if (has_server(config, ServerEntry::Kind::etcd)) {
    return "stop every program that uses the locks, then follow \"After restoring a snapshot\" in "
           "docs/etcd.md, which uses dex-lock restored";
  }
  return start_over_advice();
}

}  // namespace dexlock
