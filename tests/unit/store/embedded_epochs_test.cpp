// How an embedded store goes from one epoch of its group to the next, whoever else has it open and
// whenever somebody is killed.
#include <cstdlib>
#include <set>

#include "embedded_store_fixture.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/record/record.hpp"
#include "protocol/wire/sealed_text.hpp"
#include "store/embedded_acceptor.hpp"
#include "unit/source_tree.hpp"

namespace dexlock::embedded_epochs_test {
namespace {

using namespace embedded_store_fixture;

constexpr int kLocks = 2000;

Ballot ballot(std::uint32_t epoch, std::uint32_t round) { return {epoch, round, {1, 7}, 0}; }

std::string lock_name(int number) { return "job" + std::to_string(number); }

Record held_by(const std::string& client) {
  Record record{.count = 1, .op = {"op"}};
  record.holders.push_back(
      Holder{.token = {1}, .client = {client}, .op = {"op"}, .terms = {30s, {}, {}, 1}, .who = ""});
  return record;
}

class EmbeddedEpochsTest : public EmbeddedStoreTest {
 protected:
  void SetUp() override {
    EmbeddedStoreTest::SetUp();
    if (!IsSkipped()) {
      open();
      incarnation_ = acceptor_->store().incarnation();
      first_ = {.id = "g1", .members = {incarnation_}};
      second_ = {"g1", Epoch{2}, {incarnation_, "z"}, {"dir:a", "dir:z"}, {"dir:a"}};
    }
  }
  void TearDown() override {
    acceptor_.reset();
    EmbeddedStoreTest::TearDown();
  }

  void open(bool keeps_lock = false) {
    acceptor_.reset();
    auto store =
        EmbeddedStore::open({.path = path(), .lock_wait = kPatience, .keeps_lock = keeps_lock});
    ASSERT_TRUE(store) << error_text(store);
    acceptor_.emplace(*store, false);
  }
  Result<Group> step(GroupStep::Kind kind, const Group& group) {
    return acceptor_->change_group({.kind = kind, .group = group});
  }
  void form() {
    ASSERT_TRUE(step(GroupStep::Kind::propose, first_));
    ASSERT_TRUE(step(GroupStep::Kind::activate, first_));
  }
  [[nodiscard]] Where where(std::uint64_t epoch) const {
    return {"g1", incarnation_, Epoch{epoch}};
  }

  Reply take(const std::string& name, std::uint32_t epoch = 1, std::uint32_t round = 1) {
    return acceptor_->serve(where(epoch), name,
                            Accept{.ballot = ballot(epoch, round), .value = held_by("c1")});
  }
  void take_many() {
    std::vector<Request> requests;
    const Accept accept{.ballot = ballot(1, 1), .value = held_by("c1")};
    std::vector<std::string> names;
    for (int n = 0; n < kLocks; ++n) {
      names.push_back(lock_name(n));
    }
    const Where here = where(1);
    const Request request = accept;
    for (std::size_t from = 0; from < names.size(); from += 250) {
      std::vector<EmbeddedAcceptor::Asked> asked;
      for (std::size_t n = from; n < from + 250; ++n) {
        asked.push_back({here, names[n], request});
      }
      for (const Reply& reply : acceptor_->serve(asked)) {
        ASSERT_TRUE(std::holds_alternative<Answer>(reply));
      }
    }
  }
  FaultKind fault_of_taking(const std::string& name, std::uint32_t epoch) {
    const Reply reply = take(name, epoch, 9);
    const auto* fault = std::get_if<Fault>(&reply);
    EXPECT_NE(fault, nullptr);
    return fault != nullptr ? fault->kind : FaultKind::unreachable;
  }
  std::vector<SealedRecord> all_sealed(std::uint64_t epoch = 1) {
    std::vector<SealedRecord> all;
    for (bool more = true; more;) {
      const auto some = acceptor_->read_sealed(
          {"g1", Epoch{epoch}, all.empty() ? std::string() : all.back().name});
      EXPECT_TRUE(some) << error_text(some);
      more = some && some->more;
      for (const std::string& part : some ? some->parts : std::vector<std::string>()) {
        auto records = parse_sealed(part);
        EXPECT_TRUE(records);
        std::ranges::move(records.value_or(std::vector<SealedRecord>{}), std::back_inserter(all));
      }
    }
    return all;
  }
  Result<void> load(std::vector<SealedRecord> records, bool all, std::uint64_t epoch = 2) {
    const LoadRecords loads{where(epoch), std::move(records), all};
    const LoadRecords* one = &loads;
    return acceptor_->load_records(std::span(&one, 1));
  }

  std::optional<EmbeddedAcceptor> acceptor_;
  std::string incarnation_;
  Group first_;
  Group second_;
};

TEST_F(EmbeddedEpochsTest, SealsWhatItHadAndBeginsWithWhatIsLoaded) {
  form();
  take_many();
  const Ticket ticket{.number = 3, .claim = {{"c9"}}, .ttl = 30s, .who = "ann"};
  ASSERT_TRUE(std::holds_alternative<Answer>(
      acceptor_->serve(where(1), lock_name(7), Post{ticket, false})));
  ASSERT_TRUE(std::holds_alternative<Answer>(take(std::string(kSuccessorKey))));
  EXPECT_EQ(acceptor_->names(where(1)).value().size(), kLocks);
  EXPECT_EQ(acceptor_->tally("", 5000).value().records, kLocks);
  const std::string boot = acceptor_->store().boot();

  const auto entered = step(GroupStep::Kind::enter, second_);
  ASSERT_TRUE(entered) << error_text(entered);
  EXPECT_EQ(*entered, second_);
  EXPECT_NE(acceptor_->store().boot(), boot);
  const auto known = acceptor_->identity();
  ASSERT_TRUE(known) << error_text(known);
  EXPECT_EQ(known->incarnation, incarnation_);
  EXPECT_EQ(known->proposed, second_);
  EXPECT_EQ(known->active, std::nullopt);
  EXPECT_EQ(known->sealed, Epoch{1});
  EXPECT_EQ(fault_of_taking("job1", 1), FaultKind::not_member);
  EXPECT_EQ(fault_of_taking("job1", 2), FaultKind::not_member);

  const auto sealed = all_sealed();
  ASSERT_EQ(sealed.size(), kLocks);
  std::vector<SealedRecord> next;
  for (const SealedRecord& record : sealed) {
    EXPECT_TRUE(next.empty() || next.back().name < record.name);
    EXPECT_EQ(record.durable.value, held_by("c1"));
    EXPECT_EQ(record.tickets.size(), record.name == lock_name(7) ? 1U : 0U);
    next.push_back(carried_over({record}, 1, Epoch{2}));
  }
  expect_refused(step(GroupStep::Kind::begin, second_), Errc::bad_config, "have not been copied");
  expect_refused(step(GroupStep::Kind::activate, second_), Errc::bad_config, "cannot be used");
  ASSERT_TRUE(load({next.begin(), next.begin() + 1000}, false));
  expect_refused(step(GroupStep::Kind::begin, second_), Errc::bad_config, "have not been copied");
  ASSERT_TRUE(load(next, true));
  const auto begun = step(GroupStep::Kind::begin, second_);
  ASSERT_TRUE(begun) << error_text(begun);
  EXPECT_TRUE(step(GroupStep::Kind::begin, second_));
  ASSERT_TRUE(load({{"late", absent_record(Epoch{2}), {}}}, true));  // changes nothing

  EXPECT_EQ(acceptor_->identity().value().active, "g1");
  EXPECT_EQ(acceptor_->names(where(2)).value().size(), kLocks);
  const Reply seen = acceptor_->serve(where(2), lock_name(7), Read{});
  const auto* answer = std::get_if<Answer>(&seen);
  ASSERT_NE(answer, nullptr);
  EXPECT_TRUE(answer->state.copied);
  EXPECT_EQ(answer->state.value, held_by("c1"));
  EXPECT_EQ(answer->state.tickets.size(), 1U);
  EXPECT_TRUE(answer->state.beats.empty());
  EXPECT_TRUE(std::holds_alternative<Answer>(take("job1", 2)));
  EXPECT_EQ(all_sealed().size(), kLocks);
}

TEST_F(EmbeddedEpochsTest, AreTheSameWhileAServerKeepsTheStore) {
  open(true);
  form();
  take_many();
  const auto entered = step(GroupStep::Kind::enter, second_);
  ASSERT_TRUE(entered) << error_text(entered);
  EXPECT_EQ(all_sealed().size(), kLocks);
  ASSERT_TRUE(load({}, true));
  ASSERT_TRUE(step(GroupStep::Kind::begin, second_));
  EXPECT_TRUE(std::holds_alternative<Answer>(take("job", 2)));
  open(true);
  const Reply seen = acceptor_->serve(where(2), "job", Read{});
  EXPECT_EQ(std::get<Answer>(seen).state.value, held_by("c1"));
  EXPECT_EQ(acceptor_->names(where(2)).value(), std::vector<std::string>{"job"});
}

TEST_F(EmbeddedEpochsTest, AreEnteredInOrderAndOnce) {
  const Group stranger{"g1", Epoch{2}, {"y", "z"}, {}, {}};
  expect_refused(step(GroupStep::Kind::enter, stranger), Errc::bad_config, "not a member");
  expect_refused(step(GroupStep::Kind::propose, second_), Errc::bad_config,
                 "until the locks have been copied to it");
  form();
  Group other = second_;
  other.id = "g2";
  expect_refused(step(GroupStep::Kind::enter, other), Errc::bad_config, "servers (g1)");
  ASSERT_TRUE(step(GroupStep::Kind::enter, second_));
  const std::string boot = acceptor_->store().boot();
  EXPECT_TRUE(step(GroupStep::Kind::enter, second_));
  EXPECT_EQ(acceptor_->store().boot(), boot);
  other = second_;
  other.members = {incarnation_};
  other.addresses = {"dir:a"};
  expect_refused(step(GroupStep::Kind::enter, other), Errc::bad_config, "(number 2)");
  EXPECT_EQ(step(GroupStep::Kind::propose, first_).value().epoch, Epoch{2});

  ASSERT_TRUE(load({}, true) && step(GroupStep::Kind::begin, second_));
  Group later = second_;
  later.epoch = Epoch{5};
  ASSERT_TRUE(step(GroupStep::Kind::enter, later));
  expect_refused(step(GroupStep::Kind::enter, second_), Errc::bad_config, "(number 5)");
  EXPECT_EQ(acceptor_->identity().value().sealed, Epoch{2});
  expect_refused(acceptor_->read_sealed({"g1", Epoch{1}, ""}), Errc::store_gone,
                 "no locks to copy for the current reconfiguration");
  EXPECT_TRUE(all_sealed(2).empty());
}

TEST_F(EmbeddedEpochsTest, KeepWhatWasVotedForWhenAnEpochIsLeftThatHasNotBegun) {
  form();
  ASSERT_TRUE(std::holds_alternative<Answer>(take("job", 1)));
  ASSERT_TRUE(step(GroupStep::Kind::enter, second_) && load({}, true));
  Group later = second_;
  for (const std::uint64_t epoch : {5U, 9U}) {
    later.epoch = Epoch{epoch};
    ASSERT_TRUE(step(GroupStep::Kind::enter, later));
    EXPECT_EQ(acceptor_->identity().value().sealed, Epoch{1});
    EXPECT_EQ(all_sealed().size(), 1U);
    expect_refused(step(GroupStep::Kind::begin, later), Errc::bad_config, "have not been copied");
  }
}

TEST_F(EmbeddedEpochsTest, AreEnteredByABlankStore) {
  ASSERT_TRUE(step(GroupStep::Kind::enter, second_));
  EXPECT_EQ(acceptor_->identity().value().sealed, std::nullopt);
  ASSERT_TRUE(load({}, true));
  ASSERT_TRUE(step(GroupStep::Kind::begin, second_));
  EXPECT_TRUE(std::holds_alternative<Answer>(take("job", 2)));
}

TEST_F(EmbeddedEpochsTest, AreLeftForGoodByWhoIsNoMemberAnyMore) {
  form();
  const Group without{"g1", Epoch{2}, {"y", "z"}, {"dir:y", "dir:z"}, {"dir:a"}};
  ASSERT_TRUE(step(GroupStep::Kind::enter, without));
  EXPECT_TRUE(all_sealed().empty());
  expect_refused(load({}, true), Errc::store_gone, "not part of the current reconfiguration");
  expect_refused(step(GroupStep::Kind::begin, without), Errc::bad_config, "have not been copied");
}

TEST_F(EmbeddedEpochsTest, DoNotEndWhileAllLocksMoveElsewhere) {
  form();
  ASSERT_TRUE(acceptor_->close_to_new_names({where(1), "to b:7000"}));
  expect_refused(step(GroupStep::Kind::enter, second_), Errc::bad_config, "migrating to b:7000");
  ASSERT_TRUE(acceptor_->close_to_new_names({where(1), ""}));
  EXPECT_TRUE(step(GroupStep::Kind::enter, second_));
}

TEST_F(EmbeddedEpochsTest, TakeNoVoteAsLoaded) {
  ASSERT_TRUE(step(GroupStep::Kind::enter, second_));
  Durable vote{ballot(2, 1), ballot(2, 0), ballot(2, 1), false, false, held_by("c1")};
  expect_refused(load({{"job", vote, {}}}, true), Errc::bad_argument, "job");
  vote.copied = true;
  vote.promised.epoch = vote.accepted.epoch = vote.fence.epoch = 1;
  expect_refused(load({{"job", vote, {}}}, true), Errc::bad_argument, "job");
}

// What was promised on sight holds nobody back, which is right for an only member.
TEST_F(EmbeddedEpochsTest, EndPromisesOnSightOnceThereAreOtherMembers) {
  form();
  const auto shown_promise = [&](std::uint32_t epoch) {
    const Reply promised =
        acceptor_->serve(where(epoch), "job", Prepare{.ballot = ballot(epoch, 5)});
    EXPECT_EQ(std::get<Answer>(promised).verdict, Verdict::promise);
    return std::get<Answer>(acceptor_->serve(where(epoch), "job", Read{})).state.promised;
  };
  acceptor_.emplace(open_store(path()), true);
  EXPECT_EQ(shown_promise(1), absent_record(Epoch{1}).promised);
  ASSERT_TRUE(step(GroupStep::Kind::enter, second_) && load({}, true) &&
              step(GroupStep::Kind::begin, second_));
  EXPECT_EQ(shown_promise(2), ballot(2, 5));
}

// As a process of an older version would: it looks at the file of the records after each change and
// each reading, before it answers.
TEST_F(EmbeddedEpochsTest, EndForWhoHasTheStoreOpenBeforeItAnswers) {
  form();
  ASSERT_TRUE(std::holds_alternative<Answer>(take("job")));
  acceptor_.reset();
  std::array<int, 2> go{};
  ASSERT_EQ(::pipe2(go.data(), O_CLOEXEC), 0);
  Child other([&](int out) {
    const auto store = try_open(path());
    char c = 0;
    const bool had = store && (*store)->read("job").value().durable && tell(out, "r") &&
                     ::read(go[0], &c, 1) == 1;
    const auto gone = [](const auto& result) {
      return !result && result.error().code == Errc::store_gone;
    };
    bool right = had && gone((*store)->read("job")) &&
                 gone(increment(**store, "n", Part::durable)) &&
                 gone(increment(**store, "n", Part::soft)) && gone((*store)->keys()) &&
                 gone((*store)->set_meta_once("x", "y"));
    const auto again = (*store)->open_again();
    right = right && again && *again != *store && (*again)->keys().value().empty();
    return right && try_open(path()).value() == *again;
  });
  ASSERT_EQ(other.read_text(1), "r");
  open();
  ASSERT_TRUE(step(GroupStep::Kind::enter, second_));
  ASSERT_TRUE(tell(go[1], "!"));
  EXPECT_TRUE(other.ended_well());
  ::close(go[0]);
  ::close(go[1]);
  EXPECT_EQ(all_sealed().size(), 1U);
}

TEST_F(EmbeddedEpochsTest, AreFollowedByAnotherProcessWhenItIsAsked) {
  form();
  Child other([&](int) {
    const auto store = try_open(path());
    EmbeddedAcceptor acceptor(*store, false);
    return acceptor.change_group({.kind = GroupStep::Kind::enter, .group = second_}).has_value();
  });
  ASSERT_TRUE(other.ended_well());
  EXPECT_EQ(fault_of_taking("job", 1), FaultKind::not_member);
  EXPECT_EQ(acceptor_->identity().value().proposed, second_);
  EXPECT_TRUE(load({}, true));
}

// Nobody finds half of a step, and whoever comes next goes on from there.
TEST_F(EmbeddedEpochsTest, SurviveTheEndOfAProcessAtAnyStep) {
  form();
  ASSERT_TRUE(std::holds_alternative<Answer>(take("job")));
  acceptor_.reset();
  const fs::path before = scratch_.path() / "before";
  fs::copy(path(), before, fs::copy_options::recursive);
  const Durable held{.accepted = ballot(1, 1), .value = held_by("c1")};
  const std::vector<SealedRecord> next{carried_over({{"job", held, {}}}, 1, Epoch{2})};
  std::set<std::string> found;
  bool survived = false;
  for (int steps = 0; !survived; ++steps) {
    ASSERT_LT(steps, 50);
    fs::remove_all(path());
    fs::copy(before, path(), fs::copy_options::recursive);
    Child child([&](int) {
      steps_to_live = steps;
      open();
      return step(GroupStep::Kind::enter, second_) && load(next, true) &&
             step(GroupStep::Kind::begin, second_);
    });
    survived = child.ended_well();
    open();
    const auto known = acceptor_->identity();
    ASSERT_TRUE(known) << error_text(known);
    if (known->proposed == first_) {
      found.insert("not entered");
      EXPECT_EQ(acceptor_->names(where(1)).value(), std::vector<std::string>{"job"});
      EXPECT_TRUE(std::holds_alternative<Answer>(take("job", 1, 2)));
      EXPECT_TRUE(step(GroupStep::Kind::enter, second_));
    }
    EXPECT_EQ(acceptor_->identity().value().sealed, Epoch{1});
    EXPECT_EQ(all_sealed().size(), 1U);
    if (!known->active || known->proposed == first_) {
      found.insert(step(GroupStep::Kind::begin, second_) ? "loaded" : "not loaded");
      EXPECT_TRUE(acceptor_->identity().value().active || load(next, true));
    }
    EXPECT_TRUE(step(GroupStep::Kind::begin, second_));
    const Reply seen = acceptor_->serve(where(2), "job", Read{});
    ASSERT_TRUE(std::holds_alternative<Answer>(seen));
    EXPECT_EQ(std::get<Answer>(seen).state.value, held_by("c1"));
    EXPECT_FALSE(fs::exists(path() / "records.new"));
    acceptor_.reset();
  }
  EXPECT_EQ(found, (std::set<std::string>{"not entered", "not loaded", "loaded"}));
}

TEST_F(EmbeddedEpochsTest, FollowAStoreOfTheFirstRelease) {
  acceptor_.reset();
  for (const std::string name : {"lmdb-1", "lmdb-2"}) {
    const std::string command = "tar -xzf " + source_path("tests/released/" + name) +
                                ".tar.gz -C " + scratch_.path().native();
    ASSERT_EQ(std::system(command.c_str()), 0);  // NOLINT: of this test
    const auto store = try_open(scratch_.path() / name);
    ASSERT_TRUE(store) << error_text(store);
    EmbeddedAcceptor acceptor(*store, false);
    const auto known = acceptor.identity();
    ASSERT_TRUE(known && known->proposed) << error_text(known);
    const auto had = acceptor.names({known->proposed->id, known->incarnation, Epoch{1}});
    ASSERT_TRUE(had) << error_text(had);
    ASSERT_FALSE(had->empty());
    Group next = *known->proposed;
    next.epoch = Epoch{2};
    next.addresses.assign(next.members.size(), "dir:a");
    const auto entered = acceptor.change_group({.kind = GroupStep::Kind::enter, .group = next});
    ASSERT_TRUE(entered) << error_text(entered);
    const auto sealed = acceptor.read_sealed({next.id, Epoch{1}, ""});
    ASSERT_TRUE(sealed) << error_text(sealed);
    std::vector<std::string> names;
    for (const std::string& part : sealed->parts) {
      const auto records = parse_sealed(part);
      ASSERT_TRUE(records);
      std::ranges::transform(*records, std::back_inserter(names), &SealedRecord::name);
    }
    EXPECT_EQ(names, *had);
  }
}

}  // namespace

}  // namespace dexlock::embedded_epochs_test
