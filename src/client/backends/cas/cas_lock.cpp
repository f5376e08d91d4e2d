#include "client/backends/cas/cas_lock.hpp"

#include <algorithm>
#include <iterator>
#include <ranges>
#include <type_traits>
#include <utility>

#include "base/backoff.hpp"
#include "client/backends/cas/cas_moves.hpp"
#include "client/backends/cas/rules/moved_mark.hpp"
#include "client/backends/cas/rules/recovery.hpp"
#include "protocol/record/stand_in.hpp"

namespace dexlock {
namespace {

// After this many lost races, a client pauses for a random time that doubles with each loss.
constexpr std::uint32_t kImmediateRetries = 1;
constexpr std::uint32_t kBackoffDoublings = 7;
constexpr std::chrono::milliseconds kFirstCasBackoff{4};
constexpr std::chrono::milliseconds kLongestCasBackoff{1500};
// A waiter that is leaving must not pause for longer than the lock may need to reach its ticket.
constexpr std::uint32_t kAttemptsPerHandover = 4;
// However slow the store is, a change of the record may lose this many races.
constexpr std::uint32_t kRacesPerChange = 24;

// A waiter that may read but not write would wait forever, because its reads succeed. For this long
// after a denied write or two failed ones, its reads therefore fail too.
constexpr std::chrono::seconds kDenialLasts{1};

// Some S3 servers accept any version for an absent object. A lifecycle rule removes only objects
// that are at least a day old, so a state younger than this is the last one that they had.
constexpr std::chrono::minutes kBucketStateTrusted{10};

std::string holders_text(const Record& record) {
  std::string text;
  for (const Holder& holder : record.holders) {
    text += (text.empty() ? "" : ", ") + who_or_id(holder.who, holder.client);
  }
  return text;
}

// Returns the position of the client's own ticket if the request removes it.
std::optional<std::uint32_t> leaving_position(const Request& request, const StoredLock& lock,
                                              const std::string& mailbox) {
  const auto* post = std::get_if<Post>(&request);
  if (post == nullptr || !post->remove) {
    return std::nullopt;
  }
  const auto own = std::ranges::find_if(lock.queue, [&](const QueuedTicket& queued) {
    return queued.mailbox == mailbox && queued.ticket.claim.client == post->ticket.claim.client;
  });
  return own != lock.queue.end()
             ? std::optional(static_cast<std::uint32_t>(own - lock.queue.begin()))
             : std::nullopt;
}

// A ticket at the head of the queue expires unless it is refreshed, so its waiter must not pause
// for long. The tickets behind the head need no refresh.
std::chrono::milliseconds longest_ticket_pause(const StoredLock& lock, const std::string& mailbox) {
  auto longest = std::chrono::milliseconds::max();
  for (const QueuedTicket& queued : lock.queue | std::views::take(kQueueHead)) {
    if (queued.mailbox == mailbox) {
      longest = std::min(longest, queued.ticket.ttl / 4);
    }
  }
  return longest;
}

CasCatalog::Use use_of(const Request& request) {
  if (asks_for_lease(request) || std::holds_alternative<Heartbeat>(request)) {
    return CasCatalog::Use::hold;
  }
  return std::holds_alternative<Read>(request) ? CasCatalog::Use::read : CasCatalog::Use::write;
}

}  // namespace

Fault CasPlace::fault_of(const Error& error) const {
  const FaultKind kind = must_correct(error.code)            ? FaultKind::denied
                         : error.code == Errc::store_damaged ? FaultKind::corrupt
                         : error.code == Errc::store_full    ? FaultKind::full
                         : error.code == Errc::store_busy    ? FaultKind::busy
                         : error.code == Errc::store_gone    ? FaultKind::not_member
                                                             : FaultKind::unreachable;
  return {kind, shown + ": " + error.text, is_full_registry(error)};
}

bool CasPlace::is_member(const Where& where) const {
  const auto& root = catalog.root();
  return root && root->active && root->group == where.group &&
         root->incarnation == where.incarnation && where.epoch == epoch;
}

std::chrono::milliseconds CasPlace::quiet_time(const StoredLock& lock) const {
  const Record& record = lock.durable.value;
  if (!record.is_free() && std::ranges::all_of(record.holders, is_stand_in)) {
    return wall_time();
  }
  return std::max(wall_time() - lock.active_at, std::chrono::milliseconds(0));
}

CasLock::CasLock(const CasPlace& place, const std::string& name, std::function<void()> on_served)
    : place_(place),
      key_(std::string(kCasLockPrefix) + name),
      registry_(registry_place_of_lock(name)),
      on_served_(std::move(on_served)),
      tickets_(place.runtime, [this](Post post) { write_deferred(std::move(post)); }),
      next_attempt_(place.runtime, [this] { attempt(); }) {}

void CasLock::ask(Request request, Link::ReplyHandler handler) {
  const bool was_idle = is_idle();
  const bool renews = std::holds_alternative<Heartbeat>(request);
  spare_slow_store(request);
  const SteadyTime as_of = root_time_of(request);
  place_.store.set_role(place_.client.role());
  waiting_.push_back({std::move(request), std::move(handler), as_of});
  if (was_idle || (renews && next_attempt_.expiry() != SteadyTime::max())) {
    next_attempt_.cancel();
    attempt();
  }
}

// A client always removes its own ticket, because the lock could otherwise be handed to it.
void CasLock::spare_slow_store(Request& request) {
  const auto* post = std::get_if<Post>(&request);
  if (post == nullptr || (post->remove && !known_)) {
    return;
  }
  const auto is_endangered = [this](const Terms& terms) {
    return place_.client.slowness.endangers(terms.lease, known_ ? known_->lock.queue.size() : 0,
                                            place_.runtime.steady_now());
  };
  // A client that removes an expired ticket sends a copy of it. An owner's later call, such as
  // release-lock, also has another mailbox, but it sends a proposer ID of its own.
  const auto is_of_another = [&](const QueuedTicket& queued) {
    return queued.ticket.claim.client == post->ticket.claim.client &&
           queued.ticket.proposer == post->ticket.proposer &&
           queued.mailbox != place_.client.mailbox;
  };
  skips_tickets_ = is_endangered(post->ticket.terms) ||
                   (known_ && std::ranges::any_of(known_->lock.durable.value->holders,
                                                  is_endangered, &Holder::terms));
  // Waiters behind dead tickets cannot take over, so the tickets are removed once no holder renews.
  const auto is_renewing = [this](const Terms& terms) {
    return place_.quiet_time(known_->lock) < terms.lease;
  };
  if (skips_tickets_ && (!post->remove || (std::ranges::any_of(known_->lock.queue, is_of_another) &&
                                           std::ranges::any_of(known_->lock.durable.value->holders,
                                                               is_renewing, &Holder::terms)))) {
    request = Read{};
  }
}

// An operation that may start a lease needs a root that was recent when the operation began.
SteadyTime CasLock::root_time_of(const Request& request) {
  const SteadyTime now = place_.runtime.steady_now();
  bool may_grant = asks_for_lease(request);
  if (const auto* beat = std::get_if<Heartbeat>(&request)) {
    may_grant = !place_.client.note_hold(key_, beat->token);
  } else if (const auto* prepare = std::get_if<Prepare>(&request)) {
    prepared_ = {prepare->ballot, now};
  } else if (const auto* accept = std::get_if<Accept>(&request);
             accept != nullptr && !accept->value->holders.empty()) {
    return prepared_ && prepared_->first == accept->ballot ? prepared_->second : now;
  }
  return may_grant ? now : place_.catalog.some_calls_ago();
}

// The waiter may have left since, and its removal may be on its way already.
void CasLock::write_deferred(Post post) {
  const auto replaces = [&post](const Asked& asked) {
    const auto* later = std::get_if<Post>(&asked.request);
    return later != nullptr && later->ticket.claim.client == post.ticket.claim.client;
  };
  if (std::ranges::any_of(batch_, replaces) || std::ranges::any_of(waiting_, replaces)) {
    return;
  }
  if (is_idle()) {
    known_.reset();  // A write that is based on an old state would count as a lost race.
  }
  ask(std::move(post), [](const Reply&) {});
}

// Requests may join here, because everything that is read afterward is fresh for them too.
void CasLock::attempt() {
  if (batch_.empty()) {
    conflicts_ = 0;
    has_awaited_standbys_ = has_raised_spans_ = false;
    use_ = CasCatalog::Use::read;
    batch_began_ = place_.runtime.steady_now();
  }
  if (place_.capabilities.revives_deleted_keys) {
    const auto now = place_.runtime.now().boot;
    if (now - std::exchange(used_at_, now) > kBucketStateTrusted) {
      known_.reset();
    }
  }
  has_priority_ = false;
  attempt_began_ = place_.runtime.steady_now();
  if (batch_.empty()) {
    batch_.swap(waiting_);
  } else {
    std::ranges::move(std::exchange(waiting_, {}), std::back_inserter(batch_));
  }
  SteadyTime as_of = SteadyTime::min();
  for (const Asked& asked : batch_) {
    as_of = std::max(as_of, asked.as_of);
    use_ = std::max(use_, use_of(asked.request));
  }
  place_.catalog.refresh(use_, as_of, [this](const Result<void>& done) {
    if (!done) {
      give_up(done.error());
      return;
    }
    const CasRoot& root = *place_.catalog.root();
    if (root.epoch != place_.epoch) {
      give_up({Errc::store_gone, "its fencing tokens have moved to another range; reconnecting"});
      return;
    }
    safe_wait_ = place_.catalog.safe_wait();
    if (root != root_) {
      root_ = root;
      registration_.reset();
      known_.reset();
    }
    start_from_cache();
  });
}

void CasLock::start_from_cache() {
  shard_.reset();
  const auto early = std::exchange(early_read_, std::nullopt);
  bool is_absent = known_ && known_->version.empty();
  if (early && !known_ && early->lineage == root_.lineage) {
    is_absent = early->version.empty();
    if (auto lock = parse_stored_lock(early->text);
        lock && lock->generation <= root_.generation && !stands_in_for_mark(*lock)) {
      use_stored(early->version, std::move(*lock));
    }
  }
  if (is_absent && wants_lease()) {
    create_placeholder();
  } else {
    known_ && known_->is_stored ? evaluate(false) : load();
  }
}

void CasLock::use_stored(const std::string& version, StoredLock lock) {
  known_ = {version, lock_in(root_, std::move(lock)), true};
  if (root_.lossless) {
    proof_.on_read(known_->lock, place_.client.mailbox);
  }
}

template <class T>
bool CasLock::proceeds(const Result<std::optional<T>>& result) {
  if constexpr (std::is_same_v<std::optional<T>, CasWritten>) {
    const bool failed_before = std::exchange(last_write_failed_, !result);
    if (!result && (failed_before || must_correct(result.error().code))) {
      denial_ = place_.fault_of(result.error());
      denied_until_ = place_.runtime.steady_now() + kDenialLasts;
    }
  }
  if (!result) {
    give_up(result.error());
    return false;
  }
  if (!*result) {
    retry();
    return false;
  }
  return true;
}

void CasLock::load() {
  known_.reset();
  place_.store.read(key_, [this, began = place_.runtime.steady_now()](const Result<CasRead>& seen) {
    if (!seen) {
      give_up(seen.error());
      return;
    }
    place_.client.slowness.on_read(began, place_.runtime.steady_now());
    const bool is_stored = !seen->version.empty() && seen->text != kPlaceholderText;
    auto lock = is_stored ? parse_stored_lock(seen->text) : std::nullopt;
    if (is_stored && !lock) {
      give_up(
          {Errc::store_damaged,
           "its key " + key_ +
               " is damaged or was written by a newer version; upgrade "
               "dex-lock on this host, and delete that key only if no client has a newer version" +
               (place_.capabilities.revives_deleted_keys ? " and all clients are stopped" : "")});
    } else if (seen->lineage != root_.lineage) {
      place_.catalog.distrust_root();
      retry();
    } else if (lock && lock->generation > root_.generation) {
      place_.catalog.catch_up(lock->generation, [this](const Result<void>& done) {
        done ? retry() : give_up(done.error());
      });
    } else if (lock && !stands_in_for_mark(*lock)) {
      use_stored(seen->version, std::move(*lock));
      if (conflicts_ > 0 && !needs_proof() && unchecked_span().count() == 0) {
        on_served_();  // A successor must learn of its handover even if its own write keeps losing.
      }
      evaluate(true);
    } else if (seen->version.empty() && wants_lease()) {
      create_placeholder();
    } else {
      resolve(seen->version);
    }
  });
}

// Derives the state of an absent key or a placeholder from the registry.
void CasLock::resolve(const std::string& version) {
  place_.catalog.read_registry(root_, registry_, [this, version](const auto& shard) {
    if (!proceeds(shard)) {
      return;
    }
    const RegistryShard& content = (*shard)->content;
    known_ = {version, lock_without_key(root_, content, registry_.entry), false};
    if (!content.entries.contains(registry_.entry)) {
      // The version of an own key does not cover the floor, which a stand-in's token may depend on.
      if (root_.settled || (*shard)->key == registry_.key) {
        shard_ = **shard;
      }
      evaluate_unregistered();
      return;
    }
    // The key was deleted, unless another client has created and registered it just now.
    place_.store.read(key_, [this, version](const Result<CasRead>& seen) {
      if (!seen) {
        give_up(seen.error());
      } else {
        seen->version == version ? evaluate(true) : retry();
      }
    });
  });
}

// A held lock is always registered, so a renewal suggests that the whole store has been emptied.
void CasLock::evaluate_unregistered() {
  if (std::ranges::none_of(batch_, &Asked::renews)) {
    evaluate(true);
    return;
  }
  place_.catalog.change_root(
      {}, [this](const Result<void>& done) { done ? evaluate(true) : give_up(done.error()); });
}

bool CasLock::needs_proof() const {
  return root_.lossless && place_.client.has_waited && proof_.is_needed_for(known_->lock);
}

// The acceptor refuses a new lease above max_timeout, with better advice.
bool CasLock::exceeds_safe_wait(const StoredLock& lock, const Asked& asked) const {
  if (place_.max_timeout.count() == 0) {
    return false;
  }
  const auto span = leased_span(lock, asked.request);
  return span > safe_wait_ && (span <= place_.max_timeout || asked.renews());
}

CasLock::Plan CasLock::plan_batch() {
  const CasAcceptor::Context context{place_.wall_time(), place_.client.mailbox, place_.max_timeout,
                                     tickets_.is_paused()};
  Plan plan{.next = known_->lock};
  const bool is_denied = attempt_began_ < denied_until_;
  for (Asked& asked : batch_) {
    spare_slow_store(asked.request);
    if (exceeds_safe_wait(plan.next, asked)) {
      plan.exceeds_safe_wait = true;
      plan.replies.emplace_back(place_.fault_of(place_.confirmation.refusal()));
      continue;
    }
    if (const auto span = leased_span(plan.next, asked.request);
        !is_in_use(root_, span) && (span <= place_.max_timeout || asked.renews())) {
      plan.new_span = std::max(plan.new_span, span);
      plan.replies.emplace_back(place_.fault_of(place_.spans.refusal()));
      continue;
    }
    if (const auto* post = std::get_if<Post>(&asked.request)) {
      context.defers_tickets && !post->remove ? tickets_.defer(*post)
                                              : tickets_.forget(post->ticket.claim.client);
    }
    if (const auto* beat = std::get_if<Heartbeat>(&asked.request)) {
      plan.held.push_back(beat->token);
    }
    plan.replies.push_back(is_denied && !std::holds_alternative<Heartbeat>(asked.request)
                               ? Reply(denial_)
                               : acceptor_.serve(plan.next, asked.request, context, plan.effects));
  }
  return plan;
}

// Returns true if the batch starts over later. While a standby is behind, the long leases are
// refused immediately, so that they do not delay the other requests for this lock.
bool CasLock::awaits_safe_wait() {
  if (!covers(root_, place_.max_timeout)) {
    use_ = CasCatalog::Use::hold;
    attempt();
    return true;
  }
  if (std::exchange(has_awaited_standbys_, true) || place_.confirmation.has_just_failed()) {
    place_.confirmation.confirm({});
    return false;
  }
  place_.confirmation.confirm([this](const Result<void>&) { attempt(); });
  return true;
}

// Returns true if the batch starts over later.
bool CasLock::raises_spans(std::chrono::milliseconds span) {
  // A request with a longer span may join the batch after a raise that has succeeded.
  const bool needs_no_wait = root_.spans->state == SpansInUse::State::growing;
  if (std::exchange(has_raised_spans_, true) && !needs_no_wait) {
    return false;
  }
  place_.spans.raise(
      span, [this](const Result<void>& done) { done ? attempt() : give_up(done.error()); });
  return true;
}

void CasLock::evaluate(bool is_fresh) {
  Plan plan = plan_batch();
  if ((plan.exceeds_safe_wait && awaits_safe_wait()) ||
      (plan.new_span.count() > 0 && raises_spans(plan.new_span))) {
    return;
  }
  // Every registration has bounds of its own, and prune clears them. If the key has the same bounds
  // as before this client's registration, the entry therefore still exists.
  if (registration_ && registration_->replaces == known_->lock.registered) {
    plan.next.registered = registration_->entry;
  }
  if (is_moved_mark(plan.next.registered.longest) &&
      !keeps_moved_mark(plan.next.durable.value->gate)) {
    plan.next.registered = {};  // The registration clears the mark.
  }
  plan.effects.changed |=
      needs_proof() || (root_.lossless && std::ranges::any_of(plan.replies, confirms_write));
  if (!plan.effects.changed) {
    is_fresh ? cover(std::move(plan)) : load();
  } else if (use_ == CasCatalog::Use::read ||
             (plan.effects.starts_lease() && !covers(root_, place_.max_timeout))) {
    use_ = CasCatalog::Use::hold;
    attempt();
  } else if (!known_->is_stored && !registers_with_first_write()) {
    known_->version.empty() ? create_placeholder() : establish();
  } else if (known_->lock.registered == kBeingPruned) {
    interrupt_pruning();
  } else if (const auto bounds = missing_bounds(plan.next)) {
    register_bounds(std::move(plan), *bounds);
  } else {
    write(std::move(plan));
  }
}

bool CasLock::wants_lease() const {
  return std::ranges::any_of(batch_, asks_for_lease, &Asked::request);
}

// The registry is read while the placeholder exists. It then covers every earlier record of this
// lock, including one that was created and deleted since the key was found absent.
void CasLock::create_placeholder() {
  place_.store.write({key_, "", root_.lineage, std::string(kPlaceholderText)},
                     [this](const Result<CasWritten>& written) {
                       if (proceeds(written)) {
                         resolve(**written);
                       }
                     });
}

// One transaction then replaces the placeholder, creates the lock's own key and writes the change.
bool CasLock::registers_with_first_write() const {
  return !known_->version.empty() && shard_ && shard_->key == registry_.own_key &&
         shard_->version.empty();
}

void CasLock::establish() {
  place_.store.write({key_, known_->version, root_.lineage, stored_lock_text(known_->lock)},
                     [this](const Result<CasWritten>& written) {
                       if (proceeds(written)) {
                         known_->version = **written;
                         known_->is_stored = true;
                         evaluate(true);
                       }
                     });
}

// If prune deleted the key after a new registration, the lock would get a needless stand-in.
void CasLock::interrupt_pruning() {
  known_->lock.registered = {};
  ++known_->lock.serial;
  place_.store.write({key_, known_->version, root_.lineage, stored_lock_text(known_->lock)},
                     [this](const Result<CasWritten>& written) {
                       if (proceeds(written)) {
                         known_->version = **written;
                         evaluate(true);
                       }
                     });
}

void CasLock::register_bounds(Plan plan, const LockBounds& bounds) {
  auto on_shard = [this, plan, bounds](Result<std::optional<CasCatalog::Shard>> shard) mutable {
    if (!proceeds(shard)) {
      return;
    }
    if (moved_gate((*shard)->content, registry_.entry) &&
        !keeps_moved_mark(plan.next.durable.value->gate)) {
      unmark_moved_lock(place_, {root_, key_, registry_, known_->version, known_->lock},
                        std::move(**shard), [this](const Result<CasWritten>& written) {
                          if (proceeds(written)) {
                            load();
                          }
                        });
      return;
    }
    register_lock((*shard)->content, registry_.entry, bounds);
    plan.next.registered = (*shard)->content.entries.at(registry_.entry);
    if (!known_->is_stored) {
      ++(*shard)->content.serial;
      write(std::move(plan), CasCreation{(*shard)->key, shard_text((*shard)->content)});
      return;
    }
    place_.catalog.write_shard(
        root_, std::move(**shard), [this, plan](const Result<CasWritten>& written) mutable {
          if (!proceeds(written)) {
            return;
          }
          if (const LockBounds& old = known_->lock.registered; old.count > 0) {
            registration_ = {old, plan.next.registered};
          }
          write(std::move(plan));
        });
  };
  // An earlier read is as good as a new one, because the write fails if the shard has changed.
  shard_ ? on_shard(std::exchange(shard_, std::nullopt))
         : place_.catalog.read_registry(root_, registry_, std::move(on_shard));
}

void CasLock::write(Plan&& plan, std::optional<CasCreation> entry) {
  const bool news = is_news(known_->lock, plan.next);
  // All waiters depend on a change of the record, and on the ticket of the first waiter.
  has_priority_ = known_->lock.durable != plan.next.durable;
  has_priority_ |=
      !plan.next.queue.empty() && plan.next.queue.front().mailbox == place_.client.mailbox;
  ++plan.next.serial;
  plan.next.news += news ? 1 : 0;
  CasWrite change{.key = key_,
                  .version = known_->version,
                  .lineage = root_.lineage,
                  .text = stored_lock_text(plan.next),
                  .holder = holders_text(plan.next.durable.value),
                  .mailboxes = mailboxes_of(known_->lock, plan.next),
                  .notified = mailboxes_to_notify(known_->lock, plan.next),
                  .news = plan.next.news,
                  .creates = std::move(entry)};
  const bool is_for_tickets = !has_priority_ && known_->lock.beats == plan.next.beats &&
                              !tickets_.is_paused() &&
                              std::ranges::any_of(batch_, [](const Asked& asked) {
                                const auto* post = std::get_if<Post>(&asked.request);
                                return post != nullptr && !post->remove;
                              });
  plan.is_unchecked_lease = plan.effects.starts_lease();
  place_.client.unchecked_leases += plan.is_unchecked_lease ? 1 : 0;
  place_.client.longest_written_span =
      std::max(place_.client.longest_written_span, plan.effects.asked_span);
  place_.store.write(
      std::move(change), [this, is_for_tickets, began = place_.runtime.steady_now(),
                          plan = std::move(plan)](const Result<CasWritten>& written) mutable {
        if (written) {
          place_.client.slowness.on_write(began, place_.runtime.steady_now());
        }
        if (written && !*written && plan.is_unchecked_lease) {
          --place_.client.unchecked_leases;
        }
        if (is_for_tickets && written && !*written) {
          tickets_.on_lost_race(place_.runtime.steady_now() - attempt_began_,
                                longest_ticket_pause(plan.next, place_.client.mailbox));
          known_.reset();
          attempt();
        } else if (proceeds(written)) {
          on_written(**written, std::move(plan));
        }
      });
}

void CasLock::on_written(const std::string& version, Plan&& plan) {
  tickets_.on_written();
  if (root_.lossless) {
    proof_.on_written(plan.next, place_.client.mailbox);
  }
  for (const Holder& holder : plan.next.durable.value->holders) {
    if (plan.effects.starts_lease() && !holder.ticket &&
        known_->lock.durable.value->find(holder.token) == nullptr) {
      plan.held.push_back(holder.token);
    }
  }
  if (const SteadyTime now = place_.runtime.steady_now();
      !plan.held.empty() && now - attempt_began_ > SlowSpell::kSlowCall) {
    place_.client.slow_renewals[key_] = {now, root_, version, plan.next};
  }
  known_ = {version, std::move(plan.next), true};
  if (!plan.effects.evicted || !outlasts_earlier_generations(root_, *plan.effects.evicted)) {
    cover(std::move(plan));
    return;
  }
  // If this fails, the next lock is only waited for needlessly.
  place_.catalog.change_root(
      [victim = *plan.effects.evicted](CasRoot& root) {
        root.settled = root.settled || outlasts_earlier_generations(root, victim);
      },
      [this, plan](const Result<void>&) mutable { cover(std::move(plan)); });
}

// A write without a reply may have made this client a holder, and any reply would reveal that. This
// returns the longest span of such a holder. A holder that has renewed has checked its own span.
std::chrono::milliseconds CasLock::unchecked_span() const {
  std::chrono::milliseconds longest{};
  if (place_.max_timeout.count() == 0 || place_.client.unchecked_leases == 0) {
    return longest;
  }
  for (const Holder& holder : known_->lock.durable.value->holders) {
    const auto span = span_of(holder.terms);
    if (span <= place_.client.longest_written_span && !is_stand_in(holder) &&
        known_->lock.beats.find(holder.token) == known_->lock.beats.end() &&
        !place_.client.has_confirmed_hold(key_, holder.token)) {
      longest = std::max(longest, span);
    }
  }
  return longest;
}

// The safe wait of a later generation says nothing about the failover that began that generation.
bool CasLock::is_covered(std::chrono::milliseconds span) const {
  return span <= place_.catalog.safe_wait() && is_in_use(*place_.catalog.root(), span) &&
         place_.catalog.root()->intact_since() <= root_.generation;
}

// The wait after a failover may have been lowered while the write was on its way.
void CasLock::cover(Plan&& plan) {
  const auto span = std::max(plan.effects.asked_span, unchecked_span());
  if (span.count() == 0 || place_.max_timeout.count() == 0 ||
      (place_.catalog.covers_lease() && is_covered(span))) {
    conclude(std::move(plan));
    return;
  }
  place_.catalog.cover_lease(
      [this, span, plan = std::move(plan)](const Result<void>& done) mutable {
        if (!done) {
          give_up(done.error());
        } else if (is_covered(span)) {
          conclude(std::move(plan));
        } else if (!is_in_use(*place_.catalog.root(), span)) {
          place_.spans.raise(span, [](const Result<void>&) {});
          give_up(place_.spans.refusal());
        } else {
          place_.confirmation.confirm({});
          give_up(place_.confirmation.refusal());
        }
      });
}

// migrate acts on the other group after each step, so a step must survive a deletion or a failover.
void CasLock::conclude(Plan&& plan) {
  place_.client.unchecked_leases -= plan.is_unchecked_lease ? 1 : 0;
  for (const FencingToken token : plan.held) {
    place_.client.confirm_hold(key_, token);
  }
  place_.client.forget_ended_holds(key_, known_->lock.durable.value);
  place_.store.set_role(place_.client.role());
  const auto is_accept = [](const Asked& asked) {
    return std::holds_alternative<Accept>(asked.request);
  };
  if (!known_->is_stored || !keeps_moved_mark(known_->lock.durable.value->gate) ||
      std::ranges::none_of(batch_, is_accept)) {
    finish(std::move(plan.replies));
    return;
  }
  secure_moving_lock(place_, {root_, key_, registry_, known_->version, known_->lock},
                     [this, replies = std::move(plan.replies)](const Result<void>& done) {
                       done ? finish(replies) : give_up(done.error());
                     });
}

void CasLock::retry() {
  const std::string tried = known_ ? known_->version : "";
  bool leaves_queue = false;
  std::uint32_t paused_attempts = doubled(1U, conflicts_ + 1, kBackoffDoublings);
  for (const Asked& asked : batch_) {
    if (const auto position =
            known_ ? leaving_position(asked.request, known_->lock, place_.client.mailbox)
                   : std::nullopt) {
      leaves_queue = true;
      paused_attempts = std::min(paused_attempts, kAttemptsPerHandover * (*position + 1));
    }
  }
  known_.reset();
  if (auto entry = place_.client.slow_renewals.extract(key_)) {
    CasClient::Renewal& rival = entry.mapped();
    if (rival.at > attempt_began_ && rival.root == root_ && rival.version != tried) {
      known_ = {std::move(rival.version), std::move(rival.lock), true};
    }
  }
  const auto changes_record = [](const Asked& asked) {
    return std::holds_alternative<Accept>(asked.request);
  };
  if (conflicts_ < kRacesPerChange &&
      (leaves_queue || std::ranges::any_of(batch_, changes_record))) {
    place_.catalog.allow_more_retries(batch_began_);
  }
  if (!place_.catalog.may_retry(batch_began_)) {
    give_up(contended_error());
  } else if (++conflicts_ <= kImmediateRetries || has_priority_ ||
             std::ranges::any_of(batch_, &Asked::renews) ||
             std::ranges::any_of(waiting_, &Asked::renews)) {
    attempt();
  } else {
    const auto took =
        std::chrono::ceil<std::chrono::milliseconds>(place_.runtime.steady_now() - attempt_began_);
    const auto longest = std::min<std::chrono::milliseconds>(
        std::max(took, kFirstCasBackoff) * paused_attempts, kLongestCasBackoff);
    next_attempt_.set_after(std::chrono::milliseconds(place_.runtime.random_number() %
                                                      static_cast<std::uint64_t>(longest.count())));
  }
}

void CasLock::give_up(const Error& error) {
  known_.reset();
  place_.catalog.distrust_root();  // The next connection may lead to another database.
  finish(std::vector<Reply>(batch_.size(), place_.fault_of(error)));
}

void CasLock::finish(std::vector<Reply> replies) {
  delay_ = place_.runtime.steady_now() - attempt_began_;
  for (std::size_t at = 0; at < batch_.size(); ++at) {
    batch_[at].handler(std::move(replies[at]));
  }
  batch_.clear();
  on_served_();
  if (!waiting_.empty() && batch_.empty()) {
    attempt();
  }
}

}  // namespace dexlock
