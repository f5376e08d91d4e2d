#include "protocol/record/replacement.hpp"

#include <algorithm>
#include <limits>
#include <string>
#include <string_view>
#include <utility>

#include "base/fields.hpp"
#include "protocol/record/agreement.hpp"

namespace dexlock {
namespace {

using std::chrono::microseconds;

// Times are limited so that sums of a few of them cannot overflow.
constexpr std::uint64_t kRunTimeMax = std::uint64_t{1} << 60U;

// When two clocks are known to disagree, a run must have been delayed this much longer than the
// recorded one to count as older. A slow login takes less.
constexpr microseconds kSkewedClockMargin = std::chrono::seconds(5);

std::optional<std::uint64_t> order_part(const Plea& request, std::string_view key,
                                        std::uint64_t max) {
  for (const std::string_view part : request.later_fields) {
    if (part.starts_with(key)) {
      return parse_number(part.substr(key.size()), max);
    }
  }
  return std::nullopt;
}

std::string run_time_text(microseconds time) {
  return std::to_string(std::max(time, microseconds(0)).count());
}

std::optional<std::uint64_t> order_number(const Record& record) {
  const auto order = record.newer ? order_of(*record.newer) : std::nullopt;
  return order ? order->number : std::nullopt;
}

}  // namespace

std::optional<RunOrder> order_of(const Plea& request) {
  const auto started = order_part(request, "start=", kRunTimeMax);
  const auto age = order_part(request, "age=", kRunTimeMax);
  if (!started || !age) {
    return std::nullopt;
  }
  return RunOrder{
      .started = microseconds(static_cast<std::int64_t>(*started)),
      .age = microseconds(static_cast<std::int64_t>(*age)),
      .number = order_part(request, "order=", std::numeric_limits<std::uint64_t>::max())};
}

bool has_newer_run(const Record& record, const RunOrder& mine) {
  const auto theirs = record.newer ? order_of(*record.newer) : std::nullopt;
  if (!theirs) {
    return false;
  }
  if (theirs->number && mine.number && *theirs->number != *mine.number) {
    return *theirs->number > *mine.number;
  }
  // Their request was written before this run read it. If its time lies in the future, their clock
  // is ahead by at least that much. Without this correction, one host with a fast clock would block
  // all deployments until the other clocks had caught up.
  const microseconds ahead =
      std::max((theirs->started + theirs->age) - (mine.started + mine.age), microseconds(0));
  return theirs->started - ahead - mine.started > std::min(ahead, kSkewedClockMargin);
}

bool has_order_number(const Record& record) { return order_number(record).has_value(); }

Change request_replacement(const Record& base, Plea request, const RunOrder& order, Epoch epoch,
                           bool spares_holder) {
  if (base.gate.state == GateState::moved) {
    return Change::decline(Declined::gate_closed);
  }
  if ((base.newer && base.newer->op == request.op) || has_newer_run(base, order)) {
    return Change::write(base);
  }
  request.later_fields = {"start=" + run_time_text(order.started),
                          "age=" + run_time_text(order.age)};
  if (order.number) {
    request.later_fields.push_back("order=" + std::to_string(*order.number));
  }
  Record open = base;
  open.gate = {};
  Change change = make_way(open, std::move(request), epoch);
  if (!change.next || (base.gate.state == GateState::open && !spares_holder)) {
    return change;
  }
  change.next->gate = base.gate;
  change.next->newer->token = {};  // Every holder has a higher token, so none is asked to stop.
  return Change::write_if_room(std::move(*change.next));
}

Change address_replacement(const Record& base, const OpId& id, const ClientId& requester,
                           const ReleaseSpec& spec) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  if (base.gate.state != GateState::open) {
    return Change::decline(Declined::gate_closed);
  }
  if (!base.newer || base.newer->op != id || base.find(requester) != nullptr) {
    return Change::decline(Declined::not_held);
  }
  Record next = base;
  next.op = spec.op;
  next.newer->token = latest_token(base, spec.epoch);
  return Change::write_if_room(std::move(next));
}

void inherit_order_number(Record& target, const Record& source) {
  if (order_number(source) > order_number(target)) {
    target.newer = source.newer;
    target.newer->token = {};
  }
}

}  // namespace dexlock
