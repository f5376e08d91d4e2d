// The link to a server over ssh: nothing installed there (the shell store is sent along and its
// acceptor runs here), or the native program, as the server's greeting tells. Its lines go through
// the keeper if possible, and otherwise over a session of its own.
//
// Threads: as Link.
#include "client/backends/ssh/ssh_link.hpp"

#include <algorithm>
#include <atomic>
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
#include "client/backends/ssh/keeper_client.hpp"
#include "client/backends/ssh/keeper_place.hpp"
#include "client/backends/ssh/ssh_handshake.hpp"
#include "client/backends/ssh/ssh_session.hpp"
#include "client/host/local_paths.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/machine.hpp"
#include "os/platform/processes.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/wire/greeting_line.hpp"

namespace dexlock {
namespace {

// After this time, ssh tries the server's next address. The budget extends it for a slow server.
constexpr std::chrono::seconds kConnectTimeout{10};
// A holder with only this much time left tries every server.
constexpr std::chrono::seconds kLastRenewal{4};
// After a session of the keeper has been silent, a holder with only this much time left avoids it.
constexpr std::chrono::seconds kLastKeeperUse{10};
// systemd signals the processes of a login session only once, and then waits for all of them. A
// keeper that is started afterward, to release a lock, must therefore exit right after its use.
constexpr std::chrono::seconds kBriefIdle{1};
constexpr std::size_t kWriterBytes = 6;

std::atomic<bool> has_keeper_been_silent = false;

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

std::string short_digest(const std::string& text) {
  constexpr std::size_t kNameLength = 24;
  return sha256_hex(text).substr(0, kNameLength);
}

// sshd charges the client's address, whichever user and key it tries.
std::string ledger_name(const SshTarget& target) {
  return short_digest(call_context({}, {target.user_host.substr(target.user_host.rfind('@') + 1),
                                        std::to_string(target.port.value_or(0))}));
}

// Such a question can occupy a session for minutes, or leaves state in it.
bool needs_own_session(const Question& question) {
  return std::visit(
      []<class Asked>(const Asked& asked) {
        if constexpr (OneOf<Asked, PruneRequest>) {
          return !std::holds_alternative<ReadFloor>(asked.step);
        } else if constexpr (OneOf<Asked, TryCommit>) {
          return !asked.rehearsal.empty();
        }
        return !OneOf<Asked, Ping, ListHolds, AskFacts, AskQuiet, BriefBeats>;
      },
      question);
}

class SshLink final : public ConversationLink {
 public:
  SshLink(boost::asio::io_context& loop, SshLinkOptions options, Handlers handlers)
      : ConversationLink(loop, std::move(handlers)), options_(std::move(options)) {}

  ~SshLink() override { close(); }

  bool is_reused() const override { return offer_.is_reused; }
  bool was_reset() const override { return was_reset_; }

  void open() override {
    close();
    opened_ = boot_time();
    was_reset_ = false;
    const SshCall& given = options_.call;
    const auto argv = ssh_argv(given.target, given.options, bootstrap_command(), kConnectTimeout);
    if (!argv) {
      report_down(argv.error());
      return;
    }
    if (!context_) {
      make_context(*argv);
    }
    if (!ask_keeper()) {
      log_in();
    }
  }

  void close() override {
    forget();
    greeting_.clear();
    keeper_.reset();
    session_.reset();
    timer_.cancel();
    is_relayed_ = is_checking_ = false;
    deferred_.reset();
    if (separate_) {
      separate_->close();
    }
  }

  // A login keeps the account's groups and limits, so only a new one notices that they were fixed.
  void request(const Where& where, const std::string& name, const Request& request,
               ReplyHandler handler) override {
    ConversationLink::request(
        where, name, request, [this, handler = std::move(handler)](Reply&& reply) {
          const auto* fault = std::get_if<Fault>(&reply);
          if (fault != nullptr && is_relayed_ &&
              (fault->kind == FaultKind::full || fault->kind == FaultKind::denied)) {
            keeper_->retire_session();
            // The engine repeats the request on a new connection if it needs this server.
            if (offer_.is_reused && fault->text.contains("permission denied")) {
              report_down(Error{Errc::no_quorum, fault->text});
              return;
            }
          }
          handler(std::move(reply));
        });
  }

  // The locks of a new epoch are loaded between these two steps, over the same session.
  void change_group(const GroupStep& step, GroupHandler handler) override {
    if (is_relayed_ &&
        (step.kind == GroupStep::Kind::enter || step.kind == GroupStep::Kind::begin)) {
      separately([step, handler](Link& link) { link.change_group(step, handler); });
    } else {
      ConversationLink::change_group(step, std::move(handler));
    }
  }

  void ask(const Question& question, ToldHandler handler) override {
    if (is_relayed_ && needs_own_session(question)) {
      separately([question, handler](Link& link) { link.ask(question, handler); });
    } else {
      ConversationLink::ask(question, std::move(handler));
    }
  }

  [[nodiscard]] std::uint64_t progress() const override {
    return ConversationLink::progress() + (separate_ ? separate_->progress() : 0);
  }

  bool on_overdue() override {
    if (is_relayed_) {
      keeper_->write_line("overdue");
      given_up_ = 0;  // The session may recover, and others may be unable to replace it.
      has_keeper_been_silent = true;
    }
    return is_relayed_ ||
           (session_ ? session_->has_started() : keeper_ && keeper_->progress().has_started);
  }

  [[nodiscard]] std::string instead_of_greeting() const override {
    return session_ ? session_->instead_of_greeting() : keeper_ ? keeper_->progress().text : "";
  }

  void keep() override {
    if (is_relayed_ && conversation_) {
      keeper_->leave_hint(conversation_->seen());
    }
    close();
  }

 private:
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
    if (options_.state_dir.empty()) {
      options_.state_dir = local_paths().value_or(LocalPaths()).state_dir;
    }
    SshCall call = options_.call;
    if (!options_.state_dir.empty()) {
      call.ledger = options_.state_dir / "ssh" / ledger_name(call.target);
    }
    for (const std::filesystem::path& key : key_files(call.options)) {
      std::error_code ignored;
      call.keys.push_back(std::filesystem::absolute(key, ignored));
    }
    call.credentials = short_digest(call_context({"HOME", "SSH_AUTH_SOCK", "KRB5CCNAME"}, argv));
    context_.emplace(loop_, std::move(call), [this] { return caller(); });
  }

  const SshCall& update_call() {
    using std::chrono::seconds;
    SshCall& call = context_->call;
    call.connect_limit = std::chrono::ceil<seconds>(handlers_.call_delay->limit(kConnectTimeout));
    call.silence_limit =
        handlers_.longest_wait ? std::chrono::ceil<seconds>(handlers_.longest_wait()) : seconds();
    call.store.looks = options_.call.store.looks;
    return call;
  }

  // Returns false if this link does not use the keeper.
  bool ask_keeper() {
    const auto use = options_.keeper != nullptr ? options_.keeper->use : keeper_of_process();
    const auto idle = keeper_idle_time().value_or(std::chrono::seconds());
    const LoginCaller now = caller();
    if (!use || idle.count() == 0 || !options_.may_share_login || options_.state_dir.empty() ||
        (has_keeper_been_silent && now.is_holder && now.time_left <= kLastKeeperUse)) {
      return false;
    }
    KeeperRequest request = keeper_request();
    request.idle = offer_.id != 0 || use->program.empty() ? kBriefIdle : idle;
    // Only ssh itself can name its destination, which all but renewals need.
    const std::filesystem::path program = request.call.target.program.front();
    if (program.empty() || (program.filename() != "ssh" && !request.is_one_shot)) {
      return false;
    }
    keeper_.emplace(
        *context_, *use, options_.state_dir, std::move(request),
        KeeperClient::Handlers{.on_session = [this](const KeeperOffer& offer) { on_offer(offer); },
                               .on_line = [this](std::string_view line) { on_line(line); },
                               .on_end = [this](const SessionEnd& end) { on_end(end); },
                               .on_unavailable =
                                   [this](const std::string& note) {
                                     if (options_.keeper != nullptr && !note.empty()) {
                                       options_.keeper->note = note;
                                     }
                                     log_in();
                                   }});
    return true;
  }

  [[nodiscard]] KeeperRequest keeper_request() {
    SshCall call = update_call();
    call.target.program = ssh_program();
    call.target.program.front() = find_ssh_program(call.target.program.front());
    std::error_code ignored;
    call.place.directory = std::filesystem::current_path(ignored);
    for (char** setting = own_environment(); setting != nullptr && *setting != nullptr; ++setting) {
      call.place.settings.emplace_back(*setting);
    }
    std::vector<std::string> identity = call.store.misread;
    identity.insert(identity.end(), {call.credentials, call.target.shown, call.store.root,
                                     call.store.literal, call.store.unsynced ? "unsynced" : ""});
    const char* const agent = std::getenv("SSH_AUTH_SOCK");
    const bool needs_directory =
        (agent != nullptr && *agent != '\0' && *agent != '/') ||
        std::ranges::any_of(call.options, [](const auto& word) { return word.starts_with("-E"); });
    return {.protocol = keeper_protocol(),
            .call = std::move(call),
            .key = short_digest(call_context({"PATH", "USER"}, identity)),
            .purpose = handlers_.purpose ? handlers_.purpose() : ConnectionPurpose(),
            .given_up = given_up_,
            .is_one_shot = options_.keeper != nullptr,
            .needs_directory = needs_directory};
  }

  // This races with the keeper, if that is only late.
  void log_in() {
    if (session_) {
      return;
    }
    update_call();
    const auto on_greeting = [this](const std::string& line) {
      if (keeper_) {
        keeper_->retire_session();
      }
      keeper_.reset();
      is_relayed_ = is_checking_ = offer_.is_reused = false;
      if (const auto greeting = start_conversation(line, {})) {
        handlers_.on_greeting(ssh_handshake(*greeting));
      }
    };
    session_.emplace(*context_,
                     SshSession::Handlers{.on_greeting = on_greeting,
                                          .on_line = [this](auto line) { on_line(line); },
                                          .on_end =
                                              [this](const auto& end) {
                                                is_checking_ = false;
                                                on_end(end);
                                              }});
  }

  // The group may have changed its members since an old greeting, and the session may be dead. A
  // one-shot call for a lock does not wait for that check, because its requests will show both.
  void on_offer(const KeeperOffer& offer) {
    offer_ = offer;
    given_up_ = offer.id;
    is_relayed_ = true;
    const bool is_one_shot = options_.keeper != nullptr;
    const auto greeting = start_conversation(offer.greeting, is_one_shot ? offer.seen : "");
    if (!greeting) {
      return;
    }
    const auto finish = [this, handshake = ssh_handshake(*greeting)] {
      is_checking_ = false;
      session_.reset();
      handlers_.on_greeting(handshake);
    };
    const bool waits =
        offer.is_reused && (options_.call.store.looks || (!is_one_shot && !offer.has_replied));
    if (offer.is_reused && (waits || is_one_shot)) {
      conversation_->request(*greeting->active, std::string(kSuccessorKey), Read{},
                             [this, waits, finish](const Reply& reply) {
                               const auto* fault = std::get_if<Fault>(&reply);
                               if (fault == nullptr || fault->kind != FaultKind::not_member) {
                                 waits ? finish() : void();
                               } else if (waits) {
                                 later([this] { open(); });
                               } else {
                                 report_down(Error{Errc::no_quorum, fault->text});
                               }
                             });
    }
    if (!waits) {
      finish();
      return;
    }
    is_checking_ = true;
    timer_.expires_after(longest_sharing_delay(caller()));
    timer_.async_wait(timer_guard_.only([this](const auto& error) {
      if (!error && is_checking_) {
        log_in();
      }
    }));
  }

  // Returns nothing after it has reported the link as down.
  std::optional<Greeting> start_conversation(const std::string& line, const std::string& seen) {
    const std::string& shown = options_.call.target.shown;
    const auto greeting = parse_greeting_line(line);
    if (const auto usable = greeting ? check_server_version(shown, *greeting)
                                     : std::unexpected(trouble(greeting.error()));
        !usable) {
      handlers_.on_down(usable.error());
      return std::nullopt;
    }
    greeting_ = line;
    const auto write = [this](const std::string& text) {
      is_relayed_ ? keeper_->write_line(text) : session_->write_line(text);
    };
    if (greeting->format == "files") {
      // What a process writes has names of its own, also on a session that others share.
      conversation_ = make_files_session(write, {.boot = greeting->boot.value_or(BootId{"synced"}),
                                                 .writer = random_hex(kWriterBytes),
                                                 .server = shown,
                                                 .seen = seen,
                                                 .looks = options_.call.store.looks});
    } else {
      conversation_ = make_native_session(write, shown);
    }
    return *greeting;
  }

  void on_line(std::string_view line) {
    if (conversation_ && !conversation_->on_line(line)) {
      handlers_.on_down(
          Error{Errc::store_damaged, options_.call.target.shown + ": sent an invalid response"});
    }
  }

  // The end of an old session before the handshake says nothing about the server.
  void on_end(const SessionEnd& end) {
    if (std::exchange(is_checking_, false)) {
      open();
      return;
    }
    was_reset_ = end.was_reset;
    handlers_.on_down(end.why);
  }

  void greet_again(bool creates) override {
    const auto greeting = parse_greeting_line(greeting_);
    if (greeting && !greeting->incarnation.empty()) {
      handlers_.on_greeting(ssh_handshake(*greeting));
      return;
    }
    options_.call.store.looks &= !creates;
    open();  // the program at the other end looked for one when it began, and does not look again
  }

  // Runs `call` on a second link to the server, which does not use the keeper.
  void separately(std::function<void(Link&)> call) {
    if (!separate_) {
      Handlers handlers = handlers_;
      handlers.on_greeting = [this](const LinkGreeting& greeting) {
        if (greeting.identity.incarnation != parse_greeting_line(greeting_)->incarnation) {
          handlers_.on_down(
              {Errc::no_quorum,
               options_.call.target.shown +
                   ": its address now leads to another store; run the command again"});
          return;
        }
        is_separate_ready_ = true;
        for (const auto& waiting : std::exchange(*deferred_, {})) {
          waiting(*separate_);
        }
      };
      separate_ = make_ssh_link(loop_, {.call = options_.call, .state_dir = options_.state_dir},
                                std::move(handlers));
    }
    if (!deferred_) {
      deferred_.emplace();
      is_separate_ready_ = false;
      separate_->open();
    }
    is_separate_ready_ ? call(*separate_) : deferred_->push_back(std::move(call));
  }

  // The greeting shows no bytes above ASCII, and a command must name the directory as it is.
  [[nodiscard]] Error trouble(const GreetingTrouble& told) const {
    if (told.reason != "other" && told.reason != "both") {
      return ssh_handshake_error(options_.call.target.shown, told);
    }
    std::vector<std::string> others = options_.call.store.misread;
    others.push_back(options_.call.store.literal);
    const auto named = std::ranges::find_if(others, [&](const std::string& other) {
      return greeting_line(GreetingTrouble{told.reason, other}) == greeting_line(told);
    });
    return told_other_store(options_.call.target.shown, told.reason == "both",
                            named == others.end() ? told.detail : *named, options_.call.store.root);
  }

  SshLinkOptions options_;
  std::optional<LoginContext> context_;
  std::chrono::nanoseconds opened_{};
  bool was_reset_ = false;
  std::optional<KeeperClient> keeper_;
  std::optional<SshSession> session_;
  bool is_relayed_ = false;    // The conversation goes through the keeper.
  bool is_checking_ = false;   // The handshake waits for a reply on an old session.
  KeeperOffer offer_;          // This is the latest one, even after close().
  std::int64_t given_up_ = 0;  // See KeeperRequest.
  std::string greeting_;
  boost::asio::steady_timer timer_{loop_};
  Alive timer_guard_;
  std::unique_ptr<Link> separate_;
  // These calls wait for its handshake. The list exists while that link is open.
  std::optional<std::vector<std::function<void(Link&)>>> deferred_;
  bool is_separate_ready_ = false;
};

}  // namespace

std::unique_ptr<Link> make_ssh_link(boost::asio::io_context& loop, SshLinkOptions options,
                                    Link::Handlers handlers) {
  return std::make_unique<SshLink>(loop, std::move(options), std::move(handlers));
}

}  // namespace dexlock
