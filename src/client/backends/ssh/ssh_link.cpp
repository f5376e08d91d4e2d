// The link to a server over ssh: nothing installed there (the shell store is sent along and its
// acceptor runs here), or the native program, as the server's greeting tells.
//
// Threads: as Link.
#include "client/backends/ssh/ssh_link.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <poll.h>
#include <unistd.h>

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
#include "base/fields.hpp"
#include "client/backends/native/conversation_link.hpp"
#include "client/backends/native/native_session.hpp"
#include "client/backends/ssh/background_login.hpp"
#include "client/backends/ssh/files_session.hpp"
#include "client/backends/ssh/greeting.hpp"
#include "client/backends/ssh/keeper/keeper_message.hpp"
#include "client/backends/ssh/login_backoff.hpp"
#include "client/backends/ssh/login_race.hpp"
#include "client/backends/ssh/shell/store_text.hpp"
#include "client/backends/ssh/ssh_handshake.hpp"
#include "client/host/local_paths.hpp"
#include "net/line_process.hpp"
#include "os/alive.hpp"
#include "os/platform/abilities.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/machine.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/wire/greeting_line.hpp"

namespace dexlock {
namespace {

// After this time, ssh tries the server's next address. If the whole login times out, the next one
// gets the long limit, and the link's owner decides how long to wait for it.
constexpr std::chrono::seconds kConnectTimeout{10};
constexpr std::chrono::seconds kSlowLoginTimeout{600};
constexpr std::size_t kUniqueBytes = 12;
constexpr std::size_t kWriterBytes = 6;

// What another call may be left with: a server that answers none of so many requests hangs. One
// that has not greeted for so long will not, and after an hour ssh's configuration, or the store
// program, may be another one.
constexpr std::size_t kExpectedMax = 16;
constexpr std::uint64_t kGreetSeconds = 15;
constexpr std::uint64_t kOldestSeconds = 3600;
// The wait for the outcome of another process's login is limited, because it may be stopped.
constexpr std::chrono::milliseconds kOtherLoginPoll{20};
constexpr int kOtherLoginPollsMax = 100;

std::uint64_t seconds_of_boot() {
  return static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::seconds>(now().boot).count());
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
                        .looks = looks});
}

// Equal only for calls that would connect in the same way to the same place.
std::string pool_key(const std::vector<std::string>& argv, const SshLinkOptions& options) {
  return sha256_hex(call_context({"HOME", "PATH", "USER"}, argv) + '\0' +
                    payload(options, {}, false));
}

// Equal for calls that log in to the same server with the same credentials.
std::filesystem::path login_file(const std::vector<std::string>& argv) {
  constexpr std::size_t kNameLength = 24;
  const std::string text = call_context({"HOME", "SSH_AUTH_SOCK", "KRB5CCNAME"}, argv);
  const auto paths = local_paths();
  return paths ? paths->state_dir / "logins" / sha256_hex(text).substr(0, kNameLength)
               : std::filesystem::path();
}

// Returns ssh's error output if the login ended while the keeper had it.
std::optional<std::string> failure_while_kept(const KeptConnection& kept) {
  pollfd output{.fd = kept.output.get(), .events = 0, .revents = 0};
  if (kept.greeting != kNotGreeted || ::poll(&output, 1, 0) == 0) {
    return std::nullopt;
  }
  std::string text(kChildErrorTextMax, '\0');
  const ssize_t got = ::read(kept.errors.get(), text.data(), text.size());
  text.resize(got < 0 ? 0 : static_cast<std::size_t>(got));
  return text;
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
      : ConversationLink(loop, std::move(handlers)),
        options_(std::move(options)),
        race_(loop, process_,
              {.log_in = std::bind_front(&SshLink::connect, this),
               .let_finish = std::bind_front(&SshLink::let_login_finish, this),
               .on_refused = std::bind_front(&SshLink::on_other_address_refused, this),
               .winner = process_handlers()}),
        other_login_(loop) {}

  ~SshLink() override { close(); }

  bool is_from_pool() const override { return is_from_pool_; }

  void open() override {
    close();
    is_from_pool_ = false;
    finder_.emplace(options_.target.shown);
    const auto argv = command(kConnectTimeout, {});
    if (!argv) {
      report_down(argv.error());
      return;
    }
    if (!backoff_) {
      backoff_.emplace(login_file(*argv), key_files(options_.ssh_options));
    }
    using std::chrono::seconds;
    const auto silence =
        handlers_.longest_wait ? std::chrono::ceil<seconds>(handlers_.longest_wait()) : seconds();
    has_long_limits_ = false;
    if (take_kept(*command(kConnectTimeout, silence))) {
      return;
    }
    has_long_limits_ = std::exchange(login_timed_out_, false);
    const seconds connect =
        has_long_limits_ ? kSlowLoginTimeout
                         : std::chrono::ceil<seconds>(handlers_.call_delay->limit(kConnectTimeout));
    log_in_when_allowed(*command(connect, std::max(silence, connect)), kOtherLoginPollsMax);
  }

  void close() override {
    forget();
    greeting_.clear();
    awaits_turn_.forget();
    other_login_.cancel();
    if (logging_in_) {
      race_.avoid_master();
      let_login_finish(process_);
    }
    race_.stop();
    logging_in_ = false;
    if (backoff_) {
      backoff_->end_turn();
    }
    process_.reset();
  }

  [[nodiscard]] std::string instead_of_greeting() const override {
    return process_
               ? explain_silence(options_.target, finder_->last_noise(), process_->error_text())
               : "";
  }

  void keep() override {
    race_.avoid_master();
    if (auto connection = fit_for_others()) {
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

  void log_in_when_allowed(std::vector<std::string> argv, int polls_left) {
    using Kind = LoginBackoff::Decision::Kind;
    const auto decision = backoff_->decide(handlers_.is_last_chance && handlers_.is_last_chance());
    if (decision.kind == Kind::paused) {
      report_down(explain_login_pause(options_.target, decision.error_text, decision.pause));
    } else if (decision.kind == Kind::proceed || polls_left == 0) {
      log_in(std::move(argv));
    } else {
      other_login_.expires_after(kOtherLoginPoll);
      other_login_.async_wait(
          awaits_turn_.only([this, argv = std::move(argv), polls_left](auto /*error*/) {
            log_in_when_allowed(argv, polls_left - 1);
          }));
    }
  }

  void log_in(std::vector<std::string> argv) {
    auto process = connect(argv, process_handlers());
    if (!process) {
      backoff_->end_turn();
      report_down(process.error());
      return;
    }
    process_ = std::move(*process);
    logging_in_ = true;
    since_ = seconds_of_boot();
    other_refusal_.reset();
    race_.start(std::move(argv));
  }

  void on_other_address_refused(const ProcessEnd& end) {
    backoff_->failed(end.error_text);
    other_refusal_ = end;
  }

  void let_login_finish(const std::unique_ptr<LineProcess>& process) {
    if (!process || !abilities().passes_processes || seconds_of_boot() - since_ >= kGreetSeconds) {
      return;
    }
    if (auto ssh = process->detach_silent()) {
      finish_login_in_background(*std::move(ssh), backoff_->hand_over());
    }
  }

  Result<std::unique_ptr<LineProcess>> connect(const std::vector<std::string>& argv,
                                               LineProcess::Handlers handlers) {
    auto process = LineProcess::start(loop_, argv, std::move(handlers), /*recallable=*/true);
    if (process) {
      (*process)->write(payload(options_, random_hex(kUniqueBytes), options_.looks));
    }
    return process;
  }

  [[nodiscard]] LineProcess::Handlers process_handlers() {
    return {.on_line = [this](std::string_view line) { on_line(line); },
            .on_end = [this](const ProcessEnd& end) { on_end(end); }};
  }

  bool take_kept(const std::vector<std::string>& argv) {
    if (options_.pool == nullptr) {
      return false;
    }
    key_ = pool_key(argv, options_);
    auto kept = options_.pool->take(key_);
    is_from_pool_ = kept.has_value();
    if (const auto failure = kept ? failure_while_kept(*kept) : std::nullopt) {
      backoff_->failed(*failure);
      return false;
    }
    const auto before = kept ? parse_unfinished(kept->rest) : std::nullopt;
    if (!before) {
      return false;
    }
    auto process = LineProcess::adopt(loop_,
                                      {.stdin_socket = std::move(kept->input),
                                       .stdout_pipe = std::move(kept->output),
                                       .stderr_pipe = std::move(kept->errors),
                                       .pidfd = std::move(kept->process)},
                                      process_handlers());
    if (!process) {
      return false;
    }
    process_ = std::move(*process);
    since_ = kept->since;
    before_ = *before;
    logging_in_ = kept->greeting == kNotGreeted;
    if (!logging_in_) {
      later([this, line = kept->greeting] { greet(line, true); });
    }
    return true;
  }

  std::optional<KeptConnection> fit_for_others() {
    const auto unfinished = conversation_ ? conversation_->unfinished() : Unfinished{};
    const std::uint64_t age = seconds_of_boot() - since_;
    if (options_.looks && (!conversation_ || !has_store_)) {
      return std::nullopt;  // others want one to be made
    }
    if (has_long_limits_) {
      return std::nullopt;  // If it died in the pool, it would look healthy for minutes.
    }
    if (logging_in_ && backoff_->has_turn()) {
      return std::nullopt;  // Other processes wait for its outcome, which a keeper does not report.
    }
    if (options_.pool == nullptr || !process_ || !unfinished ||
        unfinished->expected.size() > kExpectedMax ||
        age > (conversation_ ? kOldestSeconds : kGreetSeconds)) {
      return std::nullopt;
    }
    auto process = process_->detach();
    if (!process) {
      return std::nullopt;
    }
    KeptConnection connection;
    connection.input = std::move(process->stdin_socket);
    connection.output = std::move(process->stdout_pipe);
    connection.errors = std::move(process->stderr_pipe);
    connection.process = std::move(process->pidfd);
    connection.since = since_;
    connection.rest = unfinished_text(*unfinished);
    connection.greeting = conversation_ ? greeting_ : std::string(kNotGreeted);
    return connection;
  }

  void on_line(std::string_view line) {
    if (std::exchange(logging_in_, false)) {
      backoff_->logged_in();
    }
    if (conversation_) {
      if (!conversation_->on_line(line)) {
        handlers_.on_down(
            Error{Errc::store_damaged, options_.target.shown + ": sent an invalid response"});
      }
      return;
    }
    if (line == kLocateRequest) {
      process_->write(locate_reply());
      return;
    }
    const auto decision = finder_->feed(line);
    if (!decision) {
      return;
    }
    if (!*decision) {
      handlers_.on_down(decision->error());
      return;
    }
    greet(std::string(**decision));
  }

  void greet(std::string line, bool kept = false) {
    race_.stop();
    const auto parsed = parse_greeting_line(line);
    if (!parsed) {
      handlers_.on_down(trouble(parsed.error()));
      return;
    }
    const Greeting& greeting = *parsed;
    greeting_ = std::move(line);
    has_store_ = !greeting.incarnation.empty();
    const auto write = [this](const std::string& text) { process_->write(text + "\n"); };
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
    const bool has_output = !std::exchange(logging_in_, false);
    if (!has_output) {
      backoff_->failed(end.error_text);
      login_timed_out_ = is_ssh_timeout(end.error_text);
    }
    const bool was_refused_elsewhere = !has_output && login_timed_out_ && other_refusal_;
    Error why = explain_ssh_end(options_.target, was_refused_elsewhere ? *other_refusal_ : end,
                                conversation_ ? "" : std::string_view(finder_->last_noise()));
    // The remote command prints an empty line, and then exits silently if it cannot run dd.
    if (!conversation_ && end.exit_status == 1) {
      why.text += has_output && finder_->last_noise().empty()
                      ? ", and make sure that the program dd is installed there"
                      : ", and make sure that the account has a real shell, not nologin or false";
    }
    handlers_.on_down(std::move(why));
  }

  SshLinkOptions options_;
  bool is_from_pool_ = false;
  std::string key_;          // of the pool
  std::uint64_t since_ = 0;  // when it was connected, seconds of the boot clock
  std::string greeting_;
  bool has_store_ = false;
  Unfinished before_;
  std::optional<GreetingFinder> finder_;
  std::unique_ptr<LineProcess> process_;
  LoginRace race_;
  std::optional<ProcessEnd> other_refusal_;  // This is reported if the first login times out.
  std::optional<LoginBackoff> backoff_;
  bool logging_in_ = false;  // ssh is running, and no line has come from the server yet.
  bool login_timed_out_ = false;
  bool has_long_limits_ = false;
  boost::asio::steady_timer other_login_;
  Alive awaits_turn_;
};

}  // namespace

std::unique_ptr<Link> make_ssh_link(boost::asio::io_context& loop, SshLinkOptions options,
                                    Link::Handlers handlers) {
  return std::make_unique<SshLink>(loop, std::move(options), std::move(handlers));
}

}  // namespace dexlock
