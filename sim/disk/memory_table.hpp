// A table in memory. Its changes take effect at once, and can be undone until they are committed.
//
// Threads: none.
#pragma once

#include <map>
#include <vector>

#include "store/key_table.hpp"

namespace dexlock::sim {

class MemoryTable final : public KeyTable {
 public:
  struct Entry {
    std::string text;
    std::chrono::seconds written{};
  };
  using Entries = std::map<std::string, Entry, std::less<>>;
  struct Edit {
    bool is_own = false;
    std::string key;
    std::optional<Entry> before;
  };

  Result<std::optional<std::string>> get(std::string_view key) override;
  Result<std::optional<std::string>> get_own(std::string_view name) override;
  Result<void> put(std::string_view key, std::string_view text) override {
    return set(false, key, text);
  }
  Result<void> put_own(std::string_view name, std::string_view text) override {
    return set(true, name, text);
  }
  Result<void> erase(std::string_view key) override { return set(false, key, std::nullopt); }
  Result<void> erase_own(std::string_view name) override { return set(true, name, std::nullopt); }
  std::optional<std::chrono::seconds> written_at(std::string_view key) override;
  Result<void> walk_after(std::string_view after, const Each& each) override;

  void begin(std::chrono::seconds now) { now_ = now; }
  [[nodiscard]] const std::vector<Edit>& uncommitted() const { return edits_; }
  void commit() { edits_.clear(); }
  void roll_back();

  Entries entries;
  Entries own;

 private:
  Result<void> set(bool is_own, std::string_view key, std::optional<std::string_view> text);

  std::chrono::seconds now_{};
  std::vector<Edit> edits_;
};

}  // namespace dexlock::sim
