#include "cli/run/deadline_file.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <string_view>

namespace dexlock {
namespace {

// The same number twice: who reads in the middle of a change finds two.
constexpr int kDeadlineDigits = 20;
constexpr std::size_t kLine = kDeadlineDigits + 1;
constexpr int kReadsMax = 100;

std::unexpected<Error> no_deadline() { return fail(Errc::io, "the lock is no longer held"); }

}  // namespace

Result<DeadlineFile> DeadlineFile::create() {
  auto file = ProcessFile::create("dex-lock-deadline");
  if (!file) {
    return fail(Errc::io, std::string("cannot create the deadline file: ") + std::strerror(errno));
  }
  DeadlineFile made(std::move(*file));
  made.set(std::chrono::nanoseconds(0));
  return made;
}

void DeadlineFile::set(std::chrono::nanoseconds deadline) const {
  const std::string line = fmt::format("{:0{}}\n", deadline.count(), kDeadlineDigits);
  for (const off_t at : {off_t{0}, static_cast<off_t>(kLine)}) {
    static_cast<void>(::pwrite(file_.fd(), line.data(), line.size(), at));
  }
}

Result<std::chrono::nanoseconds> read_deadline(const std::string& path) {
  const auto lead = ProcessFile::clock_lead(path);
  const UniqueFd file = ProcessFile::open(path);
  if (file.get() < 0 && errno == EACCES) {
    return fail(Errc::not_permitted,
                "cannot read the remaining time because dex-lock run was started by another user; "
                "run both commands as the same user");
  }
  for (int i = 0; file.get() >= 0 && i < kReadsMax; ++i) {
    std::array<char, 2 * kLine + 1> text{};
    if (::pread(file.get(), text.data(), text.size(), 0) != 2 * kLine) {
      return no_deadline();
    }
    const std::string_view first(text.data(), kLine);
    const std::string_view second(text.data() + kLine, kLine);
    std::int64_t deadline = 0;
    const auto [end, error] =
        std::from_chars(first.data(), first.data() + kDeadlineDigits, deadline);
    if (error != std::errc() || end != first.data() + kDeadlineDigits || first.back() != '\n') {
      return no_deadline();
    }
    if (!lead) {
      return fail(Errc::not_permitted,
                  "cannot read the remaining time because dex-lock run is in another time "
                  "namespace with unknown offsets; run both commands in the same namespace");
    }
    if (first == second) {
      return std::chrono::nanoseconds(deadline) - *lead;
    }
  }
  return no_deadline();
}

}  // namespace dexlock
