// The state that a client keeps on its host between runs: a few small files, and marks that show
// whether a holder's processes still exist. The simulator provides its own implementation.
//
// Threads: any. Every call may block on a disk, so the library's event loop makes none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "dexlock/error.hpp"
#include "protocol/record/ids.hpp"

namespace dexlock {

struct WorkPlace;

class HostState {
 public:
  using Path = std::filesystem::path;
  // Receives the current bytes, if the file has all of them, and returns the bytes to write.
  using PartEditor = std::function<std::optional<std::string>(const std::optional<std::string>&)>;
  // A `best_effort` file is not synced, but is written so that it usually survives a crash.
  enum class Lifetime { until_reboot, best_effort, permanent };

  HostState() = default;
  HostState(const HostState&) = delete;
  HostState& operator=(const HostState&) = delete;
  virtual ~HostState() = default;

  // Identifies this boot and its time namespace. Clock readings are valid only within both.
  [[nodiscard]] virtual const std::string& boot_id() const = 0;

  // Returns nothing if the file is missing, unreadable or longer than `bytes_max`.
  [[nodiscard]] virtual std::optional<std::string> read(const Path& file,
                                                        std::size_t bytes_max) = 0;
  // Replaces the whole file atomically, and creates its directory if necessary.
  [[nodiscard]] virtual Result<void> replace(const Path& file, std::string_view text,
                                             Lifetime lifetime) = 0;
  virtual void remove(const Path& file) = 0;
  // Returns nothing if the file does not exist.
  [[nodiscard]] virtual std::optional<std::filesystem::file_time_type> written_at(
      const Path& file) = 0;
  [[nodiscard]] virtual std::vector<Path> list(const Path& directory) = 0;

  // These access a fixed-size slot of a sparse file. A failed write is ignored.
  [[nodiscard]] virtual std::optional<std::string> read_part(const Path& file, std::uint64_t offset,
                                                             std::size_t size) = 0;
  virtual void edit_part(const Path& file, std::uint64_t offset, std::size_t size,
                         const PartEditor& edit) = 0;

  // These are described in holder_marks.hpp.
  virtual void mark_holder(const Path& state_dir, const ClientId& client,
                           const WorkPlace& work) = 0;
  virtual void unmark_holder(const Path& state_dir, const ClientId& client) = 0;
  [[nodiscard]] virtual bool is_holder_dead(const Path& state_dir, const ClientId& client) = 0;
};

// Returns the state on this machine's file system.
[[nodiscard]] HostState& system_host_state();

// A path together with the host state that it belongs to.
class StatePath {
 public:
  StatePath(HostState& host, std::filesystem::path path) : host_(&host), path_(std::move(path)) {}
  // A plain path refers to this machine's file system.
  StatePath(std::filesystem::path path = {})  // NOLINT(google-explicit-constructor)
      : StatePath(system_host_state(), std::move(path)) {}

  [[nodiscard]] HostState& host() const { return *host_; }
  [[nodiscard]] const std::filesystem::path& path() const { return path_; }
  [[nodiscard]] bool empty() const { return path_.empty(); }

  [[nodiscard]] StatePath operator/(std::string_view name) const { return {*host_, path_ / name}; }
  [[nodiscard]] StatePath parent() const { return {*host_, path_.parent_path()}; }
  [[nodiscard]] StatePath with_suffix(std::string_view suffix) const {
    return {*host_, path_.native() + std::string(suffix)};
  }

  [[nodiscard]] bool exists() const { return host_->written_at(path_).has_value(); }
  [[nodiscard]] std::optional<std::string> read(std::size_t bytes_max) const {
    return host_->read(path_, bytes_max);
  }
  // Returns the text without its final newline, or nothing if that newline is missing.
  [[nodiscard]] std::optional<std::string> read_terminated(std::size_t bytes_max) const {
    const auto text = read(bytes_max);
    return text && text->ends_with('\n') ? std::optional(text->substr(0, text->size() - 1))
                                         : std::nullopt;
  }
  // The new content survives a reboot.
  [[nodiscard]] Result<void> replace(std::string_view text) const {
    return host_->replace(path_, text, HostState::Lifetime::permanent);
  }
  void remove() const { host_->remove(path_); }

  friend bool operator==(const StatePath&, const StatePath&) = default;

 private:
  HostState* host_;
  std::filesystem::path path_;
};

}  // namespace dexlock
