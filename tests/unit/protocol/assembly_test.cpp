// How clients form a group, and check that their servers belong to it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "protocol/assembly_fixture.hpp"

namespace dexlock::assembly_test {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

TEST_F(AssemblyTest, FormsTheGroupOnceAllServersHaveGreeted) {
  Client client({&c_, &a_, &b_});
  EXPECT_THAT(client.assembly().waiting_for(), HasSubstr("too few lock servers are reachable"));
  client.greet(0);
  client.greet(1);
  client.settle();
  EXPECT_FALSE(client.assembly().group());
  EXPECT_THAT(client.assembly().waiting_for(), HasSubstr("have not formed a group yet"));
  EXPECT_THAT(client.assembly().waiting_for(), HasSubstr("s3"));
  client.greet(2);
  client.settle();
  ASSERT_TRUE(client.assembly().group());
  EXPECT_EQ(client.assembly().group()->members, (std::vector<std::string>{"aa", "bb", "cc"}));
  for (std::size_t server = 0; server < 3; ++server) {
    EXPECT_TRUE(client.assembly().votes(server));
  }
}

TEST_F(AssemblyTest, ActivatesNothingBeforeTheProposalStandsOnAll) {
  Client client({&a_, &b_, &c_});
  client.greet_all();
  client.step();
  client.step();
  EXPECT_FALSE(a_.active || b_.active || c_.active);
}

TEST_F(AssemblyTest, TwoClientsFormingAtOnceComeToOneGroup) {
  Client first({&a_, &b_, &c_});
  Client second({&c_, &b_, &a_});
  first.greet_all();
  second.greet_all();
  for (bool more = true; more;) {
    const bool one = first.step();
    const bool two = second.step();
    more = one || two;
  }
  ASSERT_TRUE(first.assembly().group());
  EXPECT_EQ(first.assembly().group(), second.assembly().group());
}

// Overlapping lists formed at the same time never both become active, whatever the
// order.
TEST_F(AssemblyTest, OverlappingListsNeverBothBecomeActive) {
  for (unsigned order = 0; order < 4096; ++order) {
    a_ = {"aa", {}, {}};
    b_ = {"bb", {}, {}};
    c_ = {"cc", {}, {}};
    d_ = {"dd", {}, {}};
    Client first({&a_, &b_, &c_});
    Client second({&a_, &b_, &d_});
    first.greet_all();
    second.greet_all();
    for (unsigned bits = order, i = 0; i < 12; ++i, bits >>= 1U) {
      static_cast<void>((bits & 1U) != 0 ? first.step() : second.step());
    }
    first.settle();
    second.settle();
    const bool both = first.assembly().group() && second.assembly().group();
    ASSERT_FALSE(both) << "order " << order;
    // A conflict is reported, never resolved by a guess.
    ASSERT_FALSE(first.fatal().empty() && second.fatal().empty()) << "order " << order;
  }
}

TEST_F(AssemblyTest, AnInterruptedFormingIsCompletedByAnyone) {
  {
    Client first({&a_, &b_, &c_});
    first.greet_all();
    first.step();
    first.step();  // dies here
  }
  Client second({&a_, &b_, &c_});
  second.greet_all();
  second.settle();
  EXPECT_TRUE(second.assembly().group());
  EXPECT_TRUE(a_.active && b_.active && c_.active);
}

TEST_F(AssemblyTest, OneActiveMarkProvesTheProposalForTheOthers) {
  form();
  c_.active.reset();  // the forming client died before it got there
  Client client({&a_, &b_, &c_});
  client.greet(0);
  EXPECT_TRUE(client.assembly().group());
  client.greet(2);
  client.settle();
  EXPECT_TRUE(c_.active);
  EXPECT_TRUE(client.assembly().votes(2));
}

// What it was told by the first two is old news, and their connections stay as they are.
TEST_F(AssemblyTest, ServersThatGreetedBeforeOthersFormedTheGroupBecomeVoters) {
  Client late({&a_, &b_, &c_});
  late.greet(0);
  late.greet(1);
  form();
  late.greet(2);
  late.settle();
  ASSERT_TRUE(late.assembly().group());
  EXPECT_TRUE(late.assembly().votes(0) && late.assembly().votes(1) && late.assembly().votes(2));
}

TEST_F(AssemblyTest, AMemberOnWhichNoProposalStandsIsNotMadeAVoter) {
  form();
  b_ = {"bb", {}, {}};
  Client client({&a_, &b_, &c_});
  client.greet_all();
  client.settle();
  EXPECT_FALSE(b_.active);
  EXPECT_FALSE(client.assembly().votes(1));
}

TEST_F(AssemblyTest, ABlankServerAmongFormedOnesIsNoVoterAndIsNamed) {
  form();
  Store blank{"ee", {}, {}};
  Client client({&a_, &b_, &blank});
  client.greet_all();
  client.settle();
  EXPECT_TRUE(client.assembly().group());
  EXPECT_FALSE(client.assembly().votes(2));
  EXPECT_THAT(client.fatal(), IsEmpty());
  ASSERT_FALSE(client.assembly().problems().empty());
  EXPECT_THAT(client.assembly().problems().front().text, HasSubstr("s3"));
  EXPECT_FALSE(blank.proposed);
}

TEST_F(AssemblyTest, MakesMissingStoresOnceAllServersHaveGreeted) {
  a_ = b_ = {};
  Client client({&a_, &b_, &c_});
  client.greet(0);
  client.greet(1);
  client.settle();
  EXPECT_EQ(a_.incarnation, "");
  client.greet(2);
  client.settle();
  ASSERT_TRUE(client.assembly().group());
  EXPECT_EQ(client.assembly().group()->members, (std::vector<std::string>{"cc", "new0", "new1"}));
  EXPECT_TRUE(client.assembly().votes(0) && client.assembly().votes(1));
}

TEST_F(AssemblyTest, MakesNoStoreForAListThatCannotBeUsed) {
  form();
  Store missing;
  Client longer({&a_, &missing});
  longer.greet_all();
  longer.settle();
  EXPECT_THAT(longer.fatal(), HasSubstr("a group of 3 servers"));
  Client other({&missing, &a_, &b_});
  other.greet_all();
  other.settle();
  EXPECT_TRUE(other.assembly().group());
  EXPECT_THAT(other.assembly().problems().front().text, HasSubstr("s1: its store is empty"));
  Client knows_better({&missing}, "gformer");
  knows_better.greet_all();
  knows_better.settle();
  EXPECT_THAT(knows_better.fatal(), HasSubstr("gformer"));
  EXPECT_EQ(missing.incarnation, "");
}

// Both begin where there is nothing, and one is faster.
TEST_F(AssemblyTest, StoresThatOthersHaveMadeMeanwhileBecomeVoters) {
  a_ = b_ = c_ = {};
  Client late({&a_, &b_, &c_});
  late.greet(0);
  late.greet(1);
  form();
  late.greet(2);
  EXPECT_THAT(late.assembly().lost_majority(), IsEmpty());
  late.settle();
  EXPECT_THAT(late.assembly().problems(), IsEmpty());
  EXPECT_TRUE(late.assembly().votes(0) && late.assembly().votes(1) && late.assembly().votes(2));
}

TEST_F(AssemblyTest, TellsWhichStoresAreLostOnceTheyAreAMajority) {
  form();
  b_ = {"xx", {}, {}};
  Client client({&a_, &b_, &c_}, a_.active);
  client.greet(0);
  client.greet(1);
  EXPECT_THAT(client.assembly().lost_majority(), IsEmpty());
  c_ = {"yy", {}, {}};
  client.greet(2);
  EXPECT_THAT(client.assembly().lost_majority(), HasSubstr("2 of 3"));
  EXPECT_THAT(client.assembly().lost_majority(), HasSubstr("(s2, s3)"));
  EXPECT_THAT(client.fatal(), IsEmpty());
  client.assembly().on_down(2, "gone");  // perhaps to come back with the right one
  EXPECT_THAT(client.assembly().lost_majority(), IsEmpty());
}

// Only this host's memory tells that there was a group at all.
TEST_F(AssemblyTest, TellsWhichStoresAreLostWhileTheLastMemberIsDown) {
  for (const bool remembers : {true, false}) {
    Client client({&a_, &b_, &c_},
                  remembers ? std::optional<std::string>("gformer") : std::nullopt);
    client.greet(0);
    client.greet(1);
    EXPECT_THAT(client.assembly().lost_majority(), IsEmpty());
    client.assembly().on_down(2, "s3: refuses");
    EXPECT_THAT(client.assembly().waiting_for(), HasSubstr(remembers ? "(s1, s2)" : "s3: refuses"));
  }
}

// Lost or not, what it greeted as says nothing of a proposal that was made since.
TEST_F(AssemblyTest, AServerThatGreetedBeforeTheGroupWasFormedHasNotLostItsStore) {
  Client late({&a_, &b_, &c_});
  late.greet(0);
  late.greet(1);
  form();
  late.greet(2);
  EXPECT_THAT(late.assembly().lost_majority(), IsEmpty());
}

TEST_F(AssemblyTest, AMajorityOfAFormedGroupNeedsNobodyElse) {
  form();
  Client client({&a_, &b_, &c_});
  client.greet(1);
  client.greet(2);
  EXPECT_TRUE(client.assembly().group());
  EXPECT_TRUE(client.assembly().votes(1) && client.assembly().votes(2));
  EXPECT_FALSE(client.assembly().votes(0));
}

TEST_F(AssemblyTest, RefusesAListOfAnotherLength) {
  form();
  Client client({&a_, &b_});
  client.greet_all();
  EXPECT_THAT(client.fatal(), HasSubstr("a group of 3 servers, but lock_servers lists 2"));
}

TEST_F(AssemblyTest, ALongerListIsRefusedAndFormsNothing) {
  form();
  Store none{"", {}, {}};
  Client client({&d_, &none, &a_, &b_});
  client.greet_all();
  client.settle();
  EXPECT_THAT(client.fatal(), HasSubstr("a group of 3 servers, but lock_servers lists 4"));
  EXPECT_FALSE(d_.proposed);
  EXPECT_THAT(none.incarnation, IsEmpty());
}

TEST_F(AssemblyTest, AListOfAnotherLengthIsRefusedWhileItsExtraServerIsDown) {
  form();
  Client client({&a_, &b_, &c_, &d_});
  client.greet(0);
  client.greet(1);
  client.greet(2);
  client.assembly().on_down(3, "refused");
  EXPECT_THAT(client.fatal(), HasSubstr("a group of 3 servers"));
}

TEST_F(AssemblyTest, FormsNothingWithARetiredServer) {
  b_.proposed = Group{.id = "gnew", .members = {std::string(kRetiredMember)}};
  Client client({&a_, &b_, &c_});
  client.greet_all();
  client.settle();
  EXPECT_THAT(client.fatal(), HasSubstr("s2 was retired"));
  EXPECT_FALSE(a_.proposed);
}

TEST_F(AssemblyTest, RefusesOneStoreUnderTwoNames) {
  Client client({&a_, &a_, &b_});
  client.greet_all();
  EXPECT_THAT(client.fatal(), HasSubstr("s1 and s2 are the same store"));
  client.settle();
  EXPECT_FALSE(a_.proposed);
}

TEST_F(AssemblyTest, RefusesAServerOfAnotherGroup) {
  form();
  Store x{"xx", {}, {}};
  Store y{"yy", {}, {}};
  {
    Client other({&d_, &x, &y});
    other.greet_all();
    other.settle();
  }
  Client client({&a_, &b_, &d_});
  client.greet_all();
  EXPECT_THAT(client.fatal(), HasSubstr("belongs to a different group"));
}

TEST_F(AssemblyTest, FormsNothingAnewWhereAGroupIsRemembered) {
  Client client({&a_, &b_, &c_}, "gformer");
  client.greet_all();
  client.settle();
  EXPECT_THAT(client.fatal(), HasSubstr("gformer"));
  EXPECT_FALSE(a_.proposed);
}

TEST_F(AssemblyTest, RefusesAnotherGroupThanTheOneRemembered) {
  form();
  Client client({&a_, &b_, &c_}, "gformer");
  client.greet(0);
  EXPECT_THAT(client.fatal(), HasSubstr("gformer"));
}

TEST_F(AssemblyTest, AStoreReplacedBetweenTwoConnectionsLosesItsVote) {
  form();
  Client client({&a_, &b_, &c_});
  client.greet_all();
  EXPECT_TRUE(client.assembly().votes(0));
  a_ = {"zz", {}, {}};
  client.assembly().on_down(0, "gone");
  client.greet(0);
  client.settle();
  EXPECT_FALSE(client.assembly().votes(0));
}

TEST_F(AssemblyTest, AStoreThatLostItsNoteOfTheGroupHasNoVote) {
  form();
  a_.proposed.reset();
  Client client({&a_, &b_, &c_});
  client.greet_all();
  EXPECT_TRUE(client.assembly().group());
  EXPECT_FALSE(client.assembly().votes(0));
}

TEST_F(AssemblyTest, ACopiedStoreHasNoVote) {
  form();
  Store copy = a_;
  copy.incarnation = "ff";
  Client client({&copy, &b_, &c_});
  client.greet_all();
  EXPECT_FALSE(client.assembly().votes(0));
}

}  // namespace
}  // namespace dexlock::assembly_test
