#include "client/backends/ssh/keeper/session_finder.hpp"

#include <algorithm>
#include <utility>

#include "os/platform/clock.hpp"

namespace dexlock {
namespace {

using Purpose = ConnectionPurpose::Kind;

// A standby waits this long for a replacement in each call, and then uses its old session.
constexpr std::chrono::milliseconds kReplacementWait{200};
// A request waits at most this long for an earlier `ssh -G`, in order to share the next one.
constexpr std::chrono::milliseconds kLookupSharingWait{500};
// After this time, a search logs in without `ssh -G`, unless a new request is still waiting for it.
constexpr std::chrono::seconds kLookupWaitMax{5};
// A search whose caller has left ends at this age.
constexpr std::chrono::seconds kUnattendedSearchMax{30};
// Further sessions stay open only while they have callers.
constexpr std::size_t kOfferedSessionsMax = 64;

void hand_out(SessionSearch& search, const std::shared_ptr<KeptSession>& session) {
  if (const auto on_found = std::exchange(search.on_found, nullptr)) {
    on_found(session);
  }
}

// ssh ends a connection that is silent for its limit, or for 15 seconds if that is longer.
bool waits_long_enough(const SshCall& login, const SshCall& wanted) {
  return wanted.silence_limit <= std::max(login.silence_limit, std::chrono::seconds(15));
}

// The limits are constant, because they are part of the output.
std::vector<std::string> lookup_command(const SshCall& call) {
  return *ssh_argv(call.target, call.options, "true", std::chrono::seconds(1));
}

}  // namespace

KeeperProgress SessionSearch::progress() const {
  if (login) {
    return login->progress();
  }
  const bool is_reading = !lookup || lookup->query->result() == nullptr || check;
  return {.text = is_reading ? "; ssh is still reading its configuration, so check its Match exec "
                               "and CanonicalizeHostname settings"
                             : explain_login_wait(request.call.target)};
}

void SessionFinder::add(std::shared_ptr<SessionSearch> search) {
  for (const auto& session : sessions_) {
    session->is_retired |= session->offer({}).id == search->request.given_up;
  }
  search->began = boot_time();
  searches_.push_back(std::move(search));
}

void SessionFinder::advance(std::chrono::seconds idle) {
  for (auto search = searches_.begin(); search != searches_.end();) {
    if (step(**search)) {
      ++search;
      continue;
    }
    (*search)->lookup.reset();
    (*search)->check.reset();
    (*search)->login.reset();
    search = searches_.erase(search);
    on_change_();  // Others may have been waiting for it.
  }
  std::erase_if(sessions_, [idle](const auto& session) { return session->is_over(idle); });
}

// Returns false if the search is over.
bool SessionFinder::step(SessionSearch& search) {
  const auto age = boot_time() - search.began;
  if (search.login && search.login->has_greeted()) {
    admit(search.login);
    hand_out(search, search.login);
    return false;
  }
  if (search.on_found) {
    use_session_of_group(search);
    if (!search.on_found && !search.login && search.request.purpose.kind == Purpose::hold) {
      return false;
    }
  }
  if (search.login && search.login->end) {
    hand_out(search, search.login);
    return false;
  }
  if (!search.on_found) {
    search.caller = {.need = LoginCaller::Need::optional, .was_refused = search.caller.was_refused};
    const auto first = std::ranges::find_if(searches_, [&](const auto& other) {
      return other->request.key == search.request.key && !other->on_found;
    });
    if (age >= kUnattendedSearchMax || (first->get() != &search && !search.login)) {
      return false;
    }
  }
  if (!search.lookup) {
    look_up(search);
  }
  if (const auto* destination = search.lookup ? search.lookup->query->result() : nullptr) {
    return step_toward_login(search, *destination);
  }
  return (search.on_found && search.request.purpose.kind == Purpose::request) ||
         age < kLookupWaitMax || step_toward_login(search, {});
}

bool SessionFinder::step_toward_login(SessionSearch& search, const SshDestination& destination) {
  const KeeperRequest& request = search.request;
  bool can_move =
      !request.needs_directory && !destination.depends_on_caller && !destination.digest.empty();
  if (!can_move && !request.is_one_shot) {
    hand_out(search, nullptr);
    return false;
  }
  for (const auto& session : sessions_) {
    if (session->key == request.key && session->destination == destination.digest &&
        !session->is_retired && session->is_recent() && !session->is_silent() &&
        waits_long_enough(session->context.call, request.call)) {
      hand_out(search, session);
      return false;
    }
  }
  if (search.login || (!search.check && waits_for_another(search, destination.digest))) {
    return true;
  }
  // A session must not keep the caller's directory busy, but `Match exec` can select other settings
  // elsewhere.
  if (can_move && !search.check) {
    search.check
        .emplace(loop_, lookup_command(request.call),
                 ProcessPlace{directory_, request.call.place.settings}, on_change_)
        .start();
  }
  if (can_move && search.check->result() == nullptr &&
      (search.on_found || boot_time() - search.began < kLookupWaitMax)) {
    return true;
  }
  can_move = can_move && search.check->result() != nullptr &&
             search.check->result()->digest == destination.digest;
  if (!can_move && !request.is_one_shot) {
    hand_out(search, nullptr);
    return false;
  }
  search.login = std::make_shared<KeptSession>(
      loop_, request, destination, can_move ? directory_.native() : request.call.place.directory,
      [&search] { return search.caller; }, on_change_);
  return true;
}

// The new session serves the renewals of those that can take no new request.
void SessionFinder::admit(const std::shared_ptr<KeptSession>& session) {
  for (std::size_t newer = 1; const auto& old : sessions_) {
    old->is_retired |= old->key == session->key && old->group == session->group &&
                       (!old->is_recent() || old->is_silent());
    old->is_retired = old->is_retired || ++newer > kOfferedSessionsMax;
  }
  sessions_.push_front(session);
  latest_groups_[session->key] = session->group;
}

// A standby stays away from its old group while new logins lead elsewhere.
void SessionFinder::use_session_of_group(SessionSearch& search) {
  const auto& [kind, group] = search.request.purpose;
  const bool has_failed = search.login && search.login->end;
  const bool is_due = has_failed || boot_time() - search.began >= kReplacementWait;
  if (kind == Purpose::hold ||
      (kind == Purpose::standby && is_due && latest_groups_[search.request.key] == group)) {
    for (const auto& session : sessions_) {
      if (session->key == search.request.key && session->group == group && !session->is_retired &&
          (has_failed || !session->is_silent())) {
        hand_out(search, session);
      }
    }
  }
}

// Requests that run the same command in the same place wait for a running lookup to end, and then
// share a new one.
void SessionFinder::look_up(SessionSearch& search) {
  const auto is_alike = [&request = search.request](const auto& other) {
    return other->request.key == request.key && other->request.call.place == request.call.place;
  };
  if (std::ranges::any_of(searches_, [&](const auto& other) {
        return other->lookup && other->lookup->query->result() == nullptr &&
               boot_time() - other->lookup->began < kLookupSharingWait && is_alike(other);
      })) {
    return;
  }
  const auto lookup = std::make_shared<SessionSearch::Lookup>(boot_time());
  for (const auto& other : searches_) {
    if (!other->lookup && is_alike(other)) {
      other->lookup = lookup;
    }
  }
  const SshCall& call = search.request.call;
  lookup->query.emplace(loop_, lookup_command(call), call.place, on_change_).start();
}

// One login serves all who wait, but it may be dead, so a caller that wants this server soon makes
// its own.
bool SessionFinder::waits_for_another(const SessionSearch& search,
                                      const std::string& digest) const {
  const auto& [request, caller] = std::tie(search.request, search.caller);
  if ((digest.empty() && request.purpose.kind == Purpose::request && search.on_found) ||
      (caller.need != LoginCaller::Need::optional &&
       caller.waited >= longest_sharing_delay(caller))) {
    return false;
  }
  return std::ranges::any_of(searches_, [&](const auto& other) {
    const SshCall& theirs = other->request.call;
    const auto* checked = other->check ? other->lookup->query->result() : nullptr;
    return other->request.key == search.request.key &&
           (other->login ? other->login->destination == digest
                         : checked != nullptr && checked->digest == digest) &&
           waits_long_enough(theirs, search.request.call);
  });
}

}  // namespace dexlock
