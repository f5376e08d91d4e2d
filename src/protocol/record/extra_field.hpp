// A typed member of a record, holder or release request that released versions preserve as text
// from a later version. They accept such a field at any position, with any value, and more than
// once. The member therefore keeps its stored text and position, and decodes the text on demand.
// Use the functions in extra_texts.hpp to change it.
//
// Threads: plain values.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/boxed.hpp"

namespace dexlock {

// One NAME=VALUE entry, and its index among all extra and later fields of its owner.
struct PlacedText {
  std::size_t position = 0;
  std::string text;
  friend bool operator==(const PlacedText&, const PlacedText&) = default;
};

// `Format` is one of the types in extra_formats.hpp.
template <class Format>
class ExtraField {
 public:
  static constexpr std::string_view kName = Format::kName;

  // Returns true if the field is stored, even if its value is malformed.
  [[nodiscard]] bool is_present() const { return entries_.has_value(); }

  // Returns nothing if the field is absent or malformed. Of several entries, the first one counts.
  [[nodiscard]] std::optional<typename Format::Value> value() const {
    return text().and_then(Format::parse);
  }

  // Returns the value as it is stored.
  [[nodiscard]] std::optional<std::string_view> text() const {
    return entries_ ? std::optional(std::string_view(entries_->front().text).substr(kName.size()))
                    : std::nullopt;
  }

  [[nodiscard]] std::span<const PlacedText> entries() const {
    return entries_ ? std::span(*entries_) : std::span<const PlacedText>();
  }

  void add_entry(PlacedText entry) {
    if (!entries_) {
      entries_ = std::vector<PlacedText>();
    }
    entries_->push_back(std::move(entry));
  }

  friend bool operator==(const ExtraField&, const ExtraField&) = default;

 private:
  Boxed<std::vector<PlacedText>> entries_;  // The list is never empty.
};

}  // namespace dexlock
