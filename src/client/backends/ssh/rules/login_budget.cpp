#include "client/backends/ssh/rules/login_budget.hpp"

#include <algorithm>
#include <utility>

namespace dexlock {
namespace {

using namespace std::chrono_literals;

// These are the defaults of sshd's PerSourcePenalties and MaxStartups.
constexpr LoginTime kKeyCharge = 5s;
constexpr LoginTime kConnectionCharge = 1s;
constexpr LoginTime kToleratedDebt = 15s;
constexpr std::int64_t kMaxStartups = 10;

// A result is forgotten after this time, and so is an overdue login, whose process may be stopped.
constexpr LoginTime kLoginMemory = 60s;
// A server that resumes within this time charges nothing for a login that was added.
constexpr LoginTime kAddedLoginLimit = 2min;
constexpr LoginTime kInspectionSpacing = 5min;

LoginTime saved_up_charges(const LoginBudget& budget) {
  return std::min(budget.abandoned * kConnectionCharge, kToleratedDebt - kKeyCharge);
}

bool can_pay(const LoginBudget& budget, LoginTime amount, LoginTime now) {
  return std::max(budget.paid_at, now) + amount <= now + kToleratedDebt;
}

// Returns true if there is no ban even if one more login and all pending ones are refused.
bool is_login_safe(const LoginBudget& budget, LoginTime now) {
  return can_pay(budget, saved_up_charges(budget) + (std::ssize(budget.pending) + 1) * kKeyCharge,
                 now);
}

// This is rule 1. After one refusal, another command may try, since the key may be fixed.
LoginTime pause_after(const LoginBudget::Refusal& refusal, const LoginCaller& caller) {
  if (refusal.count < (caller.was_refused ? 1 : 2)) {
    return {};
  }
  const bool is_urgent = caller.is_holder && caller.time_left <= 2 * kKeyCharge;
  return refusal.charge * (is_urgent ? 1 : 2 * std::min<std::int64_t>(refusal.count, 3));
}

// This is rule 2.
bool has_login_turn(const LoginBudget& budget, const PendingLogin& login,
                    const LoginCaller& caller) {
  const LoginTime now = login.began;
  const std::int64_t pending = std::ssize(budget.pending);
  // Each server seems to be needed while a caller connects to all of them.
  if (const auto success = budget.accepted_at.find(login.credentials);
      caller.need == LoginCaller::Need::needed && budget.is_working &&
      success != budget.accepted_at.end() &&
      caller.waited >=
          std::max(now - success->second, std::min<LoginTime>(1s, caller.time_left / 4)) &&
      !budget.refused.contains(login.credentials)) {
    return pending < kMaxStartups;
  }
  // Logins that keep being killed are replaced about as rarely as logins that run out of time.
  const bool is_inspection = caller.need == LoginCaller::Need::wanted;
  const LoginTime spacing = is_inspection ? kInspectionSpacing : budget.limit / 3;
  const bool is_early = budget.is_hanging && budget.abandoned >= (is_inspection ? 8 : 3) &&
                        now < budget.last_end + spacing;
  return (budget.is_working || login.is_other_address || (pending == 0 && !is_early)) &&
         is_login_safe(budget, now);
}

// This is rule 3. A pending login may be dead without anyone knowing, as behind a jump host.
bool may_add_login(const LoginBudget& budget, const PendingLogin& login,
                   const LoginCaller& caller) {
  const LoginTime soon = std::max<LoginTime>(caller.time_left / 4, 250ms);
  const LoginTime time_for_other_servers =
      std::clamp<LoginTime>(2 * budget.usual, budget.is_hanging ? 3s : 1s, 4s);
  if (caller.need == LoginCaller::Need::optional ||
      caller.waited < std::min(time_for_other_servers, soon)) {
    return false;
  }
  const bool is_healthy_holder = caller.is_holder && !budget.refused.contains(login.credentials);
  // If each holder repeated its slow login, the load would make all of them slower still.
  if (is_healthy_holder && !budget.is_hanging && !caller.has_open_login) {
    return true;
  }
  if (caller.need == LoginCaller::Need::wanted &&
      (budget.is_hanging ? budget.pending.empty() : !is_login_safe(budget, login.began))) {
    return false;
  }
  const LoginTime spacing = is_healthy_holder    ? std::clamp<LoginTime>(soon, 1s, 4s)
                            : !budget.is_hanging ? 4s
                            : caller.need == LoginCaller::Need::wanted ? kInspectionSpacing
                                                                       : 8s;
  return (is_healthy_holder || can_pay(budget, kKeyCharge, login.began)) &&
         std::ranges::all_of(budget.pending, [&](const auto& other) {
           return other.second.began + spacing <= login.began;
         });
}

}  // namespace

LoginDecision LoginBudget::request(const std::string& id, PendingLogin login,
                                   const LoginCaller& caller) {
  const LoginTime now = login.began;
  // If a higher debt is real, the host is already banned, and further attempts cost nothing.
  paid_at = std::min(paid_at, now + kToleratedDebt);
  std::erase_if(refused, [now](const auto& old) { return old.second.at + kLoginMemory <= now; });
  std::erase_if(accepted_at, [now](const auto& old) { return old.second + kLoginMemory <= now; });
  std::erase_if(pending, [now](const auto& old) {
    return old.second.began + old.second.limit + kLoginMemory <= now;
  });
  if (const auto found = refused.find(login.credentials);
      found != refused.end() && !(caller.has_new_key && can_pay(*this, kKeyCharge, now))) {
    const Refusal& refusal = found->second;
    if (const LoginTime pause = pause_after(refusal, caller); now < refusal.at + pause) {
      return {
          .kind = LoginDecision::Kind::paused, .pause = pause, .error_text = refusal.error_text};
    }
  }
  const bool has_turn = has_login_turn(*this, login, caller);
  if (!has_turn && !may_add_login(*this, login, caller)) {
    return {};
  }
  const bool is_added = !has_turn && caller.need == LoginCaller::Need::needed;
  login.limit = std::max(login.limit, is_added ? kAddedLoginLimit : limit);
  pending[id] = login;
  return {.kind = LoginDecision::Kind::proceed, .limit = login.limit};
}

void LoginBudget::finish(const std::string& id, LoginOutcome outcome, LoginTime at,
                         std::string_view error_text) {
  using enum LoginOutcome;
  const auto entry = pending.extract(id);
  if (!entry || outcome == not_started ||
      (outcome == unreachable && entry.mapped().is_other_address)) {
    return;
  }
  const PendingLogin& login = entry.mapped();
  LoginTime charge{};
  if (outcome == unreachable) {
    limit = {};
  } else if (outcome == unanswered || outcome == interrupted) {
    ++abandoned;
    charge = outcome == interrupted ? kKeyCharge - kConnectionCharge : 0s;
    limit = std::clamp<LoginTime>(std::max(limit, 2 * login.limit), 30s, 1h);
    last_end = std::max(last_end, login.began);
  } else {
    charge = saved_up_charges(*this);
    abandoned = 0;
    last_end = at;
  }
  if (outcome == accepted) {
    usual = is_hanging ? usual : at - login.began;
    limit = std::min<LoginTime>(3 * (at - login.began), 60s);
    accepted_at[login.credentials] = at;
    refused.erase(login.credentials);
    // The logins that this one was meant to replace are dead, and their ends will say nothing.
    std::erase_if(pending, [](const auto& other) { return other.second.is_other_address; });
    if (login.is_other_address || login.limit >= kAddedLoginLimit) {
      std::erase_if(pending, [&](const auto& old) { return old.second.began + 2s < login.began; });
    }
  } else if (outcome == handshake_refused || outcome == credentials_refused) {
    Refusal& refusal = refused[login.credentials];
    refusal = {refusal.count + 1, outcome == handshake_refused ? kConnectionCharge : kKeyCharge,
               std::max(refusal.began, login.began), std::max(refusal.at, at),
               std::string(error_text)};
    charge += refusal.charge;
  } else if (outcome == failed) {
    // It may have been a refusal, but it starts no pause.
    Refusal& refusal = refused[login.credentials];
    refusal.began = std::max(refusal.began, login.began);
    refusal.at = at;
    charge += kKeyCharge;
  }
  paid_at = std::max(paid_at, std::min(std::max(paid_at, at) + charge, at + kToleratedDebt));
  is_working = outcome == accepted;
  is_hanging = outcome == unanswered || outcome == interrupted;
}

}  // namespace dexlock
