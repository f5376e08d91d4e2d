// How an embedded store replaces its records as a whole, by sealing or compacting them.

#include <chrono>
#include <system_error>
#include <utility>

#include "base/try.hpp"
#include "store/embedded_store.hpp"
#include "store/sealed_store.hpp"

namespace dexlock {

namespace {

// Compacting discards the heartbeats and the queues, so it has to gain at least this much.
constexpr std::size_t kCompactionGainBytes = std::size_t{256} << 10U;
// All requests wait while the records are copied, which takes a fraction of a second at this size.
constexpr std::size_t kCompactedBytesMax = std::size_t{32} << 20U;

}  // namespace

Result<bool> EmbeddedStore::replace_with(const Replacer& replacer) {
  TRY_ASSIGN(auto writing, begin());
  TRY_ASSIGN(const auto checkpoint, checkpoint_of(writing.records));
  TRY_ASSIGN(const auto successor, replacer(writing.records));
  if (!successor) {
    return false;
  }
  StoreDirectory::Facts facts{{successor->name, successor->text}, replacements_fact()};
  if (checkpoint) {
    facts.push_back(checkpoint_fact(*checkpoint + 1));
  }
  const auto away = successor->seals ? directory_.sealed() : directory_.dropped();
  TRY(directory_.replace_records(std::move(facts), away));
  writing.table->move_to(place(), away);
  return true;
}

Result<std::unique_ptr<SealedStorage>> EmbeddedStore::open_sealed() const {
  return SealedStore::open(path());
}

// The time stamp is the modification time of the records' directory, which commits do not change.
void EmbeddedStore::touch() {
  std::error_code ignored;
  std::filesystem::last_write_time(directory_.records(),
                                   std::filesystem::file_time_type::clock::now(), ignored);
}

bool EmbeddedStore::was_touched_within(std::chrono::milliseconds span) const {
  std::error_code error;
  const auto touched = std::filesystem::last_write_time(directory_.records(), error);
  return !error && std::chrono::abs(std::filesystem::file_time_type::clock::now() - touched) < span;
}

bool EmbeddedStore::is_worth_compacting() {
  const auto writing = begin();
  if (!writing || !directory_.is_pruned()) {
    return false;
  }
  const LmdbEnv::Space space = records_->space();
  return space.live <= kCompactedBytesMax && space.taken >= 2 * space.live + kCompactionGainBytes;
}

// The new records name no volatile table, so the next process creates one, as after a reboot.
Result<void> EmbeddedStore::compact() {
  TRY_ASSIGN(auto writing, begin());
  TRY_ASSIGN(const auto checkpoint, checkpoint_of(writing.records));
  StoreDirectory::Facts facts{SoftTable::no_table_fact(), replacements_fact()};
  if (checkpoint) {
    facts.push_back(checkpoint_fact(*checkpoint + 1));
  }
  TRY(directory_.replace_records(std::move(facts), directory_.dropped(), &writing.records));
  directory_.remove_dropped();
  return {};
}

Result<void> EmbeddedStore::remove_sealed() {
  TRY_ASSIGN(const auto writing, begin());
  return directory_.remove_sealed();
}

Result<void> EmbeddedStore::remove_dropped() {
  TRY_ASSIGN(const auto writing, begin());
  directory_.remove_dropped();
  return {};
}

}  // namespace dexlock
