#include "client/config/store_adapters.hpp"

#include <memory>

#include "base/try.hpp"
#include "os/plugin.hpp"

namespace dexlock {

extern "C" void dexlock_postgresql_make(const CasStoreOptions&, const std::shared_ptr<PluginLoop>&,
                                        std::unique_ptr<CasStore>&);
extern "C" void dexlock_kubernetes_make(const CasStoreOptions&, const std::shared_ptr<PluginLoop>&,
                                        std::unique_ptr<CasStore>&);
extern "C" void dexlock_kubernetes_pin(const std::string&, Result<std::string>&);

namespace {

[[maybe_unused]] constexpr Plugin kKubernetesPlugin{
    .file = "libdexlock_kubernetes.so",
    .purpose = "Kubernetes",
    .remedy = "install the package dex-lock-kubernetes, or install libyaml-dev and build again"};

template <class Function = CasMakeFunction>
[[maybe_unused]] Result<Function> load_adapter(const Plugin& plugin,
                                               [[maybe_unused]] const char* function) {
#ifdef DEXLOCK_STATIC
  return fail(Errc::bad_config, std::string("this program was built without support for ") +
                                    plugin.purpose + "; " + plugin.remedy);
#else
  TRY_ASSIGN(const auto make, plugin_function(plugin, function));
  return reinterpret_cast<Function>(make);
#endif
}

}  // namespace

Result<CasMakeFunction> postgresql_adapter() {
#ifdef DEXLOCK_POSTGRESQL_INSIDE
  return dexlock_postgresql_make;
#else
  return load_adapter(
      {.file = "libdexlock_postgresql.so",
       .purpose = "PostgreSQL",
       .remedy = "install the package dex-lock-postgresql, or install libpq-dev and build again"},
      "dexlock_postgresql_make");
#endif
}

Result<CasMakeFunction> kubernetes_adapter() {
#ifdef DEXLOCK_KUBERNETES_INSIDE
  return dexlock_kubernetes_make;
#else
  return load_adapter(kKubernetesPlugin, "dexlock_kubernetes_make");
#endif
}

Result<std::string> pin_kubernetes_address(const std::string& address) {
#ifdef DEXLOCK_KUBERNETES_INSIDE
  const auto pin = dexlock_kubernetes_pin;
#else
  TRY_ASSIGN(const auto pin, load_adapter<decltype(&dexlock_kubernetes_pin)>(
                                 kKubernetesPlugin, "dexlock_kubernetes_pin"));
#endif
  Result<std::string> pinned;
  pin(address, pinned);
  return pinned;
}

}  // namespace dexlock
