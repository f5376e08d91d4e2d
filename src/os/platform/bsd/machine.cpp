// Facts about a macOS or FreeBSD machine.
#include "os/platform/machine.hpp"

#include <sys/param.h>
// FreeBSD needs the header above first.
#include <sys/mount.h>
#include <unistd.h>

#include <array>
#include <system_error>

#include "base/text.hpp"
#include "os/platform/bsd/sysctl.hpp"
#include "os/platform/process_table.hpp"
#include "os/platform/system_queries.hpp"

#ifdef __APPLE__
#include <mach-o/dyld.h>
#else
#include <sys/auxv.h>
#endif

namespace dexlock {

#ifdef __APPLE__

std::string read_boot_id() { return read_sysctl("kern.bootsessionuuid"); }

std::string read_machine_id() {
  std::array<unsigned char, 16> id{};
  const timespec limit{.tv_sec = 1, .tv_nsec = 0};
  return ::gethostuuid(id.data(), &limit) == 0 ? hex_text(id) : "";
}

std::string namespace_name(const std::string& kind) { return kind == "pid" ? "1" : ""; }

std::optional<std::string> clock_source() { return "mach_continuous_time"; }

std::filesystem::path executed_path() {
  std::array<char, MAXPATHLEN> path{};
  std::uint32_t size = MAXPATHLEN;
  return ::_NSGetExecutablePath(path.data(), &size) == 0 ? path.data() : "";
}

#else

std::string read_boot_id() { return hex_text(read_sysctl("kern.boot_id")); }

std::string read_machine_id() { return read_sysctl("kern.hostuuid"); }

// A jail or one of these settings makes a hidden process look exactly like one that has exited.
std::string namespace_name(const std::string& kind) {
  const auto has = [](const char* name, int value) {
    return value_in<int>(read_sysctl(name)) == value;
  };
  const bool sees_all = has("security.jail.jailed", 0) && has("security.bsd.see_other_uids", 1) &&
                        has("security.bsd.see_other_gids", 1) &&
                        has("security.bsd.see_jail_proc", 1);
  return kind == "pid" && sees_all ? "1" : "";
}

std::optional<std::string> clock_source() {
  const std::string name = read_sysctl("kern.timecounter.hardware").c_str();
  return name.empty() ? std::nullopt : std::optional(name);
}

std::filesystem::path executed_path() {
  std::array<char, MAXPATHLEN> path{};
  return ::elf_aux_info(AT_EXECPATH, path.data(), MAXPATHLEN) == 0 ? path.data() : "";
}

#endif

std::expected<std::optional<std::string>, int> network_file_system_at(
    const std::filesystem::path& path) {
  struct statfs facts {};
  if (::statfs(path.c_str(), &facts) != 0) {
    return std::unexpected(errno);
  }
  const std::string type = facts.f_fstypename;
  const bool is_local = (facts.f_flags & MNT_LOCAL) != 0 && !type.contains("fuse");
  return is_local ? std::nullopt : std::optional(type);
}

std::optional<std::string> read_clock_offsets(const std::filesystem::path&) { return ""; }

std::optional<std::chrono::nanoseconds> read_clock_origin() { return std::nullopt; }

std::filesystem::path own_program() { return executable_of(::getpid()); }

std::string_view event_queue_name() { return "kqueue"; }

void share_one_heap() {}

}  // namespace dexlock
