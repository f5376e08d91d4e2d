#include "client/backends/etcd/etcd_requests.hpp"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "base/fields.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {
namespace {

using EtcdKind = EtcdTrouble::Kind;

// etcd takes 128 comparisons, and as many operations, in one transaction unless it is told
// otherwise. One heartbeat needs two of each, the first of a hold three operations; all together
// need one comparison more.
constexpr std::size_t kBeatsTogether = 60;
constexpr std::size_t kOperationsMax = 128;

// Who inherited a lock may have done with it by then, which saves a write; and may be giving it up.
constexpr std::chrono::milliseconds kFirstBeatDelay{5};
constexpr std::chrono::milliseconds kFirstBeatDelayMax{100};

// What is remembered of more locks is forgotten; then they are read before they are changed.
constexpr std::size_t kMemoriesMax = 4096;

std::size_t operations_of(const EtcdTxn& txn) { return txn.puts.size() + txn.ranges.size(); }

constexpr std::int64_t kPartsOfIdle = 30;
constexpr std::uint64_t kLeasesAtOnce = 64;

// FNV-1a: a lease that two prefixes share harms none.
std::uint64_t lease_hash(std::string_view text) {
  std::uint64_t hash = 14695981039346656037U;
  for (const char c : text) {
    hash = (hash ^ static_cast<unsigned char>(c)) * 1099511628211U;
  }
  return hash;
}

}  // namespace

EtcdRequests::EtcdRequests(Runtime& runtime, EtcdCalls& calls, Options options, Gone on_gone)
    : runtime_(runtime),
      calls_(calls),
      options_(std::move(options)),
      on_gone_(std::move(on_gone)),
      first_beats_(runtime, [this] { send_beats(); }) {}

void EtcdRequests::post(std::function<void()> what) { runtime_.post(alive_.only(std::move(what))); }

std::shared_ptr<EtcdMemory> EtcdRequests::memory_of(const std::string& name) {
  if (memories_.size() >= kMemoriesMax && !memories_.contains(name)) {
    std::erase_if(memories_, [](const auto& one) { return one.second.use_count() == 1; });
  }
  auto& memory = memories_[name];
  if (!memory) {
    memory = std::make_shared<EtcdMemory>();
  }
  return memory;
}

void EtcdRequests::ask(const Where& where, const std::string& name, Request request,
                       Link::ReplyHandler handler, std::int64_t told_from) {
  bool first_ticket = false;
  if (const auto* post = std::get_if<Post>(&request); post != nullptr && !post->remove) {
    on_queued(name);
    first_ticket = ticket_leases_.empty() && behind_ticket_.try_emplace(name).second;
  }
  const auto client = client_in_order(request);
  const std::string line = client ? name + '#' + client->text : "";
  const bool beats = std::holds_alternative<Heartbeat>(request);
  const bool first_beat = is_first_beat(name, request);
  const auto work =
      std::make_shared<Work>(Work{.acceptor = EtcdAcceptor({.where = where,
                                                            .keys = {options_.prefix, name},
                                                            .server = options_.said.shown,
                                                            .group = place_.group,
                                                            .cluster = place_.cluster,
                                                            .wall_time = calls_.wall_time(),
                                                            .told_from = told_from},
                                                           memory_of(name), std::move(request)),
                                  .handler = std::move(handler),
                                  .until = runtime_.steady_now() + kEtcdAskLimit,
                                  .line = line,
                                  .first_beat = first_beat,
                                  .first_ticket = first_ticket});
  if (beats) {
    if (!beats_.empty()) {
      // with those that are about to go
    } else if (first_beat) {
      first_beats_.set_after(kFirstBeatDelay);
    } else {
      post([this] { send_beats(); });
    }
    beats_.push_back(work);
    return;
  }
  if (client) {
    auto& waiting = in_order_[line];
    waiting.push_back(work);
    if (waiting.size() > 1) {
      return;
    }
  } else if (const auto at = behind_ticket_.find(name); at != behind_ticket_.end()) {
    at->second.push_back(work);
    return;
  }
  post([this, work] { start(work); });
}

void EtcdRequests::start(const WorkPtr& work) {
  EtcdAcceptor::Output output = work->acceptor.start();
  if (output.can_share) {
    const auto [behind, is_first] = behind_read_.try_emplace(work->acceptor.keys().name);
    if (!is_first) {
      behind->second.push_back(work);
      return;
    }
    work->shares_read = true;
  }
  advance(work, std::move(output));
}

// After a failure, each request reads for itself, so that their timeouts do not add up.
void EtcdRequests::resume_after_read(const std::string& name, bool has_failed) {
  const auto behind = behind_read_.extract(name);
  for (const auto alive = alive_.watch(); const WorkPtr& next : behind.mapped()) {
    if (has_failed) {
      advance(next, next->acceptor.start());
    } else {
      start(next);
    }
    if (!*alive) {
      return;
    }
  }
}

const EtcdSight* EtcdRequests::sight(const std::string& name) const {
  const auto at = memories_.find(name);
  return at == memories_.end() || !at->second->known ? nullptr : &*at->second->known;
}

bool EtcdRequests::learn(const Where& where, const std::string& name, const std::string& value,
                         std::int64_t revision) {
  return learn_record(where.epoch, value, revision, *memory_of(name));
}

// Of a lock that was handed over.
bool EtcdRequests::is_first_beat(const std::string& name, const Request& request) const {
  const auto* heartbeat = std::get_if<Heartbeat>(&request);
  const EtcdSight* known = sight(name);
  if (heartbeat == nullptr || known == nullptr || !known->durable.value) {
    return false;
  }
  const Holder* holder = known->durable.value->find(heartbeat->token);
  return holder != nullptr && holder->ticket && !known->soft.beats.contains(heartbeat->token);
}

void EtcdRequests::with_ticket_lease(std::int64_t seconds, SteadyTime until,
                                     EtcdCalls::LeaseHandler handler) {
  TicketLease& lease = ticket_leases_[seconds];
  if (lease.waiting.empty() && lease.id != 0 &&
      runtime_.steady_now() - lease.made < std::chrono::seconds(seconds)) {
    handler(lease.id);
    return;
  }
  lease.waiting.push_back(std::move(handler));
  if (lease.waiting.size() > 1) {
    return;
  }
  lease.made = runtime_.steady_now();
  calls_.grant(0, 2 * seconds, until, alive_.only([this, seconds](const auto& got) {
    TicketLease& made = ticket_leases_[seconds];
    made.id = got.value_or(0);
    for (const auto alive = alive_.watch(); const auto& waiting : std::exchange(made.waiting, {})) {
      waiting(got);
      if (!*alive) {
        return;
      }
    }
  }));
}

void EtcdRequests::advance(const WorkPtr& work, EtcdAcceptor::Output output) {
  if (output.reply) {
    finish(work, std::move(*output.reply));
  } else if (std::exchange(output.crowded, false)) {
    calls_.later(alive_.only([this, work, output] { advance(work, output); }));
  } else if (output.lease_seconds && work->ticket_lease == 0) {
    with_ticket_lease(*output.lease_seconds, work->until, [this, work, output](const auto& lease) {
      if (lease) {
        work->ticket_lease = *lease;
        advance(work, output);
      } else {
        fail(work, lease.error());
      }
    });
  } else {
    send(work, output);
  }
}

void EtcdRequests::send(const WorkPtr& work, const EtcdAcceptor::Output& output) {
  EtcdTxn txn = *output.txn;
  const IdleLease idle =
      idle_lease(options_.prefix, work->acceptor.keys().name, options_.idle, calls_.wall_time());
  for (EtcdPut& put : txn.puts) {
    put.lease = put.term == EtcdTerm::idle     ? idle.id
                : put.term == EtcdTerm::ticket ? work->ticket_lease
                                               : 0;
  }
  calls_.transact(std::move(txn), work->until,
                  [this, work, output, idle](const EtcdCalls::Outcome& outcome) {
                    if (outcome) {
                      advance(work, work->acceptor.on_outcome(*outcome));
                    } else {
                      on_trouble(work, output, idle, outcome.error());
                    }
                  });
}

void EtcdRequests::on_trouble(const WorkPtr& work, const EtcdAcceptor::Output& output,
                              const IdleLease& idle, const EtcdTrouble& trouble) {
  const bool over = calls_.is_past(work->until);
  if (trouble.kind == EtcdKind::no_lease && output.lease_seconds && !over) {
    TicketLease& shared = ticket_leases_[*output.lease_seconds];
    shared.id = shared.id == work->ticket_lease ? 0 : shared.id;
    work->ticket_lease = 0;
    advance(work, output);
  } else if (trouble.kind == EtcdKind::no_lease && !over) {  // the first who needs it makes it
    calls_.grant(idle.id, idle.seconds, work->until, [this, work, output](const auto& lease) {
      if (lease) {
        send(work, output);
      } else {
        fail(work, lease.error());
      }
    });
  } else if (trouble.kind == EtcdKind::full && !over) {
    advance(work, work->acceptor.on_unknown(fault_of(trouble, options_.said)));
  } else if (trouble.kind == EtcdKind::unknown && !over) {
    advance(work, work->acceptor.on_unknown());
  } else {
    fail(work, trouble);
  }
}

void EtcdRequests::fail(const WorkPtr& work, const EtcdTrouble& trouble) {
  work->acceptor.give_up();
  post(on_failed);
  finish(work, fault_of(trouble, options_.said));
}

void EtcdRequests::finish(const WorkPtr& work, Reply reply) {
  const auto alive = alive_.watch();
  const auto* fault = std::get_if<Fault>(&reply);
  const std::string gone =
      fault != nullptr && fault->kind == FaultKind::not_member ? fault->text : "";
  if (const auto at = in_order_.find(work->line); at != in_order_.end()) {
    at->second.pop_front();
    if (at->second.empty()) {
      in_order_.erase(at);
    } else {
      post([this, next = at->second.front()] { start(next); });
    }
  }
  if (work->first_ticket) {
    const auto behind = behind_ticket_.extract(work->acceptor.keys().name);
    for (const WorkPtr& next : behind.mapped()) {
      post([this, next] { start(next); });
    }
  }
  const bool has_failed = fault != nullptr;
  work->handler(std::move(reply));
  if (*alive && work->shares_read) {
    resume_after_read(work->acceptor.keys().name, has_failed);
  }
  if (*alive && !gone.empty()) {
    post([this, gone] { on_gone_(gone); });
  }
}

// Something else is under way for that lock, most likely its release.
bool EtcdRequests::may_wait(const Work& work) const {
  constexpr long kMineAndTheMap = 2;
  const auto at = memories_.find(work.acceptor.keys().name);
  return work.first_beat && at != memories_.end() && at->second.use_count() > kMineAndTheMap &&
         runtime_.steady_now() < work.until - kEtcdAskLimit + kFirstBeatDelayMax;
}

// Those of many locks in one transaction, where nothing has to be read before.
void EtcdRequests::send_beats() {
  std::vector<Batch> batches;
  std::set<std::string> keys;
  for (const auto alive = alive_.watch(); const WorkPtr& work : std::exchange(beats_, {})) {
    if (may_wait(*work)) {
      if (beats_.empty()) {
        first_beats_.set_after(kFirstBeatDelay);
      }
      beats_.push_back(work);
      continue;
    }
    const auto one = work->acceptor.beat();
    if (!one || !keys.insert(one->puts.front().key).second) {
      start(work);
      if (!*alive) {
        return;
      }
      continue;
    }
    if (batches.empty() || batches.back().works.size() == kBeatsTogether ||
        operations_of(batches.back().txn) + operations_of(*one) > kOperationsMax) {
      batches.emplace_back();
      batches.back().txn.compares.push_back(place_.group);
    }
    Batch& batch = batches.back();
    batch.txn.compares.insert(batch.txn.compares.end(), std::next(one->compares.begin()),
                              one->compares.end());
    batch.txn.puts.insert(batch.txn.puts.end(), one->puts.begin(), one->puts.end());
    batch.txn.ranges.push_back(work->acceptor.keys().tickets());
    batch.works.push_back(work);
  }
  for (Batch& batch : batches) {
    const auto until = batch.works.front()->until;
    calls_.transact(std::move(batch.txn), until,
                    [this, works = std::move(batch.works)](const EtcdCalls::Outcome& outcome) {
                      on_beaten(works, outcome);
                    });
  }
}

void EtcdRequests::on_beaten(const std::vector<WorkPtr>& works, const EtcdCalls::Outcome& outcome) {
  const bool done = outcome && outcome->succeeded && outcome->cluster == place_.cluster;
  const EtcdTrouble trouble =
      outcome ? EtcdTrouble{EtcdKind::unknown, "no answer in time"} : outcome.error();
  const auto alive = alive_.watch();
  for (std::size_t at = 0; at < works.size() && *alive; ++at) {
    const WorkPtr& work = works[at];
    if (done) {
      finish(work, work->acceptor.on_beaten(outcome->revision, outcome->ranges[at]));
    } else if ((trouble.kind == EtcdKind::unknown || trouble.kind == EtcdKind::refused) &&
               !calls_.is_past(work->until)) {
      // Each renewal is sent by itself, which also fits into a lower --max-txn-ops.
      advance(work, work->acceptor.on_unknown());
    } else {
      fail(work, trouble);
    }
  }
}

IdleLease idle_lease(std::string_view prefix, std::string_view name, std::chrono::seconds idle,
                     std::chrono::milliseconds wall_time) {
  const std::int64_t part = std::max<std::int64_t>(1, idle.count() / kPartsOfIdle);
  const std::int64_t number = std::chrono::floor<std::chrono::seconds>(wall_time).count() / part;
  std::string text(prefix);
  append(text, static_cast<std::uint64_t>(idle.count()), ' ', static_cast<std::uint64_t>(number),
         ' ', lease_hash(name) % kLeasesAtOnce, ' ');
  return {.id = static_cast<std::int64_t>(lease_hash(text) >> 2U) + 1,
          .seconds = idle.count() + part};
}

}  // namespace dexlock
