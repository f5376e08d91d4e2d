#include "client/backends/cas/rules/origin.hpp"

#include <algorithm>
#include <utility>

#include "base/fields.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kOriginHeader = "dex-lock-origin-1";
constexpr std::size_t kOriginFields = 10;

// A copy from a template has the same table in another database, and the original stays in use.
bool is_restored_table(const CasLineage& recorded, const CasRead& seen) {
  return recorded.table != seen.lineage.table ||
         (recorded.database != seen.lineage.database && !seen.has_original_database);
}

}  // namespace

std::string origin_text(const CasOrigin& origin) {
  const auto& [incarnation, lineage, name, ancestry] = origin;
  std::string text(kOriginHeader);
  append(text, ' ', lineage.database, ' ', name, ' ', lineage.table, ' ', lineage.system, ' ',
         lineage.timeline, ' ', incarnation, ' ', ancestry.promoted_since, ' ', ancestry.waited,
         ' ', ancestry.restored_at.count());
  return text;
}

std::optional<CasOrigin> parse_origin(std::string_view text) {
  const auto fields = split_fields(text, ' ', kOriginFields);
  if (!fields || fields->size() != kOriginFields || fields->front() != kOriginHeader) {
    return std::nullopt;
  }
  const Fields& part = *fields;
  const auto database = parse_number(part[1], UINT32_MAX);
  const auto table = parse_number(part[3], UINT32_MAX);
  const auto timeline = parse_number(part[5], UINT32_MAX);
  const auto since = parse_number(part[7], kGenerationMax);
  const auto waited = parse_number(part[8], kGenerationMax);
  const auto restored_at = parse_number(part[9], INT64_MAX);
  if (!database || !table || !timeline || !since || !waited || !restored_at) {
    return std::nullopt;
  }
  return CasOrigin{
      .incarnation = std::string(part[6]),
      .lineage = {static_cast<std::uint32_t>(*timeline), std::string(part[4]),
                  static_cast<std::uint32_t>(*database), static_cast<std::uint32_t>(*table)},
      .database_name = std::string(part[2]),
      .ancestry = {*since, *waited, std::chrono::milliseconds(*restored_at)}};
}

std::optional<LocatedRoot> locate_root(CasRoot stored, const CasRead& seen,
                                       std::chrono::milliseconds wall_time) {
  CasRoot root = root_for(std::move(stored), seen.lineage);
  if (seen.lineage.timeline == 0) {
    return LocatedRoot{std::move(root)};
  }
  auto old = parse_origin(seen.origin_text);
  if (!old && !seen.origin_version.empty()) {
    return std::nullopt;
  }
  if (old && old->incarnation != root.incarnation) {
    old.reset();
  }
  CasOrigin origin{root.incarnation, seen.lineage, seen.database_name, {}};
  bool was_only_promoted = false;
  if (old && old->lineage.system == seen.lineage.system) {
    const std::uint32_t began = std::min(old->lineage.timeline, seen.lineage.timeline);
    const std::uint64_t promoted = old->ancestry.promoted_since + (seen.lineage.timeline - began);
    const bool is_restored = is_restored_table(old->lineage, seen);
    // The origin is ahead of the root if a client has recorded a restore in only the first of them.
    const std::uint64_t needed = std::max(promoted, root.generation) + (is_restored ? 1 : 0);
    if (const std::uint64_t steps = needed - root.generation; steps > 0) {
      root = after_loss(std::move(root), steps);
    }
    was_only_promoted = needed == promoted && began == old->lineage.timeline;
  }
  if (was_only_promoted) {
    origin.lineage.timeline = old->lineage.timeline;
    origin.ancestry = old->ancestry;
  } else {
    origin.ancestry.promoted_since = root.generation;
    origin.ancestry.restored_at = old || !root.settled ? wall_time : std::chrono::milliseconds(0);
  }
  if (!root.settled) {
    origin.ancestry.waited = root.intact_since();
  }
  root.ancestry = origin.ancestry;
  return LocatedRoot{std::move(root), origin == old ? std::nullopt : std::optional(origin)};
}

}  // namespace dexlock
