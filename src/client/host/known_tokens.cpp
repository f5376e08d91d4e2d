#include "client/host/known_tokens.hpp"

#include <charconv>
#include <limits>

#include "base/digest.hpp"
#include "base/fields.hpp"
#include "base/invariant.hpp"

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

std::uint64_t place_of(std::string_view digest) {
  std::uint32_t number = 0;
  std::from_chars(digest.data(), digest.data() + 8, number, 16);
  return number % kPlaces * kPlaceBytes;
}

std::optional<TokenPlace> parse_place(const std::optional<std::string>& bytes,
                                      std::string_view digest) {
  if (!bytes || !bytes->ends_with('\n')) {
    return std::nullopt;
  }
  const std::string_view text = *bytes;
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

std::optional<TokenPlace> read_place(const StatePath& file, std::string_view digest) {
  return parse_place(file.host().read_part(file.path(), place_of(digest), kPlaceBytes), digest);
}

std::string place_text(std::string_view digest, const KnownToken& known, std::string_view mark) {
  std::string text;
  append(text, digest, ' ', known.group, ' ', known.token.value, ' ', mark);
  INVARIANT(text.size() + 3 <= kPlaceBytes);
  text.resize(kPlaceBytes - 1, ' ');
  return text + '\n';
}

}  // namespace

std::optional<KnownToken> KnownTokens::find(std::string_view lock) const {
  const auto place = read_place(file_, digest_of(lock));
  return place && !place->moved ? std::optional(place->known) : std::nullopt;
}

void KnownTokens::note(std::string_view lock, KnownToken known) const {
  if (known.token == FencingToken{}) {
    return;
  }
  const std::string digest = digest_of(lock);
  const auto edit = [&](const std::optional<std::string>& bytes) -> std::optional<std::string> {
    if (const auto before = parse_place(bytes, digest);
        before && before->known.group == known.group &&
        (before->known.token > known.token || before->known == known)) {
      return std::nullopt;
    }
    return place_text(digest, known, known.forgotten ? kForgotten : kKnown);
  };
  file_.host().edit_part(file_.path(), place_of(digest), kPlaceBytes, edit);
}

void KnownTokens::note_moved(std::string_view lock, const std::string& group) const {
  const std::string digest = digest_of(lock);
  const auto edit = [&](const std::optional<std::string>& bytes) {
    const auto before = parse_place(bytes, digest);
    return place_text(digest,
                      {.group = group, .token = before ? before->known.token : FencingToken{}},
                      kMovedAway);
  };
  file_.host().edit_part(file_.path(), place_of(digest), kPlaceBytes, edit);
}

bool KnownTokens::has_moved(std::string_view lock) const {
  const auto place = read_place(file_, digest_of(lock));
  return place && place->moved;
}

void KnownTokens::forget_all() const { file_.remove(); }

}  // namespace dexlock
