#include "protocol/wire/line_fields.hpp"

#include "base/byte_set.hpp"
#include "base/fields.hpp"
#include "base/quoted_text.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/record/record_text.hpp"

namespace dexlock {
namespace {

constexpr ByteSet kBootAlphabet(kIdAlphabet, "-");

}  // namespace

std::optional<std::string_view> LineFields::take(std::string_view name) {
  if (!problem_.empty()) {
    return std::nullopt;
  }
  if (!more_) {
    problem_ = std::string(name) + " is missing";
    return std::nullopt;
  }
  const auto at = rest_.find(' ');
  const std::string_view field = rest_.substr(0, at);
  more_ = at != std::string_view::npos;
  rest_.remove_prefix(more_ ? at + 1 : rest_.size());
  return field;
}

std::string_view LineFields::remainder(std::string_view name) {
  if (!problem_.empty()) {
    return {};
  }
  if (!more_ || rest_.empty()) {
    problem_ = std::string(name) + " is missing";
    return {};
  }
  more_ = false;
  return std::exchange(rest_, {});
}

bool LineFields::finish() {
  if (problem_.empty() && more_) {
    problem_ = "unexpected text " + quoted_text(rest_) + " at the end of the line";
  }
  return problem_.empty();
}

void LineFields::refuse(std::string_view name, std::string_view text) {
  if (problem_.empty()) {
    problem_ = std::string(name) + ' ' + quoted_text(text) + " is invalid";
  }
}

void LineFields::refuse_too_long(std::string_view name, std::size_t bytes_max) {
  if (problem_.empty()) {
    problem_ = std::string(name) + " is longer than " + std::to_string(bytes_max) + " bytes";
  }
}

bool is_printable(std::string_view text) {
  unsigned char beyond = 0;  // in a form that the compiler takes sixteen bytes at once of
  for (const char c : text) {
    beyond |= static_cast<unsigned char>(c - ' ') > '~' - ' ' ? 1 : 0;
  }
  return beyond == 0;
}

std::optional<std::string> trouble_with_line(std::string_view line) {
  if (line.size() > kLineBytesMax) {
    return "the line is " + std::to_string(line.size()) + " bytes long, but at most " +
           std::to_string(kLineBytesMax) + " are allowed";
  }
  if (!is_printable(line)) {
    return "non-printable or non-ASCII bytes in " + quoted_text(line);
  }
  return std::nullopt;
}

std::optional<std::string> parse_word(std::string_view text) {
  return text.empty() ? std::nullopt : std::optional(std::string(text));
}

std::optional<IdText> parse_id(std::string_view text) {
  return is_id_text(text) ? std::optional<IdText>(text) : std::nullopt;
}

std::optional<std::uint32_t> parse_small(std::string_view text) {
  const auto number = parse_number(text, kSmallNumberMax);
  return number ? std::optional(static_cast<std::uint32_t>(*number)) : std::nullopt;
}

std::optional<std::uint32_t> parse_line_number(std::string_view text) {
  const auto number = parse_small(text);
  return number && *number > 0 ? number : std::nullopt;
}

std::optional<FencingToken> parse_token(std::string_view text) {
  const auto number = parse_number(text, kTokenMax);
  return number && *number > 0 ? std::optional(FencingToken{*number}) : std::nullopt;
}

std::optional<BootId> parse_boot(std::string_view text) {
  if (text.empty() || text.size() > kBootIdBytesMax || text.front() == '-' ||
      !kBootAlphabet.has_all(text)) {
    return std::nullopt;
  }
  return BootId{text};
}

std::string members_text(const std::vector<std::string>& members) {
  std::string out;
  for (const std::string& member : members) {
    out += (out.empty() ? "" : ",") + member;
  }
  return out;
}

std::optional<std::vector<std::string>> parse_members(std::string_view text) {
  const auto parts = split_fields(text, ',', kServersMax);
  if (!parts) {
    return std::nullopt;
  }
  std::vector<std::string> members;
  for (const std::string_view part : *parts) {
    auto member = parse_id(part);
    if (!member || (!members.empty() && members.back() >= *member)) {
      return std::nullopt;
    }
    members.push_back(std::move(*member));
  }
  return members;
}

}  // namespace dexlock
