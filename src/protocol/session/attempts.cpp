#include "protocol/session/attempts.hpp"

#include <algorithm>
#include <iterator>
#include <string>
#include <string_view>
#include <utility>

#include "base/backoff.hpp"
#include "base/invariant.hpp"
#include "protocol/session/fast_ballot_wait.hpp"

namespace dexlock {
namespace {

// The proposer numbers its own attempts, and stays below this ID.
constexpr AttemptId kFirstOtherAttempt = 0x40000000;

constexpr Nanoseconds kShortSpread = std::chrono::milliseconds(10);
constexpr Nanoseconds kLongestBackOff = std::chrono::seconds(1);
constexpr Nanoseconds kShortestRoundTrip = std::chrono::milliseconds(1);
constexpr Nanoseconds kLongestRoundTrip = std::chrono::milliseconds(100);
constexpr std::uint32_t kBackOffDoublings = 8;

// Returns how long to wait for the remaining servers, if a majority has replied after `so_far`.
Nanoseconds time_to_wait(Proposer::Wait wait, Nanoseconds so_far, Nanoseconds jitter) {
  return wait == Proposer::Wait::brief ? fast_ballot_wait(so_far, jitter)
                                       : std::max(so_far, kShortSpread);
}

std::optional<SentValue> value_in(const Send& send) {
  if (const auto* accept = std::get_if<Accept>(&send.request)) {
    return SentValue{.attempt = send.attempt, .value = accept->value};
  }
  if (std::holds_alternative<Fast>(send.request)) {
    return SentValue{.attempt = send.attempt, .value = {}, .is_fast = true};
  }
  return std::nullopt;
}

}  // namespace

Attempts::Attempts(const SessionSetup& setup)
    : servers_(setup.servers),
      limit_(setup.attempt_limit),
      outage_pause_(setup.poll_max),
      random_(setup.seed),
      proposer_(setup.servers, setup.epoch, setup.proposer),
      next_id_(kFirstOtherAttempt) {}

AttemptProgress Attempts::propose(SessionStep& step, Operation operation, PromiseUse promise) {
  INVARIANT(!is_busy());
  started_at_ = step.now.boot;
  return pass_on(step, proposer_.start(std::move(operation), next_ballot_.take(promise), step.now));
}

void Attempts::read(SessionStep& step, const Request& request) {
  INVARIANT(!is_busy());
  started_at_ = step.now.boot;
  read_.emplace(send_to_all(step, request), servers_);
}

void Attempts::cancel() {
  static_cast<void>(proposer_.abandon());
  read_.reset();
  started_at_.reset();
  settle_at_.reset();
  pause_until_.reset();
}

void Attempts::follow(std::size_t servers, Epoch epoch) {
  cancel();
  servers_ = servers;
  proposer_.follow(servers, epoch);
  next_ballot_.discard();
}

AttemptId Attempts::send_to_all(SessionStep& step, const Request& request) {
  const AttemptId attempt = draw_id();
  step.output.sends.reserve(servers_);
  for (std::size_t server = 0; server < servers_; ++server) {
    step.output.sends.push_back(Send{server, attempt, request});
  }
  return attempt;
}

void Attempts::send_to(SessionStep& step, std::size_t server, Request request) {
  step.output.sends.push_back(Send{server, draw_id(), std::move(request)});
}

void Attempts::note(const ReceivedReply& reply) {
  if (const Answer* answer = reply.answer()) {
    proposer_.saw(answer->state);
    proposer_.saw_boot(reply.server, answer->state.boot);
  } else if (servers_ == 1) {
    may_write_late_ = true;
  }
}

bool Attempts::owns(AttemptId attempt) const {
  return attempt < kFirstOtherAttempt || (read_ && attempt == read_->attempt);
}

AttemptProgress Attempts::on_reply(SessionStep& step, const ReceivedReply& reply) {
  INVARIANT(owns(reply.attempt));
  if (reply.attempt < kFirstOtherAttempt) {
    return pass_on(step, proposer_.on_reply(reply.server, reply.attempt, reply.reply, step.now));
  }
  (reply.answer() != nullptr ? read_->answered : read_->failed).set(reply.server);
  if (read_->has_majority()) {
    return end_read(AttemptProgress::Read::answered);
  }
  return read_->is_hopeless() ? end_read(AttemptProgress::Read::failed) : AttemptProgress{};
}

AttemptProgress Attempts::on_wake(SessionStep& step) {
  if (started_at_ && step.now.boot - *started_at_ >= limit_) {
    return read_ ? end_read(AttemptProgress::Read::failed) : pass_on(step, proposer_.abandon());
  }
  if (settle_at_ && step.now.boot >= *settle_at_) {
    settle_at_.reset();
    return pass_on(step, proposer_.settle(step.now));
  }
  return {};
}

std::optional<Nanoseconds> Attempts::wake_at() const {
  std::optional<Nanoseconds> first;
  if (started_at_) {
    first = *started_at_ + limit_;
  }
  for (const auto* timer : {&settle_at_, &pause_until_}) {
    if (*timer && (!first || **timer < *first)) {
      first = *timer;
    }
  }
  return first;
}

AttemptProgress Attempts::pass_on(SessionStep& step, ProposerOutput produced) {
  AttemptProgress progress{.outcome = std::move(produced.done)};
  if (!produced.sends.empty()) {
    progress.sent = value_in(produced.sends.front());
    if (step.output.sends.empty()) {
      step.output.sends = std::move(produced.sends);
    } else {
      std::ranges::move(produced.sends, std::back_inserter(step.output.sends));
    }
  }
  const Nanoseconds now = step.now.boot;
  if (const Proposer::Wait wait = proposer_.wait(); wait == Proposer::Wait::none) {
    settle_at_.reset();
  } else if (!settle_at_) {
    INVARIANT(started_at_.has_value());
    settle_at_ = now + time_to_wait(wait, now - *started_at_, reply_jitter_);
  }
  if (progress.outcome) {
    INVARIANT(started_at_.has_value());
    round_trip_ = std::clamp((now - *started_at_) / 2, kShortestRoundTrip, kLongestRoundTrip);
    started_at_.reset();
  }
  return progress;
}

AttemptProgress Attempts::end_read(AttemptProgress::Read result) {
  read_.reset();
  started_at_.reset();
  return {.read = result};
}

void Attempts::shorten_pause(Nanoseconds limit, Instant now) {
  if (pause_until_) {
    pause_until_ = std::min(*pause_until_, now.boot + limit);
  }
}

bool Attempts::end_pause(Instant now) {
  const bool is_over = pause_until_ && now.boot >= *pause_until_;
  if (is_over) {
    pause_until_.reset();
  }
  return is_over;
}

void Attempts::wait_out_outage(SessionStep& step) {
  step.report(NoQuorum{});
  pause(outage_pause_, step.now);
}

void Attempts::back_off(Instant now) {
  if (conflicts_++ == 0) {
    pause(Nanoseconds(0), now);
    return;
  }
  const Nanoseconds longest = std::max(round_trip_, kShortestRoundTrip) * backoff_round_trips();
  pause(draw_jitter(std::min(longest, kLongestBackOff)), now);
}

void Attempts::back_off_and_skip_rounds(Instant now) {
  back_off(now);
  if (conflicts_ > 1) {
    proposer_.skip_rounds_if_overtaken(backoff_round_trips());
  }
}

std::uint32_t Attempts::backoff_round_trips() const {
  return doubled(2U, conflicts_, kBackOffDoublings);
}

OpId Attempts::draw_op() {
  constexpr std::string_view kLetters = "0123456789abcdefghijklmnopqrstuv";
  std::string text;
  for (std::uint64_t bits = random_.next(), i = 0; i < 12; ++i, bits >>= 5U) {
    text += kLetters[bits & 31U];
  }
  return OpId{text};
}

Nanoseconds Attempts::draw_jitter(Nanoseconds longest) {
  return Nanoseconds(random_.below(static_cast<std::uint64_t>(longest.count()) + 1));
}

}  // namespace dexlock
