// One table of a storage, as a transaction sees it: a sorted map from short keys to texts. The
// storage keeps its own entries apart from those of its callers.
//
// Threads: those of the transaction.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "dexlock/error.hpp"

namespace dexlock {

inline constexpr std::size_t kCellKeyBytesMax = 511;
inline constexpr std::size_t kOwnKeyBytesMax = 200;
inline constexpr std::size_t kCellTextBytesMax = std::size_t{256} * 1024;

// Stands in for the text of an entry that is damaged or has disappeared. No parser accepts it.
inline constexpr std::string_view kDamagedText = "!";

class KeyTable {
 public:
  using Each = std::function<bool(std::string_view key, std::string_view text)>;

  virtual Result<std::optional<std::string>> get(std::string_view key) = 0;
  virtual Result<std::optional<std::string>> get_own(std::string_view name) = 0;
  virtual Result<void> put(std::string_view key, std::string_view text) = 0;
  virtual Result<void> put_own(std::string_view name, std::string_view text) = 0;
  virtual Result<void> erase(std::string_view key) = 0;
  virtual Result<void> erase_own(std::string_view name) = 0;
  // Returns the wall-clock time at which the text was put. It is only a hint.
  [[nodiscard]] virtual std::optional<std::chrono::seconds> written_at(std::string_view key) = 0;
  // Visits the callers' entries after the key `after`, in order, until `each` returns false.
  virtual Result<void> walk_after(std::string_view after, const Each& each) = 0;

 protected:
  ~KeyTable() = default;
};

}  // namespace dexlock
