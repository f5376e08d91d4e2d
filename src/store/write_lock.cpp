#include "store/write_lock.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <optional>
#include <thread>

#include "os/platform/machine.hpp"
#include "os/platform/process_table.hpp"

namespace dexlock {
namespace {

using Clock = std::chrono::steady_clock;

// The lock is held as long as a sync takes, about a millisecond; sleeping longer would only lose it
// to others.
constexpr std::chrono::microseconds kPauseMin{20};
constexpr std::chrono::microseconds kPauseMax{500};
// How long one that waits may need to see that the write lock is free: its pause, and being woken.
constexpr std::chrono::microseconds kGiveWay{4 * kPauseMax};
constexpr std::chrono::microseconds kGiveWayStep{50};

// Longer than any signature, so that a shorter one leaves no rest of an older one behind.
constexpr std::size_t kSignatureBytes = 80;
// Behind it: when somebody last waited, in nanoseconds of the monotonic clock. It is only a hint.
constexpr std::size_t kWaiterBytes = 20;

std::string own_signature() {
  const auto self = read_own_stat();
  std::string text = fmt::format("{} {} {}", ::getpid(), self ? self->start : 0, pid_namespace());
  text.resize(kSignatureBytes - 1, ' ');
  return text + '\n';
}

// Up to three words of digits; anything else in the file is no signature.
std::array<std::string, 3> words_of(std::string_view text) {
  std::array<std::string, 3> words;
  for (auto& word : words) {
    text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
    const std::size_t length = std::min(text.find_first_not_of("0123456789"), text.size());
    word = text.substr(0, std::min<std::size_t>(length, 20));
    text.remove_prefix(length);
  }
  return words;
}

std::string describe(std::string_view signature) {
  const auto [pid, start, space] = words_of(signature);
  if (pid.empty()) {
    return "an unknown process holds it; run fuser -v on the file to find the process";
  }
  if (space != pid_namespace()) {
    return fmt::format("a process in another container (pid {} there) holds it", pid);
  }
  pid_t number = 0;
  std::from_chars(pid.data(), pid.data() + pid.size(), number);
  auto holder = read_process_stat(number);
  if (!holder || std::to_string(holder->start) != start) {
    return fmt::format(
        "pid {} held it but has exited; run fuser -v on the file to find the process that holds it "
        "now",
        pid);
  }
  std::ranges::replace_if(
      holder->command, [](char c) { return c < 0x21 || c > 0x7e; }, '?');
  if (holder->state == 'T' || holder->state == 't') {
    return fmt::format(
        "pid {} ({}) holds it and is stopped; resume it with kill -CONT {}, or terminate it", pid,
        holder->command, pid);
  }
  return fmt::format("pid {} ({}, state {}) holds it; try again", pid, holder->command,
                     holder->state);
}

std::string read_at(int fd, std::size_t offset, std::size_t bytes) {
  std::string text(bytes, '\0');
  const ssize_t got = ::pread(fd, text.data(), bytes, static_cast<off_t>(offset));
  text.resize(got > 0 ? static_cast<std::size_t>(got) : 0);
  return text;
}

// Not synced and not checked: nothing but texts of errors and fairness depends on it.
void write_at(int fd, std::size_t offset, std::string_view text) {
  [[maybe_unused]] const ssize_t wrote =
      ::pwrite(fd, text.data(), text.size(), static_cast<off_t>(offset));
}

}  // namespace

WriteLock::Held::~Held() {
  if (lock_ != nullptr) {
    lock_->end();
  }
}

WriteLock::WriteLock(std::filesystem::path path, UniqueFd fd, FileIdentity identity)
    : path_(std::move(path)),
      fd_(std::move(fd)),
      identity_(identity),
      signature_(own_signature()) {}

Result<std::unique_ptr<WriteLock>> WriteLock::open(const std::filesystem::path& path) {
  UniqueFd fd(::open(path.c_str(), O_RDWR | O_CLOEXEC));
  if (fd.get() < 0) {
    const int error = errno;
    if (error != ENOENT) {
      return std::unexpected(os_error(
          path,
          error == EACCES ? "cannot open it, so this user cannot take locks" : "cannot open it",
          error));
    }
    return fail(Errc::store_damaged, fmt::format("{} is missing; stop all processes that use this "
                                                 "store, then create it as an empty file",
                                                 path.native()));
  }
  const auto identity = identity_of(fd.get());
  if (!identity) {
    return std::unexpected(os_error(path, "cannot stat it", identity.error()));
  }
  return std::unique_ptr<WriteLock>(new WriteLock(path, std::move(fd), *identity));
}

Result<WriteLock::Held> WriteLock::take(std::chrono::milliseconds wait) {
  const auto deadline = Clock::now() + wait;
  if (!take_among_threads(deadline)) {
    return std::unexpected(busy(wait));
  }
  if (auto taken = take_among_processes(deadline, wait); !taken) {
    end();
    return std::unexpected(taken.error());
  }
  last_taken_ = Clock::now();
  sign();
  return Held(*this);
}

bool WriteLock::take_among_threads(Time deadline) {
  MutexLock lock(mutex_);
  const auto own = threads_.emplace(threads_.end());
  if (ended_.wait_until(lock, deadline,
                        [&]() REQUIRES(mutex_) { return own == threads_.begin(); })) {
    return true;
  }
  threads_.erase(own);
  return false;
}

Result<void> WriteLock::take_among_processes(Time deadline, std::chrono::milliseconds wait) {
  give_way();
  auto pause = kPauseMin;
  for (;;) {
    const int error = try_lock_file(fd_.get());
    if (error == 0) {
      return {};
    }
    if (error != EAGAIN && error != EACCES) {
      return std::unexpected(os_error(path_, "cannot lock it", error));
    }
    const auto now = Clock::now();
    if (now >= deadline) {
      return std::unexpected(busy(wait));
    }
    const auto since_epoch = now.time_since_epoch().count();
    write_at(fd_.get(), kSignatureBytes, fmt::format("{:{}}", since_epoch, kWaiterBytes));
    // The low digits of the clock spread those who wait.
    const auto jitter = std::chrono::microseconds(since_epoch % pause.count());
    const auto left = std::chrono::ceil<std::chrono::microseconds>(deadline - now);
    std::this_thread::sleep_for(std::min(pause / 2 + jitter, left));
    pause = std::min(2 * pause, kPauseMax);
  }
}

bool WriteLock::awaited() const {
  std::array<char, kWaiterBytes> waiter{};
  Clock::rep waited = 0;
  if (::pread(fd_.get(), waiter.data(), waiter.size(), kSignatureBytes) > 0) {
    std::from_chars(std::ranges::find_if(waiter, [](char c) { return c != ' '; }), waiter.end(),
                    waited);
  }
  // What lies ahead was written before the machine started anew.
  return waited > last_taken_.time_since_epoch().count() &&
         waited <= Clock::now().time_since_epoch().count();
}

// Without this a process that writes in a loop would always have the lock: those who wait look only
// now and then.
void WriteLock::give_way() const {
  if (!awaited()) {
    return;
  }
  const auto end = Clock::now() + kGiveWay;
  while (signed_by_us() && Clock::now() < end) {
    std::this_thread::sleep_for(kGiveWayStep);
  }
}

bool WriteLock::signed_by_us() const {
  return read_at(fd_.get(), 0, kSignatureBytes) == signature_;
}

void WriteLock::sign() const {
  if (!signed_by_us()) {
    write_at(fd_.get(), 0, signature_);
  }
}

Error WriteLock::busy(std::chrono::milliseconds wait) const {
  const std::string signature = read_at(fd_.get(), 0, kSignatureBytes);
  return Error{Errc::store_busy, fmt::format("{}: waited {} ms for the write lock: {}",
                                             path_.native(), wait.count(), describe(signature))};
}

void WriteLock::end() {
  unlock_file(fd_.get());  // explicitly: a forked child may still have the file open
  {
    const MutexLock lock(mutex_);
    threads_.pop_front();
  }
  ended_.notify_all();
}

}  // namespace dexlock
