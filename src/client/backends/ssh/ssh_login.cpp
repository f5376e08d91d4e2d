#include "client/backends/ssh/ssh_login.hpp"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <utility>

#include "client/backends/ssh/background_login.hpp"
#include "os/platform/abilities.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/machine.hpp"

namespace dexlock {
namespace {

constexpr LoginTime kSharingDelayMax{3000};
constexpr std::chrono::milliseconds kFirstLoginPoll{5};
constexpr std::chrono::milliseconds kLongestLoginPoll{100};
// ssh's own limit applies to each stage of a login, and an overloaded host needs time between them.
constexpr std::chrono::seconds kBackgroundGrace{45};
constexpr std::size_t kUniqueBytes = 12;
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

void SshLogin::start(std::vector<std::string> options, bool is_other_address) {
  requested_ = boot_time();
  options_ = std::move(options);
  is_other_address_ = is_other_address;
  ask_budget();
}

void SshLogin::ask_budget() {
  const LoginDecision decision = context_.ledger.request({.credentials = context_.call.credentials,
                                                          .limit = context_.call.connect_limit,
                                                          .is_other_address = is_other_address_},
                                                         context_.caller(), report_);
  switch (decision.kind) {
    case LoginDecision::Kind::proceed:
      limit_ = std::chrono::ceil<std::chrono::seconds>(decision.limit);
      return log_in();
    case LoginDecision::Kind::paused:
      return fail_later(
          explain_login_pause(context_.call.target, decision.error_text,
                              std::chrono::ceil<std::chrono::seconds>(decision.pause)));
    case LoginDecision::Kind::wait:
      poll_period_ = std::min(poll_period_ + kFirstLoginPoll, kLongestLoginPoll);
      timer_.expires_after(poll_period_);
      timer_.async_wait(alive_.only([this](auto /*error*/) { ask_budget(); }));
      return;
  }
}

void SshLogin::log_in() {
  began_ = boot_time();
  is_logging_in_ = true;
  is_unrecorded_ = report_.get() < 0;
  const SshCall& call = context_.call;
  auto started = LineProcess::start(context_.loop, with_ssh_options(call.argv(limit_), options_),
                                    process_handlers(), /*recallable=*/true, call.place);
  if (!started) {
    report(kNotStartedReport);
    fail_later(started.error());
    return;
  }
  process_ = std::move(*started);
  StoreStart store = call.store;
  store.unique = random_hex(kUniqueBytes);
  process_->write(store_payload(store));
  handlers_.on_started();
}

void SshLogin::fail_later(Error why) {
  boost::asio::post(context_.loop, alive_.only([handler = handlers_.on_not_started,
                                                why = std::move(why)] { handler(why); }));
}

LineProcess::Handlers SshLogin::process_handlers() {
  const auto on_line = [this, handler = handlers_.on_line](std::string_view line) {
    if (!std::exchange(has_output_, true)) {
      is_logging_in_ = context_.was_refused = false;
      report(kLoggedInReport);
    }
    handler(line);
  };
  const auto on_error_text = [this] {
    if (is_logging_in_ && has_logged_in(process_->error_text())) {
      is_logging_in_ = false;
      report(kLoggedInReport);
    }
  };
  return {.on_line = on_line,
          .on_end = [this](const ProcessEnd& end) { on_end(end); },
          .on_error_text = on_error_text};
}

void SshLogin::on_end(const ProcessEnd& end) {
  const bool has_ssh_failed = end.exit_status == kSshFailed;
  const bool has_run = end.exit_status >= 0 && !has_ssh_failed;
  const bool was_refused =
      has_ssh_failed && !has_output_ && login_refusal(end.error_text) != LoginRefusal::none;
  context_.was_refused |= was_refused;
  // If a success was reported before the refusal, it was the login to a jump host.
  is_unrecorded_ |= was_refused && !is_logging_in_;
  is_logging_in_ = false;
  // With -q, ssh fails without a word. That is no sign of a stalled server.
  const bool is_quiet = has_ssh_failed && end.error_text.empty() && age() < limit_ / 2;
  report(has_run ? kLoggedInReport : is_quiet ? kFailedReport : std::string_view(end.error_text));
  const auto handler = handlers_.on_end;
  handler(end);
}

void SshLogin::report(std::string_view text) {
  if (std::exchange(is_unrecorded_, false)) {
    context_.ledger.record({.credentials = context_.call.credentials,
                            .began = std::chrono::floor<LoginTime>(began_),
                            .limit = limit_,
                            .is_other_address = is_other_address_},
                           text);
  }
  report_login(report_, text);
}

}  // namespace dexlock
