// How clients follow a group to a later epoch.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "protocol/assembly_fixture.hpp"

namespace dexlock::assembly_test {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

// The group of aa, bb and cc with other members, as `decided` and entered there.
class NextEpochTest : public AssemblyTest {
 protected:
  NextEpochTest() {
    form();
    first_ = *a_.proposed;
  }

  void replace_c_by_d() {
    next_ = Group{.id = a_.proposed->id,
                  .epoch = Epoch{2},
                  .members = {"aa", "bb", "dd"},
                  .addresses = {"s1", "s2", "new"},
                  .before = {"s1", "s2", "s3"}};
    for (Store* store : {&a_, &b_, &d_}) {
      store->proposed = next_;
      store->active.reset();
    }
  }
  // As before anybody but cc has entered.
  void form_again() {
    for (Store* store : {&a_, &b_}) {
      store->proposed = first_;
      store->active = first_.id;
    }
  }
  void begin() {
    for (Store* store : {&a_, &b_, &d_}) {
      store->active = next_.id;
    }
  }

  Group first_;
  Group next_;
};

TEST_F(NextEpochTest, AServerThatHasEnteredHasNoVoteUntilItBegins) {
  replace_c_by_d();
  Client client({&a_, &b_, &c_});
  client.greet_all();
  client.settle();
  EXPECT_THAT(client.fatal(), IsEmpty());
  EXPECT_FALSE(client.assembly().votes(0) || client.assembly().votes(1));
  EXPECT_TRUE(client.assembly().is_between(0));
  EXPECT_EQ(client.assembly().half_entered(), next_);
  EXPECT_FALSE(a_.active);
  begin();
  client.greet(0);
  EXPECT_TRUE(client.assembly().votes(0));
  EXPECT_EQ(client.assembly().group(), next_);
}

TEST_F(NextEpochTest, AnOldListLeadsToTheNewMembers) {
  replace_c_by_d();
  begin();
  Client client({&a_, &b_, &c_});
  client.greet_all();
  EXPECT_THAT(client.fatal(), IsEmpty());
  EXPECT_FALSE(client.assembly().votes(2)) << "cc is of the first epoch";
  EXPECT_EQ(client.assembly().moved_to(), next_);
  Assembly there(next_, digest);
  EXPECT_FALSE(there.moved_to());
  EXPECT_FALSE(there.votes(0));
  static_cast<void>(there.on_identity(2, d_.identity()));
  EXPECT_TRUE(there.votes(2));
}

TEST_F(NextEpochTest, ALostServerLeadsToTheNewMembersToo) {
  replace_c_by_d();
  begin();
  Client client({&a_, &b_, &c_});
  client.greet(0);
  EXPECT_FALSE(client.assembly().moved_to());
  client.assembly().on_down(2, "lost");
  EXPECT_EQ(client.assembly().moved_to(), next_);
}

TEST_F(NextEpochTest, AListOfAnotherLengthLeadsThereAsWell) {
  replace_c_by_d();
  begin();
  Client client({&a_, &b_, &c_, &d_, &a_}, next_.id);
  client.greet(0);
  EXPECT_THAT(client.fatal(), IsEmpty());
  EXPECT_EQ(client.assembly().moved_to(), next_);
}

TEST_F(NextEpochTest, AClientWithoutSavedStateDoesNotWaitForAHungFormerMember) {
  replace_c_by_d();
  begin();
  Store wiped{"ee", {}, {}};
  Store other{"ff", {}, {}};
  Client client({&a_, &b_, &c_, &wiped, &other});
  client.greet(0);
  client.greet(1);
  EXPECT_FALSE(client.assembly().moved_to()) << "the other three could be a group";
  client.greet(3);
  EXPECT_EQ(client.assembly().moved_to(), next_);
}

TEST_F(NextEpochTest, AServerThatMissedTheChangeDoesNotMakeTheNewListWrong) {
  Store e{"ee", {}, {}};
  next_ = {.id = first_.id,
           .epoch = Epoch{2},
           .members = {"aa", "bb", "cc", "dd", "ee"},
           .addresses = {"s1", "s2", "s3", "s4", "s5"},
           .before = {"s1", "s2", "s3"}};
  a_ = {"aa", next_, next_.id};
  Client client({&a_, &b_, &c_, &d_, &e});
  client.greet(2);
  client.greet(0);
  EXPECT_THAT(client.fatal(), IsEmpty());
  EXPECT_EQ(client.assembly().group(), next_);
}

TEST_F(NextEpochTest, AServerThatIsDownUnderAnotherNameDoesNotMakeTheListOutdated) {
  replace_c_by_d();
  begin();
  Assembly assembly({"x1", "x2", "x3"}, std::nullopt, digest);
  static_cast<void>(assembly.on_identity(0, a_.identity()));
  assembly.on_down(2, "refused");
  static_cast<void>(assembly.on_identity(1, b_.identity()));
  EXPECT_FALSE(assembly.moved_to());
}

TEST_F(NextEpochTest, MembersKeepTheNamesUnderWhichTheyAnswered) {
  replace_c_by_d();
  begin();
  Assembly assembly({"x1", "x2", "s3"}, std::nullopt, digest);
  static_cast<void>(assembly.on_identity(0, b_.identity()));
  static_cast<void>(assembly.on_identity(1, a_.identity()));
  assembly.on_down(2, "lost");
  ASSERT_TRUE(assembly.moved_to());
  EXPECT_EQ(assembly.moved_to()->addresses, (std::vector<std::string>{"x2", "x1", "new"}));
}

TEST_F(NextEpochTest, AHungServerDoesNotKeepANewHostFromFollowingTheGroup) {
  next_ = {.id = first_.id,
           .epoch = Epoch{2},
           .members = {"aa", "bb", "cc", "dd", "ee"},
           .addresses = {"s1", "s2", "s3", "s4", "s5"},
           .before = {"s1", "s2", "s3"}};
  a_ = {"aa", next_, next_.id};
  b_ = {"bb", next_, next_.id};
  Client client({&a_, &b_, &c_});
  client.greet(0);
  EXPECT_FALSE(client.assembly().moved_to());
  client.greet(1);
  EXPECT_EQ(client.assembly().moved_to(), next_);
}

TEST_F(NextEpochTest, WhoeverGreetsFirstTheServerOfAnEarlierEpochHasNoVote) {
  replace_c_by_d();
  begin();
  Client client({&c_, &a_, &b_});
  client.greet(0);
  EXPECT_TRUE(client.assembly().votes(0)) << "nobody knows better yet";
  client.greet(1);
  EXPECT_FALSE(client.assembly().votes(0));
  EXPECT_TRUE(client.assembly().votes(1));
  EXPECT_THAT(client.fatal(), IsEmpty());
}

TEST_F(NextEpochTest, NoPlainActivationBeginsALaterEpoch) {
  replace_c_by_d();
  a_.active = next_.id;
  Client client({&a_, &b_, &d_});
  client.greet_all();
  client.settle();
  EXPECT_TRUE(client.assembly().votes(0));
  EXPECT_FALSE(b_.active || d_.active);
  EXPECT_EQ(client.assembly().half_entered(), next_) << "whom anybody may bring there";
}

TEST_F(NextEpochTest, AListedServerOfAnotherGroupLeadsNobodyThere) {
  const Group other{.id = "gother",
                    .epoch = Epoch{2},
                    .members = {"cc", "x1", "x2", "x3", "x4"},
                    .addresses = {"s3", "x1", "x2", "x3", "x4"},
                    .before = {"x1"}};
  c_ = {"cc", other, other.id};
  Client remembers({&a_, &b_, &c_}, a_.proposed->id);
  remembers.greet(2);
  EXPECT_FALSE(remembers.assembly().moved_to());
  EXPECT_THAT(remembers.fatal(), HasSubstr("gother"));
  Client is_new({&a_, &b_, &c_});
  is_new.greet(2);
  EXPECT_FALSE(is_new.assembly().moved_to()) << "the others have not been heard";
  is_new.greet(0);
  EXPECT_THAT(is_new.fatal(), HasSubstr("a different group"));
}

TEST_F(NextEpochTest, OneThatHasLeftLeadsNobodyAwayFromAMajority) {
  replace_c_by_d();
  c_.proposed = next_;
  c_.active.reset();
  form_again();
  Client client({&a_, &b_, &c_}, next_.id);
  client.greet(2);
  EXPECT_FALSE(client.assembly().moved_to()) << "the others may vote still";
  client.greet(0);
  client.greet(1);
  EXPECT_FALSE(client.assembly().moved_to());
  EXPECT_TRUE(client.assembly().votes(0) && client.assembly().votes(1));
}

TEST_F(NextEpochTest, OneThatHasLeftAnotherGroupLeadsNobodyThere) {
  c_.proposed = Group{.id = "gother",
                      .epoch = Epoch{2},
                      .members = {"x1", "x2", "x3"},
                      .addresses = {"x1", "x2", "x3"},
                      .before = {"s3"}};
  c_.active.reset();
  Client remembers({&a_, &b_, &c_}, first_.id);
  remembers.greet(2);
  Client has_heard({&a_, &b_, &c_});
  has_heard.greet(0);
  has_heard.greet(2);
  for (Client* client : {&remembers, &has_heard}) {
    client->assembly().on_down(0, "lost");
    client->assembly().on_down(1, "lost");
    EXPECT_FALSE(client->assembly().moved_to());
  }
}

}  // namespace
}  // namespace dexlock::assembly_test
