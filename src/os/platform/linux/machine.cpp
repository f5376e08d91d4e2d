#include "os/platform/machine.hpp"

#include <malloc.h>
#include <sys/auxv.h>
#include <sys/vfs.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <sstream>
#include <system_error>

#include "os/platform/clock.hpp"
#include "os/platform/files.hpp"
#include "os/platform/linux/kernel_formats.hpp"
#include "os/platform/process_reads.hpp"
#include "os/platform/system_queries.hpp"

namespace dexlock {
namespace {

struct Magic {
  std::uint32_t number;
  std::string_view name;
};

// linux/magic.h knows only some of them; the others are in statfs(2) or in the sources of the file
// systems.
constexpr std::array kShared = {
    Magic{0x6969, "NFS"},
    Magic{0x517b, "SMB"},
    Magic{0xff534d42, "CIFS"},
    Magic{0xfe534d42, "SMB2"},
    Magic{0x65735546, "FUSE"},
    Magic{0x01021997, "9p"},
    Magic{0x5346414f, "AFS"},
    Magic{0x6b414653, "AFS"},
    Magic{0x73757245, "Coda"},
    Magic{0x564c, "NCP"},
    Magic{0x00c36400, "Ceph"},
    Magic{0x01161970, "GFS2"},
    Magic{0x7461636f, "OCFS2"},
    Magic{0x0bd00bd0, "Lustre"},
    Magic{0x47504653, "GPFS"},
    Magic{0x19830326, "BeeGFS"},
    Magic{0xaad7aaea, "PanFS"},
    Magic{0x61636673, "ACFS"},
    Magic{0xbeefdead, "SNFS"},
    Magic{0x20030528, "OrangeFS"},
    Magic{0x013111a8, "IBRIX"},
    Magic{0xbacbacbc, "VMware shared folders"},
    Magic{0x7c7c6673, "Parallels shared folders"},
    Magic{0x786f4256, "VirtualBox shared folders"},
};

}  // namespace

std::string read_boot_id() {
  return read_process_file("/proc/sys/kernel/random/boot_id", 64).value_or("");
}

std::string read_machine_id() { return read_small("/etc/machine-id", 64).value_or(""); }

std::string namespace_name(const std::string& kind) {
  std::error_code ignored;
  return std::filesystem::read_symlink("/proc/self/ns/" + kind, ignored);
}

std::optional<std::string> read_clock_offsets(const std::filesystem::path& process) {
  constexpr std::string_view kInitialNamespace = "time:[4026531834]";
  std::error_code ignored;
  const std::string space = std::filesystem::read_symlink(process / "ns/time", ignored);
  if (space.empty() || space == kInitialNamespace) {
    return "";
  }
  // The file describes the namespace of this process's future children.
  const auto text = read_process_file(process / "timens_offsets", 256);
  if (!text || text->empty() ||
      space != std::filesystem::read_symlink(process / "ns/time_for_children", ignored)) {
    return std::nullopt;
  }
  std::istringstream fields(*text);
  std::string offsets;
  for (std::string name, whole, fraction; fields >> name >> whole >> fraction;) {
    offsets.append(offsets.empty() ? "" : " ").append(whole).append(" ").append(fraction);
  }
  return offsets.find_first_not_of("0 ") == std::string::npos ? "" : offsets;
}

// Both coarse clocks advance at the same tick, so their difference is exact between two ticks.
std::optional<std::chrono::nanoseconds> read_clock_origin() {
  constexpr int kAttemptsMax = 100;
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    const Nanoseconds uptime = read_clock(CLOCK_MONOTONIC_COARSE);
    const Nanoseconds date = read_clock(CLOCK_REALTIME_COARSE);
    if (read_clock(CLOCK_MONOTONIC_COARSE) == uptime) {
      return date - uptime;
    }
  }
  return std::nullopt;
}

std::optional<std::string_view> network_file_system(std::uint32_t magic) {
  const auto* found = std::ranges::find(kShared, magic, &Magic::number);
  return found == kShared.end() ? std::nullopt : std::optional(found->name);
}

std::expected<std::optional<std::string>, int> network_file_system_at(
    const std::filesystem::path& path) {
  struct statfs facts {};
  if (::statfs(path.c_str(), &facts) != 0) {
    return std::unexpected(errno);
  }
  return std::optional<std::string>(network_file_system(static_cast<std::uint32_t>(facts.f_type)));
}

std::optional<std::string> clock_source() {
  const auto text =
      read_small("/sys/devices/system/clocksource/clocksource0/current_clocksource", 64);
  return text ? std::optional(text->substr(0, text->find('\n'))) : std::nullopt;
}

// If the file has been replaced, the name ends in " (deleted)", but the directory is still right.
std::filesystem::path own_program() {
  std::error_code ignored;
  return std::filesystem::read_symlink("/proc/self/exe", ignored);
}

std::filesystem::path executed_path() {
  const auto address = ::getauxval(AT_EXECFN);
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast,performance-no-int-to-ptr)
  return address != 0 ? reinterpret_cast<const char*>(address) : "";
}

std::string_view event_queue_name() { return "epoll"; }

void share_one_heap() {
#ifdef M_ARENA_MAX  // Only glibc has a heap for each thread.
  ::mallopt(M_ARENA_MAX, 1);
#endif
}

}  // namespace dexlock
