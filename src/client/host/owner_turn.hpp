// The file locks that let only one call of an owner use a lock's state at a time.
//
// A call locks a file in `calls` that belongs to this owner and lock alone. Versions up to 0.7.0
// lock one of the 256 files in `turns` instead, so a call also takes a shared lock on that file.
//
// Invariants:  only the process that has locked a file in `calls` removes it. The files in `turns`
//              are never removed.
// Threads:     one at a time.
#pragma once

#include <filesystem>
#include <string>

#include "dexlock/error.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock {

class OwnerTurn {
 public:
  struct Files {
    std::filesystem::path own;
    std::filesystem::path common;
  };

  // All versions must agree on these names.
  [[nodiscard]] static Files files_of(const std::filesystem::path& state_dir,
                                      const std::string& lock_file, const std::string& owner);
  // Fails with store_busy instead of waiting.
  [[nodiscard]] static Result<OwnerTurn> try_take(const Files& files);
  // Removes a file in `calls` unless a call is using it.
  static void remove_if_unused(const std::filesystem::path& own_file);

  OwnerTurn() = default;
  OwnerTurn(OwnerTurn&&) noexcept = default;
  OwnerTurn& operator=(OwnerTurn&& other) noexcept;
  ~OwnerTurn() { end(); }

 private:
  void end();

  std::filesystem::path own_file_;
  UniqueFd own_;
  UniqueFd common_;
};

}  // namespace dexlock
