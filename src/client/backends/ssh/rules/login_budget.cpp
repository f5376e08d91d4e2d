#include "client/backends/ssh/rules/login_budget.hpp"

#include <algorithm>
#include <cstddef>

namespace dexlock {
namespace {

using namespace std::chrono_literals;

// These are the defaults of sshd.
constexpr LoginTime kKeyCharge = 5s;
constexpr LoginTime kConnectionCharge = 1s;
constexpr LoginTime kToleratedDebt = 15s;
constexpr std::size_t kPendingMax = kToleratedDebt / kKeyCharge;

// The pause after a refusal is twice its charge, and grows up to three times that.
constexpr std::int64_t kPauseFactorMax = 3;
constexpr LoginTime kRefusalMemory = 60s;
constexpr std::size_t kRefusedCredentialsMax = 8;
// A reservation must outlast the time between two requests of its caller.
constexpr LoginTime kReservation = 500ms;

// The limit for a login to a stalled server doubles from the first value to the second.
constexpr LoginTime kFirstStalledLimit = 30s;
constexpr LoginTime kLongestLimit = 1h;
constexpr LoginTime kSlowServerLimitMax = 60s;
// A login is forgotten this long after its limit, because its process may be stopped.
constexpr LoginTime kExpiryGrace = 60s;
constexpr std::int64_t kUnansweredBeforeSpacing = 3;

// A caller waits until the pending logins have these ages, and only then starts another.
struct Waits {
  LoginTime in_doubt;
  LoginTime for_shared_login;
  LoginTime when_stalled;
};

Waits waits_of(LoginUrgency urgency) {
  switch (urgency) {
    case LoginUrgency::optional:
      return {.in_doubt = 30s, .for_shared_login = 30s, .when_stalled = kLongestLimit};
    case LoginUrgency::wanted:
      return {.in_doubt = 2s, .for_shared_login = 15s, .when_stalled = 5min};
    case LoginUrgency::needed:
      return {.in_doubt = 8s, .for_shared_login = 8s, .when_stalled = 60s};
    case LoginUrgency::last_chance:
      break;
  }
  return {.in_doubt = 4s, .for_shared_login = 4s, .when_stalled = 15s};
}

// More than this would have caused a ban, or would forbid every further login.
LoginTime saved_up_charges(const LoginHistory& history) {
  return std::min(history.unanswered * kConnectionCharge, kToleratedDebt - kKeyCharge);
}

}  // namespace

LoginDecision LoginBudget::request(const LoginRequest& request, std::string id, LoginTime now) {
  expire(now);
  if (auto refusal = request.has_started ? std::nullopt : delay_for(request, now)) {
    return *std::move(refusal);
  }
  // Two of these limits cover the time for which the next such caller waits.
  const LoginTime longest =
      2 * waits_of(std::min(request.urgency, LoginUrgency::needed)).when_stalled;
  const LoginTime limit = std::max(request.limit, std::min(history_.limit, longest));
  history_.pending.push_back({.id = std::move(id),
                              .credentials = request.credentials,
                              .shared_name = request.shared_name,
                              .began = now,
                              .limit = limit,
                              .is_other_address = request.is_other_address,
                              .race = request.race});
  return {
      .kind = LoginDecision::Kind::proceed, .limit = limit, .is_in_doubt = !history_.is_trusted};
}

std::optional<LoginDecision> LoginBudget::delay_for(const LoginRequest& request, LoginTime now) {
  if (auto paused = pause_for(request, now)) {
    return paused;
  }
  if (!has_turn(request, now)) {
    return LoginDecision{};
  }
  const bool is_last_chance = request.urgency == LoginUrgency::last_chance;
  if (can_afford(request, now) && (is_last_chance || history_.reserved_until <= now)) {
    return std::nullopt;
  }
  if (is_last_chance && history_.reserved_until < now + kReservation / 2) {
    history_.reserved_until = now + kReservation;
  }
  return LoginDecision{};
}

void LoginBudget::expire(LoginTime now) {
  for (const PendingLogin& login : std::vector(history_.pending)) {
    if (const LoginTime end = login.began + login.limit + kExpiryGrace; end <= now) {
      finish(login.id, LoginOutcome::interrupted, end);
    }
  }
  std::erase_if(history_.refused, [now](const RefusedCredentials& refused) {
    return refused.ended + kRefusalMemory <= now;
  });
}

// The debt alone would allow a refusal every 5 s, and leave nothing for the user's own mistakes.
std::optional<LoginDecision> LoginBudget::pause_for(const LoginRequest& request,
                                                    LoginTime now) const {
  const auto refused =
      std::ranges::find(history_.refused, request.credentials, &RefusedCredentials::credentials);
  // After a single refusal, the next command may try immediately, because the key may be fixed.
  if (refused == history_.refused.end() || refused->count < (request.was_refused ? 1 : 2) ||
      (request.key_written > refused->began && can_afford(request, now))) {
    return std::nullopt;
  }
  const LoginTime pause = request.urgency == LoginUrgency::last_chance
                              ? refused->charge
                              : 2 * refused->charge * std::min(refused->count, kPauseFactorMax);
  if (refused->ended + pause <= now) {
    return std::nullopt;
  }
  return LoginDecision{
      .kind = LoginDecision::Kind::paused, .pause = pause, .error_text = refused->error_text};
}

bool LoginBudget::has_turn(const LoginRequest& request, LoginTime now) const {
  if (request.is_other_address) {
    return true;
  }
  if (request.urgency == LoginUrgency::optional && history_.is_stalled &&
      now < history_.next_optional) {
    return false;
  }
  const Waits waits = waits_of(request.urgency);
  return std::ranges::none_of(history_.pending, [&](const PendingLogin& login) {
    const LoginTime age = now - login.began;
    const bool is_shared = !login.shared_name.empty() && login.shared_name == request.shared_name;
    return (history_.is_stalled && age < waits.when_stalled) ||
           (is_shared && age < waits.for_shared_login) ||
           (!history_.is_trusted && age < waits.in_doubt);
  });
}

bool LoginBudget::can_afford(const LoginRequest& request, LoginTime now) const {
  const LoginTime debt = std::max(history_.paid_at - now, LoginTime::zero()) + kKeyCharge;
  const auto pending = static_cast<std::int64_t>(history_.pending.size());
  if (history_.is_stalled && request.urgency != LoginUrgency::optional && pending > 0) {
    return history_.pending.size() < kPendingMax && debt <= kToleratedDebt;
  }
  return debt + saved_up_charges(history_) + pending * kKeyCharge <= kToleratedDebt;
}

void LoginBudget::finish(std::string_view id, LoginOutcome outcome, LoginTime at,
                         std::string_view error_text) {
  const auto found = std::ranges::find(history_.pending, id, &PendingLogin::id);
  if (found == history_.pending.end()) {
    return;
  }
  const PendingLogin login = *found;
  history_.pending.erase(found);
  if (login.is_other_address &&
      (outcome == LoginOutcome::not_listening || outcome == LoginOutcome::unreachable)) {
    return;  // This says nothing about the sshd at the first address.
  }
  switch (outcome) {
    case LoginOutcome::accepted:
      note_answer(at);
      history_.is_trusted = true;
      history_.limit = std::min(3 * (at - login.began), kSlowServerLimitMax);
      std::erase_if(history_.refused, [&](const RefusedCredentials& refused) {
        return refused.credentials == login.credentials;
      });
      return drop_other_addresses(login, at);
    case LoginOutcome::not_started:
      return;
    case LoginOutcome::not_listening:
      history_.unanswered = 0;
      [[fallthrough]];
    case LoginOutcome::unreachable:
      history_.is_trusted = history_.is_stalled = false;
      history_.limit = {};
      return;
    case LoginOutcome::dropped:
      return charge(kConnectionCharge, at);
    case LoginOutcome::failed:
      history_.is_trusted = false;
      return charge(kKeyCharge, at);
    case LoginOutcome::interrupted:
      charge(kKeyCharge - kConnectionCharge, at);
      [[fallthrough]];
    case LoginOutcome::unanswered:
      return note_stall(login);
    case LoginOutcome::handshake_refused:
      return note_refusal(login, kConnectionCharge, at, error_text);
    case LoginOutcome::credentials_refused:
      return note_refusal(login, kKeyCharge, at, error_text);
  }
}

// The command that started these logins may have exited, and then it cannot report the losers.
void LoginBudget::drop_other_addresses(const PendingLogin& winner, LoginTime at) {
  const auto dropped = std::erase_if(history_.pending, [&winner](const PendingLogin& login) {
    return login.race == winner.race && (login.is_other_address || winner.is_other_address);
  });
  if (dropped > 0) {
    charge(static_cast<std::int64_t>(dropped) * kConnectionCharge, at);
  }
}

void LoginBudget::charge(LoginTime amount, LoginTime at) {
  history_.paid_at = std::max(history_.paid_at, at) + amount;
}

void LoginBudget::note_answer(LoginTime at) {
  charge(saved_up_charges(history_), at);
  history_.unanswered = 0;
  history_.is_stalled = false;
  history_.next_optional = {};
}

void LoginBudget::note_stall(const PendingLogin& login) {
  history_.is_trusted = false;
  history_.is_stalled = true;
  history_.limit =
      std::clamp(std::max(history_.limit, 2 * login.limit), kFirstStalledLimit, kLongestLimit);
  // A login that was killed early must not be replaced sooner than one that ran out of time.
  if (++history_.unanswered >= kUnansweredBeforeSpacing) {
    history_.next_optional = std::max(history_.next_optional, login.began + login.limit);
  }
}

void LoginBudget::note_refusal(const PendingLogin& login, LoginTime amount, LoginTime at,
                               std::string_view error_text) {
  note_answer(at);
  charge(amount, at);
  history_.is_trusted = false;
  auto& all = history_.refused;
  auto refused = std::ranges::find(all, login.credentials, &RefusedCredentials::credentials);
  if (refused == all.end()) {
    if (all.size() >= kRefusedCredentialsMax) {
      all.erase(all.begin());
    }
    refused = all.insert(all.end(), {.credentials = login.credentials});
  }
  ++refused->count;
  refused->charge = amount;
  refused->began = std::max(refused->began, login.began);
  refused->ended = std::max(refused->ended, at);
  refused->error_text = error_text;
}

}  // namespace dexlock
