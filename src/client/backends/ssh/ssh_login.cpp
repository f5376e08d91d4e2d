#include "client/backends/ssh/ssh_login.hpp"

#include <unistd.h>

#include <algorithm>
#include <boost/asio/post.hpp>
#include <utility>

#include "client/backends/ssh/background_login.hpp"
#include "client/backends/ssh/keeper/login_report.hpp"
#include "client/backends/ssh/ssh_command.hpp"
#include "os/platform/abilities.hpp"
#include "os/platform/clock.hpp"

namespace dexlock {
namespace {

constexpr LoginTime kSharingDelayMax{3000};
constexpr std::chrono::milliseconds kFirstLoginPoll{5};
constexpr std::chrono::milliseconds kLongestLoginPoll{100};
// ssh's own limit applies to each stage of a login, and an overloaded host needs time between them.
constexpr std::chrono::seconds kBackgroundGrace{45};
constexpr std::chrono::seconds kAgeTolerance{3};
constexpr int kSshFailed = 255;

}  // namespace

LoginTime longest_sharing_delay(const LoginCaller& caller) {
  return caller.need == LoginCaller::Need::needed ? std::min(kSharingDelayMax, caller.time_left / 3)
                                                  : kSharingDelayMax;
}

SshLogin::SshLogin(LoginContext& context, Handlers handlers)
    : context_(context), handlers_(std::move(handlers)), timer_(context.loop) {}

SshLogin::~SshLogin() {
  if (!is_logging_in_ || !process_) {
    report(kNotStartedReport);
    return;
  }
  const std::string error_text = process_->error_text();
  auto ssh = abilities().passes_processes ? process_->detach_silent() : std::nullopt;
  if (ssh) {
    finish_login_in_background(*std::move(ssh), report_,
                               std::max(limit_ - age(), {}) + kBackgroundGrace);
    if (is_unrecorded_) {
      report("");  // Its outcome will stay unknown.
    }
  } else {
    report(has_logged_in(error_text) ? kLoggedInReport : "");
  }
}

std::chrono::seconds SshLogin::age() const {
  return std::chrono::floor<std::chrono::seconds>(boot_time() - began_);
}

void SshLogin::start(Route route, std::vector<std::string> options) {
  requested_ = boot_time();
  route_ = route;
  options_ = std::move(options);
  if (route == Route::usual && context_.shared) {
    shares_until_ = std::chrono::nanoseconds::max();
  }
  take_step();
}

bool SshLogin::shares() const { return boot_time() < shares_until_; }

void SshLogin::take_step() {
  if (!shares()) {
    may_start_master_ = false;
    ask_budget();
  } else if (const auto master = context_.shared->find()) {
    join(*master);
  } else {
    consider_master();
    ask_budget();
  }
}

// The user's own master comes first, because it may be the only way to log in without a prompt.
void SshLogin::consider_master() {
  if (std::exchange(has_considered_master_, true) || !context_.shared->may_start()) {
    return;
  }
  const SshSettings& settings = context_.destination.settings;
  // Behind proxies, one host name can mean different servers.
  if (!settings.has_proxy()) {
    context_.ledger.resolve(settings.value("hostname"), settings.value("port"));
  }
  may_start_master_ = !context_.destination.depends_on_caller &&
                      ::access(settings.value("controlpath").c_str(), F_OK) != 0;
}

void SshLogin::ask_budget() {
  // One login is enough to find out whether the shared one is dead.
  const LoginCaller caller = context_.caller();
  const bool serves_others =
      (may_start_master_ || (route_ == Route::around_master && context_.shared)) &&
      (caller.need != LoginCaller::Need::needed || caller.waited < longest_sharing_delay(caller));
  const LoginDecision decision =
      context_.ledger.request({.credentials = context_.credentials,
                               .shared_name = serves_others ? context_.shared->name() : "",
                               .limit = context_.usual_limit,
                               .is_other_address = route_ == Route::other_address},
                              caller, report_);
  switch (decision.kind) {
    case LoginDecision::Kind::proceed:
      return on_turn(decision);
    case LoginDecision::Kind::paused:
      return fail_later(decision);
    case LoginDecision::Kind::wait:
      poll_period_ = std::min(poll_period_ + kFirstLoginPoll, kLongestLoginPoll);
      timer_.expires_after(poll_period_);
      timer_.async_wait(alive_.only([this](auto /*error*/) { take_step(); }));
      return;
  }
}

void SshLogin::join(const SharedLogin::Master& master) {
  role_ = Role::session;
  socket_ = master.socket;
  began_ = boot_time() - master.age;
  limit_ = {};
  run(ssh_session_argv(context_.command(context_.usual_limit), socket_));
}

void SshLogin::on_turn(const LoginDecision& decision) {
  if (const auto master = shares() ? context_.shared->find() : std::nullopt) {
    report(kNotStartedReport);  // Another login has finished just now.
    join(*master);
    return;
  }
  limit_ = std::chrono::ceil<std::chrono::seconds>(decision.limit);
  // A master discards the errors of its proxy, which the user needs after a failure.
  if (!may_start_master_ || (decision.is_in_doubt && context_.destination.settings.has_proxy())) {
    log_in();
    return;
  }
  // A master runs in the state directory, where `Match exec` can select other settings.
  const auto compare = [this](const SshDestination& there) {
    may_start_master_ = there.digest == context_.destination.digest;
    if (may_start_master_) {
      socket_ = context_.shared->prepare().value_or("");
      log_in();
    } else {
      report(kNotStartedReport);
      ask_budget();
    }
  };
  query_.emplace(context_.loop, context_.destination.command, compare, context_.shared->directory())
      .start();
}

void SshLogin::skip_master_check() {
  if (query_ && !process_ && report_.get() >= 0) {
    query_.reset();
    log_in();
  }
}

void SshLogin::log_in() {
  role_ = socket_.empty() ? Role::separate : Role::master;
  began_ = boot_time();
  is_logging_in_ = true;
  is_unrecorded_ = report_.get() < 0;
  const auto command = with_ssh_options(context_.command(limit_), options_);
  const auto idle =
      context_.has_connected || (context_.shared && context_.shared->has_failed_recently())
          ? kBriefLoginIdle
          : SharedLogin::idle_time();
  run(role_ == Role::master ? ssh_master_argv(command, socket_, idle) : command);
}

void SshLogin::run(const std::vector<std::string>& command) {
  auto started =
      LineProcess::start(context_.loop, command, process_handlers(), /*recallable=*/true,
                         role_ == Role::separate ? "" : context_.shared->directory().native());
  if (!started) {
    report(kNotStartedReport);
    fail_later(std::unexpected(started.error()));
    return;
  }
  process_ = std::move(*started);
  delay_ = std::chrono::floor<std::chrono::seconds>(boot_time() - requested_);
  process_->write(context_.payload());
  handlers_.on_started();
}

void SshLogin::fail_later(Result<LoginDecision> why) {
  boost::asio::post(context_.loop, alive_.only([handler = handlers_.on_not_started,
                                                why = std::move(why)] { handler(why); }));
}

LineProcess::Handlers SshLogin::process_handlers() {
  const auto on_line = [this, handler = handlers_.on_line](std::string_view line) {
    if (!has_output_) {
      on_output();
    }
    handler(line);
  };
  // The callers that wait for a master need its socket, which appears a little later.
  const auto on_error_text = [this] {
    if (is_logging_in_ && role_ == Role::separate && has_logged_in(process_->error_text())) {
      is_logging_in_ = false;
      report(kLoggedInReport);
    }
  };
  return {.on_line = on_line,
          .on_end = [this](const ProcessEnd& end) { on_end(end); },
          .on_error_text = on_error_text};
}

void SshLogin::on_output() {
  has_output_ = context_.has_connected = true;
  is_logging_in_ = context_.was_refused = false;
  report(kLoggedInReport);
  if (role_ == Role::master) {
    process_->spare_group();  // The master's proxy is in that group.
  }
}

void SshLogin::note_greeting() {
  if (role_ != Role::separate) {
    context_.shared->note_working();
  }
}

void SshLogin::on_end(ProcessEnd end) {
  const bool has_ssh_failed = end.exit_status == kSshFailed;
  const bool has_run = end.exit_status >= 0 && !has_ssh_failed;
  const bool was_refused = has_ssh_failed && !has_output_ && !is_session() &&
                           login_refusal(end.error_text) != LoginRefusal::none;
  context_.was_refused |= was_refused;
  // If a success was reported before the refusal, it was the login to a jump host.
  is_unrecorded_ |= was_refused && !is_logging_in_;
  is_logging_in_ = false;
  // With -q, ssh fails without a word. That is no sign of a stalled server.
  const bool is_quiet = has_ssh_failed && end.error_text.empty() && age() < limit_ / 2;
  report(has_run ? kLoggedInReport : is_quiet ? kFailedReport : std::string_view(end.error_text));
  // The master is gone or has no session left, or this system cannot create its socket.
  if (has_ssh_failed && !has_output_ &&
      (is_session() || (role_ == Role::master && has_logged_in(end.error_text)))) {
    retire_master();
    const auto next = context_.shared->find();
    const bool tries_again = is_session() && !(next && next->socket == socket_);
    const LoginTime delay = tries_again ? longest_sharing_delay(context_.caller()) : LoginTime();
    shares_until_ = std::min(shares_until_, boot_time() + delay);
    process_.reset();
    role_ = Role::separate;
    socket_.clear();
    take_step();
    return;
  }
  if (has_ssh_failed && has_output_ && role_ != Role::separate) {
    end.why = "the shared login has ended";
  }
  const auto handler = handlers_.on_end;
  handler(end);
}

void SshLogin::report(std::string_view text) {
  if (std::exchange(is_unrecorded_, false)) {
    context_.ledger.record({.credentials = context_.credentials,
                            .began = std::chrono::floor<LoginTime>(began_),
                            .limit = limit_,
                            .is_other_address = route_ == Route::other_address},
                           text);
  }
  report_login(report_, text);
}

void SshLogin::retire_master() {
  if (!socket_.empty() && !is_logging_in_) {
    context_.shared->retire(socket_);
  }
}

void SshLogin::note_failure() {
  if (!socket_.empty() && context_.shared->find()) {
    context_.shared->note_failure();
  }
  retire_master();
}

bool SshLogin::adopt(KeptConnection& kept) {
  auto adopted = LineProcess::adopt(context_.loop,
                                    {.stdin_socket = std::move(kept.input),
                                     .stdout_pipe = std::move(kept.output),
                                     .stderr_pipe = std::move(kept.errors),
                                     .pidfd = std::move(kept.process)},
                                    process_handlers());
  if (!adopted) {
    return false;
  }
  process_ = std::move(*adopted);
  report_ = std::move(kept.login_report);
  is_logging_in_ = report_.get() >= 0;
  began_ = std::chrono::seconds(kept.since);
  limit_ = context_.usual_limit;
  // A session has the age of its master.
  if (const auto master = context_.shared ? context_.shared->find() : std::nullopt;
      master && std::chrono::abs(master->age - age()) <= kAgeTolerance) {
    socket_ = master->socket;
  }
  return true;
}

std::optional<KeptConnection> SshLogin::detach() {
  auto process = process_ ? process_->detach() : std::nullopt;
  if (!process) {
    return std::nullopt;
  }
  is_logging_in_ = false;
  KeptConnection kept;
  kept.input = std::move(process->stdin_socket);
  kept.output = std::move(process->stdout_pipe);
  kept.errors = std::move(process->stderr_pipe);
  kept.process = std::move(process->pidfd);
  kept.login_report = std::move(report_);
  kept.since = static_cast<std::uint64_t>(std::chrono::floor<std::chrono::seconds>(began_).count());
  return kept;
}

}  // namespace dexlock
