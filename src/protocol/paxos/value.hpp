// The value of a register: a record, or nothing where the key is absent, which reads as a free
// record never granted. Copies share the record, so that it can go from hand to hand.
//
// Threads: as a std::shared_ptr<const Record>.
#pragma once

#include <concepts>
#include <memory>
#include <optional>
#include <utility>

#include "protocol/record/terms.hpp"

namespace dexlock {

class Value {
 public:
  Value() = default;
  // NOLINTBEGIN(google-explicit-constructor): as a std::optional<Record>
  Value(std::nullopt_t) {}
  Value(const Record& record);
  Value(Record&& record);
  template <std::same_as<Record> Complete>  // Only the caller has to know the record's members.
  Value(std::optional<Complete> record) : Value(record ? Value(*std::move(record)) : Value()) {}
  operator const Record&() const { return **this; }
  // NOLINTEND(google-explicit-constructor)

  [[nodiscard]] bool has_value() const { return record_ != nullptr; }
  explicit operator bool() const { return has_value(); }
  const Record& operator*() const { return record_ ? *record_ : free_record(); }
  const Record* operator->() const { return &**this; }

  // A copy of the record, to change this one alone. Valid until the next call.
  Record& edit();

  friend bool operator==(const Value& a, const Value& b) {
    return a.record_ == b.record_ || (b.has_value() && a.holds(*b));
  }
  friend bool operator==(const Value& a, const Record& b) { return a.holds(b); }

 private:
  static const Record& free_record();
  [[nodiscard]] bool holds(const Record& record) const;

  std::shared_ptr<const Record> record_;
};

}  // namespace dexlock
