#include "client/backends/cas/rules/moved_mark.hpp"

#include <set>
#include <string_view>

#include "protocol/record/migration.hpp"

namespace dexlock {
namespace {

// Each destination has an entry `to-GROUP`, whose span is the mark of the locks that moved there.
// If a shard has no room for that entry, a lock gets the first mark, which names no destination.
constexpr std::chrono::milliseconds kFirstMark{4'294'000'001};
constexpr std::chrono::milliseconds kEndOfMarks{4'294'001'000};
constexpr std::string_view kDestinationPrefix = "to-";
constexpr std::string_view kMovedNote = "to group ";

std::string destination_of(const Gate& gate) {
  if (!gate.note.starts_with(kMovedNote)) {
    return {};
  }
  const std::string rest = gate.note.substr(kMovedNote.size());
  return rest.substr(0, rest.find_first_of(":, "));
}

// Returns the marks that are in use.
std::set<std::chrono::milliseconds> drop_unused_destinations(RegistryShard& shard) {
  std::set<std::chrono::milliseconds> used;
  for (const auto& [entry, bounds] : shard.entries) {
    if (!entry.starts_with(kDestinationPrefix) && is_moved_mark(bounds.longest)) {
      used.insert(bounds.longest);
    }
  }
  std::erase_if(shard.entries, [&used](const auto& one) {
    return one.first.starts_with(kDestinationPrefix) && !used.contains(one.second.longest);
  });
  return used;
}

std::chrono::milliseconds mark_for(RegistryShard& shard, const std::string& group) {
  const std::string name = std::string(kDestinationPrefix) + group;
  if (const auto known = shard.entries.find(name); known != shard.entries.end()) {
    return known->second.longest;
  }
  const auto used = drop_unused_destinations(shard);
  if (is_id_text(group) && shard.entries.size() < kShardEntriesMax) {
    for (auto mark = kFirstMark; ++mark < kEndOfMarks;) {
      if (!used.contains(mark)) {
        shard.entries[name].longest = mark;
        return mark;
      }
    }
  }
  return kFirstMark;
}

}  // namespace

bool is_moved_mark(std::chrono::milliseconds span) {
  return span >= kFirstMark && span < kEndOfMarks;
}

std::chrono::milliseconds unmarked_span(std::chrono::milliseconds span) {
  return is_moved_mark(span) ? kEndOfMarks : span;
}

bool keeps_moved_mark(const Gate& gate) {
  return gate.state == GateState::moved || is_arriving(gate);
}

bool set_moved_mark(RegistryShard& shard, const std::string& entry, const Gate& gate) {
  LockBounds& bounds = shard.entries[entry];
  const auto mark = mark_for(shard, destination_of(gate));
  const bool is_new = bounds.longest != mark;
  bounds.longest = mark;
  return is_new;
}

void clear_moved_mark(RegistryShard& shard, const std::string& entry,
                      std::chrono::milliseconds span) {
  shard.entries[entry].longest = unmarked_span(span);
  drop_unused_destinations(shard);
}

std::optional<Gate> moved_gate(const RegistryShard& shard, const std::string& entry) {
  const auto known = shard.entries.find(entry);
  if (known == shard.entries.end() || !is_moved_mark(known->second.longest)) {
    return std::nullopt;
  }
  Gate gate{.state = GateState::moved, .note = {}};
  for (const auto& [name, bounds] : shard.entries) {
    // A damaged name could make the note too long to read back.
    if (name.starts_with(kDestinationPrefix) && bounds.longest == known->second.longest &&
        is_id_text(name.substr(kDestinationPrefix.size()))) {
      gate.note = std::string(kMovedNote) + name.substr(kDestinationPrefix.size());
    }
  }
  return gate;
}

}  // namespace dexlock
