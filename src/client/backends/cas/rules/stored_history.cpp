#include "client/backends/cas/rules/stored_history.hpp"

#include <algorithm>
#include <utility>

#include "base/fields.hpp"

namespace dexlock {
namespace {

// Returns the hold that the entry GAP+LENGTH stands for.
PastHold hold_before(const PastHold& next, std::chrono::milliseconds gap,
                     std::chrono::milliseconds length) {
  const std::chrono::milliseconds to = next.from.value_or(gap) - gap;
  return {.token = FencingToken{next.token.value - 1},
          .from = to - length,
          .to = to,
          .state = HoldState::released,
          .who = next.who};
}

std::string history_entry(PastHold hold, const PastHold& next) {
  std::string entry = ",";
  if (next.from && hold.from && hold.to && *hold.from <= *hold.to && *hold.to <= *next.from) {
    const auto gap = *next.from - *hold.to;
    const auto length = *hold.to - *hold.from;
    if (hold == hold_before(next, gap, length)) {
      append(entry, gap.count(), '+', length.count());
      return entry;
    }
  }
  const bool has_same_holder = hold.who == next.who;
  if (has_same_holder) {
    hold.who.clear();
  }
  append(entry, has_same_holder ? "=" : "", past_hold_text(hold));
  return entry;
}

std::optional<PastHold> parse_history_entry(std::string_view entry, const PastHold& next) {
  if (entry.contains(':')) {
    const bool has_same_holder = entry.starts_with('=');
    auto hold = parse_past_hold(entry.substr(has_same_holder ? 1 : 0));
    if (hold && has_same_holder) {
      hold->who = next.who;
    }
    return hold;
  }
  const std::size_t plus = entry.find('+');
  if (plus == std::string_view::npos || !next.from || next.token.value <= 1) {
    return std::nullopt;
  }
  const auto began = static_cast<std::uint64_t>(next.from->count());
  const auto gap = parse_number(entry.substr(0, plus), began);
  const auto length = parse_number(entry.substr(plus + 1), began);
  if (!gap || !length || *gap + *length > began) {
    return std::nullopt;
  }
  return hold_before(next, std::chrono::milliseconds(*gap), std::chrono::milliseconds(*length));
}

}  // namespace

StoredHistory::StoredHistory(const std::vector<PastHold>& holds) {
  for (auto hold = holds.rbegin(); hold != holds.rend(); ++hold) {
    add(*hold);
  }
}

StoredHistory StoredHistory::parse(std::string_view text) {
  const std::string_view first = text.substr(0, text.find(','));
  StoredHistory history;
  history.newest_ = parse_past_hold(first);
  if (history.newest_ && std::cmp_less(std::ranges::count(text, ','), kPastHoldsMax)) {
    history.older_ = text.substr(first.size());
  }
  return history;
}

void StoredHistory::add(PastHold hold) {
  if (newest_) {
    older_.insert(0, history_entry(std::move(*newest_), hold));
  }
  newest_ = std::move(hold);
  if (std::cmp_greater_equal(std::ranges::count(older_, ','), kPastHoldsMax)) {
    older_.resize(older_.rfind(','));
  }
}

void StoredHistory::end(const Holder& holder, const Record& after, std::chrono::milliseconds at) {
  const auto finish = [&](PastHold& hold) {
    hold.to = at;
    hold.state = how_ended(holder, after);
    hold.outcome = stored_outcome(holder, after);
  };
  if (newest_ && newest_->token == holder.token) {
    finish(*newest_);
    return;
  }
  std::vector<PastHold> all = holds();
  if (const auto hold = std::ranges::find(all, holder.token, &PastHold::token); hold != all.end()) {
    finish(*hold);
    *this = StoredHistory(all);
  }
}

std::vector<PastHold> StoredHistory::holds() const {
  if (!newest_) {
    return {};
  }
  std::vector<PastHold> all{*newest_};
  for (std::string_view rest = older_; !rest.empty();) {
    const std::string_view entry = rest.substr(1, rest.find(',', 1) - 1);
    auto hold = parse_history_entry(entry, all.back());
    if (!hold) {
      break;
    }
    all.push_back(std::move(*hold));
    rest.remove_prefix(1 + entry.size());
  }
  return all;
}

void StoredHistory::append_to(std::string& text) const {
  append(text, newest_ ? past_hold_text(*newest_) : "-", older_);
}

}  // namespace dexlock
