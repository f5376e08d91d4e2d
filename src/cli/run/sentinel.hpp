// A small process between `run` and its command: the parent of the command and of all that loses
// its parent below it, so that nothing of the command can be lost sight
// of. So it is with hooks that work under the lock, before the command. When `run` is gone without
// a word, killed by whatever signal, it kills all that is below it.
//
// Except on Linux, orphans may get another parent, so it also marks the command's environment.
//
// Invariants:  it starts one program at a time, and nothing before it is told to;
//              what has been left to it is let go only by `run`'s own word.
// Threads:     begin() must be called before this process has a second thread. The rest: one.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "dexlock/error.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/unique_fd.hpp"
#include "os/process/cgroup.hpp"

namespace dexlock {

class Sentinel {
 public:
  // What it tells of the command.
  struct News {
    enum class Kind { started, not_run, stopped, ended };
    Kind kind{};
    pid_t pid = 0;  // of the command
    int value =
        0;  // not_run: an errno, ETIME: too late; stopped: a signal; ended: as waitpid tells it
    // If the command was overdue, this is the time at which its last process was gone.
    Instant at{};
    bool overdue = false;  // ended: the deadline had passed, and all that was left was killed
    bool left_processes = false;  // The sentinel still had children when the command ended.
  };

  // What it is to start, with `settings`, NAME=VALUE, on top of this process's environment.
  struct Program {
    std::size_t words = 0;  // its name and arguments: so many of the last that begin() was given,
    std::string line;       // or none, and this for /bin/sh
    std::vector<std::string> settings;
    const Cgroup* group = nullptr;  // where it is put; made by this process
  };

  // To be called early: each page of memory that was written before is copied when it is written
  // again. io: it could not be made, or it could not stop a command on this system.
  [[nodiscard]] static Result<Sentinel> begin(std::span<const std::string> words);
  Sentinel(Sentinel&&) = default;
  Sentinel& operator=(Sentinel&&) = delete;
  Sentinel(const Sentinel&) = delete;
  Sentinel& operator=(const Sentinel&) = delete;
  ~Sentinel() { end(); }

  // Starts it, unless its deadline is over, in a process group of its own; `foreground`: with the
  // terminal. From then on it is the command. `deadline`: as set_deadline().
  void start(const Program& program, bool foreground, Instant deadline);
  // The sentinel kills all processes when either clock reaches the latest deadline.
  void set_deadline(Instant deadline);
  // The next news, if there are any; waits for them so long. Its own end is told as that of the
  // command by SIGKILL, each time.
  [[nodiscard]] std::optional<News> next(std::chrono::milliseconds wait);
  [[nodiscard]] bool alive() const { return alive_; }  // by the latest news
  // Readable when there are news.
  [[nodiscard]] int fd() const { return socket_.get(); }

  // What runs below it goes on without it. It may take its time to end.
  void let_go();

  // Returns when it has ended, and all that is below it has been killed, unless it was let go.
  void end();

  // If somebody has stopped it.
  void go_on() const;

  // For one that does not answer: it is stopped, perhaps.
  void kill();

  [[nodiscard]] pid_t pid() const { return pid_; }
  // Returns the setting that marks the programs that it starts. It is empty if no mark is needed.
  [[nodiscard]] const std::string& mark() const { return mark_; }

 private:
  Sentinel(pid_t pid, UniqueFd socket, std::string mark)
      : pid_(pid), socket_(std::move(socket)), mark_(std::move(mark)) {}

  void wait_for_end() const;
  [[nodiscard]] bool ends_within(std::chrono::milliseconds limit) const;

  pid_t pid_;
  UniqueFd socket_;
  std::string mark_;
  Instant deadline_{};
  int refused_ = 0;  // an errno: it could not be told to start
  bool alive_ = true;
  bool let_go_ = false;
};

}  // namespace dexlock
