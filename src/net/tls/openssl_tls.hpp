// TLS by OpenSSL. The program itself is not linked to it: a fifth of the time of a short command
// would go into loading it. It is in a plugin, which is loaded where lock_servers or `serve` say
// tls:// (net/tls_library.cpp), or linked in, with DEXLOCK_TLS_INSIDE; and in the plugin for
// etcd.
#pragma once

#include <string>

#include "net/tls_context.hpp"

namespace dexlock {

[[nodiscard]] Result<TlsContext> make_openssl_tls(TlsSide side, const TlsFiles& files);
// For a server of somebody else's that speaks HTTP/2, maybe under TLS 1.2. All are in PEM; where it
// wants no certificate, that and its key are empty.
[[nodiscard]] Result<TlsContext> make_openssl_http2(const std::string& certificate,
                                                    const std::string& key,
                                                    const std::string& authority);
// This is the same for HTTP/1.1. If `authority` is empty, it trusts the system's authorities.
[[nodiscard]] Result<TlsContext> make_openssl_https(const std::string& certificate,
                                                    const std::string& key,
                                                    const std::string& authority);

enum class TlsFailure { other, peer_untrusted, peer_dates, own_certificate };
// Classifies the last error of a session whose context came from one of these functions.
[[nodiscard]] TlsFailure openssl_failure(const TlsSession& session);

}  // namespace dexlock
