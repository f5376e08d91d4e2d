#include "cli/dashboard/dashboard_command.hpp"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <array>
#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <csignal>

#include "cli/dashboard/dashboard.hpp"
#include "cli/inspect/look_options.hpp"
#include "cli/text/log_writer.hpp"
#include "cli/text/status_of.hpp"
#include "dexlock/exit_status.hpp"

namespace dexlock {
namespace {

struct DashboardWords {
  std::string listen = "127.0.0.1:7480";
  std::vector<std::string> host_names;
  std::size_t connections = 64;
  bool is_public = false;
  bool allow_changes = false;
  LookOptions look{.patience = "3"};
};

std::optional<int> read_words(std::span<const std::string> words, DashboardWords& out) {
  CLI::App app(
      "Serves a web page that shows problems, locks, jobs and failover packages. Prometheus "
      "metrics are available at /metrics. The page is read-only unless you pass --allow-changes. "
      "The command runs until it receives SIGTERM or SIGINT.",
      "dex-lock dashboard");
  app.group("Inspect locks");
  app.footer(R"(examples:
  # serve the page to this machine only, at http://127.0.0.1:7480
  dex-lock dashboard
  # run behind a web server on this machine that requires a password
  dex-lock dashboard --host locks.example.org
)");
  app.add_option("--listen", out.listen,
                 "serve HTTP at PORT (this machine only), ADDRESS:PORT or unix:/PATH")
      ->type_name("ADDRESS")
      ->capture_default_str();
  app.add_option("--host", out.host_names,
                 "additional host name that browsers may use (IP addresses, localhost and this "
                 "host's name are always allowed); may be repeated")
      ->type_name("HOST")
      ->allow_extra_args(false);
  app.add_flag("--public", out.is_public, "allow an address that other hosts can reach");
  app.add_flag("--allow-changes", out.allow_changes,
               "let anyone who can open the page start, stop and move packages");
  app.add_option("--connections", out.connections, "maximum number of connections")
      ->capture_default_str()
      ->check(CLI::Range(1, 10'000));
  out.look.add_to(app, false);
  return parse_words(app, words);
}

Result<SocketAddress> address_of(const DashboardWords& words) {
  const std::string& text = words.listen;
  auto address = parse_http_address(text, "--listen");
  if (!address) {
    return address;
  }
  if (is_loopback(*address)) {
    return address;
  }
  if (!words.is_public) {
    return fail(Errc::bad_argument, "--listen " + text +
                                        ": this address lets other hosts read the page; use "
                                        "127.0.0.1, or pass --public to allow that");
  }
  if (words.allow_changes) {
    return fail(
        Errc::bad_argument,
        "--public cannot be combined with --allow-changes, because anyone could then stop your "
        "services; use --listen unix:/PATH behind a web server that requires a password");
  }
  return address;
}

std::vector<std::string> own_names(std::vector<std::string> names) {
  std::array<char, 256> name{};
  ::gethostname(name.data(), name.size() - 1);
  names.emplace_back(name.data());
  names.push_back(names.back().substr(0, names.back().find('.')));
  return names;
}

}  // namespace

int dashboard_command(std::span<const std::string> words) {
  DashboardWords given;
  if (const auto status = read_words(words, given)) {
    return *status;
  }
  InspectorOptions look{.live = true};
  if (!given.look.read(look)) {
    return static_cast<int>(ExitStatus::usage);
  }
  const auto address = address_of(given);
  if (!address) {
    return failed_by(address.error());
  }
  auto inspector = JobInspector::open(look);
  if (!inspector) {
    return failed_by(inspector.error());
  }
  std::signal(SIGPIPE, SIG_IGN);
  LogWriter log(STDERR_FILENO);
  boost::asio::io_context loop(1);
  boost::asio::signal_set signals(loop, SIGTERM, SIGINT);
  auto dashboard = Dashboard::open(loop, *address, std::move(*inspector),
                                   {.host_names = own_names(std::move(given.host_names)),
                                    .connections = given.connections,
                                    .allow_changes = given.allow_changes,
                                    .on_news = [&log](const std::string& text) { log.put(text); }});
  if (!dashboard) {
    return failed_by(dashboard.error());
  }
  log.put("the dashboard is listening on " +
          (address->kind == SocketAddress::Kind::unix_socket
               ? address->shown
               : "http://" + address->shown.substr(std::string_view("tcp://").size())));
  signals.async_wait([&](const boost::system::error_code& ec, int) {
    if (!ec) {
      loop.stop();
    }
  });
  loop.run();
  return static_cast<int>(ExitStatus::ok);
}

}  // namespace dexlock
