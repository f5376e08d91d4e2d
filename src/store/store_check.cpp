#include "store/store_check.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>

#include "os/platform/descriptors.hpp"
#include "os/platform/processes.hpp"
#include "store/unusable_store.hpp"

namespace dexlock {
namespace {

constexpr char kAllRead = 'k';
constexpr char kBadChecksum = 'c';

// Touches every byte, in the child. Whatever goes wrong ends it without the word that all is read.
[[noreturn]] void read_all(LmdbEnv::Txn& txn, int answer) {
  set_killed_with_parent(true);
  const struct rlimit no_core {};
  ::setrlimit(RLIMIT_CORE, &no_core);
  const int null = ::open("/dev/null", O_WRONLY | O_CLOEXEC);
  ::dup2(null, STDERR_FILENO);  // LMDB prints before it aborts; our error says it better
  for (const int signal : {SIGBUS, SIGSEGV, SIGABRT}) {
    ::signal(signal, SIG_DFL);
  }
  bool intact = true;
  const auto done =
      txn.walk([&](std::string_view, std::string_view text) { intact &= text != kDamagedText; });
  if (done) {
    [[maybe_unused]] const ssize_t wrote = ::write(answer, intact ? &kAllRead : &kBadChecksum, 1);
  }
  ::_exit(0);
}

enum class Outcome { all_read, bad_checksum, died, too_slow };

Outcome wait_for(pid_t child, int answer) {
  const auto deadline = std::chrono::steady_clock::now() + kCheckTimeMax;
  Outcome outcome = Outcome::too_slow;
  for (;;) {
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(deadline - std::chrono::steady_clock::now());
    if (left.count() <= 0) {
      break;
    }
    struct pollfd ready {
      .fd = answer, .events = POLLIN, .revents = 0
    };
    if (::poll(&ready, 1, static_cast<int>(left.count())) <= 0) {
      continue;
    }
    char word = 0;
    const ssize_t got = ::read(answer, &word, 1);
    if (got < 0 && errno == EINTR) {
      continue;
    }
    outcome = got != 1           ? Outcome::died
              : word == kAllRead ? Outcome::all_read
                                 : Outcome::bad_checksum;
    break;
  }
  ::kill(child, SIGKILL);
  while (::waitpid(child, nullptr, 0) < 0 && errno == EINTR) {
  }
  return outcome;
}

// The lock ends, if there is a place to read in without it.
Result<LmdbEnv::Txn> begin_reading(LmdbEnv& env, WriteLock::Held& lock) {
  env.drop_dead_readers();
  if (auto txn = env.begin_read()) {
    const WriteLock::Held ended = std::move(lock);
    return txn;
  }
  return env.begin_write();
}

Result<void> check_one(WriteLock& lock, std::chrono::milliseconds wait, LmdbEnv& env) {
  auto held = lock.take(wait);
  if (!held) {
    return std::unexpected(held.error());
  }
  if (auto sound = check_pages(env.data_file(), PageCheck::full); !sound) {
    return sound;
  }
  auto txn = begin_reading(env, *held);
  if (!txn) {
    return std::unexpected(txn.error());
  }
  auto ends = open_pipe();
  if (!ends) {
    return std::unexpected(os_error(env.data_file(), "cannot create a pipe", errno));
  }
  auto& [answer, child_end] = *ends;
  const pid_t child = ::fork();
  if (child == 0) {
    read_all(*txn, child_end.get());
  }
  if (child < 0) {
    return std::unexpected(os_error(env.data_file(), "cannot start a process", errno));
  }
  { const UniqueFd closed = std::move(child_end); }
  switch (wait_for(child, answer.get())) {
    case Outcome::all_read:
      return {};
    case Outcome::bad_checksum:
      return fail(Errc::store_damaged,
                  fmt::format("{} has damaged records, so this server cannot grant some locks; "
                              "run dex-lock doctor to list them, then replace this lock server",
                              env.data_file().native()));
    case Outcome::too_slow:
      return fail(Errc::io, fmt::format("reading {} took more than {} minutes; check the disk",
                                        env.data_file().native(), kCheckTimeMax.count()));
    case Outcome::died:
      break;
  }
  return unusable_store(env.data_file().native() + " cannot be read completely");
}

}  // namespace

Result<void> check_readable(WriteLock& lock, std::chrono::milliseconds wait,
                            const std::vector<LmdbEnv*>& envs) {
  for (LmdbEnv* env : envs) {
    if (auto done = check_one(lock, wait, *env); !done) {
      return done;
    }
  }
  return {};
}

}  // namespace dexlock
