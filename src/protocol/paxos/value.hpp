// The value of a register: a record, or nothing where the key is absent, which reads as a free
// record never granted. Copies share the record, so that it can go from hand to hand.
//
// Threads: as a std::shared_ptr<const Record>.
#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "protocol/record/record.hpp"

namespace dexlock {

class Value {
 public:
  Value() = default;
  // NOLINTBEGIN(google-explicit-constructor): as a std::optional<Record>
  Value(std::nullopt_t) {}
  Value(const Record& record) : record_(std::make_shared<const Record>(record)) {}
  Value(Record&& record) : record_(std::make_shared<const Record>(std::move(record))) {}
  Value(const std::optional<Record>& record) : Value(record ? Value(*record) : Value()) {}
  Value(std::optional<Record>&& record) : Value(record ? Value(*std::move(record)) : Value()) {}
  operator const Record&() const { return **this; }
  // NOLINTEND(google-explicit-constructor)

  [[nodiscard]] bool has_value() const { return record_ != nullptr; }
  explicit operator bool() const { return has_value(); }
  const Record& operator*() const {
    static const Record kFree;
    return record_ ? *record_ : kFree;
  }
  const Record* operator->() const { return &**this; }

  // A copy of the record, to change this one alone. Valid until the next call.
  Record& edit() {
    auto own = std::make_shared<Record>(**this);
    record_ = own;
    return *own;
  }

  friend bool operator==(const Value& a, const Value& b) {
    return a.record_ == b.record_ || (a.has_value() && b.has_value() && *a == *b);
  }
  friend bool operator==(const Value& a, const Record& b) { return a.has_value() && *a == b; }

 private:
  std::shared_ptr<const Record> record_;
};

}  // namespace dexlock
