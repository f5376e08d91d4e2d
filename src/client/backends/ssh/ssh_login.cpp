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

// sshd allows ten sessions for each login by default, so a hundred commands need ten masters.
constexpr int kSharingTriesMax = 12;
constexpr std::chrono::milliseconds kFirstLoginPoll{5};
constexpr std::chrono::milliseconds kLongestLoginPoll{100};
// ssh's own limit applies to each stage of a login, and an overloaded host needs time between them.
constexpr std::chrono::seconds kBackgroundGrace{45};
constexpr std::chrono::seconds kAgeTolerance{3};
constexpr int kSshFailed = 255;

}  // namespace

SshLogin::SshLogin(LoginContext& context, Handlers handlers)
    : context_(context), handlers_(std::move(handlers)), timer_(context.loop) {}

SshLogin::~SshLogin() {
  if (!is_logging_in_ || !process_) {
    return;
  }
  const std::string error_text = process_->error_text();
  auto ssh = abilities().passes_processes ? process_->detach_silent() : std::nullopt;
  if (ssh) {
    finish_login_in_background(*std::move(ssh), report_,
                               std::max(limit_ - age(), {}) + kBackgroundGrace);
  } else {
    report(has_logged_in(error_text) ? kLoggedInReport : "");
  }
}

std::chrono::seconds SshLogin::age() const {
  return std::chrono::floor<std::chrono::seconds>(boot_time() - began_);
}

void SshLogin::start(Route route, std::vector<std::string> options) {
  route_ = route;
  options_ = std::move(options);
  sharing_tries_left_ = route == Route::usual && context_.shared ? kSharingTriesMax : 0;
  take_step();
}

void SshLogin::take_step() {
  if (sharing_tries_left_ == 0) {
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
  may_start_master_ =
      !settings.depends_on_caller() && ::access(settings.value("controlpath").c_str(), F_OK) != 0;
}

void SshLogin::ask_budget() {
  // One login is enough to find out whether the shared one is dead.
  const bool serves_others =
      may_start_master_ || (route_ == Route::around_master && context_.shared);
  const LoginDecision decision =
      context_.ledger.request({.credentials = context_.credentials,
                               .shared_name = serves_others ? context_.shared->name() : "",
                               .urgency = context_.urgency(),
                               .limit = context_.usual_limit,
                               .is_other_address = route_ == Route::other_address,
                               .race = context_.race,
                               .was_refused = context_.was_refused},
                              report_);
  switch (decision.kind) {
    case LoginDecision::Kind::proceed:
      return log_in(decision);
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

void SshLogin::log_in(const LoginDecision& decision) {
  if (const auto master = sharing_tries_left_ > 0 ? context_.shared->find() : std::nullopt) {
    report(kNotStartedReport);  // Another login has finished just now.
    join(*master);
    return;
  }
  // A master discards the errors of its proxy, which the user needs after a failure.
  const bool shares =
      may_start_master_ && !(decision.is_in_doubt && context_.destination.settings.has_proxy());
  socket_ = shares ? context_.shared->prepare().value_or("") : "";
  role_ = socket_.empty() ? Role::separate : Role::master;
  began_ = boot_time();
  limit_ = std::chrono::ceil<std::chrono::seconds>(decision.limit);
  is_logging_in_ = true;
  const auto command = with_ssh_options(context_.command(limit_), options_);
  const auto idle = context_.has_connected ? kBriefLoginIdle : SharedLogin::idle_time();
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
  if (was_refused && !is_logging_in_) {  // The login that was reported was that to a jump host.
    static_cast<void>(context_.ledger.request(
        {.credentials = context_.credentials, .has_started = true}, report_));
  }
  is_logging_in_ = false;
  // With -q, ssh fails without a word. That is no sign of a stalled server.
  const bool is_quiet = has_ssh_failed && end.error_text.empty() && age() < limit_ / 2;
  report(has_run ? kLoggedInReport : is_quiet ? kFailedReport : std::string_view(end.error_text));
  // The master is gone or has no session left, or this system cannot create its socket.
  if (has_ssh_failed && !has_output_ &&
      (is_session() || (role_ == Role::master && has_logged_in(end.error_text)))) {
    sharing_tries_left_ = is_session() ? sharing_tries_left_ - 1 : 0;
    retire_master();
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

void SshLogin::report(std::string_view text) { report_login(report_, text); }

void SshLogin::retire_master() {
  if (!socket_.empty() && !is_logging_in_) {
    context_.shared->retire(socket_);
  }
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
