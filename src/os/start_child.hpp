// Starts another program as a child of this process, and waits until the child has called exec.
//
// Threads: any.
#pragma once

#include <sys/types.h>

#include <expected>
#include <functional>
#include <span>
#include <string>
#include <vector>

namespace dexlock {

inline constexpr int kNothing = -1;  // /dev/null, as a descriptor

struct ChildProgram {
  std::span<const std::string> words;      // the first is looked up in PATH
  std::vector<std::string> settings = {};  // NAME=VALUE, on top of this process's environment
  std::vector<int> descriptors = {};       // what 0, 1 and so on are there
  // In a session of its own, with default signals and with no descriptors but these. Else it has a
  // process group of its own, and what this process has.
  bool apart = false;
  bool dies_with_us = false;  // This needs Abilities::kills_with_parent.
  // Its program may take long to load, and nobody waits for that: it has a copy of the memory.
  // That it cannot be run is its status then, as a shell has it, and its last words. And if it
  // cannot be in its group, it is run all the same.
  bool unwaited = false;
  int group = -1;               // directory of the control group that it is in; -1: ours
  bool born_in_group = true;    // else it moves there, which takes milliseconds
  std::function<bool()> ready;  // called in it, last of all; false: not to be run, for `errno`
};

// Its pid; or an errno, and there is no child.
[[nodiscard]] std::expected<pid_t, int> start_child(const ChildProgram& program);

}  // namespace dexlock
