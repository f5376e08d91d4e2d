#include "protocol/paxos/value.hpp"

#include "protocol/record/record.hpp"

namespace dexlock {

Value::Value(const Record& record) : record_(std::make_shared<const Record>(record)) {}
Value::Value(Record&& record) : record_(std::make_shared<const Record>(std::move(record))) {}

Record& Value::edit() {
  auto own = std::make_shared<Record>(**this);
  record_ = own;
  return *own;
}

const Record& Value::free_record() {
  static const Record kFree;
  return kFree;
}

bool Value::holds(const Record& record) const { return has_value() && *record_ == record; }

}  // namespace dexlock
