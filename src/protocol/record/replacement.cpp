#include "protocol/record/replacement.hpp"

#include <algorithm>
#include <limits>
#include <string>
#include <string_view>
#include <utility>

#include "base/fields.hpp"
#include "protocol/record/agreement.hpp"
#include "protocol/record/extra_texts.hpp"

namespace dexlock {
namespace {

using std::chrono::microseconds;

// Times are limited so that sums of a few of them cannot overflow.
constexpr std::uint64_t kRunTimeMax = std::uint64_t{1} << 60U;

// When two clocks are known to disagree, a run must have been delayed this much longer than the
// recorded one to count as older. A slow login takes less.
constexpr microseconds kSkewedClockMargin = std::chrono::seconds(5);

std::optional<std::uint64_t> order_number(const Record& record) {
  const auto order = record.newer ? order_of(*record.newer) : std::nullopt;
  return order ? order->number : std::nullopt;
}

}  // namespace

std::optional<microseconds> RunTimeFormat::parse(std::string_view text) {
  const auto number = parse_number(text, kRunTimeMax);
  return number ? std::optional(microseconds(static_cast<std::int64_t>(*number))) : std::nullopt;
}

std::string RunTimeFormat::print(const microseconds& value) {
  return std::to_string(std::max(value, microseconds(0)).count());
}

std::optional<std::uint64_t> OrderNumberFormat::parse(std::string_view text) {
  return parse_number(text, std::numeric_limits<std::uint64_t>::max());
}

std::string OrderNumberFormat::print(const std::uint64_t& value) { return std::to_string(value); }

std::optional<RunOrder> order_of(const Plea& request) {
  const auto started = request.started.value();
  const auto age = request.age.value();
  if (!started || !age) {
    return std::nullopt;
  }
  return RunOrder{.started = *started, .age = *age, .number = request.order.value()};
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
  set_extra_texts(request, {});
  set_extra(request, &Plea::started, order.started);
  set_extra(request, &Plea::age, order.age);
  if (order.number) {
    set_extra(request, &Plea::order, *order.number);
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
