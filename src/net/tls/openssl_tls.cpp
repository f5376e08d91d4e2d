#include "net/tls/openssl_tls.hpp"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <ctime>
#include <functional>
#include <limits>

#include "net/tls/system_authorities.hpp"
#include "net/tls/tls_trouble.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kReadChunk = 8 * 1024;

struct Free {
  void operator()(BIO* bio) const { BIO_free(bio); }
  void operator()(EVP_PKEY* key) const { EVP_PKEY_free(key); }
  void operator()(SSL_CTX* context) const { SSL_CTX_free(context); }
  void operator()(SSL* ssl) const { SSL_free(ssl); }
  void operator()(X509* certificate) const { X509_free(certificate); }
};

class OpensslSession final : public TlsSession {
 public:
  OpensslSession(std::unique_ptr<SSL, Free> ssl, BIO* in, BIO* out, TlsSide side)
      : ssl_(std::move(ssl)), in_(in), out_(out), side_(side) {}

  void received(std::string_view sealed) override {
    while (!sealed.empty()) {
      const int taken = BIO_write(in_, sealed.data(), at_once(sealed));
      if (taken <= 0) {
        lost_ = true;  // out of memory: what follows could not be understood
        return;
      }
      sealed.remove_prefix(static_cast<std::size_t>(taken));
    }
  }

  void take_to_send(std::string& out) override {
    const std::size_t before = out.size();
    out.resize(before + BIO_ctrl_pending(out_));
    std::size_t got = 0;
    BIO_read_ex(out_, out.data() + before, out.size() - before, &got);
    out.resize(before + got);
  }

  Result<bool> shake_hands() override {
    ERR_clear_error();
    const int done = SSL_do_handshake(ssl_.get());
    if (done == 1) {
      return true;
    }
    if (SSL_get_error(ssl_.get(), done) == SSL_ERROR_WANT_READ && !lost_) {
      return false;
    }
    error_ = ERR_get_error();
    const long verdict = SSL_get_verify_result(ssl_.get());
    return fail(Errc::not_permitted, verdict != X509_V_OK ? why_not_believed(side_, verdict)
                                                          : why_refused(side_, error_));
  }

  Result<bool> open(std::string& text) override {
    std::array<char, kReadChunk> chunk{};
    for (;;) {
      ERR_clear_error();
      const int got = SSL_read(ssl_.get(), chunk.data(), static_cast<int>(chunk.size()));
      if (got > 0) {
        text.append(chunk.data(), static_cast<std::size_t>(got));
        continue;
      }
      switch (SSL_get_error(ssl_.get(), got)) {
        case SSL_ERROR_WANT_READ:
          if (lost_) {
            return fail(Errc::io, "out of memory while receiving TLS data");
          }
          return true;
        case SSL_ERROR_ZERO_RETURN:
          return false;
        default:
          error_ = ERR_get_error();
          return fail(Errc::not_permitted, why_refused(side_, error_));
      }
    }
  }

  Result<void> seal(std::string_view text) override {
    while (!text.empty()) {
      ERR_clear_error();
      const int taken = SSL_write(ssl_.get(), text.data(), at_once(text));
      if (taken <= 0) {
        return fail(Errc::io, why_refused(side_, ERR_get_error()));
      }
      text.remove_prefix(static_cast<std::size_t>(taken));
    }
    return {};
  }

  [[nodiscard]] std::string peer_name() const override {
    const std::unique_ptr<X509, Free> certificate(SSL_get1_peer_certificate(ssl_.get()));
    if (!certificate) {
      return {};
    }
    std::array<char, 256> name{};
    const int length =
        X509_NAME_get_text_by_NID(X509_get_subject_name(certificate.get()), NID_commonName,
                                  name.data(), static_cast<int>(name.size()));
    return length > 0 ? std::string(name.data(), static_cast<std::size_t>(length)) : std::string();
  }

  [[nodiscard]] TlsFailure failure() const {
    if (const long verdict = SSL_get_verify_result(ssl_.get()); verdict != X509_V_OK) {
      return verdict == X509_V_ERR_CERT_HAS_EXPIRED || verdict == X509_V_ERR_CERT_NOT_YET_VALID
                 ? TlsFailure::peer_dates
                 : TlsFailure::peer_untrusted;
    }
    switch (ERR_GET_REASON(error_)) {
      case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
      case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
      case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
      case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
      case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
      case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
      case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
        return TlsFailure::own_certificate;
      default:
        return TlsFailure::other;
    }
  }

 private:
  static int at_once(std::string_view bytes) {
    constexpr std::size_t kMost = std::numeric_limits<int>::max();
    return static_cast<int>(std::min(bytes.size(), kMost));
  }

  std::unique_ptr<SSL, Free> ssl_;
  BIO* in_;  // both are ssl_'s
  BIO* out_;
  TlsSide side_;
  bool lost_ = false;
  unsigned long error_ = 0;
};

class OpensslSessions final : public TlsSessions {
 public:
  OpensslSessions(std::unique_ptr<SSL_CTX, Free> context, TlsSide side,
                  const CertificateDates& dates)
      : context_(std::move(context)), side_(side), dates_(dates) {}

  [[nodiscard]] CertificateDates dates() const override { return dates_; }

  [[nodiscard]] std::unique_ptr<TlsSession> begin(const std::string& host) const override {
    std::unique_ptr<SSL, Free> ssl(SSL_new(context_.get()));
    BIO* const in = BIO_new(BIO_s_mem());
    BIO* const out = BIO_new(BIO_s_mem());
    if (!ssl || in == nullptr || out == nullptr) {
      BIO_free(in);
      BIO_free(out);
      return nullptr;
    }
    BIO_set_mem_eof_return(in, -1);  // empty: more will come
    BIO_set_mem_eof_return(out, -1);
    SSL_set_bio(ssl.get(), in, out);
    if (side_ == TlsSide::server) {
      SSL_set_accept_state(ssl.get());
    } else if (!expect(ssl.get(), host)) {
      return nullptr;
    }
    return std::make_unique<OpensslSession>(std::move(ssl), in, out, side_);
  }

 private:
  static bool expect(SSL* ssl, std::string host) {
    // A final dot matters only to DNS. An empty name would turn the check of the name off.
    if (host.size() > 1 && host.ends_with('.')) {
      host.pop_back();
    }
    SSL_set_connect_state(ssl);
    if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host.c_str()) == 1) {
      return true;
    }
    // SSL_set_tlsext_host_name, without the cast of its macro
    return SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, host.data()) ==
               1 &&
           SSL_set1_host(ssl, host.c_str()) == 1;
  }

  std::unique_ptr<SSL_CTX, Free> context_;
  TlsSide side_;
  CertificateDates dates_;
};

// Where PEM comes from, and what errors call it.
struct Pem {
  std::string name;
  std::function<BIO*()> open;
};

Pem pem_in_memory(const char* name, const std::string& text) {
  const auto open = [&text] { return BIO_new_mem_buf(text.data(), static_cast<int>(text.size())); };
  return text.empty() ? Pem() : Pem{name, open};
}

std::unexpected<Error> cannot_use(const Pem& pem) {
  return fail(Errc::bad_config, fmt::format("{}: {}", pem.name, openssl_text(ERR_get_error())));
}

// Nobody is there to be asked.
int no_passphrase(char*, int, int, void*) { return -1; }

// False: one cannot be read or used, or there is none.
template <class Use>
bool use_each_certificate(const Pem& pem, const Use& use) {
  const std::unique_ptr<BIO, Free> from(pem.open());
  for (std::size_t used = 0; from; ++used) {
    const std::unique_ptr<X509, Free> next(
        PEM_read_bio_X509_AUX(from.get(), nullptr, no_passphrase, nullptr));
    if (!next && used > 0 && ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE) {
      ERR_clear_error();  // its end
      return true;
    }
    if (!next || use(next.get(), used) != 1) {
      return false;
    }
  }
  return false;
}

// A date that cannot be read becomes 1970.
std::chrono::sys_seconds certificate_time(const ASN1_TIME* time) {
  std::tm parts{};
  return std::chrono::sys_seconds(
      std::chrono::seconds(ASN1_TIME_to_tm(time, &parts) == 1 ? ::timegm(&parts) : 0));
}

Result<void> show(SSL_CTX* context, const Pem& certificate, const Pem& key,
                  CertificateDates& dates) {
  if (!use_each_certificate(certificate, [context, &dates](X509* one, std::size_t above) {
        dates.valid_from = std::max(dates.valid_from, certificate_time(X509_get0_notBefore(one)));
        dates.expires = std::min(dates.expires, certificate_time(X509_get0_notAfter(one)));
        return above == 0 ? SSL_CTX_use_certificate(context, one)
                          : static_cast<int>(SSL_CTX_add1_chain_cert(context, one));
      })) {
    return cannot_use(certificate);
  }
  if (!key.open) {
    return fail(Errc::bad_config, certificate.name + ": its key is missing");
  }
  const std::unique_ptr<BIO, Free> from(key.open());
  const std::unique_ptr<EVP_PKEY, Free> secret(
      from ? PEM_read_bio_PrivateKey(from.get(), nullptr, no_passphrase, nullptr) : nullptr);
  if (!secret) {
    return cannot_use(key);
  }
  if (SSL_CTX_use_PrivateKey(context, secret.get()) != 1 ||
      SSL_CTX_check_private_key(context) != 1) {
    return fail(Errc::bad_config,
                fmt::format("{}: does not match the certificate {}", key.name, certificate.name));
  }
  return {};
}

// OpenSSL's variables can restrict the authorities, so nothing is added if one of them is set.
void trust_system_authorities(SSL_CTX* context) {
  SSL_CTX_set_default_verify_paths(context);
  if (std::getenv("SSL_CERT_FILE") == nullptr && std::getenv("SSL_CERT_DIR") == nullptr &&
      sk_X509_OBJECT_num(X509_STORE_get0_objects(SSL_CTX_get_cert_store(context))) == 0) {
    SSL_CTX_load_verify_file(context, system_authorities("/").c_str());
  }
}

// A server of another project may be limited to TLS 1.2, and may want no certificate.
enum class TlsPeer { dex_lock, http2, https };

Result<TlsContext> make(TlsSide side, TlsPeer peer, const Pem& certificate, const Pem& key,
                        const Pem& authority) {
  const bool foreign = peer != TlsPeer::dex_lock;
  // OpenSSL's cleanup at exit would free memory that a background thread may still use.
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
  ERR_clear_error();
  std::unique_ptr<SSL_CTX, Free> context(
      SSL_CTX_new(side == TlsSide::client ? TLS_client_method() : TLS_server_method()));
  SSL_CTX* const raw = context.get();
  if (!context ||
      SSL_CTX_set_min_proto_version(raw, foreign ? TLS1_2_VERSION : TLS1_3_VERSION) != 1) {
    return fail(Errc::bad_config, "this system's OpenSSL does not support TLS 1.3");
  }
  CertificateDates dates{
      .valid_from = {}, .expires = std::chrono::sys_seconds::max(), .authority_expires = {}};
  if (certificate.open) {
    if (const auto shown = show(raw, certificate, key, dates); !shown) {
      return std::unexpected(shown.error());
    }
  }
  if (peer == TlsPeer::https && !authority.open) {
    trust_system_authorities(raw);
  } else if (!use_each_certificate(authority, [raw, &dates](X509* one, std::size_t) {
               dates.authority_expires =
                   std::max(dates.authority_expires, certificate_time(X509_get0_notAfter(one)));
               return X509_STORE_add_cert(SSL_CTX_get_cert_store(raw), one);
             })) {
    return cannot_use(authority);
  }
  if (peer == TlsPeer::http2) {
    constexpr std::array<unsigned char, 3> kHttp2{2, 'h', '2'};
    SSL_CTX_set_alpn_protos(raw, kHttp2.data(), kHttp2.size());
  }
  // Whoever is named as an authority need not be signed by one that is, too.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(raw), X509_V_FLAG_PARTIAL_CHAIN);
  SSL_CTX_set_verify(raw, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  SSL_CTX_set_mode(raw, SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_session_cache_mode(raw, SSL_SESS_CACHE_OFF);
  // Tickets would let a client whose certificate has been replaced come back for days.
  SSL_CTX_set_num_tickets(raw, 0);
  return std::make_shared<OpensslSessions>(std::move(context), side, dates);
}

}  // namespace

Result<TlsContext> make_openssl_tls(TlsSide side, const TlsFiles& files) {
  const auto in = [](const char* what, const std::filesystem::path& file) {
    return Pem{fmt::format("{} {}", what, file.native()),
               [&file] { return BIO_new_file(file.c_str(), "r"); }};
  };
  return make(side, TlsPeer::dex_lock, in("certificate", files.certificate), in("key", files.key),
              in("authority", files.authority));
}

Result<TlsContext> make_openssl_http2(const std::string& certificate, const std::string& key,
                                      const std::string& authority) {
  return make(TlsSide::client, TlsPeer::http2, pem_in_memory("tls_certificate", certificate),
              pem_in_memory("tls_key", key), pem_in_memory("tls_authority", authority));
}

Result<TlsContext> make_openssl_https(const std::string& certificate, const std::string& key,
                                      const std::string& authority) {
  return make(TlsSide::client, TlsPeer::https, pem_in_memory("the client certificate", certificate),
              pem_in_memory("the client key", key),
              pem_in_memory("the certificate authority", authority));
}

TlsFailure openssl_failure(const TlsSession& session) {
  return static_cast<const OpensslSession&>(session).failure();
}

}  // namespace dexlock
