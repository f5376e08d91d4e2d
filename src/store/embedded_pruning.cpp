// How an embedded acceptor carries out the steps of `dex-lock prune`.

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "base/try.hpp"
#include "store/embedded_acceptor.hpp"

namespace dexlock {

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
  const auto now = std::chrono::floor<std::chrono::seconds>(store_->wall_now());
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
  TRY(store_->remove(names, [&](std::size_t number, const Storage::Cell& cell) {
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
