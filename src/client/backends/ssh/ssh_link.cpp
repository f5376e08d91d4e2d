// The link to a server over ssh: nothing installed there (the shell store is sent along and its
// acceptor runs here), or the native program, as the server's greeting tells.
//
// Threads: as Link.
#include "client/backends/ssh/ssh_link.hpp"

#include <algorithm>
#include <boost/asio/steady_timer.hpp>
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
#include "client/backends/native/conversation_link.hpp"
#include "client/backends/native/native_session.hpp"
#include "client/backends/ssh/files_session.hpp"
#include "client/backends/ssh/greeting.hpp"
#include "client/backends/ssh/keeper/keeper_message.hpp"
#include "client/backends/ssh/login_race.hpp"
#include "client/backends/ssh/reusable_connections.hpp"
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

// A session that has no handshake after this time is not left to the next call.
constexpr std::chrono::seconds kUngreetedAgeMax{30};
// A standby waits this long for a replacement in each call, and then uses its old connection.
constexpr std::chrono::milliseconds kReplacementWait{200};

std::chrono::seconds boot_seconds() {
  return std::chrono::floor<std::chrono::seconds>(boot_time());
}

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

// Calls with the same key run the same command.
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

// Returns an empty string unless the server is a member of a group.
std::string group_in_handshake(const std::string& line) {
  const auto greeting = parse_greeting_line(line);
  return greeting && greeting->active ? std::string(greeting->active->group) : "";
}

class SshLink final : public ConversationLink {
 public:
  SshLink(boost::asio::io_context& loop, SshLinkOptions options, Handlers handlers)
      : ConversationLink(loop, std::move(handlers)), options_(std::move(options)) {}

  ~SshLink() override { close(); }

  bool is_from_pool() const override { return is_from_pool_; }
  bool was_reset() const override { return was_reset_; }

  void open() override {
    close();
    lacks_rights_ = false;
    purpose_ = handlers_.purpose ? handlers_.purpose() : ConnectionPurpose();
    opened_ = boot_time();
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
    reusable_ = {options_.pool, pool_key(*command(kConnectTimeout, silence_limit()), options_)};
    if (purpose_.kind == Purpose::hold && !has_met_other_group_ &&
        (adopt(reusable_.take_for_group(purpose_.group)) || adopt(reusable_.take_pending({})) ||
         join_master_of_group())) {
      is_unchecked_ = true;
      return;
    }
    std::error_code ignored;
    may_fall_back_ = purpose_.kind == Purpose::standby && !has_met_other_group_ &&
                     !std::filesystem::is_symlink(replaced_marker(), ignored);
    if (may_fall_back_) {
      await_replacement();
    }
    query_.emplace(loop_, *argv, [this](const SshDestination& found) { connect_to(found); });
    query_->start();
  }

  void close() override {
    forget();
    greeting_.clear();
    race_.reset();
    query_.reset();
    timer_.cancel();
    is_unchecked_ = may_fall_back_ = false;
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
    return explain_silence(options_.target, finder_->last_noise(), process()->error_text()) +
           explain_login_delay(race_->leader().delay());
  }

  void keep() override {
    // The keeper would otherwise close the old connection as idle before its replacement works.
    if (auto old = may_fall_back_ ? reusable_.take_for_group(purpose_.group) : std::nullopt) {
      reusable_.keep(std::move(*old), purpose_.group);
    }
    // Renewals that are quicker than `ssh -G` would otherwise never reconnect to this server.
    if (purpose_.kind == Purpose::hold && query_ && !race_ && options_.pool != nullptr) {
      query_.reset();
      connect_to({});
    }
    leave_to_keeper();
  }

 private:
  using Purpose = ConnectionPurpose::Kind;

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

  void set_destination(const SshDestination& destination) {
    context_->destination = destination;
    context_->shared =
        shares_login() ? SharedLogin::open(directory_, context_->credentials, destination.digest)
                       : std::nullopt;
  }

  void connect_to(const SshDestination& destination) {
    if (!adopt(reusable_.take_for_request(destination.digest, boot_seconds())) &&
        !(may_fall_back_ && adopt(reusable_.take_pending(destination.digest)))) {
      set_destination(destination);
      new_race().start();
    }
  }

  [[nodiscard]] std::optional<SharedLogin> login_of(const std::string& group) const {
    return shares_login() && !group.empty()
               ? SharedLogin::of_group(directory_, context_->credentials, group)
               : std::nullopt;
  }

  bool join_master_of_group() {
    const auto login = login_of(purpose_.group);
    if (!login || !login->find()) {
      return false;
    }
    close();
    context_->destination = {};
    context_->shared = login;
    new_race().start();
    return true;
  }

  // This file exists while new logins lead away from the group that a standby has waited in.
  [[nodiscard]] std::filesystem::path replaced_marker() const {
    return directory_ / (short_digest(context_->credentials + purpose_.group) + ".replaced");
  }

  void await_replacement() {
    timer_.expires_after(kReplacementWait);
    timer_.async_wait(timer_guard_.only([this](const auto& error) {
      if (!error && may_fall_back_) {
        on_replacement_late();
      }
    }));
  }

  void on_replacement_late() {
    auto old = reusable_.take_for_group(purpose_.group);
    if (!old) {
      await_replacement();  // Another call may have borrowed it.
    } else if (race_ || ReusableConnections::is_recent(old->kept, boot_seconds())) {
      leave_to_keeper();
      is_unchecked_ = adopt(std::move(old));
      if (!is_unchecked_) {
        open();
      }
    } else {  // If `ssh -G` is always this slow, the login has to start without it.
      reusable_.keep(std::move(*old), purpose_.group);
      query_.reset();
      connect_to({});
      await_replacement();
    }
  }

  void fall_back_or_fail(Error why) {
    if (std::exchange(may_fall_back_, false) &&
        (adopt(reusable_.take_for_group(purpose_.group)) || join_master_of_group())) {
      is_unchecked_ = true;
    } else {
      handlers_.on_down(std::move(why));
    }
  }

  LoginRace& new_race() {
    finder_.emplace(options_.target.shown);
    started_ = boot_seconds();
    before_ = {};
    is_from_pool_ = was_reset_ = false;
    const auto on_not_started = [this](const Result<LoginDecision>& paused) {
      fall_back_or_fail(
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

  bool adopt(std::optional<ReusableConnection> connection) {
    if (!connection) {
      return false;
    }
    race_.reset();
    set_destination({.settings = {}, .digest = connection->destination, .command = {}});
    if (!context_->shared || !context_->shared->find()) {
      context_->shared = login_of(purpose_.group);
    }
    if (!new_race().adopt(connection->kept)) {
      race_.reset();
      return false;
    }
    started_ = connection->started;
    before_ = connection->unfinished;
    is_from_pool_ = true;
    if (connection->kept.greeting != kNotGreeted) {
      may_fall_back_ = false;
      greeting_ = connection->kept.greeting;
      later([this] { greet(greeting_, true); });
    }
    return true;
  }

  // A login that is still under way continues there. This also closes the link.
  void leave_to_keeper() {
    if (race_) {
      race_->avoid_master();
    }
    // Otherwise, calls that are quicker than that check would never reconnect to this server.
    if (race_ && options_.pool != nullptr) {
      race_->leader().skip_master_check();
    }
    const auto unfinished = conversation_ ? conversation_->unfinished() : before_;
    if (auto kept = unfinished && is_fit_for_others() ? race_->leader().detach() : std::nullopt) {
      kept->greeting = greeting_.empty() ? std::string(kNotGreeted) : greeting_;
      reusable_.keep({std::move(*kept), context_->destination.digest, started_, *unfinished},
                     group_in_handshake(greeting_));
    }
    close();
  }

  [[nodiscard]] bool is_fit_for_others() const {
    if (conversation_ ? !has_store_ && (options_.looks || options_.must_exist) : options_.looks) {
      return false;  // Other calls want a store to be created.
    }
    // If a login with long limits died in the pool, it would look healthy for minutes.
    return options_.pool != nullptr && process() != nullptr && !lacks_rights_ &&
           !race_->leader().has_long_limits() &&
           (!greeting_.empty() || boot_seconds() - started_ <= kUngreetedAgeMax);
  }

  // Records for later calls which group this login leads to.
  void note_group(const std::string& group) {
    const std::string& socket = race_->leader().socket();
    if (const auto login = socket.empty() ? std::nullopt : login_of(group)) {
      login->point_to(socket);
    }
    if (purpose_.kind != Purpose::standby || is_unchecked_ || directory_.empty()) {
      return;
    }
    std::error_code ignored;
    if (group == purpose_.group) {
      std::filesystem::remove(replaced_marker(), ignored);
    } else {
      std::filesystem::create_symlink("replaced", replaced_marker(), ignored);
    }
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
    may_fall_back_ = false;
    const std::string group = group_in_handshake(line);
    note_group(group);
    const auto parsed = parse_greeting_line(line);
    if (!parsed) {
      on_failure(trouble(parsed.error()));
      return;
    }
    const Greeting& greeting = *parsed;
    if (const auto supported = check_server_version(options_.target.shown, greeting); !supported) {
      on_failure(supported.error());
      return;
    }
    race_->leader().note_greeting();
    greeting_ = std::move(line);
    has_store_ = !greeting.incarnation.empty();
    const auto write = [this](const std::string& text) { process()->write(text + "\n"); };
    if (greeting.format == "files") {
      // What a process writes has names of its own, also on a connection that others had before.
      conversation_ = make_files_session(write, {.boot = greeting.boot.value_or(BootId{"synced"}),
                                                 .writer = random_hex(kWriterBytes),
                                                 .server = options_.target.shown,
                                                 .before = std::exchange(before_, {}),
                                                 .looks = options_.looks});
    } else {
      conversation_ = make_native_session(write, options_.target.shown, std::exchange(before_, {}));
    }
    if (is_unchecked_ && group != purpose_.group) {
      has_met_other_group_ = true;
      later([this] {
        leave_to_keeper();
        open();
      });
    } else if (kept && greeting.active) {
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
    was_reset_ = is_ssh_reset(end, has_output);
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
      fall_back_or_fail(std::move(why));
      return;
    }
    race_.reset();
    context_->shared.reset();
    new_race().start();
  }

  SshLinkOptions options_;
  bool is_from_pool_ = false;
  bool was_reset_ = false;
  ConnectionPurpose purpose_;
  ReusableConnections reusable_;
  bool is_unchecked_ = false;  // The connection was chosen without regard to age and destination.
  bool has_met_other_group_ = false;  // Such a connection has not led to the expected group.
  bool may_fall_back_ = false;        // A standby is waiting for its replacement connection.
  boost::asio::steady_timer timer_{loop_};
  Alive timer_guard_;
  std::chrono::seconds started_{};  // See ReusableConnection.
  std::chrono::nanoseconds opened_{};
  std::string greeting_;
  bool lacks_rights_ = false;
  bool has_store_ = false;
  Unfinished before_;
  std::optional<GreetingFinder> finder_;
  std::optional<LoginContext> context_;
  std::filesystem::path directory_;  // This has the ledger and the sockets of shared logins.
  std::optional<SshDestinationQuery> query_;
  std::optional<LoginRace> race_;
};

}  // namespace

std::unique_ptr<Link> make_ssh_link(boost::asio::io_context& loop, SshLinkOptions options,
                                    Link::Handlers handlers) {
  return std::make_unique<SshLink>(loop, std::move(options), std::move(handlers));
}

}  // namespace dexlock
