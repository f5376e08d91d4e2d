#include "net/http/proxy_handshake.hpp"

#include <charconv>
#include <cstddef>
#include <utility>

#include "net/http/base64.hpp"
#include "net/no_proxy.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kProxyHeaderBytesMax = 64 * 1024;
constexpr char kSocksVersion = 5;
constexpr char kSocksNoLogin = 0;
constexpr char kSocksPassword = 2;
constexpr char kSocksPasswordVersion = 1;
constexpr char kSocksConnect = 1;
constexpr char kSocksIpv4 = 1;
constexpr char kSocksName = 3;
constexpr char kSocksIpv6 = 4;
constexpr int kSocksNotAllowed = 2;

std::string socks_field(const std::string& text) { return static_cast<char>(text.size()) + text; }

std::unexpected<Error> proxy_login_refused() {
  return fail(Errc::not_permitted, "the proxy needs a valid user and password");
}

std::unexpected<Error> tunnel_refused(bool is_forbidden, const std::string& status) {
  return is_forbidden
             ? fail(Errc::not_permitted,
                    "the proxy does not allow this connection (" + status + ")")
             : fail(Errc::no_quorum, "the proxy did not connect to the server (" + status + ")");
}

}  // namespace

Result<std::string> ProxyHandshake::advance(std::string_view received) {
  input_ += received;
  switch (step_) {
    case Step::start:
      return start();
    case Step::http_status:
      return read_http_status();
    case Step::socks_method:
    case Step::socks_login:
      return read_socks_login();
    case Step::socks_status:
      return read_socks_status();
    case Step::done:
      break;
  }
  return {};
}

std::string ProxyHandshake::start() {
  const bool logs_in = !proxy_.user.empty() || !proxy_.password.empty();
  if (proxy_.kind == HttpProxy::Kind::socks5) {
    step_ = Step::socks_method;
    return kSocksVersion + socks_field(logs_in ? std::string{kSocksNoLogin, kSocksPassword}
                                               : std::string{kSocksNoLogin});
  }
  step_ = Step::http_status;
  const std::string target =
      (server_.host.contains(':') ? '[' + server_.host + ']' : server_.host) + ':' + server_.port;
  std::string text =
      "CONNECT " + target + " HTTP/1.1\r\nHost: " + target + "\r\nUser-Agent: dex-lock\r\n";
  if (logs_in) {
    text += "Proxy-Authorization: Basic " + to_base64(proxy_.user + ':' + proxy_.password) + "\r\n";
  }
  return text + "\r\n";
}

Result<std::string> ProxyHandshake::read_http_status() {
  constexpr std::string_view kStart = "HTTP/1.";
  if (!kStart.starts_with(input_.substr(0, kStart.size())) ||
      input_.size() > kProxyHeaderBytesMax) {
    return fail(Errc::no_quorum, "the proxy's response is not valid HTTP");
  }
  if (!input_.contains("\n\r\n") && !input_.contains("\n\n")) {
    return {};
  }
  unsigned status = 0;
  std::from_chars(input_.data() + (input_.find(' ') + 1), input_.data() + input_.size(), status);
  if (status == 407) {
    return proxy_login_refused();
  }
  if (status / 100 != 2) {
    return tunnel_refused(status == 403, "HTTP status " + std::to_string(status));
  }
  step_ = Step::done;
  return {};
}

Result<std::string> ProxyHandshake::read_socks_login() {
  if (input_.size() < 2) {
    return {};
  }
  const std::string reply = std::exchange(input_, {});
  if (step_ == Step::socks_method && reply[0] != kSocksVersion) {
    return fail(Errc::no_quorum, "the proxy's response is not valid SOCKS5");
  }
  if (step_ == Step::socks_method && reply[1] == kSocksPassword) {
    step_ = Step::socks_login;
    return kSocksPasswordVersion + socks_field(proxy_.user) + socks_field(proxy_.password);
  }
  if (reply[1] != 0) {
    return proxy_login_refused();
  }
  return socks_request();
}

std::string ProxyHandshake::socks_request() {
  step_ = Step::socks_status;
  const std::string address = ip_address_bytes(server_.host);
  const int port = std::stoi(server_.port);
  return std::string{kSocksVersion, kSocksConnect, 0} +
         (address.empty() ? kSocksName + socks_field(server_.host)
                          : (address.size() == 4 ? kSocksIpv4 : kSocksIpv6) + address) +
         static_cast<char>(port / 256) + static_cast<char>(port % 256);
}

// The reply has a version, a status, a reserved byte, an address type, an address and a port.
Result<std::string> ProxyHandshake::read_socks_status() {
  if (input_.size() < 5) {
    return {};
  }
  if (const int status = static_cast<unsigned char>(input_[1]); status != 0) {
    return tunnel_refused(status == kSocksNotAllowed, "SOCKS5 status " + std::to_string(status));
  }
  const std::size_t address = input_[3] == kSocksName   ? 1U + static_cast<unsigned char>(input_[4])
                              : input_[3] == kSocksIpv6 ? 16U
                                                        : 4U;
  if (input_.size() >= 4 + address + 2) {
    step_ = Step::done;
  }
  return {};
}

}  // namespace dexlock
