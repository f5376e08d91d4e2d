#include "client/host/owner_files.hpp"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string_view>
#include <system_error>
#include <vector>

#include "client/host/owner.hpp"
#include "client/host/owner_state.hpp"
#include "client/host/owner_turn.hpp"
#include "client/host/state_file.hpp"
#include "protocol/session/saved.hpp"

namespace dexlock {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kOwnersExaminedMax = 64;
// A named owner never exits as a program does, and each job may use a new name.
constexpr std::chrono::hours kNameKept{1};
// This is longer than the longest lease (2^31 ms).
constexpr std::chrono::hours kOwnerKept{26 * 24};

enum class OwnerUse { needed, idle, expired };

struct OwnerFile {
  fs::path path;
  OwnerUse use = OwnerUse::needed;
  fs::file_time_type written{};
};

std::optional<Saved> saved_in(std::string_view content) {
  const auto begin = content.find('\n');
  return content.ends_with('\n') && begin + 1 < content.size()
             ? parse_saved(content.substr(begin + 1, content.size() - begin - 2))
             : std::nullopt;
}

// A running process seems to have another start time in each time namespace.
bool has_owner_exited(const fs::path& file, ProcessView view) {
  view.stat = [&file, stat = view.stat](pid_t pid) {
    return read_state_file(file) ? stat(pid) : std::nullopt;
  };
  return has_ended(file.filename(), view);
}

OwnerUse use_of_owner_file(const OwnerFile& file, const FileMoment& now, const ProcessView& view) {
  const std::string owner = file.path.filename();
  const auto state = inspect_state_file(file.path);
  if ((state && !state->is_of_this_boot) || has_owner_exited(file.path, view)) {
    return OwnerUse::expired;
  }
  const auto age = now.wall - file.written;
  const auto saved = state ? saved_in(state->content) : std::nullopt;
  // A shell client may have moved to another gateway, and it survives the loss of this file.
  if (owner.starts_with(kGatewayOwner) &&
      age > kNameKept + (saved ? saved->lease : Nanoseconds())) {
    return OwnerUse::expired;
  }
  if (saved && saved->token.value == 0 && !saved->maybe_listed && !saved->place) {
    return owner.starts_with("env-") && age > kNameKept ? OwnerUse::expired : OwnerUse::idle;
  }
  // Both clocks must agree, so that setting the date never costs an owner its lock.
  const Nanoseconds active =
      saved ? std::max(saved->start.boot, saved->place.value_or(SavedPlace{}).refused.boot)
            : Nanoseconds{};
  return age > kOwnerKept && now.boot - active > kOwnerKept ? OwnerUse::expired : OwnerUse::needed;
}

OwnerFile examine_owner_file(const fs::path& path, const FileMoment& now, const ProcessView& view) {
  std::error_code error;
  OwnerFile file{.path = path, .written = fs::last_write_time(path, error)};
  file.use = error ? OwnerUse::needed : use_of_owner_file(file, now, view);
  return file;
}

Result<OwnerTurn> try_turn_of(const fs::path& owner_file) {
  const fs::path directory = owner_file.parent_path();
  return OwnerTurn::try_take(OwnerTurn::files_of(directory.parent_path().parent_path(),
                                                 directory.filename(), owner_file.filename()));
}

// A given name may have the same suffix.
bool is_jobs_file(const fs::path& file) {
  return file.filename().native().starts_with("pid-") && file.extension() == kJobsFileSuffix;
}

void remove_jobs_without_owner(const fs::path& jobs_file) {
  const StatePath owner_file(fs::path(jobs_file).replace_extension());
  if (owner_file.exists()) {
    return;
  }
  if (const auto turn = try_turn_of(owner_file.path()); turn && !owner_file.exists()) {
    StatePath(jobs_file).remove();
  }
}

bool remove_owner_file(const OwnerFile& file, const FileMoment& now, const ProcessView& view) {
  const auto turn = try_turn_of(file.path);
  if (!turn) {
    return false;
  }
  std::error_code ignored;
  const OwnerFile again = examine_owner_file(file.path, now, view);
  return again.use == file.use && again.written == file.written && fs::remove(file.path, ignored);
}

}  // namespace

int remove_expired_owners(const fs::path& directory, const FileMoment& now, const ProcessView& view,
                          const KeepsIdleOwner& keeps_idle) {
  std::vector<OwnerFile> files;
  std::vector<fs::path> jobs_files;
  std::error_code error;
  fs::directory_iterator at(directory, error);
  for (; !error && at != fs::directory_iterator() && files.size() < kOwnersExaminedMax;
       at.increment(error)) {
    if (is_jobs_file(at->path())) {
      jobs_files.push_back(at->path());
    } else {
      files.push_back(examine_owner_file(at->path(), now, view));
    }
  }
  // A program without a file can be mistaken for its parent (owner.hpp). Its file therefore stays
  // while another program may hold the lock.
  const bool may_be_held = at != fs::directory_iterator() ||
                           std::ranges::count(files, OwnerUse::needed, &OwnerFile::use) != 0;
  int removed = 0;
  for (const OwnerFile& file : files) {
    const bool is_spare = file.use == OwnerUse::idle &&
                          (!may_be_held || file.path.filename().native().starts_with("env-"));
    if (file.use == OwnerUse::expired || (is_spare && !keeps_idle(file.written))) {
      removed += remove_owner_file(file, now, view) ? 1 : 0;
    }
  }
  std::ranges::for_each(jobs_files, remove_jobs_without_owner);
  return removed;
}

}  // namespace dexlock
