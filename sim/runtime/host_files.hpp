// The saved state of one simulated host, kept in memory.
//
// Invariants:  a process that has been killed changes nothing.
// Threads:     none.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/instant.hpp"
#include "client/host/host_state.hpp"

namespace dexlock::sim {

class Process;
class Simulation;

// No real directory can have this path, so an access that bypasses HostState fails.
inline constexpr const char* kStateDirectory = "/dev/null/state";

class HostFiles final : public HostState {
 public:
  explicit HostFiles(Simulation& sim) : sim_(sim) {}

  const std::string& boot_id() const override { return boot_id_; }
  std::optional<std::string> read(const Path& file, std::size_t bytes_max) override;
  Result<void> replace(const Path& file, std::string_view text, Lifetime lifetime) override;
  void remove(const Path& file) override;
  std::optional<std::filesystem::file_time_type> written_at(const Path& file) override;
  std::vector<Path> list(const Path& directory) override;
  std::optional<std::string> read_part(const Path& file, std::uint64_t offset,
                                       std::size_t size) override;
  void edit_part(const Path& file, std::uint64_t offset, std::size_t size,
                 const PartEditor& edit) override;
  void mark_holder(const Path& state_dir, const ClientId& client, const WorkPlace& work) override;
  void unmark_holder(const Path& state_dir, const ClientId& client) override;
  bool is_holder_dead(const Path& state_dir, const ClientId& client) override;

  // Files that were not synced survive a reboot whole, in part or not at all.
  void reboot();
  void clear();
  // These two affect the files below one subdirectory of the state directory.
  void lose(std::string_view subdirectory);
  void tear(std::string_view subdirectory);

  // The process whose code is running. It may be killed before or after each write.
  Process* writer = nullptr;
  bool is_full = false;
  // For each WorkPlace::process, this returns true once the holder and its work have ended.
  std::map<int, std::function<bool()>> has_ended;

 private:
  struct File {
    std::string text;
    bool is_synced = false;
    Nanoseconds written{};
  };

  [[nodiscard]] bool may_write();

  Simulation& sim_;
  std::string boot_id_ = "boot0";
  std::map<std::string, File> files_;
  std::map<std::pair<std::string, std::uint64_t>, std::string> parts_;
  std::map<ClientId, int> marks_;
};

}  // namespace dexlock::sim
