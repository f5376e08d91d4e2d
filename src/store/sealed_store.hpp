// What a store had when its records were sealed (EmbeddedStore::seal), in PATH/sealed: nobody
// writes it any more, so it is read without any lock, by any number of processes.
//
//   PATH/sealed/data.mdb      the records, with what the store noted of itself then
//   PATH/sealed/soft.<id>/    the volatile table, if the machine has not been started anew since
//
// Threads: one at a time.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "dexlock/error.hpp"
#include "store/lmdb_env.hpp"

namespace dexlock {

class SealedStore {
 public:
  // Null where nothing was sealed.
  static Result<std::unique_ptr<SealedStore>> open(const std::filesystem::path& store);

  // As EmbeddedStore::meta().
  Result<std::optional<std::string>> meta(std::string_view name);
  // Calls `each` with what is behind the key `after`, in order, as long as it returns true.
  // A damaged or missing record has the text kDamagedText.
  using Each = std::function<bool(std::string_view key, std::string_view durable,
                                  const std::optional<std::string>& soft)>;
  Result<void> walk_after(std::string_view after, const Each& each);

 private:
  SealedStore(std::unique_ptr<LmdbEnv> records, std::unique_ptr<LmdbEnv> soft)
      : records_(std::move(records)), soft_(std::move(soft)) {}

  std::unique_ptr<LmdbEnv> records_;
  std::unique_ptr<LmdbEnv> soft_;  // if there is one
  bool pages_checked_ = false;
};

}  // namespace dexlock
