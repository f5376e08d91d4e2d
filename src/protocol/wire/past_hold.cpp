#include "protocol/wire/past_hold.hpp"

#include <array>
#include <cstdint>
#include <utility>

#include "base/escape.hpp"
#include "base/fields.hpp"
#include "protocol/record/annotations.hpp"
#include "protocol/record/record.hpp"
#include "protocol/wire/line_fields.hpp"

namespace dexlock {
namespace {

constexpr EnumWords<HoldState, 5> kStates({"holding", "released", "expired", "broken", "ended"});

using Moment = std::optional<std::chrono::milliseconds>;

void append_moment(std::string& out, const Moment& moment) {
  if (moment) {
    append(out, moment->count());
  } else {
    append(out, '-');
  }
}

std::optional<Moment> parse_moment(std::string_view text) {
  if (text == "-") {
    return std::optional<Moment>(std::in_place, std::nullopt);
  }
  const auto number = parse_number(text, kMomentMax);
  return number ? std::optional<Moment>(std::in_place, std::chrono::milliseconds(*number))
                : std::nullopt;
}

constexpr std::size_t kHoldParts = 5;
constexpr std::size_t kHoldPartsWithOutcome = 10;

}  // namespace

std::string past_hold_text(const PastHold& hold) {
  std::string out;
  out.reserve(kUsualLineBytes);
  append(out, hold.token.value, ':');
  append_moment(out, hold.from);
  append(out, ':');
  append_moment(out, hold.to);
  append(out, ':', kStates[hold.state], ':', Escaped{hold.who});
  if (const auto& outcome = hold.outcome) {
    append(out, ':');
    append_outcome(out, *outcome);
    append(out, ':', Escaped{outcome->host});
  }
  return out;
}

std::optional<PastHold> parse_past_hold(std::string_view text) {
  const auto parts = split_fields(text, ':', kHoldPartsWithOutcome);
  if (!parts || parts->size() < kHoldParts || (*parts)[4].size() > kWhoBytesMax) {
    return std::nullopt;
  }
  auto outcome =
      parts->size() == kHoldPartsWithOutcome ? parse_outcome(*parts, kHoldParts) : std::nullopt;
  if (!outcome && parts->size() != kHoldParts) {
    return std::nullopt;
  }
  const auto token = parse_token((*parts)[0]);
  const auto from = parse_moment((*parts)[1]);
  const auto to = parse_moment((*parts)[2]);
  const auto state = kStates((*parts)[3]);
  auto who = unescape_text((*parts)[4]);
  if (!token || !from || !to || !state || !who) {
    return std::nullopt;
  }
  return PastHold{*token, *from, *to, *state, std::move(*who), std::move(outcome)};
}

std::string past_holds_text(const std::vector<PastHold>& holds) {
  std::string out;
  for (const PastHold& hold : holds) {
    append(out, out.empty() ? "" : ",", past_hold_text(hold));
  }
  return out.empty() ? "-" : out;
}

std::optional<std::vector<PastHold>> parse_past_holds(std::string_view text) {
  return parse_list(text, kPastHoldsMax, parse_past_hold);
}

HoldState how_ended(const Holder& holder, const Record& after) {
  const auto is_holder = [&](const std::optional<Departed>& one) {
    return one && one->token == holder.token && one->client == holder.client;
  };
  const auto hidden = after.hidden_departure.is_present() ? latest_departure(after) : std::nullopt;
  const auto& departed = is_holder(hidden) ? hidden : after.last;
  if (!is_holder(departed)) {
    return HoldState::ended;
  }
  switch (departed->how) {
    case EndKind::released:
      return HoldState::released;
    case EndKind::expired:
      return HoldState::expired;
    case EndKind::broken:
      return HoldState::broken;
  }
  return HoldState::ended;
}

std::optional<JobOutcome> stored_outcome(const Holder& holder, const Record& after) {
  return after.last_run && after.last_run->token == holder.token.value
             ? std::optional(after.last_run->outcome)
             : std::nullopt;
}

std::string_view hold_word(HoldState state) { return kStates[state]; }

}  // namespace dexlock
