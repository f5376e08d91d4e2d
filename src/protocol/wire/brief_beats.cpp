#include "protocol/wire/brief_beats.hpp"

#include <algorithm>

#include "base/fields.hpp"
#include "base/text.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/wire/line_fields.hpp"

namespace dexlock {
namespace {

bool take_prefix(std::string_view& text, std::string_view prefix) {
  const bool there = text.starts_with(prefix);
  text.remove_prefix(there ? prefix.size() : 0);
  return there;
}

// Empty unless the next field has this label.
std::string_view take_labelled(std::string_view& text, std::string_view label) {
  return take_prefix(text, label) ? take_until(text, ';') : std::string_view();
}

bool is_below_or_at(std::string_view fence, std::string_view accepted) {
  if (fence == "1.0.0.0.0") {  // the lowest of all, and what most locks have
    return true;
  }
  const auto low = parse_ballot(fence);
  const auto high = parse_ballot(accepted);
  return low && high && *low <= *high;
}

bool is_beating(const ListedBeat& beat, std::string_view durable) {
  take_labelled(durable, "1;p=");
  const std::string_view fence = take_labelled(durable, "f=");
  return is_below_or_at(fence, take_labelled(durable, "a=")) &&
         !take_labelled(durable, "s=").empty() && !take_labelled(durable, "v=1;n=").empty() &&
         take_labelled(durable, "o=") == beat.op && take_prefix(durable, "h=") &&
         take_until(durable, ':') == beat.token;
}

}  // namespace

void append_brief_beat(std::string& list, std::string_view name, const BriefBeat& beat) {
  append(list, list.empty() ? "" : " ", name, ' ', beat.token.value, ' ', beat.beat, ' ',
         beat.op.text);
}

bool has_room_for_beat(std::string_view list) {
  constexpr std::size_t kOtherBytesMax = 256;  // its numbers and operation, and the line's head
  return list.size() + kLockNameBytesMax + kOtherBytesMax <= kLineBytesMax;
}

std::optional<std::vector<ListedBeat>> parse_brief_beats(std::string_view list) {
  if (list.ends_with(' ')) {
    return std::nullopt;
  }
  std::vector<ListedBeat> beats;
  beats.reserve(kBriefBeatsMax);
  do {
    const std::string_view name = take_until(list, ' ');
    const std::string_view token = take_until(list, ' ');
    const auto beat = parse_small(take_until(list, ' '));
    const std::string_view op = take_until(list, ' ');
    if (name.empty() || name.size() > kLockNameBytesMax || token.empty() || !beat || op.empty() ||
        beats.size() == kBriefBeatsMax) {
      return std::nullopt;
    }
    beats.push_back({name, token, *beat, op});
  } while (!list.empty());
  return beats;
}

// Beats stand in the order of their tokens, so that of the only holder is mostly the last.
bool note_brief_beat(const ListedBeat& beat, std::string_view durable, std::string_view soft,
                     std::string& next) {
  std::string_view behind = soft;
  std::string_view last = take_labelled(behind, "1;b=");
  last.remove_prefix(last.rfind(',') + 1);
  const bool is_own = take_until(last, ':') == beat.token;
  const auto known = parse_small(last);
  if (!is_own || !known || !soft.ends_with(";t=-") || !is_beating(beat, durable)) {
    return false;
  }
  next.clear();
  append(next, soft.substr(0, static_cast<std::size_t>(last.data() - soft.data())),
         std::max(*known, beat.beat), ';', behind);
  return true;
}

}  // namespace dexlock
