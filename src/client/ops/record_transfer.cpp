#include "client/ops/record_transfer.hpp"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>
#include <variant>

#include "protocol/record/quorum.hpp"
#include "protocol/wire/durable_text.hpp"

namespace dexlock {
namespace {

using EntryState = ChangeParticipant::State;

// A lock that is damaged on one server waits for another server's copy until that server has been
// silent for this long. A plain-file store is silent while it syncs its locks.
constexpr std::chrono::seconds kDamagedLockWait{10};
constexpr std::chrono::seconds kDamagedLockWaitForFiles{60};

// Returns an upper bound for the bytes that the record takes in a request to any kind of server.
std::size_t request_bytes(const SealedRecord& record) {
  constexpr std::size_t kFraming = 32;
  constexpr std::size_t kTicketBytes = 800;
  const std::size_t name_and_file_name = 4 * record.name.size();
  return kFraming + name_and_file_name + durable_text(record.durable).size() +
         kTicketBytes * record.tickets.size();
}

std::string error_in(const Told& reply, const std::string& server) {
  const auto* fault = std::get_if<Fault>(&reply);
  return fault != nullptr ? fault->text : server + ": sent an unexpected reply";
}

}  // namespace

RecordTransfer::RecordTransfer(ServerQueries& queries, const Group& next, Epoch last,
                               ChangeParticipants& participants)
    : queries_(queries),
      next_(next),
      last_(last),
      participants_(participants),
      merge_(next.before.size(), last, next.epoch) {
  for (const auto& [server, one] : participants_) {
    if (one.state == EntryState::outside) {
      continue;
    }
    if (one.is_old) {
      merge_.expect(server);
      reading_[server] = false;
    }
    if (one.is_new && !one.begun) {
      targets_[server] = {};
    }
  }
}

void RecordTransfer::advance() {
  std::erase_if(targets_, [this](const auto& target) {
    return participants_.at(target.first).state == EntryState::failed ||
           !queries_.server(target.first).connected;
  });
  for (const auto& [server, in_flight] : reading_) {
    if (participants_.at(server).state == EntryState::failed ||
        !queries_.server(server).connected) {
      merge_.give_up(server);
    }
  }
  do {
    fill_batches();
  } while (stop_awaiting_hung_sources());
  read_sources();
  for (auto& [server, target] : targets_) {
    if (is_loadable(server)) {
      send_batches(server, target);
    }
  }
  discard_sent_batches();
}

bool RecordTransfer::is_loadable(std::size_t server) const {
  const ChangeParticipant& one = participants_.at(server);
  return one.state == EntryState::entered && one.error.empty();
}

bool RecordTransfer::in_progress() const {
  return merge_.usable_sources() >= majority(next_.before.size()) &&
         std::ranges::any_of(targets_, [this](const auto& target) {
           const ChangeParticipant& one = participants_.at(target.first);
           return !one.begun && one.error.empty();
         });
}

void RecordTransfer::read_sources() {
  for (auto& [server, in_flight] : reading_) {
    const EntryState state = participants_.at(server).state;
    const auto after = merge_.resume_after(server);
    if (in_flight || !after || state != EntryState::entered || merge_.finished()) {
      continue;
    }
    in_flight = true;
    queries_.ask(server, ReadSealed{next_.id, last_, *after},
                 [this, index = server](const Told& reply) {
                   reading_[index] = false;
                   if (const auto* page = std::get_if<SealedRecords>(&reply)) {
                     merge_.add(index, *page);
                   } else {
                     merge_.give_up(index);
                     read_errors_.push_back(error_in(reply, queries_.server(index).shown));
                   }
                 });
  }
}

// All locks are unavailable meanwhile, so one damaged lock must not wait long for a hung server. A
// server that is merely slow is waited for, because the lock would be frozen without it.
// Returns true if another server was given up.
bool RecordTransfer::stop_awaiting_hung_sources() {
  const std::size_t before = hung_sources_.size();
  for (const std::size_t server : merge_.awaited()) {
    const bool has_files = queries_.server(server).greeting->store.has_file_per_lock;
    if (queries_.awaits_answer(server) &&
        queries_.is_unresponsive_for(server,
                                     has_files ? kDamagedLockWaitForFiles : kDamagedLockWait)) {
      merge_.give_up(server);
      hung_sources_.insert(server);
    }
  }
  return hung_sources_.size() > before;
}

// The fastest majority sets the pace. Batches are kept for the other servers.
bool RecordTransfer::wants_batch() const {
  const std::size_t made = discarded_ + batches_.size();
  std::size_t working = 0;
  std::size_t hungry = 0;
  for (const auto& [server, target] : targets_) {
    if (participants_.at(server).error.empty()) {
      ++working;
      hungry += made - target.stored <= kBatchesInFlight ? 1U : 0U;
    }
  }
  return hungry > 0 && hungry >= std::min(working, majority(next_.members.size()));
}

void RecordTransfer::fill_batches() {
  while (wants_batch()) {
    std::vector<SealedRecord> batch;
    for (std::size_t bytes = 0; bytes < kBatchBytes;) {
      auto record = merge_.next();
      if (!record) {
        break;
      }
      bytes += request_bytes(*record);
      batch.push_back(std::move(*record));
    }
    if (batch.empty()) {
      return;
    }
    locks_ += batch.size();
    batches_.push_back(std::move(batch));
  }
}

void RecordTransfer::send_batches(std::size_t server, Target& target) {
  const std::size_t made = discarded_ + batches_.size();
  while (target.sent < made && target.sent - target.stored < kBatchesInFlight) {
    const std::vector<SealedRecord>& batch = batches_[target.sent++ - discarded_];
    queries_.ask(server, LoadRecords{place(server), batch, false},
                 [this, server, count = batch.size()](const Told& reply) {
                   last_reply_ = queries_.steady_now();
                   if (!std::holds_alternative<Pong>(reply)) {
                     fail_target(server, error_in(reply, queries_.server(server).shown));
                   } else if (const auto at = targets_.find(server); at != targets_.end()) {
                     ++at->second.stored;
                     at->second.locks += count;
                   }
                 });
  }
  if (target.stored == made && merge_.finished() && !std::exchange(target.finishing, true)) {
    finish(server);
  }
}

// Marks the load as complete, and then lets the server vote.
void RecordTransfer::finish(std::size_t server) {
  const auto on_begun = [this, server](const Result<Group>& stands) {
    last_reply_ = queries_.steady_now();
    if (stands) {
      participants_.at(server).begun = true;
    } else {
      fail_target(server, stands.error().text);
    }
  };
  queries_.ask(
      server, LoadRecords{place(server), {}, true}, [this, server, on_begun](const Told& reply) {
        last_reply_ = queries_.steady_now();
        if (std::holds_alternative<Pong>(reply)) {
          queries_.change_group(server, {.kind = GroupStep::Kind::begin, .group = next_}, on_begun);
        } else {
          fail_target(server, error_in(reply, queries_.server(server).shown));
        }
      });
}

void RecordTransfer::discard_sent_batches() {
  const auto needs_first = [this](const auto& target) {
    return participants_.at(target.first).error.empty() && target.second.sent <= discarded_;
  };
  while (!batches_.empty() && std::ranges::none_of(targets_, needs_first)) {
    batches_.pop_front();
    ++discarded_;
  }
}

// The server may still serve as a source.
void RecordTransfer::fail_target(std::size_t server, std::string why) {
  std::string& error = participants_.at(server).error;
  if (error.empty()) {
    error = std::move(why);
  }
}

std::size_t RecordTransfer::locks_stored() const {
  std::vector<std::size_t> stored;
  for (const auto& [server, target] : targets_) {
    stored.push_back(target.locks);
  }
  std::ranges::sort(stored, std::greater());
  return stored.empty() ? 0 : stored[std::min(stored.size(), majority(next_.members.size())) - 1];
}

Where RecordTransfer::place(std::size_t server) const {
  return {next_.id, queries_.server(server).greeting->identity.incarnation, next_.epoch};
}

}  // namespace dexlock
