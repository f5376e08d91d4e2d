#include "failover/rules/guard_message.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <limits>
#include <optional>

#include "base/fields.hpp"

namespace dexlock {
namespace {

constexpr std::uint64_t kLimitMax = 1ULL << 31U;
constexpr std::uint64_t kStatusMax = 255;
// PackageStep::idle, the last of the settings: a guard of an earlier version would hang up on a
// word more, and gives this to the command, which it does not concern.
constexpr std::string_view kIdle = "DEXLOCK_IDLE_STATUS=";

std::optional<std::size_t> count_at(const Words& words, std::size_t at) {
  const auto count = at < words.size() ? parse_number(words[at], words.size()) : std::nullopt;
  return count && *count <= words.size() - at - 1 ? std::optional<std::size_t>(*count)
                                                  : std::nullopt;
}

bool take_list(const Words& words, std::size_t& at, Words& list) {
  const auto count = count_at(words, at);
  if (!count) {
    return false;
  }
  const auto begin = words.begin() + static_cast<std::ptrdiff_t>(at) + 1;
  list.assign(begin, begin + static_cast<std::ptrdiff_t>(*count));
  at += *count + 1;
  return true;
}

void append_list(Words& words, const Words& list) {
  words.push_back(std::to_string(list.size()));
  words.insert(words.end(), list.begin(), list.end());
}

}  // namespace

std::string text_of(const Words& words) {
  std::string text;
  for (const std::string& word : words) {
    text += word;
    text += '\0';
  }
  return text;
}

Words words_in(std::string_view text) {
  Words words;
  for (std::size_t end = 0; (end = text.find('\0')) != std::string_view::npos;) {
    words.emplace_back(text.substr(0, end));
    text.remove_prefix(end + 1);
  }
  return words;
}

std::optional<HeldLease> read_lease(const Words& words, std::size_t at) {
  if (words.size() != at + 4) {
    return std::nullopt;
  }
  std::array<std::int64_t, 4> numbers{};
  for (std::size_t i = 0; i < numbers.size(); ++i) {
    const auto number = parse_number(words[at + i], std::numeric_limits<std::int64_t>::max());
    if (!number) {
      return std::nullopt;
    }
    numbers[i] = static_cast<std::int64_t>(*number);
  }
  using std::chrono::nanoseconds;
  return HeldLease{.token = static_cast<std::uint64_t>(numbers[0]),
                   .term = nanoseconds(numbers[1]),
                   .signal_at = nanoseconds(numbers[2]),
                   .kill_at = nanoseconds(numbers[3])};
}

Words words_of(const Will& will) {
  Words words{"will", will.fence ? "fence" : "stop"};
  for (const PackageStep& step : will.stop) {
    append_step(words, step);
  }
  if (will.fence) {
    append_step(words, *will.fence);
  }
  return words;
}

std::optional<Will> read_will(const Words& words) {
  Will will;
  std::size_t at = 2;
  PackageStep step;
  while (take_step(words, at, step)) {
    will.stop.push_back(step);
  }
  if (words.size() < 2 || at != words.size()) {
    return std::nullopt;
  }
  if (words[1] == "fence" && !will.stop.empty()) {
    will.fence = will.stop.back();
    will.stop.pop_back();
  }
  return will;
}

void append_step(Words& words, const PackageStep& step) {
  words.push_back(step.label);
  words.push_back(std::to_string(std::chrono::ceil<std::chrono::milliseconds>(step.limit).count()));
  append_list(words, step.words);
  Words settings = step.settings;
  if (step.idle) {
    settings.push_back(std::string(kIdle) + std::to_string(*step.idle));
  }
  append_list(words, settings);
}

bool take_step(const Words& words, std::size_t& at, PackageStep& step) {
  if (words.size() - std::min(at, words.size()) < 4) {
    return false;
  }
  const auto limit = parse_number(words[at + 1], kLimitMax);
  step.label = words[at];
  at += 2;
  if (!limit || !take_list(words, at, step.words) || step.words.empty() ||
      !take_list(words, at, step.settings)) {
    return false;
  }
  step.limit = std::chrono::milliseconds(*limit);
  step.idle.reset();
  if (!step.settings.empty() && step.settings.back().starts_with(kIdle)) {
    if (const auto idle = parse_number(step.settings.back().substr(kIdle.size()), kStatusMax)) {
      step.idle = static_cast<int>(*idle);
    }
    step.settings.pop_back();
  }
  return true;
}

}  // namespace dexlock
