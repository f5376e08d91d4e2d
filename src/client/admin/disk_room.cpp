#include "client/admin/disk_room.hpp"

#include <fmt/format.h>

#include <string>

namespace dexlock {
namespace {

// A lock takes a few kB. Below `scarce` somebody should look, below `none` calls begin to fail.
constexpr std::uint64_t kScarceBytes = 100'000'000;
constexpr std::uint64_t kNoBytes = 4'000'000;
constexpr std::uint64_t kScarceInodes = 1'000;
constexpr std::uint64_t kNoInodes = 10;

}  // namespace

Diagnosis judged_room(std::optional<std::uint64_t> free_bytes,
                      std::optional<std::uint64_t> free_inodes) {
  if (!free_bytes) {
    return {.grade = Grade::warn,
            .check = "disk",
            .text = "free space was not measured, because the system does not report it",
            .remedy = "check it with df on that host"};
  }
  std::string text = fmt::format("{} MB free", *free_bytes / 1'000'000);
  if (free_inodes) {
    text += fmt::format(", {} inodes free", *free_inodes);
  }
  Diagnosis found{.check = "disk", .text = std::move(text)};
  if (*free_bytes < kScarceBytes || free_inodes.value_or(kScarceInodes) < kScarceInodes) {
    found.grade = Grade::warn;
    found.remedy = "free up disk space soon, because a server with a full disk cannot vote";
  }
  if (*free_bytes < kNoBytes || free_inodes.value_or(kNoInodes) < kNoInodes) {
    found.grade = Grade::fail;
    found.remedy = "free up disk space, because a server with a full disk cannot vote";
  }
  return found;
}

}  // namespace dexlock
