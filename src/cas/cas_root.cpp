#include "cas/cas_root.hpp"

#include <algorithm>

#include "lock/fields.hpp"
#include "lock/ids.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kRootHeader = "dex-lock-root-1";

std::string_view or_dash(const std::string& text) {
  return text.empty() ? std::string_view("-") : text;
}

CasRoot advanced(CasRoot root, std::uint64_t generations) {
  root.generation = std::min(root.generation + generations, kGenerationMax);
  root.settled = false;
  return root;
}

}  // namespace

std::string root_text(const CasRoot& root) {
  std::string text;
  append(text, kRootHeader, ' ', root.incarnation, ' ', or_dash(root.group),
         root.active ? " active " : " forming ", root.generation,
         root.settled ? " settled " : " waiting ", root.timeline, ' ', or_dash(root.system), ' ',
         root.longest.count());
  return text;
}

std::optional<CasRoot> parse_root(std::string_view text) {
  const auto fields = split_fields(text, ' ', 9);
  if (!fields || fields->size() != 9) {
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
  const CasRoot root{.incarnation = std::string(part[1]),
                     .group = std::string(part[2] == "-" ? "" : part[2]),
                     .active = part[3] == "active",
                     .generation = *generation,
                     .settled = part[5] == "settled",
                     .timeline = static_cast<std::uint32_t>(*timeline),
                     .system = std::string(part[7] == "-" ? "" : part[7]),
                     .longest = std::chrono::milliseconds(*longest)};
  return root_text(root) == text ? std::optional(root) : std::nullopt;
}

// A skipped timeline counts too, because its own generation may have been lost with it.
CasRoot root_for(CasRoot root, const CasRead& seen, std::chrono::milliseconds max_timeout) {
  root.longest = std::max(root.longest, max_timeout);
  if (seen.timeline == root.timeline && seen.system == root.system) {
    return root;
  }
  const std::uint32_t steps = seen.timeline > root.timeline ? seen.timeline - root.timeline : 1;
  root.timeline = seen.timeline;
  root.system = seen.system;
  return advanced(std::move(root), steps);
}

CasRoot after_restore(CasRoot root, std::uint64_t above) {
  const std::uint64_t needed = std::max(above / kGenerationGap + 2, root.generation + 1);
  const std::uint64_t steps = needed - root.generation;
  return advanced(std::move(root), steps);
}

std::uint64_t count_in(const CasRoot& root, std::uint64_t from, std::uint64_t count) {
  const std::uint64_t steps = root.generation - std::min(from, root.generation);
  return std::min(count + steps * kGenerationGap, kTokenCountMax);
}

}  // namespace dexlock
