#include "cli/health_command.hpp"

#include <CLI/CLI.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/local/stream_protocol.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <chrono>
#include <iterator>
#include <optional>
#include <string_view>

#include "cli/args/parse.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_of.hpp"
#include "dexlock/exit_status.hpp"
#include "net/socket_address.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::seconds kPatience{10};  // the page takes up to three, whatever the disk does

using HealthReply = boost::beast::http::response<boost::beast::http::string_body>;

// Returns no value unless the server sends a complete reply in time.
template <typename Protocol, typename... Place>
std::optional<HealthReply> reply_from(std::string_view path, const Place&... place) {
  boost::asio::basic_socket_iostream<Protocol> page;
  page.expires_after(kPatience);
  page.connect(place...);
  page << "GET " << path << " HTTP/1.0\r\n\r\n" << std::flush;
  const std::string bytes{std::istreambuf_iterator<char>(page), {}};
  boost::beast::http::response_parser<boost::beast::http::string_body> parser;
  parser.eager(true);
  boost::system::error_code error;
  parser.put(boost::asio::buffer(bytes), error);
  return !error && parser.is_done() ? std::optional(parser.release()) : std::nullopt;
}

}  // namespace

int health_command(std::span<const std::string> words) {
  CLI::App app(
      "Checks whether a lock server can accept clients and grant locks. Prints \"ok\" and exits "
      "with 0, "
      "or prints the problem and exits with 1.",
      "dex-lock health");
  app.group("Run a lock server");
  app.footer(R"(examples:
  # check a server that was started with --metrics 7412
  dex-lock health
  dex-lock health unix:/run/dex-lock/health
  # for an orchestrator that restarts the server when the check fails
  dex-lock health --live
)");
  bool live = false;
  app.add_flag("--live", live, "check only that the server is running and not stuck");
  std::string where = "7412";
  app.add_option("ADDRESS", where,
                 "the address passed to `serve --metrics`: PORT, ADDRESS:PORT or unix:/PATH")
      ->capture_default_str()
      ->type_name("");
  if (const auto status = parse_words(app, words)) {
    return *status;
  }
  const auto address = parse_http_address(where, "health");
  if (!address) {
    return failed_by(address.error());
  }
  const std::string_view path = live ? "/live" : "/health";
  const auto reply =
      address->kind == SocketAddress::Kind::unix_socket
          ? reply_from<boost::asio::local::stream_protocol>(
                path, boost::asio::local::stream_protocol::endpoint(address->path))
          : reply_from<boost::asio::ip::tcp>(path, address->host, std::to_string(address->port));
  if (!reply) {
    complain("no lock server answers at " + where +
             "; check that the server is running and was started with --metrics");
    return static_cast<int>(ExitStatus::not_held);
  }
  const int printed = print(shown_lines(reply->body()));
  return reply->result_int() == 200 ? printed : static_cast<int>(ExitStatus::not_held);
}

}  // namespace dexlock
