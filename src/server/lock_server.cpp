#include "server/lock_server.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <iterator>
#include <list>
#include <unordered_map>
#include <utility>

#include "net/certificate_expiry.hpp"
#include "net/line_socket.hpp"
#include "net/socket_ring.hpp"
#include "net/socket_stream.hpp"
#include "os/platform/machine.hpp"
#include "protocol/wire/brief_beats.hpp"
#include "protocol/wire/reply_line.hpp"
#include "server/job_gathering.hpp"
#include "server/listener.hpp"
#include "server/lock_log.hpp"
#include "server/status_thread.hpp"
#include "server/store_turns.hpp"
#include "store/embedded_store.hpp"

namespace dexlock {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;

constexpr std::chrono::seconds kStopLimit{3};  // for replies to leave
// How long another process waits for a store that has nothing to do here.
constexpr std::chrono::milliseconds kRestPause{5};
constexpr std::chrono::hours kCertificateReminder{24};
// This is only a warning, because the server still votes on all other locks.
constexpr std::string_view kDamageWarning =
    "the store has a damaged lock record; check its disk, then run dex-lock reconfigure";

std::string_view transport_word(SocketAddress::Kind kind) {
  switch (kind) {
    case SocketAddress::Kind::tcp:
      return "tcp";
    case SocketAddress::Kind::tls:
      return "tls";
    default:
      return "unix";
  }
}

// Says by what the connections go.
Result<std::string> choose_io(asio::io_context& loop, ServerIo wanted) {
  if (wanted == ServerIo::epoll) {
    return fmt::format("using {} for connections", event_queue_name());
  }
  const auto begun = SocketRing::of(loop).begin();
  if (begun) {
    return "using io_uring for connections";
  }
  if (wanted == ServerIo::uring) {
    return fail(Errc::bad_config,
                fmt::format("io_uring is not available: {}; allow it for this server, or use epoll",
                            begun.error().text));
  }
  return fmt::format("using {} for connections, because io_uring is not available: {}",
                     event_queue_name(), begun.error().text);
}

// A list that cannot be read names none, and changes none.
std::vector<std::string_view> locks_of(const ClientLine& line) {
  std::vector<std::string_view> names;
  if (const std::string* key = lock_of(line)) {
    names.emplace_back(*key);
  } else if (const auto* many = std::get_if<BriefBeats>(&line)) {
    for (const auto& beat : parse_brief_beats(many->list).value_or(std::vector<ListedBeat>())) {
      names.push_back(beat.name);
    }
  }
  return names;
}

struct Connection {
  std::unique_ptr<LineSocket> socket;
  SocketAddress::Kind kind{};
  bool open = false;
  std::string client;               // from its certificate
  std::size_t waiting = 0;          // requests without their replies
  std::list<NameListing> listings;  // These continue when the client has read the previous slice.
  bool continues_listing = false;   // The store has been asked for a slice.
};

class Server final : public LockServer {
 public:
  Server(asio::io_context& loop, LockServerOptions options, TlsContext tls,
         std::shared_ptr<EmbeddedStore> store)
      : loop_(loop),
        options_(std::move(options)),
        tls_(std::move(tls)),
        stopping_(loop),
        resting_(loop),
        reminder_(loop),
        gathered_([&loop](auto task) { asio::post(loop, std::move(task)); },
                  [this](std::vector<StoreJob> jobs) { take_turn(std::move(jobs)); }),
        store_(options_.store, std::move(store),
               {.watches = options_.limits.watches,
                .watches_of_one = options_.limits.watches / 2,
                .news_bytes = options_.limits.unread_bytes},
               {.changes = static_cast<bool>(options_.on_lock),
                .requests = options_.on_lock && options_.log_requests},
               [this] { return access_report(); }) {
    board_.write([&](ServerMetrics& metrics) {
      metrics.version = options_.version;
      metrics.started =
          std::chrono::duration<double>(std::chrono::system_clock::now().time_since_epoch())
              .count();
      metrics.connections_limit = options_.limits.connections;
    });
  }
  ~Server() override { *alive_ = false; }

  Result<void> listen() {
    const auto io = choose_io(loop_, options_.io);
    if (!io) {
      return std::unexpected(io.error());
    }
    for (const SocketAddress& address : options_.listen) {
      auto listener = Listener::open(
          loop_, address,
          {.on_connection = [this,
                             kind = address.kind](auto socket) { take(std::move(socket), kind); },
           .on_trouble =
               [this](const std::string& why) {
                 refused("system");
                 refusing_ = fmt::format(
                     "cannot accept a connection: {}; raise ulimit -n or lower --connections", why);
                 complain(refusing_);
               }});
      if (!listener) {
        return std::unexpected(listener.error());
      }
      listeners_.push_back(std::move(*listener));
    }
    if (options_.metrics) {
      auto pages =
          StatusThread::open(*options_.metrics, board_, [this, alive = alive_](StoreJob job) {
            asio::post(loop_, [this, alive, job = std::move(job)] {
              if (*alive) {
                gathered_.add(StoreJob(job));
              }
            });
          });
      if (!pages) {
        return std::unexpected(pages.error());
      }
      pages_ = std::move(*pages);
      tell(fmt::format("metrics on {}", options_.metrics->shown));
    }
    for (const SocketAddress& address : options_.listen) {
      tell(fmt::format("listening on {}", address.shown));
    }
    tell(*io);
    watch_certificates();
    return {};
  }

  void reload() override {
    const auto loaded = load_files();
    board_.write([&](ServerMetrics& metrics) { metrics.reload_failed = !loaded; });
    if (!loaded) {
      complain("reload failed, so the previous certificates and permissions stay in use: " +
               loaded.error().text);
      return;
    }
    tell(tls_ || options_.permissions
             ? "reloaded the certificates and permissions"
             : "nothing to reload: this server uses no certificates or permissions");
    watch_certificates();
  }

  void stop(std::function<void()> done) override {
    stopped_ = std::move(done);
    if (pages_) {
      pages_->tell([](StatusPages& status) { status.stopping(); });
    }
    for (const auto& listener : listeners_) {
      listener->close();
    }
    for (auto& [id, connection] : connections_) {
      connection.socket->hold_reading(true);
    }
    stopping_.expires_after(kStopLimit);
    stopping_.async_wait([this, alive = alive_](const error_code& ec) {
      if (*alive && !ec) {
        finish_stop();
      }
    });
    try_stop();
  }

 private:
  void tell(const std::string& news) const {
    if (options_.on_news) {
      options_.on_news(news);
    }
  }

  void complain(const std::string& trouble) const {
    if (options_.on_trouble) {
      options_.on_trouble(trouble);
    }
  }

  Result<void> load_files() {
    auto tls = options_.tls ? make_tls(TlsSide::server, *options_.tls) : TlsContext();
    if (!tls) {
      return std::unexpected(tls.error());
    }
    if (*tls && !judge(tls_).unusable) {
      if (const auto found = judge(*tls); found.unusable) {
        return fail(Errc::bad_config, found.text);
      }
    }
    if (!options_.permissions_file.empty()) {
      auto permissions = NamePermissions::read(options_.permissions_file);
      if (!permissions) {
        return std::unexpected(permissions.error());
      }
      use_permissions(std::move(*permissions));
    }
    tls_ = std::move(*tls);
    return {};
  }

  void use_permissions(NamePermissions permissions) {
    for (const auto& [id, connection] : connections_) {
      if (connection.kind == SocketAddress::Kind::tls && options_.permissions &&
          !permissions.same_for(connection.client, *options_.permissions)) {
        gathered_.add({id, Gone{}});  // Its watches end, and the client falls back to polling.
      }
    }
    options_.permissions = std::move(permissions);
  }

  [[nodiscard]] static CertificateFinding judge(const TlsContext& tls) {
    return tls ? judge_certificates(TlsSide::server, tls->dates(), std::chrono::system_clock::now())
               : CertificateFinding();
  }

  // Exports the dates, and logs once a day if a certificate needs attention.
  void watch_certificates() {
    if (!tls_) {
      return;
    }
    board_.write([dates = tls_->dates()](ServerMetrics& metrics) {
      metrics.certificate_expiry = {
          {"authority", dates.authority_expires.time_since_epoch().count()},
          {"certificate", dates.expires.time_since_epoch().count()}};
    });
    if (const auto found = judge(tls_); !found.text.empty()) {
      complain(found.text);
    }
    reminder_.expires_after(kCertificateReminder);
    reminder_.async_wait([this, alive = alive_](const error_code& ec) {
      if (*alive && !ec) {
        watch_certificates();
      }
    });
  }

  // Reports what keeps new clients out, and what needs attention soon.
  [[nodiscard]] SelfReport access_report() const {
    const CertificateFinding found = judge(tls_);
    SelfReport report =
        found.unusable ? SelfReport{found.text, ""} : SelfReport{refusing_, found.text};
    if (found_damage_) {
      report.warning.append(report.warning.empty() ? "" : "; ").append(kDamageWarning);
    }
    return report;
  }

  [[nodiscard]] bool is_full() const { return connections_.size() >= options_.limits.connections; }

  [[nodiscard]] std::string limit_problem() const {
    return fmt::format("the limit of {} connections is reached; raise --connections",
                       options_.limits.connections);
  }

  void refused(std::string_view why) {
    board_.write([&](ServerMetrics& metrics) { ++metrics.connections_refused[why]; });
  }

  void take(asio::generic::stream_protocol::socket socket, SocketAddress::Kind kind) {
    const bool tls = kind == SocketAddress::Kind::tls;
    if (is_full()) {
      refusing_ = limit_problem();
      refuse(std::move(socket), tls);
      return;
    }
    refusing_.clear();
    board_.write([&](ServerMetrics& metrics) {
      ++metrics.connections_taken[transport_word(kind)];
      ++metrics.connections[transport_word(kind)];
    });
    const ConnectionId id = ++last_id_;
    Connection& connection = connections_[id];
    connection.kind = kind;
    connection.socket = LineSocket::adopt(
        loop_, std::move(socket), tls ? tls_ : nullptr,
        {.on_open =
             [this, id] {
               Connection& opened = connections_.at(id);
               opened.open = true;
               opened.client = opened.socket->peer_name();
               gathered_.add({id, Greet{}});
             },
         .on_line = [this, id](std::string_view line) { on_line(id, line); },
         .on_sent = [this, id] { let_read(id); },
         .on_end = [this, id](const std::optional<Error>& why) { on_end(id, why); }});
  }

  void on_end(ConnectionId id, const std::optional<Error>& why) {
    if (why) {
      if (connections_.at(id).open) {
        board_.write([](ServerMetrics& metrics) { ++metrics.connections_failed; });
      } else {
        refused("tls");
      }
      tell("connection ended: " + why->text);
    }
    forget(id);
    try_stop();
  }

  void refuse(asio::generic::stream_protocol::socket socket, bool tls) {
    refused("limit");
    complain(
        fmt::format("refused a connection because the limit of {} connections has been reached; "
                    "increase --connections",
                    connections_.size()));
    if (!tls) {  // a client under TLS would take it for noise
      const std::string line =
          trouble_line(Error{Errc::io, "too many connections; try again later"}, true);
      error_code ignored;
      socket.non_blocking(true, ignored);
      socket.send(asio::buffer(line), 0, ignored);
    }
  }

  void on_line(ConnectionId id, std::string_view line) {
    Connection& connection = connections_.at(id);
    auto parsed = parse_request_line(line);
    if (!parsed) {
      board_.write([](ServerMetrics& metrics) { ++metrics.requests_refused["unreadable"]; });
      refuse_line(connection, refusal(parsed.error()));
      return;
    }
    const std::string denied = denial(connection, *parsed);
    // This is how a client reports a missing vote (exclusion_notice.hpp). A client with
    // restricted permissions cannot make a server fail its health check while that server votes.
    const auto* listing = std::get_if<ListKeys>(&parsed->line);
    const bool notice = listing != nullptr && listing->where != store_.place();
    if (notice && (denied.empty() || !store_.place())) {
      store_.note_expected(listing->where);
    }
    if (!denied.empty()) {
      if (!notice) {
        report_denial(connection, parsed->line);
      }
      refuse_line(connection, {parsed->id, Fault{FaultKind::denied, denied}});
      return;
    }
    if (std::holds_alternative<AskFacts>(parsed->line)) {
      store_.note_denial(id, denial_of_every_lock(connection));
    }
    gathered_.add({id, std::move(*parsed)});
    ++connection.waiting;
    ++waiting_;
    hold_if_much_waits(connection);
  }

  void report_denial(const Connection& connection, const ClientLine& line) {
    board_.write([](ServerMetrics& metrics) { ++metrics.requests_refused["denied"]; });
    if (options_.on_lock) {
      options_.on_lock(line_of_denial(line, connection.client));
    }
  }

  void refuse_line(const Connection& connection, const NumberedReply& reply) const {
    connection.socket->write(reply_line(reply) + '\n');
    hold_if_much_waits(connection);
  }

  void hold_if_much_waits(const Connection& connection) const {
    if (connection.waiting >= options_.limits.requests ||
        connection.socket->unsent() >= options_.limits.unread_bytes) {
      connection.socket->hold_reading(true);
    }
  }

  [[nodiscard]] std::string denial(const Connection& connection,
                                   const NumberedRequest& request) const {
    if (!options_.permissions || connection.kind != SocketAddress::Kind::tls) {
      return {};
    }
    for (const std::string_view key : locks_of(request.line)) {
      if (!options_.permissions->may_use(connection.client, key)) {
        return fmt::format("the certificate of {} does not grant access to lock {}",
                           connection.client.empty() ? "an unnamed client" : connection.client,
                           key);
      }
    }
    if (is_about_all_locks(request.line) && !options_.permissions->may_list(connection.client)) {
      return fmt::format("the certificate of {} does not grant access to all locks",
                         connection.client);
    }
    return {};
  }

  [[nodiscard]] std::string denial_of_every_lock(const Connection& connection) const {
    if (!options_.permissions || connection.kind != SocketAddress::Kind::tls ||
        options_.permissions->may_use_any(connection.client)) {
      return {};
    }
    return fmt::format(
        "the certificate of {} does not grant access to any lock; add its common name to the "
        "server's permissions file",
        connection.client.empty() ? "an unnamed client" : connection.client);
  }

  void take_turn(std::vector<StoreJob> jobs) {
    board_.write([&](ServerMetrics& metrics) { metrics.requests_waiting = waiting_; });
    board_.store_called();
    const Done done = store_.take(std::move(jobs));
    board_.store_answered();
    SocketStream::write_after([&] { on_done(done); });
    SocketRing::of(loop_).look();
    // The replies have left, so no client waits for the log's thread or the timer.
    std::ranges::for_each(done.log, [&](const std::string& line) { options_.on_lock(line); });
    if (!std::exchange(rests_, true)) {
      rest();
    }
    tell_if_failed(done);
  }

  void tell_if_failed(const Done& done) {
    if (!store_.has_failed() || !options_.on_store_failed) {
      return;
    }
    std::string why =
        "this server process can no longer use its store; check the disk and the kernel log";
    for (const auto& transaction : done.transactions) {
      why = transaction.failed ? transaction.failed->text : why;
    }
    std::exchange(options_.on_store_failed, nullptr)(why);
  }

  // The store is kept from others for as long as it is used.
  void rest() {
    resting_.expires_after(kRestPause);
    resting_.async_wait([this, alive = alive_](const error_code& ec) {
      if (*alive && !ec) {
        rests_ = store_.rest();
        if (rests_) {
          rest();
        }
        tell_if_failed({});
      }
    });
  }

  void on_done(const Done& done) {
    for (const auto& [id, said] : done.said) {
      const auto at = connections_.find(id);
      if (at == connections_.end()) {
        continue;
      }
      at->second.waiting -= said.replies;
      waiting_ -= said.replies;
      at->second.socket->write(said.text);
      std::ranges::copy(said.listings, std::back_inserter(at->second.listings));
      at->second.continues_listing = at->second.continues_listing && !said.continued;
      if (!said.news.empty() && at->second.socket->unsent() < options_.limits.unread_bytes) {
        at->second.socket->write(said.news);
      }
      if (said.end) {
        refused("store");
        complain("refused a client: " + said.text.substr(0, said.text.size() - 1));
      }
      if (said.end || said.must_reconnect) {
        at->second.socket->hold_reading(true);
        ending_.push_back(id);
      }
      let_read(id);
    }
    note(done);
    try_stop();
  }

  void note(const Done& done) {
    const auto is_damage = [](const auto& counted) { return counted.first.second == "corrupt"; };
    // A new epoch begins with fresh copies of all records.
    const auto is_begin = [](const auto& counted) { return counted.first.first == "begin"; };
    found_damage_ = found_damage_ && std::ranges::none_of(done.requests, is_begin);
    if (!found_damage_ && std::ranges::any_of(done.requests, is_damage)) {
      found_damage_ = true;
      complain(std::string(kDamageWarning));
    }
    board_.write([&](ServerMetrics& metrics) {
      metrics.requests_waiting = waiting_;
      count(done, metrics);
      if (done.probed) {  // somebody wants to know
        metrics.unsent_bytes = unsent();
        metrics.voting = store_.place().has_value();
      }
    });
    if (done.probed) {
      // A client that holds the last connection does not see the limit as a problem. This does.
      pages_->tell([problem = done.probed->empty() && is_full() ? limit_problem() : *done.probed](
                       StatusPages& status) { status.on_probed(problem); });
    }
    if (done.counted) {
      pages_->tell([slice = *done.counted](StatusPages& status) { status.on_counted(slice); });
    }
  }

  [[nodiscard]] std::size_t unsent() const {
    std::size_t bytes = 0;
    for (const auto& [id, connection] : connections_) {
      bytes += connection.socket->unsent();
    }
    return bytes;
  }

  // Reads on once the client has taken half of what it may leave lying about.
  void let_read(ConnectionId id) {
    const auto at = connections_.find(id);
    if (at == connections_.end()) {
      return;
    }
    LineSocket& socket = *at->second.socket;
    if (std::ranges::find(ending_, id) != ending_.end()) {
      if (socket.unsent() == 0) {
        forget(id);
      }
      return;
    }
    if (!stopped_ && at->second.waiting <= options_.limits.requests / 2 &&
        socket.unsent() <= options_.limits.unread_bytes / 2) {
      socket.hold_reading(false);
    }
    continue_listing(id, at->second);
    try_stop();
  }

  void continue_listing(ConnectionId id, Connection& connection) {
    if (!connection.listings.empty() && !connection.continues_listing &&
        connection.socket->unsent() <= options_.limits.unread_bytes / 2) {
      connection.continues_listing = true;
      gathered_.add({id, std::move(connection.listings.front())});
      connection.listings.pop_front();
    }
  }

  void forget(ConnectionId id) {
    const auto at = connections_.find(id);
    waiting_ -= at->second.waiting;
    board_.write(
        [&](ServerMetrics& metrics) { --metrics.connections[transport_word(at->second.kind)]; });
    connections_.erase(at);
    refusing_.clear();
    std::erase(ending_, id);
    gathered_.add({id, Gone{}});  // behind what it asked
  }

  void try_stop() {
    if (!stopped_ || !gathered_.empty()) {
      return;
    }
    for (const auto& [id, connection] : connections_) {
      if (connection.waiting > 0 || connection.socket->unsent() > 0) {
        return;
      }
    }
    finish_stop();
  }

  void finish_stop() {
    if (auto stopped = std::exchange(stopped_, nullptr)) {
      stopping_.cancel();
      asio::post(loop_, [this, alive = alive_, stopped = std::move(stopped)] {
        if (*alive) {
          connections_.clear();
          stopped();
        }
      });
    }
  }

  asio::io_context& loop_;
  LockServerOptions options_;
  TlsContext tls_;
  std::vector<std::unique_ptr<Listener>> listeners_;
  std::unordered_map<ConnectionId, Connection> connections_;
  std::vector<ConnectionId> ending_;  // once they have heard why
  ConnectionId last_id_ = 0;
  std::size_t waiting_ = 0;  // requests of all connections
  std::function<void()> stopped_;
  asio::steady_timer stopping_;
  asio::steady_timer resting_;
  asio::steady_timer reminder_;
  std::string refusing_;  // why the latest connection was refused, until there is room again
  bool found_damage_ = false;
  bool rests_ = false;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // touched on the loop only
  StatusBoard board_;
  std::unique_ptr<StatusThread> pages_;  // if there are any
  JobGathering gathered_;
  StoreTurns store_;  // last: the pages stay up while it ends
};

}  // namespace

Result<std::unique_ptr<LockServer>> LockServer::open(asio::io_context& loop,
                                                     LockServerOptions options) {
  TlsContext tls;
  if (options.tls) {
    auto made = make_tls(TlsSide::server, *options.tls);
    if (!made) {
      return std::unexpected(made.error());
    }
    tls = std::move(*made);
  }
  auto store = EmbeddedStore::open({.path = options.store, .keeps_lock = true});
  if (!store) {
    return std::unexpected(store.error());
  }
  auto server =
      std::make_unique<Server>(loop, std::move(options), std::move(tls), std::move(*store));
  if (auto done = server->listen(); !done) {
    return std::unexpected(done.error());
  }
  return server;
}

}  // namespace dexlock
