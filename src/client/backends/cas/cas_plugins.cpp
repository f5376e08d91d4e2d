#include "client/backends/cas/cas_plugins.hpp"

#include "base/digest.hpp"
#include "base/try.hpp"
#include "client/config/store_adapters.hpp"
#include "net/plugin_loop.hpp"
#include "net/program_output.hpp"

namespace dexlock {

Result<std::unique_ptr<CasStore>> make_cas_store(boost::asio::io_context& loop,
                                                 const ServerEntry& entry, bool may_create) {
  TRY_ASSIGN(const auto make, entry.kind == ServerEntry::Kind::postgresql ? postgresql_adapter()
                                                                          : kubernetes_adapter());
  // Without a chosen cluster, the saved group cannot be checked. Only an inspection may continue.
  const bool lacks_cluster = entry.address.empty();
  if (lacks_cluster && may_create) {
    TRY(pin_kubernetes_address(entry.shown));
    return fail(Errc::bad_config, "the kubeconfig was not usable when this call began; try again");
  }
  std::unique_ptr<CasStore> store;
  make({.address = lacks_cluster ? entry.shown : entry.address,
        .may_create = may_create,
        .digest = [](std::string_view text) { return sha256_hex(text); },
        .run_program = program_output},
       make_plugin_loop(loop), store);
  return store;
}

}  // namespace dexlock
