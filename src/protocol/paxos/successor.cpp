#include "protocol/paxos/successor.hpp"

#include <algorithm>
#include <utility>

#include "base/fields.hpp"
#include "protocol/record/change.hpp"
#include "protocol/record/quorum.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kBefore = "-";

}  // namespace

std::string successor_text(const Group& next) {
  std::string text = next.id + ' ' + std::to_string(next.epoch.value);
  for (std::size_t i = 0; i < next.members.size(); ++i) {
    text += '\n' + next.members[i] + ' ' + next.addresses[i];
  }
  for (const std::string& address : next.before) {
    text += '\n' + std::string(kBefore) + ' ' + address;
  }
  return text;
}

std::optional<Group> parse_successor(std::string_view text) {
  const auto lines = split_fields(text, '\n', 1 + 2 * kServersMax);
  if (!lines) {
    return std::nullopt;
  }
  Group next;
  for (const std::string_view line : *lines) {
    const auto words = split_fields(line, ' ', 2);
    if (!words || words->size() != 2) {
      return std::nullopt;
    }
    if (next.id.empty()) {
      const auto epoch = parse_number(words->back(), kSmallNumberMax);
      if (!epoch || *epoch < 2) {
        return std::nullopt;
      }
      next.id = words->front();
      next.epoch = Epoch{*epoch};
    } else if (words->front() == kBefore) {
      next.before.emplace_back(words->back());
    } else {
      next.members.emplace_back(words->front());
      next.addresses.emplace_back(words->back());
    }
  }
  const bool whole = !next.members.empty() && !next.before.empty() && is_id_text(next.id) &&
                     std::ranges::is_sorted(next.members);
  return whole ? std::optional(std::move(next)) : std::nullopt;
}

Change decide_successor(const Record& base, const Group& next, Epoch epoch, const OpId& op) {
  return next.epoch == epoch_after_change(epoch) ? record_successor(base, next, op)
                                                 : Change::decline(Declined::gate_closed);
}

Change record_successor(const Record& base, const Group& next, const OpId& op) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  if (!base.data.empty()) {
    return Change::write(base);
  }
  Record decided = base;
  decided.data = successor_text(next);
  decided.op = op;
  return Change::write_if_room(std::move(decided));
}

}  // namespace dexlock
