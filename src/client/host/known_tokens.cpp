#include "client/host/known_tokens.hpp"

#include <algorithm>
#include <charconv>
#include <limits>

#include "base/digest.hpp"
#include "base/fields.hpp"
#include "base/invariant.hpp"
#include "base/text.hpp"
#include "protocol/paxos/ballot.hpp"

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

// Returns the entry of whichever lock has the slot.
std::optional<KnownToken> parse_place(const std::optional<std::string>& bytes) {
  if (!bytes || !bytes->ends_with('\n')) {
    return std::nullopt;
  }
  std::string_view text = *bytes;
  take_until(text, ' ');
  const std::string_view group = take_until(text, ' ');
  const auto token = parse_number(take_until(text, ' '), std::numeric_limits<std::int64_t>::max());
  const std::string_view mark = take_until(text, ' ');
  if (!token || (mark != kKnown && mark != kForgotten) || !take_until(text, ' ').empty()) {
    return std::nullopt;
  }
  // Even a server that has forgotten the lock accepts a round up to this limit.
  const auto round = parse_number(take_until(text, ' '), kRoundStepMax / 2);
  return KnownToken{std::string(group), {*token}, mark == kForgotten, round.value_or(0)};
}

std::string place_text(std::string_view digest, const KnownToken& known) {
  std::string text;
  text.reserve(kPlaceBytes);
  append(text, digest, ' ', known.group, ' ', known.token.value, ' ',
         known.forgotten ? kForgotten : kKnown, "  ", known.round, " ");
  INVARIANT(text.size() < kPlaceBytes);
  text.resize(kPlaceBytes, ' ');
  text.back() = '\n';
  return text;
}

}  // namespace

std::optional<KnownToken> KnownTokens::find(std::string_view lock) const {
  const std::string digest = digest_of(lock);
  const auto bytes = file_.host().read_part(file_.path(), place_of(digest), kPlaceBytes);
  return bytes && bytes->starts_with(digest) ? parse_place(bytes) : std::nullopt;
}

void KnownTokens::note(std::string_view lock, KnownToken known) const {
  if (known.group.empty()) {
    return;
  }
  const std::string digest = digest_of(lock);
  const auto edit = [&](const std::optional<std::string>& bytes) -> std::optional<std::string> {
    const auto before = parse_place(bytes);
    if (before && before->group == known.group && bytes->starts_with(digest)) {
      const std::uint64_t round = std::max(before->round, known.round);
      known = before->token > known.token ? *before : known;
      known.round = round;
      return known == *before ? std::nullopt : std::optional(place_text(digest, known));
    }
    // A round alone is not worth the token of another lock.
    const bool loses_token = before && before->token.value != 0 && known.token.value == 0;
    return loses_token ? std::nullopt : std::optional(place_text(digest, known));
  };
  file_.host().edit_part(file_.path(), place_of(digest), kPlaceBytes, edit);
}

void KnownTokens::forget_all() const { file_.remove(); }

}  // namespace dexlock
