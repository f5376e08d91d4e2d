#include "client/backends/etcd/rules/etcd_txns.hpp"

#include <algorithm>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "protocol/record/longer_terms.hpp"
#include "protocol/record/record.hpp"
#include "protocol/wire/beat_origins.hpp"
#include "protocol/wire/durable_text.hpp"

namespace dexlock {
namespace {

// Of the history of one lock in one write: so that with it a transaction stays small.
constexpr std::size_t kNotedMax = 16;
// Who takes a lock many times a second leaves one line of it.
constexpr std::chrono::milliseconds kNotedAgain{1000};

std::int64_t revision_in(const auto& revisions, const auto& key) {
  const auto at = revisions.find(key);
  return at == revisions.end() ? std::int64_t{0} : at->second;
}

// Those of `after` that `before` has not.
std::vector<const Holder*> who_came(const Record& before, const Record& after) {
  std::vector<const Holder*> came;
  for (const Holder& holder : after.holders) {
    if (before.find(holder.token) == nullptr) {
      came.push_back(&holder);
    }
  }
  return came;
}

// A record that takes the place of the one that was seen, and all that goes with it.
class RecordWriting {
 public:
  RecordWriting(const EtcdPlace& place, const EtcdWrite& write)
      : place_(place),
        write_(write),
        before_(write.seen.durable.value),
        after_(write.next.value),
        came_(who_came(before_, after_)),
        writing_{.txn = {}, .then = write.seen, .noted = write.noted} {
    writing_.then.durable = write.next;
    writing_.then.record_revision = 0;
  }

  EtcdWriting made() && {
    compare();
    writing_.txn.puts.push_back(
        {.key = place_.keys.record(),
         .value = durable_text(write_.next),
         .term = may_expire(write_.next) ? EtcdTerm::idle : EtcdTerm::never});
    keep_mark();
    grant();
    end_beats();
    keep_history();
    return std::move(writing_);
  }

 private:
  void compare() {
    const EtcdSight& seen = write_.seen;
    EtcdTxn& txn = writing_.txn;
    // This race is hardly ever lost.
    const bool is_alone = seen.soft.tickets.empty() && !write_.has_lost;
    txn.else_ranges = is_alone ? std::vector<EtcdRange>{} : reading_txn(place_).ranges;
    if (!came_.empty()) {
      txn.compares.push_back(place_.group);
    }
    txn.compares.push_back({.key = place_.keys.record(), .revision = seen.record_revision});
    const EtcdRange tickets = place_.keys.tickets();
    if (write_.nobody_waits) {
      txn.compares.push_back(
          {.key = tickets.key, .end = tickets.end, .revision = seen.tickets_revision});
    } else if (std::ranges::any_of(came_, [](const Holder* one) { return !one->ticket; })) {
      txn.ranges.push_back(tickets);  // who gives the lock up need not know who waits from then on
    }
    if (write_.evicted) {
      // Of one that is missing the record tells whether it comes back.
      const auto victim = seen.beat_keys.find(*write_.evicted);
      if (victim != seen.beat_keys.end()) {
        txn.compares.push_back({.key = place_.keys.beat(victim->second.slot.value()),
                                .revision = victim->second.revision});
      }
    }
  }

  void keep_mark() {
    const EtcdSight& seen = write_.seen;
    const auto revision = static_cast<std::uint64_t>(seen.revision);
    if (after_.count > revision + 1) {  // what this write is at least
      writing_.txn.puts.push_back(
          {.key = place_.keys.mark(), .value = std::to_string(after_.count)});
      writing_.then.mark = after_.count;
    } else if (seen.mark != 0 && seen.mark <= revision) {
      writing_.txn.deletes.push_back({.key = place_.keys.mark()});
      writing_.then.mark = 0;
    }
  }

  void grant() {
    EtcdSight& then = writing_.then;
    for (const Holder* holder : came_) {
      const std::uint64_t slot = then.free_slot();
      writing_.txn.puts.push_back(
          {.key = place_.keys.beat(slot), .value = beat_text(holder->token, 0, place_.wall_time)});
      then.beat_keys[holder->token] = {0, slot};
      then.granted[holder->token] = place_.wall_time;
    }
    if (came_.size() <= kEtcdUsedUpMax) {
      for (const Holder* holder : came_) {
        use_up_ticket(*holder);
      }
    }
  }

  void use_up_ticket(const Holder& holder) {
    EtcdSight& then = writing_.then;
    if (then.ticket_revisions.erase(holder.client.text) == 0) {
      return;
    }
    const std::string key = place_.keys.ticket(holder.client.text);
    if (holder.ticket) {
      writing_.txn.compares.push_back({.key = key, .present = true});
    }
    writing_.txn.deletes.push_back({.key = key});
    std::erase_if(then.soft.tickets,
                  [&](const Ticket& ticket) { return ticket.claim.client == holder.client; });
  }

  void end_beats() {
    EtcdSight& then = writing_.then;
    for (const auto& [token, beat] :
         write_.seen.beat_keys) {  // of another one the record would tell
      if (after_.find(token) == nullptr) {
        writing_.txn.deletes.push_back({.key = place_.keys.beat(beat.slot.value())});
        // The first heartbeat writes this key, and it may be applied just before a release.
        writing_.txn.deletes.push_back({.key = place_.keys.origin(*beat.slot)});
        then.beat_keys.erase(token);
        then.soft.beats.erase(token);
        then.granted.erase(token);
      }
    }
  }

  // Of each hold that ends one key, which was that of an older one, so that none needs to be
  // removed.
  void keep_history() {
    std::set<std::string> noted;  // etcd takes a key once in a transaction
    for (const Holder& holder : before_.holders) {
      const std::string key = place_.keys.past(holder.token);
      const bool stays = lists_hold(after_, holder);
      const HoldState ended = how_ended(holder, after_);
      auto outcome = stored_outcome(holder, after_);
      const bool again = ended == HoldState::released && !outcome &&
                         writing_.noted < place_.wall_time &&
                         place_.wall_time < writing_.noted + kNotedAgain;
      if (stays || again || noted.size() == kNotedMax || !noted.insert(key).second) {
        continue;
      }
      PastHold hold{.token = holder.token,
                    .from = write_.seen.granted_at(holder.token),
                    .to = place_.wall_time,
                    .state = ended,
                    .who = holder.who};
      writing_.txn.puts.push_back(
          {.key = key, .value = past_hold_text(hold), .term = EtcdTerm::idle});
      if (outcome) {
        hold.outcome = std::move(outcome);
        writing_.txn.puts.push_back({.key = place_.keys.past_outcome(holder.token),
                                     .value = past_hold_text(hold),
                                     .term = EtcdTerm::idle});
      }
      writing_.noted = place_.wall_time;
    }
  }

  const EtcdPlace& place_;
  const EtcdWrite& write_;
  const Record& before_;
  const Record& after_;
  std::vector<const Holder*> came_;  // of after_
  EtcdWriting writing_;
};

}  // namespace

EtcdTxn reading_txn(const EtcdPlace& place) {
  EtcdTxn txn;
  txn.ranges = sight_ranges(place.keys);
  txn.ranges.push_back({.key = place.group.key, .keys_only = true});
  return txn;
}

EtcdTxn making_txn(const EtcdPlace& place) {
  EtcdTxn txn = reading_txn(place);
  const EtcdRange beats = place.keys.beats();
  txn.compares = {place.group,
                  {.key = place.keys.record(), .revision = 0},
                  {.key = beats.key, .end = beats.end, .revision = 0}};
  txn.puts.push_back({.key = place.keys.record(),
                      .value = durable_text(absent_record(place.where.epoch)),
                      .term = EtcdTerm::idle});
  return txn;
}

EtcdTxn posting_txn(const EtcdPlace& place, const EtcdSight& seen, const Post& post,
                    bool must_read) {
  EtcdTxn txn = reading_txn(place);
  const std::string& client = post.ticket.claim.client.text;
  const std::string key = place.keys.ticket(client);
  txn.compares = {place.group};
  if (!seen.may_hide(post.ticket.claim.client)) {
    txn.compares.push_back({.key = key, .revision = revision_in(seen.ticket_revisions, client)});
  }
  if (post.remove) {
    txn.deletes.push_back({.key = key});
  } else {
    txn.puts.push_back({.key = key, .value = ticket_text(post.ticket), .term = EtcdTerm::ticket});
    if (!must_read && (!seen.ticket_revisions.contains(client) || seen.is_sleeper(post))) {
      txn.ranges.clear();
    }
  }
  return txn;
}

EtcdTxn beating_txn(const EtcdPlace& place, const EtcdSight& seen, const Heartbeat& heartbeat) {
  EtcdTxn txn = reading_txn(place);
  const auto at = seen.beat_keys.find(heartbeat.token);
  const bool is_there = at != seen.beat_keys.end();
  const std::uint64_t slot = is_there ? at->second.slot.value() : seen.free_slot();
  const std::string key = place.keys.beat(slot);
  const std::int64_t revision = is_there ? at->second.revision : 0;
  txn.compares = {place.group,
                  {.key = place.keys.record(), .revision = seen.record_revision},
                  {.key = key, .revision = revision}};
  txn.puts.push_back(
      {.key = key,
       .value = beat_text(heartbeat.token, heartbeat.beat, seen.granted_at(heartbeat.token))});
  if (!is_there) {  // somebody has removed it: see EtcdSight::boot()
    txn.puts.push_back({.key = place.keys.record(), .value = durable_text(seen.durable)});
  } else if (!seen.soft.beats.contains(heartbeat.token)) {
    const Moments origin{{heartbeat.token, beat_origin(heartbeat, place.wall_time)}};
    txn.puts.push_back({.key = place.keys.origin(slot), .value = moments_text(origin)});
  }
  return txn;
}

EtcdWriting writing_txn(const EtcdPlace& place, const EtcdWrite& write) {
  return RecordWriting(place, write).made();
}

}  // namespace dexlock
