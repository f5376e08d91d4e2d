#include "protocol/record/job_client.hpp"

#include <gtest/gtest.h>

#include "protocol/record/agreement.hpp"

namespace dexlock::job_client_test {
namespace {

Ticket waiter(const std::string& id, const std::string& key) {
  return {.claim = {.client = job_client(ClientId{id}, key)}};
}

TEST(JobClient, HasAnIdThatEarlierVersionsAccept) {
  const ClientId plain{std::string(24, 'a')};
  const ClientId marked = job_client(plain, "abc");
  EXPECT_EQ(std::string(marked.text), std::string(24, 'a') + "yba7816b");
  EXPECT_TRUE(is_id_text(marked.text));
  EXPECT_TRUE(is_job_client(marked));
  EXPECT_FALSE(is_job_client(plain));
  EXPECT_EQ(job_client(plain, ""), plain);
}

TEST(JobClient, IsSkippedByTheReleaseThatRecordsItsJob) {
  Record held{.count = 1, .op = {"grant"}};
  held.holders.push_back(Holder{.token = {1}, .client = {"c1"}, .op = {"grant"}});
  ReleaseSpec spec{.client = {"c1"},
                   .epoch = {1},
                   .op = {"release"},
                   .waiting = {waiter("c2", "today"), waiter("c3", "tomorrow")}};
  EXPECT_NE(release(held, spec).next->find(spec.waiting[0].claim.client), nullptr);
  spec.done = DoneJob{.key = "today", .token = {1}};
  EXPECT_NE(release(held, spec).next->find(spec.waiting[1].claim.client), nullptr);
}

TEST(JobClient, IsSkippedByAClientThatFindsTheLockFree) {
  Record free{.count = 1, .op = {"release"}};
  note_done(free, {DoneJob{.key = "today", .token = {1}}});
  const AcquireSpec spec{.claim = {.client = {"c3"}}, .op = {"grant"}, .epoch = {1}};
  const Change change = acquire_in_turn(free, spec, {waiter("c2", "today")});
  EXPECT_NE(change.next->find(spec.claim.client), nullptr);
}

}  // namespace
}  // namespace dexlock::job_client_test
