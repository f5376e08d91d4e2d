#include "client/host/known_tokens.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>
#include <system_error>

#include "lock/fields.hpp"
#include "lock/invariant.hpp"
#include "store/digest.hpp"
#include "system/unique_fd.hpp"

namespace dexlock {
namespace {

// A whole part of any sector, so that none is written half.
constexpr std::size_t kPlaceBytes = 128;
constexpr std::uint32_t kPlaces = 65'536;
constexpr std::size_t kDigestBytes = 24;
constexpr std::string_view kKnown = "known";
constexpr std::string_view kForgotten = "forgotten";
constexpr std::string_view kMovedAway = "moved";

struct TokenPlace {
  KnownToken known;
  bool moved = false;
};

std::string digest_of(std::string_view lock) { return sha256_hex(lock).substr(0, kDigestBytes); }

off_t place_of(std::string_view digest) {
  std::uint32_t number = 0;
  std::from_chars(digest.data(), digest.data() + 8, number, 16);
  return static_cast<off_t>(number % kPlaces * kPlaceBytes);
}

UniqueFd open_places(const std::filesystem::path& file, int flags) {
  UniqueFd fd(::open(file.c_str(), flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, S_IRUSR | S_IWUSR));
  struct stat facts {};
  const bool regular = ::fstat(fd.get(), &facts) == 0 && S_ISREG(facts.st_mode);
  return regular ? std::move(fd) : UniqueFd();
}

std::optional<TokenPlace> read_place(const UniqueFd& fd, std::string_view digest) {
  std::array<char, kPlaceBytes> bytes{};
  const ssize_t got = ::pread(fd.get(), bytes.data(), bytes.size(), place_of(digest));
  const std::string_view text(bytes.data(), bytes.size());
  if (got != static_cast<ssize_t>(text.size()) || !text.ends_with('\n')) {
    return std::nullopt;
  }
  const auto parts = split_fields(text.substr(0, text.find("  ")), ' ', 4);
  const auto token = parts && parts->size() == 4
                         ? parse_number((*parts)[2], std::numeric_limits<std::int64_t>::max())
                         : std::nullopt;
  if (!token || (*parts)[0] != digest) {
    return std::nullopt;
  }
  const std::string_view mark = (*parts)[3];
  if (mark != kKnown && mark != kForgotten && mark != kMovedAway) {
    return std::nullopt;
  }
  return TokenPlace{{std::string((*parts)[1]), FencingToken{*token}, mark == kForgotten},
                    mark == kMovedAway};
}

UniqueFd open_places_to_write(const std::filesystem::path& file) {
  UniqueFd fd = open_places(file, O_RDWR);
  if (fd.get() < 0) {
    std::error_code ignored;
    std::filesystem::create_directories(file.parent_path(), ignored);
    fd = open_places(file, O_RDWR | O_CREAT);
  }
  return fd;
}

void write_place(const UniqueFd& fd, std::string_view digest, const KnownToken& known,
                 std::string_view mark) {
  std::string text;
  append(text, digest, ' ', known.group, ' ', known.token.value, ' ', mark);
  INVARIANT(text.size() + 3 <= kPlaceBytes);
  text.resize(kPlaceBytes - 1, ' ');
  text += '\n';
  // Where it fails, a check is missing.
  static_cast<void>(::pwrite(fd.get(), text.data(), text.size(), place_of(digest)) < 0);
}

}  // namespace

std::optional<KnownToken> KnownTokens::find(std::string_view lock) const {
  const auto place = read_place(open_places(file_, O_RDONLY), digest_of(lock));
  return place && !place->moved ? std::optional(place->known) : std::nullopt;
}

void KnownTokens::note(std::string_view lock, KnownToken known) const {
  if (known.token == FencingToken{}) {
    return;
  }
  const UniqueFd fd = open_places_to_write(file_);
  const std::string digest = digest_of(lock);
  if (const auto before = read_place(fd, digest);
      before && before->known.group == known.group &&
      (before->known.token > known.token || before->known == known)) {
    return;
  }
  write_place(fd, digest, known, known.forgotten ? kForgotten : kKnown);
}

void KnownTokens::note_moved(std::string_view lock, const std::string& group) const {
  const UniqueFd fd = open_places_to_write(file_);
  const std::string digest = digest_of(lock);
  const auto before = read_place(fd, digest);
  write_place(fd, digest, {.group = group, .token = before ? before->known.token : FencingToken{}},
              kMovedAway);
}

bool KnownTokens::has_moved(std::string_view lock) const {
  const auto place = read_place(open_places(file_, O_RDONLY), digest_of(lock));
  return place && place->moved;
}

void KnownTokens::forget_all() const {
  std::error_code ignored;
  std::filesystem::remove(file_, ignored);
}

}  // namespace dexlock
