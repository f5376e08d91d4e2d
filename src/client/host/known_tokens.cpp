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

std::string digest_of(std::string_view lock) { return sha256_hex(lock).substr(0, kDigestBytes); }

std::uint64_t place_of(std::string_view digest) {
  std::uint32_t number = 0;
  std::from_chars(digest.data(), digest.data() + 8, number, 16);
  return number % kPlaces * kPlaceBytes;
}

std::optional<KnownToken> parse_place(const std::optional<std::string>& bytes,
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
  if (mark != kKnown && mark != kForgotten) {
    return std::nullopt;
  }
  return KnownToken{std::string((*parts)[1]), FencingToken{*token}, mark == kForgotten};
}

std::string place_text(std::string_view digest, const KnownToken& known) {
  std::string text;
  append(text, digest, ' ', known.group, ' ', known.token.value, ' ',
         known.forgotten ? kForgotten : kKnown);
  INVARIANT(text.size() + 3 <= kPlaceBytes);
  text.resize(kPlaceBytes - 1, ' ');
  return text + '\n';
}

}  // namespace

std::optional<KnownToken> KnownTokens::find(std::string_view lock) const {
  const std::string digest = digest_of(lock);
  return parse_place(file_.host().read_part(file_.path(), place_of(digest), kPlaceBytes), digest);
}

void KnownTokens::note(std::string_view lock, KnownToken known) const {
  if (known.token == FencingToken{}) {
    return;
  }
  const std::string digest = digest_of(lock);
  const auto edit = [&](const std::optional<std::string>& bytes) -> std::optional<std::string> {
    if (const auto before = parse_place(bytes, digest);
        before && before->group == known.group &&
        (before->token > known.token || *before == known)) {
      return std::nullopt;
    }
    return place_text(digest, known);
  };
  file_.host().edit_part(file_.path(), place_of(digest), kPlaceBytes, edit);
}

void KnownTokens::forget_all() const { file_.remove(); }

}  // namespace dexlock
