#include "protocol/paxos/value.hpp"

#include <gtest/gtest.h>

#include "protocol/record/record.hpp"

namespace dexlock::value_test {
namespace {

TEST(Value, IsAFreeRecordWhereThereIsNone) {
  const Value none;
  EXPECT_FALSE(none.has_value());
  EXPECT_TRUE(none->is_free());
  EXPECT_FALSE(none == Value(Record())) << "nothing is no record";
}

TEST(Value, IsEditedAlone) {
  Value one = Record{.count = 1};
  const Value copy = one;
  EXPECT_EQ(&*one, &*copy) << "copies share it";
  one.edit().count = 2;
  EXPECT_EQ(one->count, 2U);
  EXPECT_EQ(copy->count, 1U);
  EXPECT_FALSE(one == copy);
  one.edit().count = 1;
  EXPECT_TRUE(one == copy) << "it is what it says";
}

}  // namespace
}  // namespace dexlock::value_test
