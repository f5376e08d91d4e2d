// Where OpenSSL comes from: net/tls/openssl_tls.hpp says why.
#ifdef DEXLOCK_TLS_INSIDE
#include "net/tls/openssl_tls.hpp"
#else
#include "os/plugin.hpp"
#endif

#include "net/pem_file.hpp"
#include "net/tls_context.hpp"
#include "net/tls_library.hpp"

namespace dexlock {

Result<TlsContext> make_tls(TlsSide side, const TlsFiles& files) {
  if (const auto checked = check_pem(files); !checked) {
    return std::unexpected(checked.error());
  }
#ifdef DEXLOCK_TLS_INSIDE
  return make_openssl_tls(side, files);
#else
  const auto make = plugin_function(kTlsPlugin, kTlsPluginMake);
  if (!make) {
    return std::unexpected(make.error());
  }
  Result<TlsContext> made;
  reinterpret_cast<TlsMakeFunction> (*make)(side, files, made);
  return made;
#endif
}

}  // namespace dexlock
