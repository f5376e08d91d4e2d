// Each server shows the same record and the same lists, and shows them again with each answer: a
// thread keeps what it has made of the latest texts.
//
// Threads: any; each has its own, of at most a few MB for each parser.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace dexlock {

template <class T, std::optional<T> (*parse)(std::string_view), std::size_t kTextBytesMax = 1024>
class ParseCache {
 public:
  // As parse(text).
  static std::optional<T> read(std::string_view text) {
    if (over || text.size() <= 1 || text.size() > kTextBytesMax) {
      return parse(text);
    }
    thread_local ParseCache cache;
    return cache.slot_of(text).value;
  }

  ParseCache(const ParseCache&) = delete;
  ParseCache& operator=(const ParseCache&) = delete;

 private:
  static constexpr std::size_t kSlotsMax = (std::size_t{1} << 20U) / kTextBytesMax;
  struct Slot {
    std::string text;
    std::optional<T> value;
  };
  struct Mark {
    std::uint32_t hash = 0;
    std::uint32_t number = 0;  // of the texts that were parsed
  };

  ParseCache() : marks_(2 * kSlotsMax), slots_(2) {}
  ~ParseCache() { over = true; }

  // The slots are used in turn. They become more only when a text comes back that was pushed out:
  // for a program with one lock, many would cost more in the processor's cache than they save.
  const Slot& slot_of(std::string_view text) {
    if (const Slot& latest = slots_[parsed_ % slots_.size()]; latest.text == text) {
      return latest;
    }
    const auto hash = static_cast<std::uint32_t>(std::hash<std::string_view>()(text));
    Mark& mark = marks_[hash % (2 * kSlotsMax)];
    if (mark.hash == hash) {
      if (const Slot& known = slots_[mark.number % slots_.size()]; known.text == text) {
        return known;
      }
      if (parsed_ - mark.number >= slots_.size() && slots_.size() < kSlotsMax) {
        slots_.resize(2 * slots_.size());
      }
    }
    mark = {hash, ++parsed_};
    Slot& slot = slots_[parsed_ % slots_.size()];
    slot.value = parse(text);
    slot.text = text;
    return slot;
  }

  static inline thread_local bool over = false;  // what runs at a thread's very end may read still
  std::uint32_t parsed_ = 0;
  std::vector<Mark> marks_;
  std::vector<Slot> slots_;
};

}  // namespace dexlock
