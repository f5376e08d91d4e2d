#include "client/backends/cas/cas_locks.hpp"

#include <algorithm>
#include <functional>
#include <utility>

namespace dexlock {
namespace {

// A lock that has been forgotten is only read once more before its next change.
constexpr std::size_t kCasLocksKept = 4096;

constexpr std::chrono::milliseconds kFirstWatchPoll{20};
constexpr std::chrono::milliseconds kWatchPoll{1000};
// Without notifications, a waiter polls this often for each two positions ahead of it, unless
// the store is slow.
constexpr std::chrono::milliseconds kWaiterPoll{40};
// This exceeds the pause between the polls of a waiter's session, so it adds no requests to those.
constexpr std::chrono::milliseconds kBucketWatchPoll{2000};
// If connections are scarce, this many waiters of a lock get them first.
constexpr std::ptrdiff_t kNextWaiters = 20;

void read_again(CasLock& lock) {
  lock.ask(Read{}, [](const Reply&) {});
}

}  // namespace

CasLocks::Entry::Entry(CasLocks& owner, const std::string& name)
    : lock(owner.place_, name, [this, &owner] { owner.on_served(*this); }),
      poll(owner.place_.runtime, [this] {
        if (lock.is_idle()) {
          read_again(lock);
        }
      }) {}

CasLocks::Entry& CasLocks::entry_of(const std::string& name) {
  if (const auto found = entries_.find(name); found != entries_.end()) {
    return *found->second;
  }
  if (entries_.size() >= std::max(entries_max_, kCasLocksKept)) {
    std::erase_if(entries_, [](const auto& one) {
      return one.second->lock.is_idle() && one.second->watchers.empty();
    });
    entries_max_ = 2 * entries_.size();
  }
  return *entries_.emplace(name, std::make_unique<Entry>(*this, name)).first->second;
}

void CasLocks::ask(const std::string& name, Request request, Link::ReplyHandler handler) {
  if (const auto* post = std::get_if<Post>(&request)) {
    if (post->remove) {
      waiters_.erase(post->ticket.claim.client);
    } else if (const auto& watchers = entry_of(name).watchers;
               watchers.contains(post->ticket.claim.client)) {
      waiters_.insert(post->ticket.claim.client);
    }
    update_role();
  }
  entry_of(name).lock.ask(std::move(request), std::move(handler));
}

void CasLocks::read_early(const std::string& name) {
  place_.store.read_with_root(std::string(kCasLockPrefix) + name, [this, name](CasRead seen) {
    entry_of(name).lock.note_early_read(std::move(seen));
  });
}

void CasLocks::inspect(
    const std::string& name,
    std::function<void(const std::expected<const StoredLock*, Fault>&)> handler) {
  CasLock& lock = entry_of(name).lock;
  lock.ask(Read{}, [&lock, handler = std::move(handler)](const Reply& reply) {
    if (const auto* fault = std::get_if<Fault>(&reply)) {
      handler(std::unexpected(*fault));
    } else {
      handler(lock.known());
    }
  });
}

void CasLocks::watch(const std::string& name, const ClientId& client, Link::AnswerHandler handler) {
  Entry& entry = entry_of(name);
  entry.watchers[client] = std::move(handler);
  entry.reported.reset();
  entry.poll.set(std::min(entry.poll.expiry(), place_.runtime.steady_now() + kFirstWatchPoll));
}

void CasLocks::unwatch(const std::string& name, const ClientId& client) {
  waiters_.erase(client);
  if (const auto found = entries_.find(name); found != entries_.end()) {
    found->second->watchers.erase(client);
    if (found->second->watchers.empty()) {
      found->second->poll.cancel();
      note_position(*found->second, std::nullopt);
    }
  }
}

void CasLocks::listen() {
  const auto on_news = [this](const std::string& key, std::uint64_t news) {
    const auto found = entries_.find(key.substr(std::min(kCasLockPrefix.size(), key.size())));
    if (found == entries_.end() || found->second->watchers.empty()) {
      return;
    }
    CasLock& lock = found->second->lock;
    if (lock.known() == nullptr || lock.known()->news != news) {
      read_again(lock);
    }
  };
  // A notification may have been missed, and the polling period has changed.
  const auto on_listening = [this](bool is_listening) {
    is_listening_ = is_listening;
    for (const auto& [name, entry] : entries_) {
      if (entry->watchers.empty()) {
        continue;
      }
      if (!is_listening && place_.store.is_short_of_connections()) {
        plan_poll(*entry);  // A read would open the connection that has just been given up.
      } else {
        read_again(entry->lock);
      }
    }
  };
  place_.store.listen(place_.client.mailbox, {on_news, on_listening});
}

bool CasLocks::Entry::is_own(const QueuedTicket& queued) const {
  return watchers.contains(queued.ticket.claim.client);
}

void CasLocks::note_position(const Entry& entry, std::optional<bool> is_near_front) {
  near_front_.erase(&entry);
  far_back_.erase(&entry);
  if (is_near_front) {
    (*is_near_front ? near_front_ : far_back_).insert(&entry);
  }
  update_role();
}

void CasLocks::update_role() {
  place_.client.only_observes = waiters_.empty() && !(near_front_.empty() && far_back_.empty());
  place_.client.is_far_back = near_front_.empty() && !far_back_.empty();
  place_.store.set_role(place_.client.role());
}

void CasLocks::on_served(Entry& entry) {
  if (entry.watchers.empty()) {
    return;
  }
  // A waiter may post its ticket before or after it starts to watch.
  const StoredLock* known = entry.lock.known();
  if (known != nullptr) {
    const auto first = std::ranges::find_if(known->queue, std::bind_front(&Entry::is_own, &entry));
    const bool is_listed = std::ranges::any_of(
        known->durable.value->holders,
        [&](const Holder& holder) { return entry.watchers.contains(holder.client); });
    if (first != known->queue.end()) {
      waiters_.insert(first->ticket.claim.client);
    }
    note_position(entry, is_listed || first - known->queue.begin() < kNextWaiters);
    if (first != known->queue.end() && !std::exchange(has_asked_to_listen_, true)) {
      listen();
    }
  }
  plan_poll(entry);
  if (known == nullptr || entry.reported == std::pair(known->news, known->durable.accepted)) {
    return;
  }
  entry.reported = {known->news, known->durable.accepted};
  const Answer answer{Verdict::state, shown_state(*known)};
  for (const auto& [client, handler] : entry.watchers) {
    handler(answer);
  }
}

void CasLocks::plan_poll(Entry& entry) const {
  if (const auto period = poll_period_of(entry)) {
    entry.poll.set_after(*period);
  } else {
    entry.poll.cancel();
  }
}

std::optional<std::chrono::milliseconds> CasLocks::poll_period_of(Entry& entry) const {
  const bool polls_cost_money = place_.capabilities.min_poll.count() > 0;
  const auto usual = polls_cost_money ? kBucketWatchPoll : kWatchPoll;
  const StoredLock* known = entry.lock.known();
  if (known == nullptr) {
    return usual;
  }
  const auto is_own = std::bind_front(&Entry::is_own, &entry);
  const auto first = std::ranges::find_if(known->queue, is_own);
  const bool all_have_tickets =
      std::cmp_equal(std::ranges::count_if(known->queue, is_own), entry.watchers.size());
  // The sessions of waiters without a stored ticket poll by themselves.
  const bool needs_no_poll =
      all_have_tickets || known->queue.size() >= kCasQueueMax || entry.lock.defers_tickets();
  if (first != known->queue.end() && !is_listening_) {
    const auto position = first - known->queue.begin();
    const auto delay = std::chrono::ceil<std::chrono::milliseconds>(entry.lock.delay());
    if (!polls_cost_money && !place_.store.is_short_of_connections()) {
      return std::clamp(2 * delay, kWaiterPoll, kWatchPoll) * (1 + position / 2);
    }
    // The session polls too, and each of its reads restarts this pause.
    const SteadyTime now = place_.runtime.steady_now();
    entry.pace.observe(*known, place_.wall_time(), now);
    const auto pause = std::max({entry.pace.pause_at(position, now), 2 * delay, kWaiterPoll});
    return needs_no_poll ? pause : std::min(pause, usual);
  }
  return needs_no_poll ? std::nullopt : std::optional(usual);
}

}  // namespace dexlock
