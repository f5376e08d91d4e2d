#include "store/sealed_store.hpp"

#include <utility>

#include "os/platform/machine.hpp"
#include "protocol/record/lock_name.hpp"
#include "store/cell_access.hpp"
#include "store/soft_table.hpp"

namespace dexlock {

Result<std::unique_ptr<SealedStore>> SealedStore::open(const std::filesystem::path& store) {
  const std::filesystem::path place = store / "sealed";
  std::error_code error;
  if (!std::filesystem::exists(place, error)) {
    return nullptr;
  }
  auto records = LmdbEnv::open({.directory = place, .sealed = true});
  if (!records) {
    return std::unexpected(records.error());
  }
  auto soft =
      SoftTable::open_sealed(**records, {.store = place, .machine_boot = machine_boot_id()});
  return std::unique_ptr<SealedStore>(new SealedStore(std::move(*records), std::move(soft)));
}

Result<std::optional<std::string>> SealedStore::meta(std::string_view name) {
  auto records = records_->begin_read();
  return records ? records->get_own(meta_name(name)) : std::unexpected(records.error());
}

Result<void> SealedStore::walk_after(std::string_view after, const Each& each) {
  if (!pages_checked_) {
    if (auto sound = check_pages(records_->data_file(), PageCheck::full); !sound) {
      return sound;
    }
    if (soft_ && !check_pages(soft_->data_file(), PageCheck::full)) {
      soft_.reset();  // Waiters lose their places in the queue, as after a reboot.
    }
    pages_checked_ = true;
  }
  auto records = records_->begin_read();
  if (!records) {
    return std::unexpected(records.error());
  }
  auto soft = soft_ ? soft_->snapshot() : std::nullopt;
  return records->walk_after(after, [&](std::string_view key, std::string_view durable) {
    if (durable == kDamagedText && !LockName::parse(key)) {
      return true;  // The key itself is damaged. Its checksum reports the lock under its real name.
    }
    const auto text = soft ? soft->get(key) : Result<std::optional<std::string>>();
    return each(key, durable, text.value_or(std::nullopt));
  });
}

}  // namespace dexlock
