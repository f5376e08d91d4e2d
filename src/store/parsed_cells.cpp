#include "store/parsed_cells.hpp"

#include <functional>
#include <utility>

namespace dexlock {

std::size_t ParsedCells::place_of(std::string_view key) const {
  return std::hash<std::string_view>()(key) & (capacity_ - 1);
}

std::shared_ptr<void> ParsedCells::find(std::string_view key) const {
  if (slots_.empty()) {
    return nullptr;
  }
  const Slot& slot = slots_[place_of(key)];
  return slot.key == key ? slot.parsed : nullptr;
}

void ParsedCells::keep(std::string_view key, std::shared_ptr<void> parsed) {
  slots_.resize(capacity_);
  filled_.resize(capacity_);
  const std::size_t place = place_of(key);
  Slot& slot = slots_[place];
  if (parsed || (filled_[place] && slot.key == key)) {
    filled_[place] = parsed != nullptr;
    slot.key = key;
    slot.parsed = std::move(parsed);
    slot.put_in = 0;
  }
}

bool ParsedCells::is_first_put(std::string_view key) {
  slots_.resize(capacity_);
  Slot& slot = slots_[place_of(key)];
  return slot.key != key || std::exchange(slot.put_in, batch_) != batch_;
}

}  // namespace dexlock
