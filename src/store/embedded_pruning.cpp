// How an embedded store and its acceptor carry out the steps of `dex-lock prune`.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "base/try.hpp"
#include "os/wall_time.hpp"
#include "protocol/wire/closed_store.hpp"
#include "store/cell_access.hpp"
#include "store/embedded_acceptor.hpp"
#include "store/embedded_store.hpp"
#include "store/overflow_access.hpp"

namespace dexlock {
namespace {

// Compacting discards the heartbeats and the queues, so it has to gain at least this much.
constexpr std::size_t kCompactionGainBytes = std::size_t{256} << 10U;
// All requests wait while the records are copied, which takes a fraction of a second at this size.
constexpr std::size_t kCompactedBytesMax = std::size_t{32} << 20U;

}  // namespace

Result<TokenFloor> EmbeddedStore::floor() {
  TokenFloor floor;
  TRY(read_with([&](LmdbEnv::Txn& records, LmdbEnv::Txn&, std::string_view boot) -> Result<void> {
    TRY_ASSIGN(const auto generation, generation_of(records, boot));
    floor = generation.floor;
    return {};
  }));
  return floor;
}

Result<TokenFloor> EmbeddedStore::raise_floor(const TokenFloor& least) {
  TRY_ASSIGN(auto writing, begin());
  TRY_ASSIGN(const auto closed, writing.records.get_own(meta_name(kClosedName)));
  if (!closed.value_or("").empty()) {
    return fail(Errc::bad_config, cannot_prune_closed(*closed).text);
  }
  TRY_ASSIGN(const auto generation, generation_of(writing.records, writing.table->id()));
  const TokenFloor floor = highest_of(generation.floor, least);
  if (floor != generation.floor) {
    TRY(directory_.mark_as_pruned());
    TRY(note_floor(writing.records, floor));
    TRY(finish(writing, true, false));
  }
  return floor;
}

// The redo log cannot record a removal, so this commits directly.
Result<void> EmbeddedStore::remove(std::span<const std::string_view> keys,
                                   const RemovalCheck& allows) {
  TRY_ASSIGN(auto writing, begin());
  TRY_ASSIGN(const auto generation, generation_of(writing.records, writing.table->id()));
  bool changed = false;
  for (std::size_t number = 0; number < keys.size(); ++number) {
    const std::string_view key = keys[number];
    TRY_ASSIGN(const auto cell, cell_of(key, writing.records, writing.soft, generation));
    if (allows(number, cell)) {
      changed = true;
      TRY(writing.records.erase(key));
      TRY(writing.soft.erase(key));
      TRY(writing.soft.erase_own(aside_name(key)));
      TRY(writing.soft.erase_own(aside_name(overflow_key(std::string(key)))));
    }
  }
  return finish(writing, changed, changed);
}

Result<std::vector<std::optional<std::chrono::seconds>>> EmbeddedStore::write_times(
    std::span<const std::string> keys) {
  std::vector<std::optional<std::chrono::seconds>> times(keys.size());
  TRY(read_with([&](LmdbEnv::Txn& records, LmdbEnv::Txn&, std::string_view) -> Result<void> {
    std::ranges::transform(keys, times.begin(),
                           [&](const std::string& key) { return records.written_at(key); });
    return {};
  }));
  return times;
}

bool EmbeddedStore::is_worth_compacting() {
  const auto writing = begin();
  if (!writing || !directory_.is_pruned()) {
    return false;
  }
  const LmdbEnv::Space space = records_->space();
  return space.live <= kCompactedBytesMax && space.taken >= 2 * space.live + kCompactionGainBytes;
}

// The new records name no volatile table, so the next process creates one, as after a reboot.
Result<void> EmbeddedStore::compact() {
  TRY_ASSIGN(auto writing, begin());
  TRY_ASSIGN(const auto checkpoint, checkpoint_of(writing.records));
  StoreDirectory::Facts facts{SoftTable::no_table_fact(), replacements_fact()};
  if (checkpoint) {
    facts.push_back(checkpoint_fact(*checkpoint + 1));
  }
  TRY(directory_.replace_records(std::move(facts), directory_.dropped(), &writing.records));
  directory_.remove_dropped();
  return {};
}

Result<void> EmbeddedStore::remove_sealed() {
  TRY_ASSIGN(const auto writing, begin());
  return directory_.remove_sealed();
}

Result<void> EmbeddedStore::remove_dropped() {
  TRY_ASSIGN(const auto writing, begin());
  directory_.remove_dropped();
  return {};
}

std::variant<Fault, PruneReply> EmbeddedAcceptor::prune(const PruneRequest& asked) {
  const auto take = [&](const auto& step) -> Result<PruneReply> {
    TRY(identity());  // This follows records that another process has replaced.
    if (!std::holds_alternative<DropSealed>(asked.step)) {
      TRY(check_place(asked.where));
    }
    return take_step(asked.where, step);
  };
  auto reply = std::visit(take, asked.step);
  if (!reply) {
    return fault_of(reply.error());
  }
  return std::move(*reply);
}

Result<PruneReply> EmbeddedAcceptor::take_step(const Where&, const ReadFloor&) {
  TRY_ASSIGN(const auto floor, store_->floor());
  return PruneReply{.floor = floor};
}

Result<PruneReply> EmbeddedAcceptor::take_step(const Where&, const RaiseFloor& step) {
  TRY_ASSIGN(const auto floor, store_->raise_floor(step.floor));
  return PruneReply{.floor = floor};
}

Result<PruneReply> EmbeddedAcceptor::take_step(const Where&, const ReadIdleTimes& step) {
  TRY_ASSIGN(const auto times, store_->write_times(step.names));
  const auto now = std::chrono::floor<std::chrono::seconds>(wall_time());
  PruneReply reply;
  for (const auto& time : times) {
    const std::int64_t idle = time ? (now - *time).count() : kIdleSecondsMax;
    reply.numbers.push_back(
        static_cast<std::uint32_t>(std::clamp<std::int64_t>(idle, 0, kIdleSecondsMax)));
  }
  return reply;
}

Result<PruneReply> EmbeddedAcceptor::take_step(const Where& where, const RemoveRecords& step) {
  std::vector<std::string_view> names(step.locks.size());
  std::ranges::transform(step.locks, names.begin(), &RemoveRecords::Lock::name);
  PruneReply reply{.numbers = std::vector<std::uint32_t>(names.size())};
  TRY(store_->remove(names, [&](std::size_t number, const EmbeddedStore::Cell& cell) {
    const auto state = state_in(cell, where.epoch);
    const bool allowed = state && may_remove(*state, cell.floor, step.locks[number].accepted);
    reply.numbers[number] = allowed ? 1 : 0;
    return allowed;
  }));
  return reply;
}

Result<PruneReply> EmbeddedAcceptor::take_step(const Where&, const CompactStore&) {
  if (store_->is_worth_compacting()) {
    static_cast<void>(sync_promises());  // If this fails, the promise ceiling covers them.
    TRY(store_->compact());
    TRY(identity());
  }
  return PruneReply{};
}

// If another process seals the current records meanwhile, remove_sealed() fails with store_gone.
Result<PruneReply> EmbeddedAcceptor::take_step(const Where& where, const DropSealed&) {
  TRY_ASSIGN(const auto known, identity());
  if (known.sealed && *known.sealed < where.epoch && known.proposed->id == where.group) {
    TRY(store_->remove_sealed());
    sealed_.reset();
  } else {
    TRY(store_->remove_dropped());
  }
  return PruneReply{};
}

}  // namespace dexlock
