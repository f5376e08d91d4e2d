#include "store/hold_file.hpp"

#include <algorithm>
#include <forward_list>
#include <optional>
#include <ranges>
#include <unordered_map>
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

void append_line(std::string& out, std::string_view lock, const PastHold& hold) {
  const std::size_t begin = out.size();
  append(out, lock, ' ', past_hold_text(hold));
  append(out, ' ', checksum(std::string_view(out).substr(begin)), '\n');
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

// Removes the line that was written when `hold` was granted, and copies its time.
void take_grant_time(std::vector<std::string_view>& lines, std::string_view lock, PastHold& hold) {
  std::string begin;
  append(begin, lock, ' ', hold.token.value, ':');
  const auto at = std::ranges::find_if(lines, [&](auto line) { return line.starts_with(begin); });
  const auto granted = at != lines.end() ? hold_in(*at, lock) : std::nullopt;
  if (granted && granted->who == hold.who) {
    hold.from = granted->from;
    lines.erase(at);
  }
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
  const std::size_t slot = slot_of(lock);
  const auto add = [&](const Holder& holder) -> PastHold& {
    ++count_;
    return noted_[slot].emplace_back(Noted{lock, {.token = holder.token, .who = holder.who}}).hold;
  };
  for (const Holder& holder : before.holders) {
    if (!lists_hold(after, holder)) {
      std::vector<Noted>& noted = noted_[slot];
      const auto granted = std::find_if(noted.rbegin(), noted.rend(), [&](const Noted& one) {
        return !one.hold.to && one.hold.token == holder.token && one.hold.who == holder.who &&
               one.lock == lock;
      });
      if (granted != noted.rend()) {
        std::rotate(std::prev(granted.base()), granted.base(), noted.end());
      } else {
        add(holder);
      }
      PastHold& ended = noted.back().hold;
      ended.to = now;
      ended.state = how_ended(holder, after);
      ended.outcome = stored_outcome(holder, after);
    }
  }
  for (const Holder& holder : after.holders) {
    if (!lists_hold(before, holder)) {
      add(holder).from = now;
    }
  }
  if (count_ >= kNotedMax) {
    flush();
  }
}

void HoldFile::flush_if_due(std::chrono::milliseconds now) {
  constexpr std::chrono::seconds kKeptFor{1};
  if (!noted_.empty() && (now - flushed_at_ >= kKeptFor || now < flushed_at_)) {
    flush();
    flushed_at_ = now;
  }
}

void HoldFile::flush() {
  if (!noted_.empty() && slots_->open(/*creates=*/true)) {
    for (auto& [slot, noted] : noted_) {
      write(slot, noted);
    }
  }
  noted_.clear();
  count_ = 0;
}

void HoldFile::write(std::size_t slot, std::span<Noted> noted) const {
  const std::string old = slots_->read(slot);
  std::vector<std::string_view> old_lines = lines_of(old);
  for (auto& [lock, hold] : noted) {
    if (!hold.from) {
      take_grant_time(old_lines, lock, hold);
    }
  }
  std::string text;
  text.reserve(kHoldSlotBytes);
  std::unordered_map<std::string_view, std::size_t> lines_by_name;  // These names get new lines.
  std::forward_list<std::string> outcome_names;
  const auto add = [&](std::string_view name, const PastHold& hold) {
    const std::size_t size = text.size();
    if (++lines_by_name[name] <= kPastHoldsMax) {
      append_line(text, name, hold);
      text.resize(text.size() < kHoldSlotBytes ? text.size() : size);
    }
  };
  for (auto& [lock, hold] : std::views::reverse(noted)) {
    auto outcome = std::exchange(hold.outcome, std::nullopt);
    add(lock, hold);
    if (outcome) {
      add(outcome_names.emplace_front(outcome_name(lock)),
          {.token = hold.token, .state = HoldState::released, .outcome = std::move(outcome)});
    }
  }
  for (const std::string_view line : old_lines) {
    const auto count = lines_by_name.find(line.substr(0, line.find(' ')));
    if ((count == lines_by_name.end() || ++count->second <= kPastHoldsMax) &&
        text.size() + line.size() < kHoldSlotBytes) {
      text += line;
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
