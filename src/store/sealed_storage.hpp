// The contents that a storage had when it was sealed. They can only be read.
//
// Threads: one at a time.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "dexlock/error.hpp"

namespace dexlock {

class SealedStorage {
 public:
  using Each = std::function<bool(std::string_view key, std::string_view durable,
                                  const std::optional<std::string>& soft)>;

  virtual ~SealedStorage() = default;

  // Works like Storage::meta().
  virtual Result<std::optional<std::string>> meta(std::string_view name) = 0;
  // Visits the records after the key `after`, in order, until `each` returns false. A damaged or
  // missing record has the text kDamagedText.
  virtual Result<void> walk_after(std::string_view after, const Each& each) = 0;
};

}  // namespace dexlock
