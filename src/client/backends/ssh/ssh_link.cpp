// The link to a server over ssh: nothing installed there (the shell store is sent along and its
// acceptor runs here), or the native program, as the server's greeting tells.
//
// Threads: as Link.
#include "client/backends/ssh/ssh_link.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <system_error>
#include <utility>

#include "base/digest.hpp"
#include "base/fields.hpp"
#include "client/backends/native/conversation_link.hpp"
#include "client/backends/native/native_session.hpp"
#include "client/backends/ssh/files_session.hpp"
#include "client/backends/ssh/greeting.hpp"
#include "client/backends/ssh/keeper/keeper_message.hpp"
#include "client/backends/ssh/login_race.hpp"
#include "client/backends/ssh/shell/store_text.hpp"
#include "client/backends/ssh/ssh_destination.hpp"
#include "client/backends/ssh/ssh_handshake.hpp"
#include "client/host/local_paths.hpp"
#include "net/line_process.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/machine.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/wire/greeting_line.hpp"

namespace dexlock {
namespace {

// After this time, ssh tries the server's next address. The budget extends it for a slow server.
constexpr std::chrono::seconds kConnectTimeout{10};
// A holder with only this much time left tries every server.
constexpr std::chrono::seconds kLastRenewal{4};
constexpr std::size_t kUniqueBytes = 12;
constexpr std::size_t kWriterBytes = 6;

// What another call may be left with: a server that answers none of so many requests hangs. One
// that has not greeted for so long will not, and after an hour the server's address, or the store
// program, may be another one.
constexpr std::size_t kExpectedMax = 16;
constexpr std::chrono::seconds kUngreetedAgeMax{30};
constexpr std::chrono::seconds kKeptAgeMax{3600};

// Joins the network namespace, the values of `variables` and ssh's arguments into one text.
std::string call_context(std::initializer_list<const char*> variables,
                         const std::vector<std::string>& argv) {
  std::string text = namespace_name("net");
  for (const char* name : variables) {
    const char* value = std::getenv(name);
    text += '\0' + std::string(value == nullptr ? "" : value);
  }
  for (const std::string& word : argv) {
    text += '\0' + word;
  }
  return text;
}

std::string payload(const SshLinkOptions& options, std::string unique, bool looks) {
  return store_payload({.root = options.root,
                        .unique = std::move(unique),
                        .native = true,
                        .unsynced = options.allow_unsynced,
                        .literal = options.literal,
                        .misread = options.misread,
                        .looks = looks,
                        .must_exist = options.must_exist});
}

// Calls with the same key run the same command. adopt_kept() compares their destinations.
std::string pool_key(const std::vector<std::string>& argv, const SshLinkOptions& options) {
  return sha256_hex(call_context({"HOME", "PATH", "USER"}, argv) + '\0' +
                    payload(options, {}, false));
}

std::string short_digest(const std::string& text) {
  constexpr std::size_t kNameLength = 24;
  return sha256_hex(text).substr(0, kNameLength);
}

// sshd charges the client's address, whichever user and key it tries.
std::string ledger_name(const SshTarget& target) {
  return short_digest(call_context({}, {target.user_host.substr(target.user_host.rfind('@') + 1),
                                        std::to_string(target.port.value_or(0))}));
}

// LAST:EXPECTED,EXPECTED|SEEN
std::string unfinished_text(const Unfinished& unfinished) {
  return fmt::format("{}:{}|{}", unfinished.last, fmt::join(unfinished.expected, ","),
                     unfinished.seen);
}

std::optional<Unfinished> parse_unfinished(std::string_view text) {
  const auto bar = std::min(text.find('|'), text.size());
  const std::string seen(text.substr(std::min(bar + 1, text.size())));
  text = text.substr(0, bar);
  const auto colon = std::min(text.find(':'), text.size());
  const auto last = parse_number(text.substr(0, colon), kSmallNumberMax);
  if (!last || colon == text.size()) {
    return std::nullopt;
  }
  Unfinished unfinished{.last = static_cast<std::uint32_t>(*last), .seen = seen};
  text.remove_prefix(colon + 1);
  const auto parts = split_fields(text, ',', kExpectedMax);
  if (text.empty() || !parts) {
    return text.empty() ? std::optional(unfinished) : std::nullopt;
  }
  for (const std::string_view part : *parts) {
    const auto number = parse_number(part, kSmallNumberMax);
    if (!number) {
      return std::nullopt;
    }
    unfinished.expected.push_back(static_cast<std::uint32_t>(*number));
  }
  return unfinished;
}

class SshLink final : public ConversationLink {
 public:
  SshLink(boost::asio::io_context& loop, SshLinkOptions options, Handlers handlers)
      : ConversationLink(loop, std::move(handlers)), options_(std::move(options)) {}

  ~SshLink() override { close(); }

  bool is_from_pool() const override { return is_from_pool_; }

  void open() override {
    close();
    is_from_pool_ = lacks_rights_ = false;
    opened_ = boot_time();
    finder_.emplace(options_.target.shown);
    const auto argv = command(kConnectTimeout, {});
    if (!argv) {
      report_down(argv.error());
      return;
    }
    if (!context_) {
      make_context(*argv);
    }
    context_->usual_limit =
        std::chrono::ceil<std::chrono::seconds>(handlers_.call_delay->limit(kConnectTimeout));
    if (options_.pool == nullptr && !shares_login()) {
      connect_to({});
      return;
    }
    take_kept();
    query_.emplace(loop_, *argv, [this](const SshDestination& found) { connect_to(found); });
    query_->start();
  }

  void close() override {
    forget();
    greeting_.clear();
    race_.reset();
    query_.reset();
    kept_.reset();
  }

  // A login keeps the account's groups and limits, so only a new one notices that they were fixed.
  void request(const Where& where, const std::string& name, const Request& request,
               ReplyHandler handler) override {
    ConversationLink::request(
        where, name, request, [this, handler = std::move(handler)](Reply&& reply) {
          const auto* fault = std::get_if<Fault>(&reply);
          if (fault != nullptr &&
              (fault->kind == FaultKind::full || fault->kind == FaultKind::denied) && race_) {
            lacks_rights_ = true;
            race_->leader().note_failure();
            // The engine repeats the request on a new connection if it needs this server.
            if ((race_->leader().is_session() || is_from_pool_) &&
                fault->text.contains("permission denied")) {
              options_.may_share_login = false;
              report_down(Error{Errc::no_quorum, fault->text});
              return;
            }
          }
          handler(std::move(reply));
        });
  }

  bool on_overdue() override {
    if (race_) {
      race_->leader().retire_master();
    }
    return process() != nullptr;
  }

  [[nodiscard]] std::string instead_of_greeting() const override {
    if (query_ && !race_) {
      return "; ssh is still reading its configuration, so check its Match exec and "
             "CanonicalizeHostname settings";
    }
    if (process() == nullptr) {
      return race_ ? explain_login_wait(options_.target) : "";
    }
    return explain_silence(options_.target, finder_->last_noise(), process()->error_text());
  }

  void keep() override {
    if (race_) {
      race_->avoid_master();
    }
    // Otherwise, calls that are quicker than that check would never reconnect to this server.
    if (race_ && options_.pool != nullptr) {
      race_->leader().skip_master_check();
    }
    if (auto connection = kept_ ? std::move(kept_) : fit_for_others()) {
      options_.pool->keep(key_, std::move(*connection));
    }
    close();
  }

 private:
  // The limits never cause an error.
  [[nodiscard]] Result<std::vector<std::string>> command(std::chrono::seconds connect,
                                                         std::chrono::seconds silence) const {
    return ssh_argv(options_.target, options_.ssh_options, bootstrap_command(), connect, silence);
  }

  [[nodiscard]] std::chrono::seconds silence_limit() const {
    return handlers_.longest_wait
               ? std::chrono::ceil<std::chrono::seconds>(handlers_.longest_wait())
               : std::chrono::seconds();
  }

  [[nodiscard]] LoginCaller caller() const {
    using enum LoginCaller::Need;
    const TimeLeft left = handlers_.time_left ? handlers_.time_left() : TimeLeft();
    // A connected server counts toward the majority even if its writes fail.
    const bool is_needed =
        left.of_holder <= kLastRenewal || (handlers_.is_needed && handlers_.is_needed());
    return {.need = is_needed             ? needed
                    : handlers_.is_needed ? optional
                                          : wanted,
            .waited = std::chrono::floor<LoginTime>(boot_time() - opened_),
            .time_left = std::chrono::floor<LoginTime>(std::min(left.of_holder, left.of_waiter)),
            .is_holder = left.of_holder != TimeLeft().of_holder,
            .has_open_login = handlers_.is_second_attempt && handlers_.is_second_attempt(),
            .was_refused = context_->was_refused};
  }

  void make_context(const std::vector<std::string>& argv) {
    if (!options_.state_dir.empty()) {
      directory_ = options_.state_dir / "ssh";
    } else if (const auto paths = local_paths()) {
      directory_ = paths->state_dir / "ssh";
    }
    const std::string credentials =
        short_digest(call_context({"HOME", "SSH_AUTH_SOCK", "KRB5CCNAME"}, argv));
    context_.emplace(LoginContext{
        .loop = loop_,
        .ledger = {directory_.empty() ? directory_ : directory_ / ledger_name(options_.target),
                   key_files(options_.ssh_options)},
        .credentials = credentials,
        .command = [this](auto limit) { return *command(limit, std::max(silence_limit(), limit)); },
        .payload = [this] { return payload(options_, random_hex(kUniqueBytes), options_.looks); },
        .caller = [this] { return caller(); }});
  }

  [[nodiscard]] bool shares_login() const {
    return options_.may_share_login && SharedLogin::is_enabled() &&
           !prevents_sharing(options_.ssh_options);
  }

  void connect_to(const SshDestination& destination) {
    context_->destination = destination;
    context_->shared =
        shares_login() ? SharedLogin::open(directory_, context_->credentials, destination.digest)
                       : std::nullopt;
    if (!adopt_kept()) {
      new_race().start();
    }
  }

  LoginRace& new_race() {
    const auto on_not_started = [this](const Result<LoginDecision>& paused) {
      handlers_.on_down(
          paused ? explain_login_pause(options_.target, paused->error_text,
                                       std::chrono::ceil<std::chrono::seconds>(paused->pause))
                 : paused.error());
    };
    return race_.emplace(
        *context_, SshLogin::Handlers{.on_line = [this](std::string_view line) { on_line(line); },
                                      .on_end = [this](const ProcessEnd& end) { on_end(end); },
                                      .on_not_started = on_not_started});
  }

  [[nodiscard]] LineProcess* process() const { return race_ ? race_->leader().process() : nullptr; }

  // This cannot wait for the destination, because is_from_pool() is read right after open().
  void take_kept() {
    if (options_.pool != nullptr) {
      key_ = pool_key(*command(kConnectTimeout, silence_limit()), options_);
      if (auto kept = options_.pool->take(key_)) {
        kept_.emplace(std::move(*kept));
        is_from_pool_ = true;
      }
    }
  }

  // A connection to another destination is closed.
  bool adopt_kept() {
    auto kept = std::move(kept_);
    kept_.reset();
    const std::string& destination = context_->destination.digest;
    if (!kept || destination.empty() || !kept->rest.starts_with(destination)) {
      return false;
    }
    const auto before = parse_unfinished(kept->rest.substr(destination.size()));
    if (!before || !new_race().adopt(*kept)) {
      return false;
    }
    before_ = *before;
    if (kept->greeting != kNotGreeted) {
      later([this, line = kept->greeting] { greet(line, true); });
    }
    return true;
  }

  std::optional<KeptConnection> fit_for_others() {
    const auto unfinished = conversation_ ? conversation_->unfinished() : Unfinished{};
    if (conversation_ ? !has_store_ && (options_.looks || options_.must_exist) : options_.looks) {
      return std::nullopt;  // others want one to be made
    }
    if (options_.pool == nullptr || process() == nullptr || context_->destination.digest.empty() ||
        lacks_rights_ || !unfinished || unfinished->expected.size() > kExpectedMax) {
      return std::nullopt;
    }
    SshLogin& login = race_->leader();
    if (login.has_long_limits()) {
      return std::nullopt;  // If it died in the pool, it would look healthy for minutes.
    }
    if (login.age() > (conversation_ ? kKeptAgeMax : kUngreetedAgeMax)) {
      return std::nullopt;
    }
    auto connection = login.detach();
    if (connection) {
      connection->rest = context_->destination.digest + unfinished_text(*unfinished);
      connection->greeting = conversation_ ? greeting_ : std::string(kNotGreeted);
    }
    return connection;
  }

  void on_line(std::string_view line) {
    if (conversation_) {
      if (!conversation_->on_line(line)) {
        handlers_.on_down(
            Error{Errc::store_damaged, options_.target.shown + ": sent an invalid response"});
      }
      return;
    }
    if (line == kLocateRequest) {
      process()->write(locate_reply());
      return;
    }
    const auto decision = finder_->feed(line);
    if (!decision) {
      return;
    }
    if (!*decision) {
      on_failure(decision->error());
      return;
    }
    greet(std::string(**decision));
  }

  void greet(std::string line, bool kept = false) {
    race_->decide();
    const auto parsed = parse_greeting_line(line);
    if (!parsed) {
      on_failure(trouble(parsed.error()));
      return;
    }
    race_->leader().note_greeting();
    const Greeting& greeting = *parsed;
    greeting_ = std::move(line);
    has_store_ = !greeting.incarnation.empty();
    const auto write = [this](const std::string& text) { process()->write(text + "\n"); };
    if (greeting.format == "files") {
      // What a process writes has names of its own, also on a connection that others had before.
      conversation_ = make_files_session(write, {.boot = greeting.boot.value_or(BootId{"synced"}),
                                                 .writer = random_hex(kWriterBytes),
                                                 .server = options_.target.shown,
                                                 .before = std::exchange(before_, {})});
    } else {
      conversation_ = make_native_session(write, options_.target.shown, std::exchange(before_, {}),
                                          greeting.queue);
    }
    if (kept && greeting.active) {
      doubt(greeting);
    } else {
      handlers_.on_greeting(ssh_handshake(greeting));
    }
  }

  // It was said to another process, and the group may have gone on to other members since. Who only
  // looks waits for the answer, so as to tell nothing outdated; others lose no time.
  void doubt(const Greeting& greeting) {
    const auto told = ssh_handshake(greeting);
    conversation_->request(
        *greeting.active, std::string(kSuccessorKey), Read{}, [this, told](const Reply& reply) {
          const auto* fault = std::get_if<Fault>(&reply);
          const bool ended = fault != nullptr && fault->kind == FaultKind::not_member;
          if (ended && !options_.looks) {
            report_down(Error{Errc::no_quorum, fault->text});
          } else if (ended) {
            later([this] { open(); });
          } else if (options_.looks) {
            handlers_.on_greeting(told);
          }
        });
    if (!options_.looks) {
      handlers_.on_greeting(told);
    }
  }

  void greet_again(bool creates) override {
    if (!has_store_) {
      options_.looks &= !creates;
      open();  // the program at the other end looked for one when it began, and does not look again
      return;
    }
    if (const auto greeting = parse_greeting_line(greeting_)) {
      handlers_.on_greeting(ssh_handshake(*greeting));
    }
  }

  // The greeting shows no bytes above ASCII, and a command must name the directory as it is.
  [[nodiscard]] Error trouble(const GreetingTrouble& told) const {
    if (told.reason != "other" && told.reason != "both") {
      return ssh_handshake_error(options_.target.shown, told);
    }
    std::vector<std::string> others = options_.misread;
    others.push_back(options_.literal);
    const auto named = std::ranges::find_if(others, [&](const std::string& other) {
      return greeting_line(GreetingTrouble{told.reason, other}) == greeting_line(told);
    });
    return told_other_store(options_.target.shown, told.reason == "both",
                            named == others.end() ? told.detail : *named, options_.root);
  }

  void on_end(const ProcessEnd& end) {
    const bool has_output = race_->leader().has_output();
    Error why = explain_ssh_end(options_.target, end,
                                conversation_ ? "" : std::string_view(finder_->last_noise()));
    // The remote command prints an empty line, and then exits silently if it cannot run dd.
    if (!conversation_ && end.exit_status == 1) {
      why.text += has_output && finder_->last_noise().empty()
                      ? ", and make sure that the program dd is installed there"
                      : ", and make sure that the account has a real shell, not nologin or false";
    }
    on_failure(std::move(why));
  }

  // A shared login is only a cache, so only a fresh login can show that the handshake fails.
  void on_failure(Error why) {
    if (!conversation_) {
      race_->leader().note_failure();
    }
    if (conversation_ || !race_->leader().is_session()) {
      handlers_.on_down(std::move(why));
      return;
    }
    race_.reset();
    context_->shared.reset();
    finder_.emplace(options_.target.shown);
    new_race().start();
  }

  SshLinkOptions options_;
  bool is_from_pool_ = false;
  std::string key_;  // of the pool
  std::chrono::nanoseconds opened_{};
  std::string greeting_;
  bool lacks_rights_ = false;
  bool has_store_ = false;
  Unfinished before_;
  std::optional<GreetingFinder> finder_;
  std::optional<LoginContext> context_;
  std::filesystem::path directory_;     // This has the ledger and the sockets of shared logins.
  std::optional<KeptConnection> kept_;  // This stays unused until the destination is known.
  std::optional<SshDestinationQuery> query_;
  std::optional<LoginRace> race_;
};

}  // namespace

std::unique_ptr<Link> make_ssh_link(boost::asio::io_context& loop, SshLinkOptions options,
                                    Link::Handlers handlers) {
  return std::make_unique<SshLink>(loop, std::move(options), std::move(handlers));
}

}  // namespace dexlock
