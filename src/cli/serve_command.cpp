#include "cli/serve_command.hpp"

#include <fmt/format.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <functional>
#include <string_view>

#include "cli/args/parse.hpp"
#include "cli/text/complain.hpp"
#include "cli/text/log_writer.hpp"
#include "cli/text/status_of.hpp"
#include "dexlock/exit_status.hpp"
#include "os/platform/descriptors.hpp"
#include "os/signal_names.hpp"
#include "server/lock_server.hpp"

namespace dexlock {
namespace {

// Tells the service manager that clients can come now, or no longer (sd_notify(3)).
void notify_manager(std::string_view state) {
  const char* path = std::getenv("NOTIFY_SOCKET");
  sockaddr_un to{};
  to.sun_family = AF_UNIX;
  if (path == nullptr || (*path != '/' && *path != '@') ||
      std::strlen(path) >= sizeof(to.sun_path)) {
    return;
  }
  const std::size_t length = std::strlen(path);
  std::memcpy(to.sun_path, path, length);
  if (*path == '@') {
    to.sun_path[0] = '\0';  // of the abstract namespace
  }
  const UniqueFd socket = open_local_socket(SOCK_DGRAM, Blocking::yes);
  if (socket.get() >= 0) {
    ::sendto(socket.get(), state.data(), state.size(), MSG_NOSIGNAL,
             reinterpret_cast<sockaddr*>(&to),
             static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + length));
  }
}

enum class LogLevel { quiet, changes, requests };

struct ServeWords {
  std::string store;
  std::vector<std::string> listen;
  std::string certificate;
  std::string key;
  std::string authority;
  std::string permissions;
  std::string metrics;
  LogLevel log = LogLevel::changes;
  ServerIo io = ServerIo::automatic;
  bool allow_plain_tcp = false;
  std::size_t connections = ServerLimits{}.connections;
};

std::optional<int> read_words(std::span<const std::string> words, ServeWords& out) {
  CLI::App app(
      "Runs a lock server until it receives SIGTERM or SIGINT. SIGHUP reloads the "
      "certificates and permissions.",
      "dex-lock serve");
  app.group("Run a lock server");
  app.footer(R"(examples:
  # serve programs on this machine
  dex-lock serve --store /srv/locks --listen unix:/run/dex-lock/socket
  # serve the network; each client needs a certificate
  dex-lock serve --store /srv/locks --listen tls://0.0.0.0:7411 \
    --tls-certificate host.pem --tls-key host.key --tls-authority clients.pem
)");
  app.add_option("--store", out.store, "directory of the store; created if missing")
      ->type_name("DIRECTORY")
      ->required();
  app.add_option(
         "--listen", out.listen,
         "address to listen on: unix:/PATH, tls://HOST:PORT or tcp://HOST:PORT; may be repeated")
      ->type_name("ADDRESS")
      ->required()
      ->allow_extra_args(false);
  app.add_option("--tls-certificate", out.certificate, "certificate of this server (PEM)")
      ->type_name("FILE");
  app.add_option("--tls-key", out.key, "private key of this server (PEM)")->type_name("FILE");
  app.add_option("--tls-authority", out.authority,
                 "certificate authority that signs client certificates (PEM)")
      ->type_name("FILE");
  app.add_option("--permissions", out.permissions,
                 "restrict clients to certain locks; each line of FILE has the form "
                 "NAME-IN-CERTIFICATE PREFIX...")
      ->type_name("FILE");
  app.add_flag("--allow-plain-tcp", out.allow_plain_tcp,
               "allow tcp:// on addresses that other hosts can reach");
  app.add_option("--connections", out.connections, "maximum number of connections")
      ->capture_default_str()
      ->check(CLI::Range(1, 1'000'000));
  app.add_option("--metrics", out.metrics,
                 "serve /metrics (Prometheus), /health and /live over HTTP at PORT (this machine "
                 "only), ADDRESS:PORT or unix:/PATH")
      ->type_name("ADDRESS");
  CLI::Option* log = app.add_option("--log", out.log,
                                    "what to log: quiet (problems only), changes (also locks and "
                                    "connections; the default) or requests (also every request)")
                         ->transform(CLI::CheckedTransformer(
                             std::map<std::string, LogLevel>{{"quiet", LogLevel::quiet},
                                                             {"changes", LogLevel::changes},
                                                             {"requests", LogLevel::requests}}))
                         ->option_text("LEVEL");
  app.add_option(
         "--io", out.io,
         "I/O method: uring, epoll or auto (the default, which uses uring if it is available)")
      ->transform(CLI::CheckedTransformer(std::map<std::string, ServerIo>{
          {"auto", ServerIo::automatic}, {"epoll", ServerIo::epoll}, {"uring", ServerIo::uring}}))
      ->option_text("KIND");
  bool quiet = false;
  app.add_flag("-q,--quiet", quiet, "same as --log quiet")->excludes(log);
  const auto status = parse_words(app, words);
  if (quiet) {
    out.log = LogLevel::quiet;
  }
  return status;
}

Result<LockServerOptions> options_from(const ServeWords& words) {
  LockServerOptions options{.store = words.store, .version = DEXLOCK_VERSION};
  options.limits.connections = words.connections;
  options.io = words.io;
  bool tls = false;
  for (const std::string& text : words.listen) {
    auto address = parse_socket_address(text);
    if (!address) {
      return fail(Errc::bad_argument, "--listen " + text + ": " + address.error().text);
    }
    tls = tls || address->kind == SocketAddress::Kind::tls;
    if (address->kind == SocketAddress::Kind::tcp && !words.allow_plain_tcp &&
        !is_loopback(*address)) {
      return fail(Errc::bad_argument,
                  "--listen " + text +
                      ": plain TCP lets others read and modify the traffic; use tls://, or pass "
                      "--allow-plain-tcp on a private network");
    }
    options.listen.push_back(std::move(*address));
  }
  const bool has_all = !words.certificate.empty() && !words.key.empty() && !words.authority.empty();
  if (tls && !has_all) {
    return fail(Errc::bad_argument,
                "tls:// needs --tls-certificate, --tls-key and --tls-authority");
  }
  if (tls) {
    options.tls = TlsFiles{words.certificate, words.key, words.authority};
  }
  if (!words.permissions.empty()) {
    auto permissions = NamePermissions::read(words.permissions);
    if (!permissions) {
      return std::unexpected(permissions.error());
    }
    options.permissions = std::move(*permissions);
    options.permissions_file = words.permissions;
  }
  if (!words.metrics.empty()) {
    auto address = parse_http_address(words.metrics, "--metrics");
    if (!address) {
      return std::unexpected(address.error());
    }
    options.metrics = std::move(*address);
  }
  return options;
}

// A connection needs a descriptor; the usual soft limit is lower than what the system allows.
void raise_open_files(std::size_t connections) {
  constexpr rlim_t kOwnFiles = 32;
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  const rlim_t needed = static_cast<rlim_t>(connections) + kOwnFiles;
  // macOS has no hard limit, but refuses an unlimited soft one.
  for (const rlim_t wanted : {files.rlim_max, needed}) {
    const rlimit raised{.rlim_cur = wanted, .rlim_max = files.rlim_max};
    if (wanted > files.rlim_cur && ::setrlimit(RLIMIT_NOFILE, &raised) == 0) {
      files = raised;
    }
  }
  if (files.rlim_cur < needed) {
    complain(
        fmt::format("the limit of {} open files is too low for {} connections; raise the "
                    "hard limit (ulimit -Hn, LimitNOFILE) or lower --connections",
                    files.rlim_cur, connections));
  }
}

void reload_on(boost::asio::signal_set& signals, LockServer& server) {
  signals.async_wait([&](const boost::system::error_code& ec, int) {
    if (!ec) {
      server.reload();
      reload_on(signals, server);
    }
  });
}

}  // namespace

int serve_command(std::span<const std::string> words) {
  ServeWords given;
  if (const auto status = read_words(words, given)) {
    return *status;
  }
  auto options = options_from(given);
  if (!options) {
    return failed_by(options.error());
  }
  LogWriter log(STDERR_FILENO);
  const auto tell = [&log](const std::string& text) { log.put(text); };
  const auto tell_news = [&](const std::string& text) {
    if (given.log != LogLevel::quiet) {
      tell(text);
    }
  };
  options->on_trouble = tell;
  if (given.log != LogLevel::quiet) {
    options->on_news = tell;
    options->on_lock = tell;
    options->log_requests = given.log == LogLevel::requests;
  }
  int status = static_cast<int>(ExitStatus::ok);
  std::function<void()> stop;
  // What a failed sync has left of the store only a new process can know: a service manager starts
  // it.
  options->on_store_failed = [&](const std::string& why) {
    tell("stopping: " + why);
    status = static_cast<int>(ExitStatus::damaged);
    stop();
  };
  std::signal(SIGPIPE, SIG_IGN);
  raise_open_files(options->limits.connections);
  boost::asio::io_context loop(1);
  boost::asio::signal_set signals(loop, SIGTERM, SIGINT);
  boost::asio::signal_set hangups(loop, SIGHUP);
  auto server = LockServer::open(loop, std::move(*options));
  if (!server) {
    return failed_by(server.error());
  }
  stop = [&] {
    notify_manager("STOPPING=1");
    (*server)->stop([&] { loop.stop(); });
  };
  signals.async_wait([&](const boost::system::error_code& ec, int signal) {
    if (!ec) {
      tell_news("stopping: received SIG" + signal_name(signal) + "; finishing pending requests");
      stop();
    }
  });
  reload_on(hangups, **server);
  notify_manager("READY=1");
  loop.run();
  server->reset();
  tell_news("ended: the store is closed");
  return status;
}

}  // namespace dexlock
