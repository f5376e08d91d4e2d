// A control group (cgroup v2) of its own for a command and all that comes of it: nothing leaves it
// by losing its parent or changing its session, and the kernel ends all of it at once. It is made
// where this process may make one, and goes when it is empty.
//
// Threads: any, after make().
#pragma once

#include <sys/types.h>

#include <atomic>
#include <expected>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "os/start_child.hpp"

namespace dexlock {

class Cgroup {
 public:
  // Below the group that this process is in. Removes what killed ones of this kind left there.
  // Nothing: there is no cgroup v2 here, or this process may not.
  [[nodiscard]] static std::optional<Cgroup> make();
  // One that another process has made. Without `maker` that may be gone, and it too.
  [[nodiscard]] static Cgroup at(std::string path, pid_t maker = 0);
  Cgroup(Cgroup&& other) noexcept;
  Cgroup& operator=(Cgroup&&) = delete;
  Cgroup(const Cgroup&) = delete;
  Cgroup& operator=(const Cgroup&) = delete;
  ~Cgroup();  // what still runs in it goes on, and it stays then

  // As start_child(), in the group.
  [[nodiscard]] std::expected<pid_t, int> start(ChildProgram program) const;
  // SIGKILL to all of it.
  void kill() const;
  [[nodiscard]] std::vector<pid_t> processes() const;
  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  [[nodiscard]] int open_it() const;
  Cgroup(std::string path, pid_t maker)
      : maker_(maker), killed_(maker == 0), path_(std::move(path)) {}

  pid_t maker_;  // 0: some process of which nothing is known
  // Linux (seen in 6.18) kills whatever is born in a group that was killed before, not what enters.
  mutable std::atomic<bool> killed_ = false;
  std::string path_;
};

// Returns the directories of this process's control group and of the groups above it.
[[nodiscard]] std::vector<std::string> enclosing_cgroups();

}  // namespace dexlock
