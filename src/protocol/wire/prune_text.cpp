#include "protocol/wire/prune_text.hpp"

#include <array>

#include "base/fields.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/wire/line_fields.hpp"

namespace dexlock {
namespace {

// These are in the order of PruneStep.
constexpr std::array<std::string_view, std::variant_size_v<PruneStep>> kPruneSteps{
    "floor", "raise", "idle", "remove", "compact", "drop-sealed"};

std::optional<PruneStep> parse_idle_names(const Fields& words) {
  ReadIdleTimes asked;
  for (std::size_t at = 1; at < words.size(); ++at) {
    if (!LockName::parse(words[at]) || at > kPruneBatchMax) {
      return std::nullopt;
    }
    asked.names.emplace_back(words[at]);
  }
  return asked;
}

std::optional<PruneStep> parse_removals(const Fields& words) {
  RemoveRecords asked;
  for (std::size_t at = 1; at < words.size(); at += 2) {
    const auto ballot = at + 1 < words.size() ? parse_ballot(words[at + 1]) : std::nullopt;
    if (!ballot || !LockName::parse(words[at])) {
      return std::nullopt;
    }
    asked.locks.push_back({std::string(words[at]), *ballot});
  }
  return asked;
}

}  // namespace

std::string floor_text(const TokenFloor& floor) {
  std::string text;
  append(text, floor.count, ' ', floor.round);
  return text;
}

std::optional<TokenFloor> parse_floor(std::string_view count, std::string_view round) {
  const auto grants = parse_number(count, kFloorMax.count);
  const auto rounds = parse_number(round, kFloorMax.round);
  if (!grants || !rounds || (*grants > 0 && *rounds == 0)) {
    return std::nullopt;
  }
  return TokenFloor{.count = *grants, .round = *rounds};
}

std::string prune_step_text(const PruneStep& step) {
  std::string text(kPruneSteps[step.index()]);
  if (const auto* raise = std::get_if<RaiseFloor>(&step)) {
    append(text, ' ', floor_text(raise->floor));
  } else if (const auto* idle = std::get_if<ReadIdleTimes>(&step)) {
    for (const std::string& name : idle->names) {
      append(text, ' ', name);
    }
  } else if (const auto* remove = std::get_if<RemoveRecords>(&step)) {
    for (const auto& [name, accepted] : remove->locks) {
      append(text, ' ', name, ' ');
      append_ballot(text, accepted);
    }
  }
  return text;
}

std::optional<PruneStep> parse_prune_step(std::string_view text) {
  const auto words = split_fields(text, ' ', 1 + 2 * kPruneBatchMax);
  if (!words || words->size() == 0) {
    return std::nullopt;
  }
  const std::string_view verb = (*words)[0];
  if (verb == "raise" && words->size() == 3) {
    const auto floor = parse_floor((*words)[1], (*words)[2]);
    return floor ? std::optional<PruneStep>(RaiseFloor{*floor}) : std::nullopt;
  }
  if (verb == "idle") {
    return parse_idle_names(*words);
  }
  if (verb == "remove") {
    return parse_removals(*words);
  }
  for (const PruneStep& step :
       std::array<PruneStep, 3>{ReadFloor{}, CompactStore{}, DropSealed{}}) {
    if (text == kPruneSteps[step.index()]) {
      return step;
    }
  }
  return std::nullopt;
}

std::string prune_reply_text(const PruneReply& reply) {
  std::string text = floor_text(reply.floor);
  char separator = ' ';
  for (const std::uint32_t number : reply.numbers) {
    append(text, separator, number);
    separator = ',';
  }
  return reply.numbers.empty() ? text + " -" : text;
}

std::optional<PruneReply> parse_prune_reply(std::string_view text) {
  const auto words = split_fields(text, ' ', 3);
  const auto floor =
      words && words->size() == 3 ? parse_floor((*words)[0], (*words)[1]) : std::nullopt;
  if (!floor) {
    return std::nullopt;
  }
  auto numbers = parse_list((*words)[2], kPruneBatchMax, [](std::string_view part) {
    const auto number = parse_number(part, kIdleSecondsMax);
    return number ? std::optional(static_cast<std::uint32_t>(*number)) : std::nullopt;
  });
  if (!numbers) {
    return std::nullopt;
  }
  return PruneReply{.floor = *floor, .numbers = std::move(*numbers)};
}

}  // namespace dexlock
