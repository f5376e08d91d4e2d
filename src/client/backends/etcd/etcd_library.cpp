#include "client/backends/etcd/etcd_library.hpp"

#ifndef DEXLOCK_STATIC
#include "base/try.hpp"
#include "os/plugin.hpp"
#endif

namespace dexlock {

#ifdef DEXLOCK_STATIC
Result<std::unique_ptr<EtcdService>> make_etcd_service(boost::asio::io_context&,
                                                       const EtcdService::Options&) {
  return fail(
      Errc::bad_config,
      "etcd: a statically linked program cannot connect to etcd; build dex-lock from source, "
      "or install the Debian packages dex-lock and dex-lock-etcd");
}
#else
Result<std::unique_ptr<EtcdService>> make_etcd_service(boost::asio::io_context& loop,
                                                       const EtcdService::Options& options) {
  constexpr Plugin kEtcdPlugin{
      .name = "etcd",
      .purpose = "etcd",
      .remedy = "install the package dex-lock-etcd, or build with DEXLOCK_ETCD=ON"};
  TRY_ASSIGN(const auto make, plugin_function(kEtcdPlugin, kEtcdPluginMake));
  std::unique_ptr<EtcdService> service;
  reinterpret_cast<EtcdMakeFunction>(make)(options, make_plugin_loop(loop), service);
  return service;
}
#endif

}  // namespace dexlock
