#include "store/hold_file.hpp"

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <utility>

#include "base/fields.hpp"
#include "protocol/record/longer_terms.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {
namespace {

// FNV-1a: against tearing, not against malice.
std::uint32_t checksum(std::string_view text) {
  std::uint32_t sum = 2166136261U;
  for (const char c : text) {
    sum = (sum ^ static_cast<unsigned char>(c)) * 16777619U;
  }
  return sum;
}

std::size_t slot_of(std::string_view lock) { return checksum(lock) % kHoldSlots; }

std::string line_of(std::string_view lock, const PastHold& hold) {
  constexpr std::size_t kUsualBytes = 128;
  std::string line;
  line.reserve(kUsualBytes);
  append(line, lock, ' ', past_hold_text(hold));
  append(line, ' ', checksum(line), '\n');
  return line;
}

// The lines of a slot, each with its newline.
std::vector<std::string_view> lines_of(std::string_view slot) {
  std::vector<std::string_view> lines;
  slot = slot.substr(0, slot.find('\0'));
  for (auto end = slot.find('\n'); end != std::string_view::npos; end = slot.find('\n')) {
    lines.push_back(slot.substr(0, end + 1));
    slot.remove_prefix(end + 1);
  }
  return lines;
}

// Nothing if the line is torn, or of another lock.
std::optional<PastHold> hold_in(std::string_view line, std::string_view lock) {
  const auto blank = line.rfind(' ');
  if (blank == std::string_view::npos || blank <= lock.size() ||
      parse_number(line.substr(blank + 1, line.size() - blank - 2), UINT32_MAX) !=
          checksum(line.substr(0, blank))) {
    return std::nullopt;
  }
  return parse_past_hold(line.substr(lock.size() + 1, blank - lock.size() - 1));
}

bool has_token(std::string_view line, std::string_view lock, FencingToken token) {
  std::string begin;
  append(begin, lock, ' ', token.value, ':');
  return line.starts_with(begin);
}

bool is_of(std::string_view line, std::string_view lock) {
  return line.size() > lock.size() && line[lock.size()] == ' ' && line.starts_with(lock);
}

// A lock name never contains this character.
std::string outcome_name(std::string_view lock) { return std::string(lock) + '#'; }

}  // namespace

void HoldFile::note(const std::string& lock, const Record& before, const Record& after,
                    std::chrono::milliseconds now) {
  constexpr std::size_t kNotedMax = 8'192;  // about 2 MB
  constexpr std::chrono::seconds kKeptFor{1};
  for (const Holder& holder : before.holders) {
    if (!lists_hold(after, holder)) {
      auto& of_lock = noted_[lock];
      const auto granted = std::find_if(of_lock.rbegin(), of_lock.rend(), [&](const Noted& one) {
        return one.hold.token == holder.token && one.hold.who == holder.who && !one.hold.to;
      });
      if (granted != of_lock.rend()) {
        of_lock.splice(of_lock.end(), of_lock, std::next(granted).base());
      } else {
        add(of_lock, holder);
      }
      Noted& ended = of_lock.back();
      ended.order = ++order_;
      ended.hold.to = now;
      ended.hold.state = how_ended(holder, after);
      ended.hold.outcome = stored_outcome(holder, after);
    }
  }
  for (const Holder& holder : after.holders) {
    if (!lists_hold(before, holder)) {
      add(noted_[lock], holder).hold.from = now;
    }
  }
  const bool due = now - flushed_at_ >= kKeptFor || now < flushed_at_;
  if (!noted_.empty() && (due || count_ >= kNotedMax)) {
    flush();
    flushed_at_ = now;
  }
}

// In place of the oldest one, if the file would have no room for that.
HoldFile::Noted& HoldFile::add(std::list<Noted>& of_lock, const Holder& holder) {
  if (of_lock.size() < kPastHoldsMax) {
    of_lock.emplace_back();
    ++count_;
  } else {
    of_lock.splice(of_lock.end(), of_lock, of_lock.begin());
  }
  Noted& noted = of_lock.back();
  noted.order = ++order_;
  noted.hold = {.token = holder.token, .who = std::move(noted.hold.who.assign(holder.who))};
  return noted;
}

void HoldFile::flush() {
  if (!noted_.empty() && slots_->open(/*creates=*/true)) {
    std::map<std::size_t, std::vector<Named>> by_slot;
    for (const auto& [lock, of_lock] : noted_) {
      auto& of_slot = by_slot[slot_of(lock)];
      for (const Noted& one : of_lock) {
        of_slot.emplace_back(lock, &one);
      }
    }
    for (auto& [slot, noted] : by_slot) {
      std::ranges::sort(noted, {}, [](const Named& one) { return one.second->order; });
      write(slot, noted);
    }
  }
  noted_.clear();
  count_ = 0;
}

void HoldFile::write(std::size_t slot, std::span<const Named> noted) const {
  struct Line {
    std::string_view text;  // as it was; empty: it is new
    std::string_view lock;
    PastHold hold;  // only of a new one
  };
  const std::string old = slots_->read(slot);
  std::deque<Line> lines;  // the newest first
  for (const std::string_view line : lines_of(old)) {
    lines.push_back({line, line.substr(0, line.find(' ')), {}});
  }
  std::deque<std::string> outcome_names;
  for (const auto& [lock, one] : noted) {
    Line line{.text = {}, .lock = lock, .hold = one->hold};
    if (line.hold.outcome) {
      lines.push_front({.text = {},
                        .lock = outcome_names.emplace_back(outcome_name(lock)),
                        .hold = {.token = line.hold.token,
                                 .state = HoldState::released,
                                 .outcome = std::exchange(line.hold.outcome, std::nullopt)}});
    }
    if (!line.hold.from) {
      const auto at = std::ranges::find_if(lines, [&](const Line& known) {
        return known.lock == line.lock && has_token(known.text, line.lock, line.hold.token);
      });
      const auto granted = at != lines.end() ? hold_in(at->text, lock) : std::nullopt;
      if (granted && granted->who == line.hold.who) {
        line.hold.from = granted->from;
        lines.erase(at);
      }
    }
    lines.push_front(std::move(line));
  }
  std::string text;
  text.reserve(kHoldSlotBytes);
  std::map<std::string_view, std::size_t> of_lock;
  for (const Line& line : lines) {
    if (++of_lock[line.lock] > kPastHoldsMax) {
      continue;
    }
    const std::string made = line.text.empty() ? line_of(line.lock, line.hold) : std::string();
    const std::string_view whole = line.text.empty() ? made : line.text;
    if (text.size() + whole.size() < kHoldSlotBytes) {
      text += whole;
    }
  }
  text += '\0';  // what stands behind it is old
  slots_->write(slot, text);
}

std::vector<PastHold> HoldFile::holds_of(std::string_view lock) {
  flush();
  std::vector<PastHold> holds;
  if (!slots_->open(/*creates=*/false)) {
    return holds;
  }
  const std::string slot = slots_->read(slot_of(lock));
  const std::string of_outcomes = outcome_name(lock);
  for (const std::string_view line : lines_of(slot)) {
    auto hold = is_of(line, lock) ? hold_in(line, lock) : std::nullopt;
    if (hold && holds.size() < kPastHoldsMax) {
      holds.push_back(std::move(*hold));
    }
    // An outcome comes after the line of its hold.
    if (auto run = is_of(line, of_outcomes) ? hold_in(line, of_outcomes) : std::nullopt) {
      if (const auto at = std::ranges::find(holds, run->token, &PastHold::token);
          at != holds.end()) {
        at->outcome = std::move(run->outcome);
      }
    }
  }
  return holds;
}

}  // namespace dexlock
