#include "store/machine_facts.hpp"

#include <sys/statvfs.h>

#include <cerrno>

#include "os/platform/clock.hpp"

namespace dexlock {

ServerFacts facts_at(std::filesystem::path path) {
  ServerFacts facts;
  facts.uptime = boot_time();
  struct statvfs space {};
  int error = ::statvfs(path.c_str(), &space);
  while (error != 0 && errno == ENOENT && path.has_relative_path()) {
    path = path.parent_path();
    error = ::statvfs(path.c_str(), &space);
  }
  if (error == 0) {
    facts.free_bytes = std::uint64_t{space.f_bavail} * space.f_frsize;
    facts.bytes = std::uint64_t{space.f_blocks} * space.f_frsize;
    if (space.f_files > 0) {  // some file systems have no such limit
      facts.free_inodes = space.f_favail;
      facts.inodes = space.f_files;
    }
  }
  return facts;
}

}  // namespace dexlock
