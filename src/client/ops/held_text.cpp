#include "client/ops/held_text.hpp"

#include <fmt/format.h>

#include <utility>

#include "client/ops/closed_text.hpp"
#include "lock/invariant.hpp"

namespace dexlock {
namespace {

Mode mode_of(Sharing::Mode mode) {
  switch (mode) {
    case Sharing::Mode::exclusive:
      return Mode::exclusive;
    case Sharing::Mode::shared:
      return Mode::shared;
    case Sharing::Mode::permits:
      return Mode::semaphore;
  }
  std::unreachable();
}

std::string option_text(const Sharing& sharing) {
  switch (sharing.mode) {
    case Sharing::Mode::exclusive:
      return "an exclusive lock";
    case Sharing::Mode::shared:
      return "--shared";
    case Sharing::Mode::permits:
      return fmt::format("--of {}", sharing.of);
  }
  std::unreachable();
}

// Nothing where more permits, or the end of a writer, are all that it takes.
std::string mismatch_text(const Sharing& held, const Sharing& asked) {
  const bool fits = held.mode == asked.mode && held.of == asked.of;
  const bool is_writer = asked.mode == Sharing::Mode::exclusive;
  if (fits || held.mode == Sharing::Mode::exclusive ||
      (is_writer && held.mode == Sharing::Mode::shared)) {
    return "";
  }
  return fmt::format(
      "; this call uses {} but the holder uses {}, so the lock cannot be acquired until all "
      "holders release it{}",
      option_text(asked), option_text(held),
      is_writer ? "" : "; use the same option in every call");
}

}  // namespace

Claim claim_of(ClientId client, const Sharing& sharing) {
  const bool counted = sharing.mode == Sharing::Mode::permits;
  return Claim{.client = std::move(client),
               .mode = mode_of(sharing.mode),
               .weight = counted ? sharing.permits : 1,
               .capacity = counted ? sharing.of : 1};
}

Sharing sharing_of(const Record& record, FencingToken token) {
  const Holder* holder = record.find(token);
  INVARIANT(holder != nullptr);
  switch (holder->mode) {
    case Mode::exclusive:
      return {};
    case Mode::shared:
      return {.mode = Sharing::Mode::shared};
    case Mode::semaphore:
      return {.mode = Sharing::Mode::permits, .permits = holder->weight, .of = record.capacity};
  }
  std::unreachable();
}

std::string sharing_text(const Sharing& sharing) {
  switch (sharing.mode) {
    case Sharing::Mode::exclusive:
      return "alone";
    case Sharing::Mode::shared:
      return "shared";
    case Sharing::Mode::permits:
      return fmt::format("with {} of {} permits", sharing.permits, sharing.of);
  }
  std::unreachable();
}

std::string held_text(const Record& record, const std::optional<Sharing>& asked) {
  if (record.holders.empty()) {
    return record.gate.state == GateState::open ? "free" : gate_text(record.gate);
  }
  const Holder& first = record.holders.front();
  std::string text =
      fmt::format("held by {}, token {}", who_or_id(first.who, first.client), first.token.value);
  if (record.holders.size() > 1) {
    text += fmt::format(" and {} more", record.holders.size() - 1);
  }
  if (first.mode == Mode::semaphore) {
    std::uint64_t taken = 0;
    for (const Holder& holder : record.holders) {
      taken += holder.weight;
    }
    text += fmt::format(": {} of {} permits are taken", taken, record.capacity);
  } else if (first.mode == Mode::shared) {
    text += ": shared";
  }
  if (asked) {
    text += mismatch_text(sharing_of(record, first.token), *asked);
  }
  return record.gate.state == GateState::open ? text : text + "; " + gate_text(record.gate);
}

}  // namespace dexlock
