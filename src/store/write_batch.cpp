#include "store/write_batch.hpp"

#include <functional>

#include "base/fields.hpp"
#include "store/sequence.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kCheckpointName = "log";  // in the records
constexpr std::size_t kSlots = 8192;                 // about 10 MB, if all are in use

std::size_t place_of(std::string_view key) { return std::hash<std::string_view>()(key) % kSlots; }

}  // namespace

std::shared_ptr<void> ParsedCells::find(std::string_view key) const {
  if (slots_.empty()) {
    return nullptr;
  }
  const Slot& slot = slots_[place_of(key)];
  return slot.key == key ? slot.parsed : nullptr;
}

void ParsedCells::keep(std::string_view key, std::shared_ptr<void> parsed) {
  slots_.resize(kSlots);
  filled_.resize(kSlots);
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
  slots_.resize(kSlots);
  Slot& slot = slots_[place_of(key)];
  return slot.key != key || std::exchange(slot.put_in, batch_) != batch_;
}

Result<std::optional<std::uint64_t>> checkpoint_of(LmdbEnv::Txn& records) {
  const auto text = records.get_own(kCheckpointName);
  if (!text) {
    return std::unexpected(text.error());
  }
  if (!*text) {
    return std::nullopt;
  }
  const auto checkpoint = parse_number(**text, UINT64_MAX);
  return checkpoint ? Result<std::optional<std::uint64_t>>(*checkpoint)
                    : fail(Errc::store_damaged,
                           "the store's crash recovery data is damaged; check the disk, then "
                           "replace this server with dex-lock reconfigure");
}

std::pair<std::string, std::string> checkpoint_fact(std::uint64_t checkpoint) {
  return {std::string(kCheckpointName), std::to_string(checkpoint)};
}

Result<void> commit_checkpoint(LmdbEnv::Txn& records, std::uint64_t checkpoint) {
  return sequence([&] { return records.put_own(kCheckpointName, std::to_string(checkpoint)); },
                  [&] { return records.commit(); });
}

}  // namespace dexlock
