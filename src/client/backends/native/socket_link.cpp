// The link to a native lock server that listens on a socket: unix, tcp or tls.
//
// Threads: as Link.
#include "client/backends/native/socket_link.hpp"

#include <utility>

#include "client/backends/native/conversation_link.hpp"
#include "client/backends/native/native_session.hpp"
#include "client/backends/native/told_greeting.hpp"
#include "net/line_socket.hpp"
#include "os/platform/files.hpp"

namespace dexlock {
namespace {

std::string read_certificate(const std::filesystem::path& file) {
  constexpr std::size_t kBytesMax = std::size_t{1} << 20U;
  return read_small(file, kBytesMax).value_or("");
}

class SocketLink final : public ConversationLink {
 public:
  SocketLink(boost::asio::io_context& loop, SocketAddress address,
             std::function<Result<TlsContext>()> tls, Handlers handlers,
             std::filesystem::path certificate)
      : ConversationLink(loop, std::move(handlers)),
        address_(std::move(address)),
        make_tls_(std::move(tls)),
        certificate_file_(std::move(certificate)) {}

  void open() override {
    close();
    if (!make_tls_) {
      connect();
      return;
    }
    beside([this, make_tls = make_tls_, file = certificate_file_] {
      const auto certificate = read_certificate(file);
      return [this, certificate, tls = make_tls()] {
        certificate_ = tls ? certificate : certificate_;
        // While certificates are being renewed the files may not fit each other: the last ones that
        // did do.
        tls_ = tls.value_or(tls_);
        if (tls_) {
          connect();
        } else {
          handlers_.on_down(Error{tls.error().code, address_.shown + ": " + tls.error().text});
        }
      };
    });
  }

  void close() override {
    forget();
    socket_.reset();
    is_checking_certificate_ = false;
  }

  void on_denied() override {
    if (!make_tls_ || !conversation_ || std::exchange(is_checking_certificate_, true)) {
      return;
    }
    beside([this, file = certificate_file_] {
      return [this, certificate = read_certificate(file)] {
        is_checking_certificate_ = false;
        if (!certificate.empty() && certificate != certificate_) {
          handlers_.on_down(
              {Errc::no_quorum, address_.shown + ": reconnecting with the updated certificate"});
        }
      };
    });
  }

 private:
  void connect() {
    socket_ = LineSocket::connect(
        loop_, address_, tls_,
        {.on_line = [this](std::string_view line) { on_line(line); },
         .on_end =
             [this](const std::optional<Error>& why) {
               const bool may_need_tls =
                   !conversation_ && address_.kind == SocketAddress::Kind::tcp;
               handlers_.on_down(why.value_or(Error{
                   Errc::io,
                   address_.shown + ": closed the connection" +
                       (may_need_tls ? "; if the server uses TLS, change tcp:// to tls://" : "")}));
             },
         .on_stalled = handlers_.on_stalled});
  }

  void on_line(std::string_view line) {
    if (!conversation_) {
      greet(line);
    } else if (!conversation_->on_line(line)) {
      handlers_.on_down(Error{Errc::store_damaged, address_.shown + ": sent an invalid response"});
    }
  }

  void greet(std::string_view line) {
    const auto greeting = parse_greeting_line(line);
    if (!greeting) {
      handlers_.on_down(told_trouble(address_.shown, greeting.error()));
      return;
    }
    if (greeting->format != "lmdb") {
      handlers_.on_down(Error{Errc::bad_config, address_.shown + ": not a dex-lock server"});
      return;
    }
    if (const auto supported = check_server_version(address_.shown, *greeting); !supported) {
      handlers_.on_down(supported.error());
      return;
    }
    conversation_ = make_native_session(
        [this](const std::string& text) { socket_->write_line(text); }, address_.shown);
    handlers_.on_greeting(told_greeting(*greeting));
  }

  SocketAddress address_;
  std::function<Result<TlsContext>()> make_tls_;
  std::filesystem::path certificate_file_;
  std::string certificate_;  // `tls_` was made from this text.
  bool is_checking_certificate_ = false;
  TlsContext tls_;
  std::unique_ptr<LineSocket> socket_;
};

}  // namespace

std::unique_ptr<Link> make_socket_link(boost::asio::io_context& loop, SocketAddress address,
                                       std::function<Result<TlsContext>()> tls,
                                       Link::Handlers handlers, std::filesystem::path certificate) {
  return std::make_unique<SocketLink>(loop, std::move(address), std::move(tls), std::move(handlers),
                                      std::move(certificate));
}

}  // namespace dexlock
