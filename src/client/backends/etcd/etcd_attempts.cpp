// How EtcdCalls chooses endpoints, repeats calls and signs in. See "Endpoints" in
// docs/internals/etcd.md.
#include <algorithm>
#include <utility>

#include "client/backends/etcd/etcd_calls.hpp"

namespace dexlock {
namespace {

// A request may need this many calls. The cluster allows a few more, so it receives our error.
constexpr int kEtcdCallsPerRequest = 10;
// A user who has lost a permission must not open a connection for every call.
constexpr std::chrono::seconds kEtcdReplacementPause{1};

}  // namespace

bool EtcdCalls::is_past(SteadyTime until) const {
  return runtime_.steady_now() >=
         std::max(until, until - kEtcdAskLimit + kEtcdCallsPerRequest * delay());
}

void EtcdCalls::leave(std::size_t endpoint) {
  if (endpoint_ == endpoint) {
    endpoint_ = endpoint_ + 1 < options_.endpoints ? endpoint_ + 1 : 0;
    on_left(endpoint);
  }
}

EtcdCalls::CallPtr EtcdCalls::new_call(Purpose purpose, SteadyTime until) {
  const CallId id = ++last_call_;
  const auto on_timer = [this, id] {
    const CallPtr call = find(id);
    call->paused_by ? resume(call) : on_overdue(call);
  };
  return calls_[id] = std::make_shared<Call>(runtime_, on_timer, id, purpose, until);
}

EtcdCalls::CallPtr EtcdCalls::find(CallId id) const {
  const auto at = calls_.find(id);
  return at == calls_.end() ? nullptr : at->second;
}

void EtcdCalls::finish(CallId id) {
  if (const auto entry = calls_.extract(id)) {
    Call& call = *entry.mapped();
    call.timer.cancel();
    for (const CallWatch::Id attempt : call.open) {
      watch_.end(attempt, false);
    }
    waiting_.erase(id);
    finish(call.probe);
  }
}

void EtcdCalls::give_up(const CallPtr& call, const EtcdTrouble& trouble) {
  finish(call->id);
  call->fail(trouble);
}

void EtcdCalls::start(const CallPtr& call) {
  call->paused_by.reset();
  if (options_.login && !token_ && call->purpose != Purpose::sign_in) {
    use_token(options_.login->recent_token());
    if (!token_) {
      call->timer.cancel();
      waiting_.insert(call->id);
      sign_in();
      return;
    }
  }
  const Attempt attempt{.call = call->id,
                        .id = watch_.begin(),
                        .purpose = call->purpose,
                        .endpoint = endpoint_,
                        .session = session_,
                        .sent = runtime_.steady_now()};
  call->latest = attempt;
  call->open.push_back(attempt.id);
  ++call->tries;
  await_reply(*call);
  call->ask(attempt);
}

// Further attempts become rarer after the deadline, because the link's owner has taken over.
void EtcdCalls::await_reply(Call& call) {
  const SteadyTime now = runtime_.steady_now();
  const auto usual = call.purpose == Purpose::read ? read_time_.took : write_time_.took;
  call.timer.set(now +
                 std::max<std::chrono::nanoseconds>({kEtcdCallLimit, 2 * usual, now - call.until}));
}

// A change is never sent twice. Its outcome counts as unknown once a later read has overtaken it.
void EtcdCalls::on_overdue(const CallPtr& call) {
  if (call->purpose == Purpose::sign_in) {
    const Link::TimeLeft left = options_.time_left ? options_.time_left() : Link::TimeLeft();
    if (!options_.login->on_overdue(call->latest.endpoint, left.of_holder)) {
      call->timer.set_after(kEtcdPause);
      return;
    }
  }
  service_->replace_connection(call->latest.endpoint, EtcdService::Reason::silence);
  leave(call->latest.endpoint);
  if (call->purpose != Purpose::change) {
    start(call);
    return;
  }
  EtcdTxn read;
  read.ranges.push_back({.key = options_.probe_key, .keys_only = true});
  const CallPtr probe =
      new_transaction(std::move(read), call->until, [this, id = call->id](const Outcome& outcome) {
        if (outcome) {
          give_up(find(id), {Kind::unknown, "no answer in time"});
        } else {
          await_reply(*find(id));
        }
      });
  call->probe = probe->id;
  start(probe);
}

// A reply to a call that was given up still shows that writing is slow. It shows nothing if a
// later attempt was answered first.
void EtcdCalls::measure(const Attempt& attempt) {
  const SteadyTime now = runtime_.steady_now();
  const bool reads = attempt.purpose == Purpose::read;
  ReplyTime& time = reads ? read_time_ : write_time_;
  if (attempt.id > time.attempt) {
    time = {attempt.id, now - attempt.sent};
    options_.delay->observe(time.took, now);
  }
}

bool EtcdCalls::on_success(const Attempt& attempt) {
  measure(attempt);
  const CallPtr call = find(attempt.call);
  if (!call) {
    return false;
  }
  was_served_ = was_served_ || attempt.purpose != Purpose::sign_in;
  if (token_ && attempt.session == session_) {
    options_.login->note_accepted(*token_);
  }
  last_error_.clear();
  watch_.end(attempt.id, true);
  finish(call->id);
  const bool was_overdue = attempt.id != call->latest.id || call->probe != 0;
  if (was_overdue && endpoint_ != attempt.endpoint) {  // No other endpoint was faster.
    on_left(std::exchange(endpoint_, attempt.endpoint));
  }
  return true;
}

void EtcdCalls::on_trouble(const Attempt& attempt, const EtcdTrouble& trouble) {
  const bool answered = trouble.kind != Kind::unknown;
  if (answered) {
    measure(attempt);
  }
  const CallPtr call = find(attempt.call);
  if (!call) {
    return;
  }
  last_error_ = trouble.text;
  watch_.end(attempt.id, answered);
  std::erase(call->open, attempt.id);
  finish(std::exchange(call->probe, 0));
  if (!answered && attempt.id != call->latest.id) {
    return;
  }
  if (!prepare_retry(*call, attempt, trouble.kind)) {
    give_up(call, trouble);
    return;
  }
  call->paused_by = trouble;
  if (call->tries < options_.endpoints || is_past(call->until)) {
    resume(call);
  } else {
    call->timer.set_after(kEtcdPause);
  }
}

// Leaves the endpoint if it is at fault. Returns false if the call must not be repeated.
bool EtcdCalls::prepare_retry(Call& call, const Attempt& attempt, Kind kind) {
  const bool repeatable = call.purpose != Purpose::change;
  const auto try_elsewhere = [&] {
    leave(attempt.endpoint);
    call.refused_by.insert(attempt.endpoint);
    return call.refused_by.size() < options_.endpoints;
  };
  switch (kind) {
    case Kind::unknown:
      leave(attempt.endpoint);
      return repeatable;
    case Kind::untrusted:
    case Kind::refused:
      return try_elsewhere();
    case Kind::went_back:
    case Kind::stranger:
      return try_elsewhere() && repeatable;  // The wrong cluster may have made the change.
    case Kind::signed_out:
      if (options_.login && call.purpose != Purpose::sign_in) {
        if (token_ && attempt.session == session_) {
          options_.login->note_refused(*token_);
          token_.reset();
        }
        if (std::exchange(call.was_signed_out, true)) {  // Once is normal, because tokens expire.
          replace_refusing_connection(attempt.endpoint);
        }
        return true;
      }
      replace_refusing_connection(attempt.endpoint);
      return was_served_;
    case Kind::denied:
      if (!was_served_ || std::exchange(call.was_denied, true)) {
        return false;
      }
      replace_refusing_connection(attempt.endpoint);
      return true;
    case Kind::full:
    case Kind::no_lease:
      break;
  }
  return false;
}

void EtcdCalls::replace_refusing_connection(std::size_t endpoint) {
  if (was_served_ && runtime_.steady_now() >= next_replacement_) {
    next_replacement_ = runtime_.steady_now() + kEtcdReplacementPause;
    for (std::size_t each = 0; each < options_.endpoints; ++each) {  // They may share a proxy.
      service_->replace_connection(each, EtcdService::Reason::refusal);
    }
    leave(endpoint);
  }
}

void EtcdCalls::resume(const CallPtr& call) {
  const EtcdTrouble trouble = *std::exchange(call->paused_by, std::nullopt);
  if (!is_past(call->until)) {
    start(call);
  } else if (call->open.empty()) {
    give_up(call, trouble);
  } else {
    await_reply(*call);
  }
}

void EtcdCalls::sign_in() {
  if (waiting_.empty() || std::exchange(signing_in_, true)) {
    return;
  }
  const CallPtr call = new_call(Purpose::sign_in, find(*waiting_.begin())->until);
  call->fail = [this](const EtcdTrouble& trouble) { on_sign_in_failed(trouble); };
  call->ask = [this](const Attempt& attempt) {
    const auto on_token = [this, attempt](const auto& token) {
      if (!find(attempt.call)) {
        return;  // Several attempts have joined one login, and only the first shows its duration.
      }
      if (!token) {
        on_trouble(attempt, token.error());
      } else if (on_success(attempt)) {
        on_signed_in(*token);
      }
    };
    options_.login->request_token(attempt.endpoint, posted<std::string>(on_token));
  };
  start(call);
}

void EtcdCalls::use_token(std::optional<std::string> token) {
  if (token) {
    service_->use_token(*token);
    token_ = std::move(token);
    ++session_;
  }
}

void EtcdCalls::on_signed_in(const std::string& token) {
  signing_in_ = false;
  use_token(token);
  for (const CallId id : std::exchange(waiting_, {})) {
    start(find(id));
  }
}

void EtcdCalls::on_sign_in_failed(EtcdTrouble trouble) {
  if (trouble.kind == Kind::denied && options_.login->access().password.ends_with(' ')) {
    trouble.text += ", and the password in etcd_user_file ends with whitespace";
  }
  for (const auto alive = alive_.watch(); const CallId id : std::set(waiting_)) {
    if (const CallPtr call = find(id);
        call && (trouble.kind != Kind::unknown || is_past(call->until))) {
      give_up(call, trouble);
      if (!*alive) {
        return;
      }
    }
  }
  signing_in_ = false;
  sign_in();
}

}  // namespace dexlock
