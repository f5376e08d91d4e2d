#include "sim/disk/memory_table.hpp"

#include <utility>

namespace dexlock::sim {

Result<std::optional<std::string>> MemoryTable::get(std::string_view key) {
  const auto found = entries.find(key);
  return found != entries.end() ? std::optional(found->second.text) : std::nullopt;
}

Result<std::optional<std::string>> MemoryTable::get_own(std::string_view name) {
  const auto found = own.find(name);
  return found != own.end() ? std::optional(found->second.text) : std::nullopt;
}

std::optional<std::chrono::seconds> MemoryTable::written_at(std::string_view key) {
  const auto found = entries.find(key);
  return found != entries.end() ? std::optional(found->second.written) : std::nullopt;
}

Result<void> MemoryTable::walk_after(std::string_view after, const Each& each) {
  auto next = entries.upper_bound(after);
  while (next != entries.end() && each(next->first, next->second.text)) {
    ++next;
  }
  return {};
}

Result<void> MemoryTable::set(bool is_own, std::string_view key,
                              std::optional<std::string_view> text) {
  Entries& target = is_own ? own : entries;
  Edit& edit = edits_.emplace_back(Edit{is_own, std::string(key), std::nullopt});
  const auto [at, is_new] = target.try_emplace(edit.key);
  if (!is_new) {
    edit.before = std::move(at->second);
  }
  if (text) {
    at->second = {std::string(*text), now_};
  } else {
    target.erase(at);
  }
  return {};
}

void MemoryTable::roll_back() {
  for (; !edits_.empty(); edits_.pop_back()) {
    Edit& edit = edits_.back();
    Entries& target = edit.is_own ? own : entries;
    if (edit.before) {
      target[edit.key] = std::move(*edit.before);
    } else {
      target.erase(edit.key);
    }
  }
}

}  // namespace dexlock::sim
