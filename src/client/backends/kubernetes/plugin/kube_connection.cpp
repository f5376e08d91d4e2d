#include "client/backends/kubernetes/plugin/kube_connection.hpp"

#include <algorithm>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace dexlock {
namespace {

namespace http = boost::beast::http;

constexpr std::uint64_t kKubeBodyBytesMax = std::uint64_t{128} << 20U;
constexpr std::uint32_t kKubeHeaderBytesMax = 64 * 1024;
constexpr int kRetryAfterSecondsMax = 30;

}  // namespace

struct KubeConnection::Parser : http::response_parser<http::string_body> {};

KubeConnection::KubeConnection(PluginLoop& loop, KubeAccessPtr access, ConnectionEvents events)
    : loop_(loop), access_(std::move(access)), events_(std::move(events)) {
  wire_ =
      loop_.connect(access_->host, access_->port,
                    {.on_open = [this] { on_open(); },
                     .on_bytes = [this](std::string_view bytes) { on_bytes(bytes); },
                     .on_end =
                         [this](const std::string& why) {
                           end(Errc::no_quorum, why + "; check the network, and the address in " +
                                                    access_->origin());
                         }});
}

KubeConnection::~KubeConnection() = default;

void KubeConnection::send(const std::string& request, std::function<void(KubeResponse)> handler,
                          std::function<void(std::string_view)> on_part) {
  handler_ = std::move(handler);
  on_part_ = std::move(on_part);
  parser_ = std::make_unique<Parser>();
  parser_->eager(true);
  parser_->body_limit(kKubeBodyBytesMax);
  parser_->header_limit(kKubeHeaderBytesMax);
  if (!tls_) {
    wire_->send(request);
  } else if (const auto sealed = tls_->seal(request)) {
    flush_tls();
  } else {
    loop_.soon(alive_.only([this, why = sealed.error().text] { end(Errc::no_quorum, why); }));
  }
}

void KubeConnection::on_open() {
  if (!access_->tls) {
    events_.on_ready();
    return;
  }
  const std::string& name = access_->context.server_name;
  tls_ = access_->tls->begin(name.empty() ? access_->host : name);
  tls_ ? shake_hands() : end(Errc::bad_config, "cannot start TLS; check tls-server-name");
}

void KubeConnection::shake_hands() {
  const auto done = tls_->shake_hands();
  flush_tls();
  if (!done) {
    end_tls(done.error());
  } else if (*done) {
    is_ready_ = true;
    events_.on_ready();
  }
}

void KubeConnection::flush_tls() {
  std::string bytes;
  tls_->take_to_send(bytes);
  if (!bytes.empty()) {
    wire_->send(std::move(bytes));
  }
}

void KubeConnection::on_bytes(std::string_view bytes) {
  if (!tls_) {
    input_ += bytes;
    parse();
    return;
  }
  tls_->received(bytes);
  if (!is_ready_) {
    shake_hands();
  }
  if (is_ready_) {
    const auto is_open = tls_->open(input_);
    parse();
    if (!is_open) {
      end_tls(is_open.error());
    } else if (!*is_open) {
      end(Errc::no_quorum, "it closed the connection; check whether it is restarting");
    }
  }
}

void KubeConnection::parse() {
  boost::system::error_code error;
  while (parser_ && !parser_->is_done() && !input_.empty() && !error) {
    input_.erase(0, parser_->put(boost::asio::buffer(input_), error));
  }
  // Surplus bytes would be taken for the response to the next request.
  const bool has_surplus = !input_.empty() && (!parser_ || parser_->is_done());
  if (has_surplus || (error && error != http::error::need_more)) {
    end(Errc::no_quorum,
        "its response is not valid HTTP; check the address in " + access_->origin());
    return;
  }
  if (parser_ && on_part_ && parser_->is_header_done() && parser_->get().result_int() == 200) {
    on_part_(std::exchange(parser_->get().body(), {}));
  }
  if (parser_ && parser_->is_done()) {
    finish();
  }
}

void KubeConnection::finish() {
  const std::unique_ptr<Parser> parser = std::move(parser_);
  const auto header = parser->get()[http::field::retry_after];
  int seconds = 0;
  std::from_chars(header.data(), header.data() + header.size(), seconds);
  std::exchange(handler_, {})(
      {.status = parser->get().result_int(),
       .body = std::move(parser->get().body()),
       .retry_after = std::chrono::seconds(std::clamp(seconds, 1, kRetryAfterSecondsMax)),
       .closes = !parser->keep_alive()});
}

// The advice after the semicolon is for dex-lock's own servers, so it is replaced.
void KubeConnection::end_tls(const Error& error) {
  const std::string why = error.text.substr(0, error.text.find(';'));
  const bool is_untrusted = why.contains("not trusted");
  end(why.contains("certificate") ? Errc::not_permitted : Errc::no_quorum,
      why + "; check the address and " +
          (is_untrusted ? "the certificate authority of " : "the client certificate of ") +
          access_->origin());
}

void KubeConnection::end(Errc code, const std::string& why) {
  if (wire_) {
    wire_.reset();
    parser_.reset();
    events_.on_end({code, "API server " + access_->context.server + ": " + why});
  }
}

}  // namespace dexlock
