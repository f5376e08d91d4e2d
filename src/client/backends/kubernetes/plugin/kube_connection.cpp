#include "client/backends/kubernetes/plugin/kube_connection.hpp"

#include <algorithm>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "client/backends/kubernetes/plugin/json_path.hpp"

namespace dexlock {
namespace {

namespace http = boost::beast::http;

constexpr std::uint64_t kKubeBodyBytesMax = std::uint64_t{128} << 20U;
constexpr std::uint32_t kKubeHeaderBytesMax = 64 * 1024;
constexpr int kRetryAfterSecondsMax = 30;

// A broken connection looks like the end of a response that has no length, so the body decides.
bool is_cut_short(unsigned status, const std::string& body) {
  return body.empty() ? status / 100 == 2 || status == 404
                      : body.starts_with('{') && !nlohmann::json::accept(body);
}

}  // namespace

struct KubeConnection::Parser : http::response_parser<http::string_body> {};

KubeConnection::KubeConnection(PluginLoop& loop, KubeAccessPtr access, ConnectionEvents events)
    : access_(std::move(access)),
      events_(std::move(events)),
      stream_(loop, access_,
              {.on_open = events_.on_ready,
               .on_bytes = [this](std::string_view bytes) { parse(bytes); },
               .on_end = [this](const Error& why) { on_end(why); }}) {}

KubeConnection::~KubeConnection() = default;

void KubeConnection::send(const std::string& request, std::function<void(KubeResponse)> handler,
                          std::function<void(std::string_view)> on_part) {
  handler_ = std::move(handler);
  on_part_ = std::move(on_part);
  parser_ = std::make_unique<Parser>();
  parser_->eager(true);
  parser_->body_limit(kKubeBodyBytesMax);
  parser_->header_limit(kKubeHeaderBytesMax);
  stream_.send(request);
}

void KubeConnection::parse(std::string_view bytes) {
  input_ += bytes;
  boost::system::error_code error;
  while (parser_ && !parser_->is_done() && !input_.empty() && !error) {
    input_.erase(0, parser_->put(boost::asio::buffer(input_), error));
  }
  // Surplus bytes would be taken for the response to the next request.
  const bool has_surplus = !input_.empty() && (!parser_ || parser_->is_done());
  if (has_surplus || (error && error != http::error::need_more)) {
    parser_.reset();
    stream_.end(Errc::no_quorum,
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

void KubeConnection::on_end(const Error& why) {
  if (parser_ && parser_->is_header_done() && parser_->need_eof() &&
      (on_part_ || !is_cut_short(parser_->get().result_int(), parser_->get().body()))) {
    finish();
  }
  events_.on_end(why);
}

}  // namespace dexlock
