#include "sim/runtime/server_plants.hpp"

#include <algorithm>
#include <utility>

#include "protocol/record/ticket_lists.hpp"
#include "protocol/wire/durable_text.hpp"
#include "store/kept_record.hpp"

namespace dexlock::sim {
namespace {

constexpr std::uint32_t kPlantedNow = 250'000;

void store_floor(MemoryDisk& disk, const TokenFloor& floor) {
  note_floor(disk.edit().records, floor).value();
  disk.edit().records.commit();
}

}  // namespace

void ServerPlants::before(ConnectionId connection, NumberedRequest& request) {
  before_ = disk_.contents();
  false_answer_.reset();
  if (const std::string* name = lock_of(request.line)) {
    names_of_requests_[{connection, request.id}] = *name;
  }
  auto* asked = std::get_if<KeyRequest>(&request.line);
  if (asked == nullptr) {
    before_group_request(request.line);
    return;
  }
  false_answer_ = answer_as_former_member(*asked);
  if (false_answer_) {
    asked->request = Read{};
  }
  record_before_ = disk_.record(asked->key);
  change_request(asked->request);
  hide_state(*asked);
  hide_floor(*asked);
}

void ServerPlants::after(const ClientLine& request) {
  const auto* prune = std::get_if<PruneRequest>(&request);
  const auto* removal = prune != nullptr ? std::get_if<RemoveRecords>(&prune->step) : nullptr;
  if (const auto* asked = std::get_if<KeyRequest>(&request)) {
    restore_state(*asked);
    skip_sync(asked->key);
  } else if (removal != nullptr && sim_.planted(Plant::removed_unchecked)) {
    for (const RemoveRecords::Lock& lock : removal->locks) {
      if (const auto record = disk_.record(lock.name)) {
        server_.observer().on_removed(lock.name, *record);
        disk_.edit().records.entries.erase(lock.name);
        disk_.edit().soft.entries.erase(lock.name);
      }
    }
  } else {
    after_group_request(request);
  }
}

void ServerPlants::change_request(Request& request) const {
  const auto* post = std::get_if<Post>(&request);
  auto* prepare = std::get_if<Prepare>(&request);
  const bool evicts = prepare != nullptr && prepare->intent == Intent::evict;
  if (post != nullptr && post->remove && sim_.planted(Plant::tickets_kept)) {
    request = Read{};
  } else if (evicts && sim_.planted(Plant::evict_unchecked)) {
    prepare->intent = Intent::force;
  } else if (evicts && sim_.planted(Plant::evict_any_boot)) {
    prepare->boots.push_back(BootId{before_.boot});
  }
}

// Hides a part of the lock's state, as if the server had skipped a check.
void ServerPlants::hide_state(const KeyRequest& asked) {
  record_shown_.reset();
  if (!record_before_) {
    return;
  }
  Durable shown = *record_before_;
  if (sim_.planted(Plant::fence_not_checked) && std::holds_alternative<Heartbeat>(asked.request)) {
    shown.fence = zero_ballot(Epoch{1});
  } else if (sim_.planted(Plant::fast_in_spite_of_promise) &&
             std::holds_alternative<Fast>(asked.request) && shown.fence <= shown.accepted) {
    shown.promised = shown.accepted;
    disk_.edit().soft.entries.erase(asked.key);
  } else if (!sim_.planted(Plant::lost_promises_accepted_below) ||
             !std::holds_alternative<Accept>(asked.request)) {
    return;
  }
  // A record of the present generation has lost no promise.
  const Generation present = generation_of(before_.records, before_.boot).value();
  disk_.edit().records.entries[asked.key].text = kept_text(shown, present.number);
  record_shown_ = shown;
}

void ServerPlants::hide_floor(const KeyRequest& asked) {
  TokenFloor floor = generation_of(before_.records, before_.boot).value().floor;
  if (!floor.is_set()) {
    return;
  }
  if (sim_.planted(Plant::floor_outvotes) && !record_before_) {
    Durable absent = absent_record(asked.where.epoch, floor);
    absent.accepted.round = floor.round;
    absent.value = floor_record(floor, BootId{before_.boot});
    disk_.put_record(asked.key, absent);
  }
  floor.count = sim_.planted(Plant::floor_count_ignored) ? 0 : floor.count;
  floor.round = sim_.planted(Plant::floor_round_ignored) ? 1 : floor.round;
  store_floor(disk_, floor);
}

void ServerPlants::restore_state(const KeyRequest& asked) {
  if (const TokenFloor floor = generation_of(before_.records, before_.boot).value().floor;
      floor.is_set()) {
    store_floor(disk_, floor);
  }
  auto record = disk_.record(asked.key);
  if (record_shown_) {
    disk_.edit().soft.entries.insert(before_.soft.entries.begin(), before_.soft.entries.end());
    if (record == record_shown_) {
      disk_.edit().records.entries = before_.records.entries;
    }
  } else if (record && sim_.planted(Plant::fence_missing)) {
    record->fence = zero_ballot(Epoch{1});
    disk_.put_record(asked.key, *record);
  }
}

void ServerPlants::skip_sync(const std::string& name) {
  const auto record = disk_.record(name);
  if (!record || record == record_before_) {
    return;
  }
  const Durable earlier = record_before_.value_or(absent_record(Epoch{1}));
  if (sim_.planted(Plant::sync_skipped) && happens(sim_.random, 500'000)) {
    after_crash_.try_emplace(name, earlier);
  } else if ((sim_.planted(Plant::evict_promise_unsynced) && record->fence != earlier.fence) ||
             (sim_.planted(Plant::server_rolled_back) && happens(sim_.random, kPlantedNow))) {
    after_crash_[name] = earlier;
  } else if (!sim_.planted(Plant::server_rolled_back)) {
    after_crash_.erase(name);
  }
}

void ServerPlants::change_vote(const KeyRequest& asked, ServerReply& reply) {
  auto* answer = std::get_if<Answer>(&reply);
  if (answer == nullptr) {
    if (sim_.planted(Plant::loaded_unsealed)) {
      const Reply old = EmbeddedAcceptor(unsealed_.open(false), false)
                            .serve(asked.where, asked.key, asked.request);
      if (const auto* vote = std::get_if<Answer>(&old)) {
        reply = *vote;
      }
    }
    return;
  }
  if (sim_.planted(Plant::gone_acknowledged) && answer->verdict == Verdict::gone) {
    answer->verdict = Verdict::beating;
  } else if (record_shown_ || sim_.planted(Plant::fence_missing)) {
    // The reply shows the true ballots, so that the checkers have to find the bug's consequences.
    const Reply read =
        EmbeddedAcceptor(disk_.open(false), false).serve(asked.where, asked.key, Read{});
    answer->state.promised = std::get<Answer>(read).state.promised;
    answer->state.fence = std::get<Answer>(read).state.fence;
  }
}

void ServerPlants::change_answer(ConnectionId connection, std::uint32_t id, Answer& answer) {
  State& state = answer.state;
  const Verdict verdict = answer.verdict;
  if (false_answer_) {
    answer = *std::exchange(false_answer_, std::nullopt);
  } else if (sim_.planted(Plant::fast_votes_not_counted) && verdict == Verdict::promise) {
    state.copied = state.accepted.fast != 0;
  } else if (sim_.planted(Plant::copies_counted)) {
    state.copied = false;
  } else if (sim_.planted(Plant::terms_shortened) && verdict != Verdict::promise &&
             verdict != Verdict::accepted && state.value) {
    for (Holder& holder : state.value.edit().holders) {
      holder.terms.lease /= 2;
      holder.terms.stop /= 2;
    }
  } else if (sim_.planted(Plant::queue_jumped)) {
    for (Ticket& ticket : state.tickets) {
      ticket.number = kTicketNumberMax - ticket.number;
    }
  } else if (sim_.planted(Plant::ticket_of_one_server) ||
             sim_.planted(Plant::ticket_of_all_servers)) {
    change_tickets(names_of_requests_.at({connection, id}), state.tickets);
    state.queue = state.tickets.empty() ? std::nullopt : state.queue;
  }
}

// Each server shows the tickets that any server lists, or only those that all servers list.
void ServerPlants::change_tickets(const std::string& name, std::vector<Ticket>& shown) const {
  for (const auto& server : sim_.servers) {
    if (!server->is_up()) {
      continue;
    }
    State all;
    const auto& soft = server->disk().contents().soft.entries;
    if (const auto stored = soft.find(name); stored != soft.end()) {
      all.tickets = parse_soft(stored->second.text).value().tickets;
    }
    if (server->kind() == ServerType::native) {
      const Request long_read = Read{.long_queue = true};
      server->queues().show(name, all, &long_read);
    }
    if (sim_.planted(Plant::ticket_of_one_server)) {
      shown.insert(shown.end(), all.tickets.begin(), all.tickets.end());
    } else {
      std::erase_if(shown, [&](const Ticket& ticket) { return !shows(all.tickets, ticket); });
    }
  }
  shown = merge_tickets(std::move(shown));
}

void ServerPlants::after_crash(const std::string& former_boot) {
  DiskContents& contents = disk_.edit();
  if (sim_.planted(Plant::seal_in_memory) && !unsealed_.contents().incarnation.empty() &&
      !server_.identity().active) {
    contents = std::exchange(unsealed_.edit(), {});
    disk_.reboot();
  }
  const bool forgets_loss =
      sim_.planted(Plant::lost_promises_forgotten) || sim_.planted(Plant::promise_in_memory);
  if (forgets_loss || sim_.planted(Plant::boot_kept)) {
    const std::uint64_t generation = generation_of(contents.records, contents.boot).value().number;
    note_all_synced(contents.records, forgets_loss ? 0 : generation).value();
    contents.records.commit();
    contents.boot = forgets_loss ? contents.boot : former_boot;
  }
  for (const auto& [name, durable] : std::exchange(after_crash_, {})) {
    disk_.put_record(name, durable);
  }
  for (const auto& [name, _] : contents.records.entries) {
    auto record = disk_.record(name);
    if (!record) {
      continue;
    }
    if (sim_.planted(Plant::promise_in_memory)) {
      record->promised = std::max(record->accepted, record->fence);
    } else if (sim_.planted(Plant::fence_in_memory)) {
      record->fence = zero_ballot(Epoch{1});
    } else if (sim_.planted(Plant::server_wiped) && happens(sim_.random, kPlantedNow)) {
      record = absent_record(Epoch{1});
    }
    disk_.put_record(name, *record);
  }
}

}  // namespace dexlock::sim
