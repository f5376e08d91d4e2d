#include "client/backends/ssh/files_store_check.hpp"

#include <signal.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <optional>
#include <string_view>
#include <system_error>
#include <vector>

#include "base/fields.hpp"
#include "base/plural.hpp"
#include "client/backends/ssh/rules/content_checksum.hpp"
#include "os/small_file.hpp"
#include "protocol/wire/durable_text.hpp"

namespace dexlock {
namespace {

namespace fs = std::filesystem;

// The second format has left the first epoch, and the third has been pruned.
constexpr std::array<std::string_view, 3> kFilesFormats{"dex-lock files 1\n", "dex-lock files 2\n",
                                                        "dex-lock files 3\n"};
constexpr std::size_t kContentBytesMax = 64 * 1024;

// Temporary names begin with the number of the process that made them.
std::size_t remove_leftovers(const fs::path& directory) {
  std::size_t removed = 0;
  std::error_code error;
  std::vector<fs::path> dead;
  for (fs::directory_iterator at(directory, error); !error && at != fs::directory_iterator();
       at.increment(error)) {
    const std::string name = at->path().filename().string();
    const auto pid =
        parse_number(std::string_view(name).substr(0, name.find('.')), kSmallNumberMax);
    if (pid && *pid > 0 && ::kill(static_cast<pid_t>(*pid), 0) != 0 && errno == ESRCH) {
      dead.push_back(at->path());
    }
  }
  for (const fs::path& path : dead) {
    removed += fs::remove_all(path, error) > 0 && !error ? 1U : 0U;
  }
  return removed;
}

std::optional<std::string> pointer_of(const fs::path& lock, std::size_t& pointers) {
  std::optional<std::string> pointer;
  pointers = 0;
  std::error_code error;
  for (fs::directory_iterator at(lock, error); !error && at != fs::directory_iterator();
       at.increment(error)) {
    const std::string name = at->path().filename().string();
    if (name.starts_with("p.")) {
      pointer = name.substr(2);
      ++pointers;
    }
  }
  return pointer;
}

// An interrupted prune leaves such a directory. It counts as absent.
bool was_pruned(const fs::path& store, const fs::path& lock) {
  std::error_code error;
  std::size_t pointers = 0;
  if (fs::is_symlink(store / "tmp", error) && !pointer_of(lock, pointers) &&
      !fs::exists(lock.parent_path() / ("m." + lock.filename().string()), error)) {
    return true;
  }
  for (fs::directory_iterator at(lock, error); !error && at != fs::directory_iterator();
       at.increment(error)) {
    if (at->path().filename().string().starts_with("x.")) {
      return true;
    }
  }
  return false;
}

// What is wrong with one lock's directory; nothing if it is sound.
std::optional<std::string> damage(const fs::path& lock) {
  std::size_t pointers = 0;
  const auto pointer = pointer_of(lock, pointers);
  if (pointers != 1) {
    return pointers == 0 ? "is missing its state file" : "has more than one state file";
  }
  const auto parts = split_fields(*pointer, '.', 3);
  if (!parts || parts->size() != 3) {
    return "has a state file with a damaged name";
  }
  const auto content = read_small(lock / ("c." + std::string((*parts)[1])), kContentBytesMax);
  const auto words = content ? split_fields(*content, ' ', 3) : std::optional<Fields>{};
  if (!words || words->size() != 3 || (*words)[2] != "end\n") {
    return "has a missing or incomplete content file";
  }
  const std::string_view value = (*words)[1];
  if (!content_is_intact((*parts)[1], (*words)[0], value)) {
    return "has a content file with a bad checksum";
  }
  if (!parse_durable(value.substr(0, value.find('~')))) {
    return "has a content file that cannot be parsed";
  }
  return std::nullopt;
}

}  // namespace

bool is_files_store(const fs::path& path) {
  const auto format = read_small(path / "format", kFilesFormats[0].size() + 1);
  return format && std::ranges::find(kFilesFormats, *format) != kFilesFormats.end();
}

Result<std::string> check_files_store(const fs::path& path) {
  const std::size_t removed = remove_leftovers(path / "tmp") + remove_leftovers(path / "proposed") +
                              remove_leftovers(path / "floor" / "tmp");
  std::size_t locks = 0;
  std::error_code error;
  for (fs::directory_iterator epoch(path, error); !error && epoch != fs::directory_iterator();
       epoch.increment(error)) {
    const std::string name = epoch->path().filename().string();
    if (name.find(".e") == std::string::npos || name.starts_with("sealed.")) {
      continue;
    }
    std::error_code inner;
    for (fs::directory_iterator lock(epoch->path(), inner);
         !inner && lock != fs::directory_iterator(); lock.increment(inner)) {
      const std::string key = lock->path().filename().string();
      const bool mark = key.starts_with("m.");
      if (!mark && key.contains('.')) {  // what a killed client had loaded a moment too late
        continue;
      }
      const fs::path directory = mark ? epoch->path() / key.substr(2) : lock->path();
      std::error_code ignored;
      if (!fs::is_directory(directory, ignored)) {
        return fail(Errc::store_damaged,
                    directory.string() +
                        " was removed, so this server cannot grant the lock that was stored there; "
                        "replace this server with dex-lock reconfigure, and do not restore the "
                        "directory from a backup");
      }
      if (mark || was_pruned(path, directory)) {
        continue;
      }
      ++locks;
      if (const auto wrong = damage(directory)) {
        return fail(Errc::store_damaged,
                    directory.string() + " " + *wrong +
                        ", so this server cannot grant the lock that is stored there; replace "
                        "this server with dex-lock reconfigure");
      }
    }
  }
  if (error) {
    return fail(Errc::io, "cannot read " + path.string() + ": " + error.message());
  }
  return path.string() + ": store of plain files, " + plural(locks, "lock") + ", sound, " +
         plural(removed, "leftover") + " removed";
}

}  // namespace dexlock
