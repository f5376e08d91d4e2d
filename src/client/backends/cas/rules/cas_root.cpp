#include "client/backends/cas/rules/cas_root.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "base/fields.hpp"
#include "protocol/record/ids.hpp"
#include "protocol/wire/where.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kRootHeader = "dex-lock-root-1";
constexpr std::string_view kExtendedRootHeader = "dex-lock-root-2";
constexpr std::string_view kUpgradedRootHeader = "dex-lock-root-3";
constexpr std::string_view kRootWithSpansHeader = "dex-lock-root-4";
constexpr std::size_t kRootFields = 9;
constexpr std::size_t kExtendedRootFields = 14;
constexpr std::size_t kUpgradedRootFields = 15;
constexpr std::size_t kRootWithSpansFields = 20;
constexpr std::array<std::string_view, 3> kSpanStateWords{"growing", "fixed", "announced"};

std::string_view or_dash(const std::string& text) {
  return text.empty() ? std::string_view("-") : text;
}

CasRoot advanced_without_loss(CasRoot root, std::uint64_t generations) {
  const std::uint64_t steps = std::min(generations, kGenerationMax - root.generation);
  root.generation += steps;
  root.intact += steps;
  return root;
}

bool read_root_extension(const Fields& part, CasRoot& root) {
  const auto epoch = parse_epoch(part[9]);
  const auto intact = parse_number(part[11], root.generation - 1);
  const auto lower = parse_number(part[12], kSmallNumberMax);
  if (!epoch || !intact || !lower || (part[13] != "-" && !is_id_text(part[13]))) {
    return false;
  }
  root.epoch = *epoch;
  root.lossless = part[10] == "lossless";
  root.intact = *intact;
  if (part[13] != "-") {
    root.lowering = {std::chrono::milliseconds(*lower), std::string(part[13])};
  }
  if (part.size() >= kUpgradedRootFields) {
    root.upgrade = part[14];
  }
  return root.upgrade.empty() || is_id_text(root.upgrade);
}

std::optional<SpansInUse> read_spans_in_use(const Fields& part) {
  using std::chrono::milliseconds;
  const auto longest = parse_number(part[15], 2 * kSmallNumberMax);
  const auto state = static_cast<SpansInUse::State>(std::ranges::find(kSpanStateWords, part[16]) -
                                                    kSpanStateWords.begin());
  const auto wanted = parse_number(part[18], 2 * kSmallNumberMax);
  const auto raised_at = parse_number(part[19], INT64_MAX);
  const bool is_announced = state == SpansInUse::State::announced;
  if (!longest || state > SpansInUse::State::announced || !wanted || !raised_at ||
      (is_announced && (!is_id_text(part[17]) || wanted < longest))) {
    return std::nullopt;
  }
  return SpansInUse{milliseconds(*longest), state, std::string(is_announced ? part[17] : ""),
                    milliseconds(*wanted), milliseconds(*raised_at)};
}

}  // namespace

std::string root_text(const CasRoot& root) {
  const bool has_upgrade = !root.upgrade.empty();
  const bool is_extended = has_upgrade || root.epoch != Epoch{1} || root.lossless ||
                           root.intact > 0 || !root.lowering.id.empty();
  std::string text(root.spans    ? kRootWithSpansHeader
                   : has_upgrade ? kUpgradedRootHeader
                   : is_extended ? kExtendedRootHeader
                                 : kRootHeader);
  append(text, ' ', root.incarnation, ' ', or_dash(root.group),
         root.active ? " active " : " forming ", root.generation,
         root.settled ? " settled " : " waiting ", root.lineage.timeline, ' ',
         or_dash(root.lineage.system), ' ', root.longest.count());
  if (is_extended) {
    append(text, ' ', root.epoch.value, root.lossless ? " lossless " : " lossy ", root.intact, ' ',
           root.lowering.to.count(), ' ', or_dash(root.lowering.id));
  }
  if (has_upgrade) {
    append(text, ' ', root.upgrade);
  }
  if (const auto& spans = root.spans) {
    append(text, ' ', spans->longest.count(), ' ',
           kSpanStateWords.at(static_cast<std::size_t>(spans->state)), ' ',
           or_dash(spans->announcement), ' ', spans->wanted.count(), ' ', spans->raised_at.count());
  }
  return text;
}

std::optional<CasRoot> parse_root(std::string_view text) {
  const auto fields = split_fields(text, ' ', kRootWithSpansFields);
  if (!fields || (fields->size() != kRootFields && fields->size() < kExtendedRootFields)) {
    return std::nullopt;
  }
  const Fields& part = *fields;
  const auto generation = parse_number(part[4], kGenerationMax);
  const auto timeline = parse_number(part[6], UINT32_MAX);
  const auto longest = parse_number(part[8], kSmallNumberMax);
  if (!generation || *generation == 0 || !timeline || !longest || !is_id_text(part[1]) ||
      (part[2] == "-" ? part[3] == "active" : !is_id_text(part[2]))) {
    return std::nullopt;
  }
  CasRoot root{.incarnation = std::string(part[1]),
               .group = std::string(part[2] == "-" ? "" : part[2]),
               .active = part[3] == "active",
               .generation = *generation,
               .settled = part[5] == "settled",
               .lineage = {static_cast<std::uint32_t>(*timeline),
                           std::string(part[7] == "-" ? "" : part[7])},
               .longest = std::chrono::milliseconds(*longest)};
  // Every wait starts a generation. In the first one, a new lock has no token for a stand-in.
  if (root.generation == 1 && !root.settled) {
    return std::nullopt;
  }
  if (part.size() >= kExtendedRootFields && !read_root_extension(part, root)) {
    return std::nullopt;
  }
  if (part.size() == kRootWithSpansFields) {
    root.spans = read_spans_in_use(part);
  }
  return root_text(root) == text ? std::optional(root) : std::nullopt;
}

// A skipped timeline counts too, because its own generation may have been lost with it.
CasRoot root_for(CasRoot root, const CasLineage& seen) {
  const CasLineage old = std::exchange(root.lineage, seen);
  if (seen.timeline == old.timeline && seen.system == old.system) {
    return root;
  }
  const std::uint32_t steps = seen.timeline > old.timeline ? seen.timeline - old.timeline : 1;
  const bool is_promotion = seen.timeline > old.timeline && seen.system == old.system;
  const bool is_intact = root.lossless && is_promotion;
  return is_intact ? advanced_without_loss(std::move(root), steps)
                   : after_loss(std::move(root), steps);
}

CasRoot after_loss(CasRoot root, std::uint64_t generations) {
  root.generation = std::min(root.generation + generations, kGenerationMax);
  root.settled = false;
  root.intact = 0;
  root.lowering = {};
  return root;
}

CasRoot covering(CasRoot root, std::chrono::milliseconds max_timeout) {
  root.longest = std::max(root.longest, max_timeout);
  if (max_timeout > root.lowering.to) {
    root.lowering = {};
  }
  return root;
}

bool covers(const CasRoot& root, std::chrono::milliseconds max_timeout) {
  return max_timeout <= root.longest &&
         (root.lowering.id.empty() || max_timeout <= root.lowering.to);
}

CasRoot lowered(CasRoot root) {
  root.longest = root.lowering.to;
  if (root.spans) {
    root.spans->longest = std::min(root.spans->longest, root.longest);
    root.spans->wanted = std::min(root.spans->wanted, root.longest);
  }
  return root;
}

// A client that finds a key of a later generation reads the root again, whatever its version is.
CasRoot with_epoch(CasRoot root, Epoch least) {
  if (root.epoch >= least) {
    return root;
  }
  root.epoch = least;
  return advanced_without_loss(std::move(root), 1);
}

CasRoot after_restore(CasRoot root, std::uint64_t above) {
  const Epoch epoch{(above >> kTokenCountBits) + 1};
  // A count that would leave less than half of the generations is passed by the next epoch.
  const bool is_high = count_of({above}) > kGenerationGap * (kGenerationMax / 2);
  root.epoch = std::max(root.epoch, Epoch{epoch.value + (is_high ? 1 : 0)});
  const std::uint64_t count = root.epoch == epoch ? count_of({above}) : 0;
  const std::uint64_t needed = std::max(count / kGenerationGap + 2, root.generation + 1);
  const std::uint64_t steps = needed - root.generation;
  return after_loss(std::move(root), steps);
}

bool is_in_use(const CasRoot& root, std::chrono::milliseconds span) {
  return !root.spans || span <= root.spans->longest;
}

CasRoot with_span(CasRoot root, std::chrono::milliseconds span, std::string id,
                  std::chrono::milliseconds wall_time) {
  if (is_in_use(root, span)) {
    return root;
  }
  SpansInUse& spans = *root.spans;
  if (spans.state == SpansInUse::State::growing) {
    spans = {.longest = span, .raised_at = wall_time};
    return root;
  }
  if (std::exchange(spans.state, SpansInUse::State::announced) == SpansInUse::State::fixed) {
    spans.announcement = std::move(id);
    spans.raised_at = wall_time;
  }
  spans.wanted = std::max(spans.wanted, span);
  return root;
}

std::uint64_t count_in(const CasRoot& root, std::uint64_t from, std::uint64_t count) {
  const std::uint64_t steps = root.generation - std::min(from, root.generation);
  return std::min(count + steps * kGenerationGap, kTokenCountMax);
}

}  // namespace dexlock
