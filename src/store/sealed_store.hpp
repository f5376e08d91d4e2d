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
#include "store/sealed_storage.hpp"

namespace dexlock {

class SealedStore final : public SealedStorage {
 public:
  // Null where nothing was sealed.
  static Result<std::unique_ptr<SealedStore>> open(const std::filesystem::path& store);

  Result<std::optional<std::string>> meta(std::string_view name) override;
  Result<void> walk_after(std::string_view after, const Each& each) override;

 private:
  SealedStore(std::unique_ptr<LmdbEnv> records, std::unique_ptr<LmdbEnv> soft)
      : records_(std::move(records)), soft_(std::move(soft)) {}

  std::unique_ptr<LmdbEnv> records_;
  std::unique_ptr<LmdbEnv> soft_;  // if there is one
  bool pages_checked_ = false;
};

}  // namespace dexlock
