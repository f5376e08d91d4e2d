#include "cli/guard/token_record.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <optional>
#include <string_view>

#include "base/try.hpp"
#include "cli/guard/token_place.hpp"
#include "cli/text/shown_text.hpp"
#include "os/platform/files.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kFormat = "dex-lock-token 1 ";
constexpr const char* kTokenSuffix = ".dex-lock-token";
constexpr std::size_t kTextMax = 512;
constexpr int kTurnPollMs = 20;

std::unexpected<Error> failure(const std::string& what, const std::string& path) {
  return fail(Errc::io, what + ' ' + path + ": " + std::strerror(errno));
}

struct Highest {
  std::string lock;
  std::uint64_t token = 0;
};

std::string text_of(const Highest& highest) {
  return fmt::format("{}{} {}\n", kFormat, highest.lock, highest.token);
}

std::optional<Highest> parse(std::string_view text) {
  if (!text.starts_with(kFormat)) {
    return std::nullopt;
  }
  const std::string_view rest = text.substr(kFormat.size());
  const std::size_t blank = rest.find(' ');
  if (blank == std::string_view::npos || blank == 0) {
    return std::nullopt;
  }
  Highest highest{.lock = std::string(rest.substr(0, blank))};
  std::from_chars(rest.data() + blank + 1, rest.data() + rest.size(), highest.token);
  return text_of(highest) == text ? std::optional(std::move(highest)) : std::nullopt;
}

std::string stem_of(const std::filesystem::path& resource) {
  return resource.parent_path().string() + "/." + resource.filename().string();
}

// The command raises the token of the new path, so the highest one wins in any order of the hosts.
std::string token_transfer_text(const std::filesystem::path& resource, const std::string& to) {
  const auto highest =
      parse(read_small(stem_of(resource) + kTokenSuffix, kTextMax).value_or(std::string()));
  if (!highest) {
    return "";
  }
  return fmt::format(
      " | first copy this host's token there, and do the same on each host that has guarded it "
      "(status 121 means that a higher token has already been copied): | dex-lock guard --name {} "
      "--token {} {} -- true",
      quoted_word(highest->lock), highest->token, quoted_word(to));
}

Result<void> check_token_place(const std::filesystem::path& resource) {
  const TokenPlace place = token_place_of(resource);
  if (place == TokenPlace::with_data) {
    return {};
  }
  const bool is_directory = place == TokenPlace::outside_mounted_directory;
  const std::string instead =
      is_directory ? resource / "content" : "/var/lib" / resource.filename();
  const std::string text =
      place == TokenPlace::lost_at_reboot
          ? "a reboot would lose the token of this device, which is saved in "
          : "this is a mount point, so other hosts would not see its token, which is saved in ";
  const char* remedy =
      is_directory ? "keep the data in a directory inside the mount, and guard that directory"
                   : "guard a path on a persistent disk that all writers use";
  return fail(Errc::bad_argument,
              fmt::format("{}{} | {}, such as {}{}", text, resource.parent_path().string(), remedy,
                          instead, token_transfer_text(resource, instead)));
}

}  // namespace

Result<TokenRecord> TokenRecord::open(const std::string& path) {
  TRY_ASSIGN(const auto resource, resolve_resource(path));
  TRY(check_token_place(resource));
  const std::string stem = stem_of(resource);
  const std::string turn = stem + ".dex-lock-turn";
  UniqueFd file(::open(turn.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0666));
  if (file.get() < 0) {
    return failure("cannot open", turn);
  }
  return TokenRecord(stem + kTokenSuffix, resource.parent_path(), std::move(file));
}

Result<void> TokenRecord::take_turn(std::chrono::milliseconds wait) {
  const auto until = std::chrono::steady_clock::now() + wait;
  while (::flock(turn_.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK && errno != EINTR) {
      return failure("cannot lock", path_);
    }
    if (std::chrono::steady_clock::now() >= until) {
      return fail(Errc::held_by_other, "another guarded command is still running on this resource");
    }
    ::poll(nullptr, 0, kTurnPollMs);
  }
  return {};
}

Result<void> TokenRecord::raise(const std::string& lock, std::uint64_t token) {
  std::error_code error;
  const bool exists = std::filesystem::exists(path_, error);
  if (error) {
    return fail(Errc::io, "cannot access " + path_ + ": " + error.message());
  }
  if (!exists) {
    return write(text_of({lock, token}));
  }
  const UniqueFd file(::open(path_.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC | O_NOFOLLOW));
  std::string text(kTextMax, '\0');
  const ssize_t got = ::read(file.get(), text.data(), text.size());
  if (file.get() < 0 || (got < 0 && errno != EAGAIN && errno != EISDIR)) {
    return failure("cannot read", path_);
  }
  text.resize(static_cast<std::size_t>(std::max<ssize_t>(got, 0)));
  const auto highest = parse(text);
  if (!highest) {
    return fail(Errc::store_damaged,
                path_ +
                    " is damaged, so stale tokens cannot be detected; make sure that no previous "
                    "holder is still running, then delete the file");
  }
  if (highest->lock != lock) {
    return fail(Errc::bad_argument,
                "the resource is guarded by lock " + highest->lock + ", not by " + lock +
                    "; to use a different lock, stop all jobs that use the old one, then remove " +
                    path_);
  }
  if (token < highest->token) {
    return fail(
        Errc::lease_lost,
        fmt::format("token {} is stale: this resource has already seen token {} for lock {}", token,
                    highest->token, lock));
  }
  return token == highest->token ? Result<void>{} : write(text_of({lock, token}));
}

Result<void> TokenRecord::write(const std::string& text) const {
  const std::string temporary = path_ + ".new";  // whoever has the turn is alone
  const UniqueFd file(
      ::open(temporary.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0666));
  const UniqueFd directory(::open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  const bool written =
      file.get() >= 0 && directory.get() >= 0 &&
      ::write(file.get(), text.data(), text.size()) == static_cast<ssize_t>(text.size()) &&
      sync_file(file.get()) && std::rename(temporary.c_str(), path_.c_str()) == 0 &&
      sync_file(directory.get());
  return written ? Result<void>{} : Result<void>(failure("cannot write", path_));
}

void TokenRecord::pass_on() const { ::fcntl(turn_.get(), F_SETFD, 0); }

}  // namespace dexlock
