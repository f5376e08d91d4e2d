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

std::optional<KnownToken> read_place(const UniqueFd& fd, std::string_view digest) {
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
  if (!token || (*parts)[0] != digest || ((*parts)[3] != kKnown && (*parts)[3] != kForgotten)) {
    return std::nullopt;
  }
  return KnownToken{std::string((*parts)[1]), FencingToken{*token}, (*parts)[3] == kForgotten};
}

}  // namespace

std::optional<KnownToken> KnownTokens::find(std::string_view lock) const {
  return read_place(open_places(file_, O_RDONLY), digest_of(lock));
}

void KnownTokens::note(std::string_view lock, KnownToken known) const {
  if (known.token == FencingToken{}) {
    return;
  }
  UniqueFd fd = open_places(file_, O_RDWR);
  if (fd.get() < 0) {
    std::error_code ignored;
    std::filesystem::create_directories(file_.parent_path(), ignored);
    fd = open_places(file_, O_RDWR | O_CREAT);
  }
  const std::string digest = digest_of(lock);
  const auto before = read_place(fd, digest);
  if (before == known || (before && before->group == known.group && before->token > known.token)) {
    return;
  }
  std::string text;
  append(text, digest, ' ', known.group, ' ', known.token.value, ' ',
         known.forgotten ? kForgotten : kKnown);
  INVARIANT(text.size() + 3 <= kPlaceBytes);
  text.resize(kPlaceBytes - 1, ' ');
  text += '\n';
  // Where it fails, a check is missing.
  static_cast<void>(::pwrite(fd.get(), text.data(), text.size(), place_of(digest)) < 0);
}

void KnownTokens::forget_all() const {
  std::error_code ignored;
  std::filesystem::remove(file_, ignored);
}

}  // namespace dexlock
