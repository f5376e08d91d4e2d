#include "client/engine/call_watch.hpp"

#include <algorithm>
#include <utility>

#include "client/engine/runtime.hpp"

namespace dexlock {

CallWatch::CallWatch(Runtime& runtime, const Link::Handlers& handlers,
                     std::chrono::milliseconds usual_limit, Error silence)
    : runtime_(runtime),
      handlers_(handlers),
      usual_limit_(usual_limit),
      silence_(std::move(silence)),
      timer_(runtime, [this] { check(); }) {}

CallWatch::Id CallWatch::begin() {
  const SteadyTime now = runtime_.steady_now();
  started_.emplace(++next_, now);
  if (handlers_.on_silent && now + usual_limit_ < timer_.expiry()) {
    timer_.set(now + usual_limit_);
  }
  return next_;
}

void CallWatch::end(Id call, bool answered) {
  if (const auto entry = started_.extract(call); entry && answered) {
    const SteadyTime now = runtime_.steady_now();
    ++answers_;
    answered_at_ = now;
    if (started_.empty() || call < started_.begin()->first) {
      oldest_answered_at_ = now;
    }
    handlers_.call_delay->observe(now - entry.mapped(), now);
  }
}

void CallWatch::clear() {
  started_.clear();
  timer_.cancel();
}

// The report is repeated, because the owner may return to this link while the call is still open.
void CallWatch::check() {
  if (started_.empty()) {
    return;
  }
  const SteadyTime now = runtime_.steady_now();
  // Calls may share a connection, so the time spent behind earlier calls does not count.
  const SteadyTime since = std::max(started_.begin()->second, oldest_answered_at_);
  SteadyTime due = since + handlers_.call_delay->limit(usual_limit_);
  // However slow the server has been, a holder must notice in time that all replies have stopped.
  if (handlers_.longest_wait && handlers_.longest_wait().count() > 0) {
    ReplyDelay assumed = *handlers_.call_delay;
    assumed.replace({}, now);
    const auto silence = std::max(handlers_.longest_wait(), assumed.limit(usual_limit_));
    due = std::min(due, std::max(since, answered_at_) + silence);
  }
  timer_.set(due > now ? due : now + usual_limit_);
  if (due <= now) {
    handlers_.on_silent(silence_);
  }
}

}  // namespace dexlock
