#include "store/soft_table.hpp"

#include <sys/stat.h>

#include <cerrno>

#include "base/try.hpp"
#include "os/platform/machine.hpp"
#include "os/platform/mounts.hpp"
#include "store/sequence.hpp"
#include "store/store_directory.hpp"

namespace dexlock {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kPrefix = "soft.";
constexpr std::string_view kTableName = "soft";  // in the records: "ID MACHINE-BOOT FILE"
constexpr std::string_view kIdName = "id";       // in the table
// The records have "ID MOUNT" under this name. MOUNT is empty if the table is synced. This is a
// separate key because versions up to 0.4.0 replace the table if "soft" has any other text.
constexpr std::string_view kMountName = "mount";
constexpr std::size_t kTableIdBytes = 12;
constexpr std::size_t kMapBytes = std::size_t{4} << 20U;

fs::path directory_of(const fs::path& store, const std::string& id) {
  return store / (std::string(kPrefix) + id);
}

Result<std::unique_ptr<LmdbEnv>> open_env(const fs::path& directory, PageCheck check,
                                          bool is_synced) {
  return LmdbEnv::open({.directory = directory,
                        .sync = is_synced ? LmdbEnv::Sync::each_commit : LmdbEnv::Sync::never,
                        .map_bytes = kMapBytes,
                        .check = check});
}

Result<std::optional<std::string>> table_fact(LmdbEnv& records, std::string_view name) {
  if (auto snapshot = records.snapshot()) {
    return snapshot->get_own(name);
  }
  auto txn = records.begin_write();
  return txn ? txn->get_own(name) : std::unexpected(txn.error());
}

// Returns nothing if an older version has created the table.
Result<std::optional<std::string>> mount_of_table(LmdbEnv& records, const std::string& id) {
  TRY_ASSIGN(const auto text, table_fact(records, kMountName));
  return text && text->starts_with(id + ' ') ? std::optional(text->substr(id.size() + 1))
                                             : std::nullopt;
}

// Only what was made in this boot of the machine, and is the same file still, is opened at all: an
// unsynced environment may be garbage after a power cut. Empty: not this one.
std::string usable_id(const std::string& named, const SoftTable::Place& place) {
  const std::string id = named.substr(0, named.find(' '));
  const auto file = identity_of(directory_of(place.store, id) / "data.mdb");
  return is_store_id(id) && file && named == id + ' ' + place.machine_boot + ' ' + text_of(*file)
             ? id
             : "";
}

}  // namespace

std::unique_ptr<LmdbEnv> SoftTable::open_sealed(LmdbEnv& records, const Place& place) {
  auto txn = records.begin_read();
  const auto named = txn ? txn->get_own(kTableName) : std::unexpected(txn.error());
  const std::string id = named && *named ? usable_id(**named, place) : "";
  auto env = id.empty() ? Result<std::unique_ptr<LmdbEnv>>()
                        : LmdbEnv::open({.directory = directory_of(place.store, id),
                                         .sync = LmdbEnv::Sync::never,
                                         .sealed = true});
  return env ? std::move(*env) : nullptr;
}

// Where it fails, those who wait lose their places.
void SoftTable::move_to(const Place& from, const fs::path& sealed) const {
  std::error_code ignored;
  fs::rename(directory_of(from.store, id_), directory_of(sealed, id_), ignored);
}

std::pair<std::string, std::string> SoftTable::no_table_fact() {
  return {std::string(kTableName), "-"};
}

std::string SoftTable::name(const Place& place) const {
  return id_ + ' ' + place.machine_boot + ' ' + text_of(env_->identity());
}

bool SoftTable::still_there() const {
  const auto now = identity_of(env_->data_file());
  return now && *now == env_->identity() && !env_->lost_writes() && !env_->failed();
}

Result<bool> SoftTable::named_by(LmdbEnv::Txn& txn, const Place& place) const {
  auto named = txn.get_own(kTableName);
  if (!named) {
    return std::unexpected(named.error());
  }
  return *named == name(place);
}

Result<std::shared_ptr<SoftTable>> SoftTable::current(LmdbEnv& records, const Place& place,
                                                      std::shared_ptr<SoftTable> open) {
  const auto named = table_fact(records, kTableName);
  if (!named) {
    return std::unexpected(named.error());
  }
  if (!*named) {
    return make(records, place, place.mount);
  }
  if (open && **named == open->name(place)) {
    return open->still_there() ? Result<std::shared_ptr<SoftTable>>(open)
                               : make(records, place, place.mount);
  }
  const std::string id = usable_id(**named, place);
  if (id.empty()) {
    return make(records, place, place.mount);
  }
  TRY_ASSIGN(const auto mount, mount_of_table(records, id));
  if (!mount) {
    return make(records, place, place.mount);
  }
  const bool is_synced = mount->empty();
  const bool is_starting_server = place.is_server && !open;
  if (*mount != place.mount && (!is_synced || is_starting_server)) {
    // Processes in different mount namespaces would keep replacing each other's tables, so they
    // share a synced one. A server that starts cannot cause such a loop.
    const bool was_remounted = is_global_mount_id(*mount) && is_global_mount_id(place.mount);
    return make(records, place, was_remounted || is_starting_server ? place.mount : "");
  }
  auto env = open_env(directory_of(place.store, id), place.check, is_synced);
  if (!env && env.error().code != Errc::store_damaged) {
    return std::unexpected(env.error());
  }
  if (!env) {
    return make(records, place, place.mount);
  }
  std::shared_ptr<SoftTable> table(new SoftTable(id, std::move(*env), is_synced));
  auto txn = table->env_->begin_write();
  const auto inside = txn ? txn->get_own(kIdName) : std::unexpected(txn.error());
  if (!inside && inside.error().code != Errc::store_damaged) {
    return std::unexpected(inside.error());
  }
  const bool right = inside && *inside == id && table->still_there();
  return right ? Result<std::shared_ptr<SoftTable>>(table) : make(records, place, place.mount);
}

Result<std::shared_ptr<SoftTable>> SoftTable::make(LmdbEnv& records, const Place& place,
                                                   const std::string& mount) {
  const std::string id = random_hex(kTableIdBytes);
  const fs::path directory = directory_of(place.store, id);
  if (::mkdir(directory.c_str(), 0700) != 0) {
    return std::unexpected(
        os_error(directory, "cannot create the directory for heartbeats", errno));
  }
  const auto steps = [&]() -> Result<std::shared_ptr<SoftTable>> {
    auto env = open_env(directory, place.check, mount.empty());
    if (!env) {
      return std::unexpected(env.error());
    }
    std::shared_ptr<SoftTable> table(new SoftTable(id, std::move(*env), mount.empty()));
    auto inside = table->env_->begin_write();
    if (!inside) {
      return std::unexpected(inside.error());
    }
    const auto kept =
        sequence([&] { return inside->put_own(kIdName, id); }, [&] { return inside->commit(); },
                 [&] { return share(place.store, directory / "data.mdb"); },
                 [&] { return share(place.store, directory / "lock.mdb"); },
                 [&] { return share(place.store, directory); });
    if (!kept) {
      return std::unexpected(kept.error());
    }
    auto txn = records.begin_write();
    if (!txn) {
      return std::unexpected(txn.error());
    }
    const auto done = sequence([&] { return txn->put_own(kTableName, table->name(place)); },
                               [&] { return txn->put_own(kMountName, id + ' ' + mount); },
                               [&] { return txn->commit(); });
    return done ? Result<std::shared_ptr<SoftTable>>(table) : std::unexpected(done.error());
  };
  auto table = steps();
  if (table) {
    remove_others(place.store, id);
    StoreDirectory::remove_leftovers(place.store);  // here, since this is seldom: once a boot
  } else {
    std::error_code ignored;
    fs::remove_all(directory, ignored);  // a half-made one is named by no record
  }
  return table;
}

void SoftTable::remove_others(const fs::path& store, const std::string& id) {
  std::error_code error;
  for (fs::directory_iterator at(store, error), end; !error && at != end; at.increment(error)) {
    const std::string name = at->path().filename();
    const bool other = name.starts_with(kPrefix) && name != std::string(kPrefix) + id &&
                       is_store_id(std::string_view(name).substr(kPrefix.size()));
    std::error_code ignored;
    if (other) {
      fs::remove_all(at->path(), ignored);
    }
  }
}

}  // namespace dexlock
