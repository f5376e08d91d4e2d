#include "sim/disk/memory_disk.hpp"

#include <utility>

#include "sim/disk/memory_storage.hpp"
#include "store/kept_record.hpp"

namespace dexlock::sim {

void MemoryDisk::create(std::string incarnation) {
  edit() = {.incarnation = std::move(incarnation), .touched = wall_now()};
  lose_volatile_table();
}

std::shared_ptr<Storage> MemoryDisk::open(bool forms_batches) {
  if (contents_.is_soft_of_earlier_mount) {
    lose_volatile_table();
  }
  return std::make_shared<MemoryStorage>(*this, forms_batches);
}

void MemoryDisk::lose_volatile_table() {
  constexpr std::size_t kBootIdDigits = 24;
  const std::string number = std::to_string(next_boot_number());
  edit().soft = contents_.soft_on_disk = {};
  contents_.is_soft_of_earlier_mount = false;
  contents_.boot = std::string(kBootIdDigits - number.size(), '0') + number;
}

void MemoryDisk::reboot() {
  kill_processes();
  lose_volatile_table();
  if (contents_.sealed) {
    contents_.sealed->soft = {};
  }
}

void MemoryDisk::remount() {
  kill_processes();
  edit().soft = contents_.soft_on_disk;
  contents_.is_soft_of_earlier_mount = true;
}

DiskContents& MemoryDisk::edit() {
  ++version_;
  ++metadata_version_;
  return contents_;
}

std::optional<Durable> MemoryDisk::record(std::string_view name) const {
  const auto found = contents_.records.entries.find(name);
  const auto kept =
      found != contents_.records.entries.end() ? parse_kept(found->second.text) : std::nullopt;
  return kept ? std::optional(kept->durable) : std::nullopt;
}

void MemoryDisk::put_record(const std::string& name, const Durable& durable) {
  std::string& text = edit().records.entries[name].text;
  const auto kept = parse_kept(text);
  text = kept_text(durable, kept ? kept->generation : 0);
}

}  // namespace dexlock::sim
