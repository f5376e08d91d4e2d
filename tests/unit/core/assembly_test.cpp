#include "register/assembly.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

namespace dexlock::assembly_test {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

std::string digest(std::string_view text) {
  std::string out = "g";
  for (const char c : text) {
    if (c != '\n') {
      out += c;
    }
  }
  return out;
}

// Servers as they really are: what is set once on them stays.
struct Store {
  std::string incarnation;
  std::optional<Group> proposed;
  std::optional<std::string> active;

  [[nodiscard]] ServerIdentity identity() const { return {incarnation, proposed, active}; }
};

// One client with a list of servers, whose steps are carried out one by one.
class Client {
 public:
  Client(std::vector<Store*> list, std::optional<std::string> remembered = std::nullopt)
      : list_(std::move(list)), assembly_(names(list_.size()), std::move(remembered), digest) {}

  void greet(std::size_t server) {
    queue(assembly_.on_identity(server, list_[server]->identity()));
  }
  void greet_all() {
    for (std::size_t server = 0; server < list_.size(); ++server) {
      greet(server);
    }
  }

  // Carries out the next step, as a server would; false if there is none.
  bool step() {
    if (steps_.empty()) {
      return false;
    }
    const GroupStep step = steps_.front();
    steps_.erase(steps_.begin());
    Store& store = *list_[step.server];
    if (step.kind == GroupStep::Kind::look || step.kind == GroupStep::Kind::create) {
      if (step.kind == GroupStep::Kind::create && store.incarnation.empty()) {
        store.incarnation = "new" + std::to_string(step.server);
      }
      greet(step.server);
    } else if (step.kind == GroupStep::Kind::propose) {
      if (!store.proposed) {
        store.proposed = step.group;
      }
      queue(assembly_.on_proposed(step.server, *store.proposed));
    } else if (store.proposed == step.group) {
      store.active = step.group.id;
      queue(assembly_.on_activated(step.server));
    }
    return true;
  }
  void settle() {
    while (step()) {
    }
  }

  Assembly& assembly() { return assembly_; }
  [[nodiscard]] std::string fatal() const {
    const AssemblyProblem* problem = assembly_.fatal_problem();
    return problem == nullptr ? "" : problem->text;
  }

 private:
  static std::vector<std::string> names(std::size_t count) {
    std::vector<std::string> names;
    for (std::size_t i = 1; i <= count; ++i) {
      names.push_back("s" + std::to_string(i));
    }
    return names;
  }
  void queue(std::vector<GroupStep> steps) {
    steps_.insert(steps_.end(), steps.begin(), steps.end());
  }

  std::vector<Store*> list_;
  Assembly assembly_;
  std::vector<GroupStep> steps_;
};

class AssemblyTest : public ::testing::Test {
 protected:
  Store a_{"aa", {}, {}};
  Store b_{"bb", {}, {}};
  Store c_{"cc", {}, {}};
  Store d_{"dd", {}, {}};

  void form() {
    Client client({&a_, &b_, &c_});
    client.greet_all();
    client.settle();
  }
};

TEST_F(AssemblyTest, FormsTheGroupOnceAllServersHaveGreeted) {
  Client client({&c_, &a_, &b_});
  client.greet(0);
  client.greet(1);
  client.settle();
  EXPECT_FALSE(client.assembly().group());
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
