// The baseline for Kubernetes. A cycle is two conditional PUTs of one minimal Lease, on a blocking
// TLS connection that belongs to the client and stays open. BENCH_NAMESPACE and BENCH_TOKEN say
// where the Lease is and who writes it. The server's certificate is not verified.
#include <openssl/bio.h>
#include <openssl/ssl.h>
#include <unistd.h>

#include <memory>
#include <stdexcept>
#include <string>

#include "bench/peer/bare_http.hpp"
#include "bench/peer/lock_client.hpp"

namespace dexlock::bench {
namespace {

class BareLease final : public LockClient {
 public:
  explicit BareLease(const ClientSetup& setup)
      : name_("bare-" + std::to_string(::getpid()) + "-" + std::to_string(setup.number)),
        path_("/apis/coordination.k8s.io/v1/namespaces/" + required_variable("BENCH_NAMESPACE") +
              "/leases"),
        headers_(" HTTP/1.1\r\nHost: " + setup.servers.at(0) + "\r\nAuthorization: Bearer " +
                 required_variable("BENCH_TOKEN") +
                 "\r\nContent-Type: application/json\r\nContent-Length: ") {
    static SSL_CTX* const context = SSL_CTX_new(TLS_client_method());
    connection_.reset(BIO_new_ssl_connect(context));
    BIO_ctrl(connection_.get(), BIO_C_SET_CONNECT, 0, std::string(setup.servers.at(0)).data());
    BIO_ctrl(connection_.get(), BIO_C_SET_CONNECT_MODE, BIO_SOCK_NODELAY, nullptr);
    write("POST " + path_, "");
    path_ += "/" + name_;
  }

  void acquire() override { write("PUT " + path_, "bench"); }
  void release() override { write("PUT " + path_, ""); }
  bool renew() override { return false; }

 private:
  // An empty entry in managedFields spares the server the tracking of field owners.
  void write(const std::string& action, const std::string& holder) {
    const std::string body =
        R"({"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":")" + name_ +
        R"(","resourceVersion":")" + version_ + R"(","uid":")" + uid_ +
        R"(","managedFields":[{}]},"spec":{"holderIdentity":")" + holder + R"("}})";
    const std::string request = action + headers_ + std::to_string(body.size()) + "\r\n\r\n" + body;
    const std::string response = exchange_http(connection_.get(), request);
    const std::string version = text_after(response, R"("resourceVersion":")", '"');
    if (!response.starts_with("HTTP/1.1 20") || version == version_) {
      throw std::runtime_error("a write failed: " + response);
    }
    version_ = version;
    uid_ = text_after(response, R"("uid":")", '"');
  }

  std::string name_;
  std::string path_;
  std::string headers_;
  std::string version_;
  std::string uid_;
  std::unique_ptr<BIO, void (*)(BIO*)> connection_{nullptr, BIO_free_all};
};

}  // namespace

Peer bare_kubernetes_peer() {
  return {.name = "bare-kubernetes",
          .connect = [](const ClientSetup& setup) { return std::make_unique<BareLease>(setup); }};
}

}  // namespace dexlock::bench
