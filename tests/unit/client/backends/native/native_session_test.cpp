// A client's side of the line protocol, against the server's over a store of its own.
#include "client/backends/native/native_session.hpp"

#include <gtest/gtest.h>

#include <deque>
#include <optional>

#include "client/backends/native/told_greeting.hpp"
#include "protocol/record/record.hpp"
#include "scratch_directory.hpp"
#include "server/line_server.hpp"
#include "store/embedded_store.hpp"

namespace dexlock::native_session_test {
namespace {

class NativeSessionTest : public ::testing::Test {
 protected:
  void SetUp() override { open({.path = scratch_.path() / "store"}); }

  void open(const EmbeddedStore::Options& options) {
    auto store = EmbeddedStore::open(options);
    ASSERT_TRUE(store) << store.error().text;
    acceptor_.emplace(*store, false);
    session_ = make_native_session([this](std::string line) { sent_.push_back(std::move(line)); },
                                   "server");
    group_ = {"g1", Epoch{2}, {acceptor_->store().incarnation()}, {"unix:a"}, {"unix:a"}};
    where_ = {"g1", group_.members.front(), Epoch{2}};
  }

  // Until everything is answered.
  void run() {
    LineServer server(*acceptor_);
    for (; !sent_.empty(); sent_.pop_front()) {
      const std::string answer = server.answer(sent_.front());
      for (std::size_t from = 0; from < answer.size();) {
        const std::size_t end = answer.find('\n', from);
        EXPECT_TRUE(session_->on_line(std::string_view(answer).substr(from, end - from)));
        from = end + 1;
      }
    }
  }
  Result<Group> change(GroupStep::Kind kind) {
    Result<Group> told = fail(Errc::io, "no answer");
    session_->change_group({.kind = kind, .group = group_}, [&](auto group) { told = group; });
    run();
    return told;
  }
  Told ask(const Question& question) {
    Told told = Fault{FaultKind::unreachable, "no answer"};
    session_->ask(question, [&](Told answer) { told = std::move(answer); });
    run();
    return told;
  }

  ScratchDirectory scratch_;
  std::optional<EmbeddedAcceptor> acceptor_;
  std::deque<std::string> sent_;
  std::unique_ptr<Conversation> session_;
  Group group_;
  Where where_;
};

TEST(ServerVersion, AProgramWithoutBriefRequestsIsRefusedWithTheUpgradeStep) {
  const auto check = [](const std::string& format, const std::string& fields) {
    const std::string line =
        "dex-lock 1 " + format + " inc=a boot=b sync=file proposed=- active=- " + fields + "dir=/x";
    return check_server_version("alpha", parse_greeting_line(line).value());
  };
  EXPECT_TRUE(check("lmdb", "queue=1 "));
  EXPECT_TRUE(check("files", ""));
  const auto refused = check("lmdb", "");
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Errc::bad_config);
  EXPECT_EQ(refused.error().text,
            "alpha: this server's version of dex-lock is too old for this client; upgrade the "
            "server to 0.8.0 first");
}

TEST_F(NativeSessionTest, AStoreThatFailsNotesNoneOfManyHeartbeats) {
  open({.path = scratch_.path() / "kept", .keeps_lock = true});
  ASSERT_TRUE(change(GroupStep::Kind::enter));
  ASSERT_TRUE(std::holds_alternative<Pong>(ask(LoadRecords{where_, {}, true})));
  ASSERT_TRUE(change(GroupStep::Kind::begin));
  ASSERT_TRUE(acceptor_->place());
  std::filesystem::remove_all(scratch_.path() / "kept");
  const Told told = ask(BriefBeats{where_, "a 1 1 op b 1 1 op"});
  ASSERT_TRUE(std::holds_alternative<BeatsNoted>(told));
  EXPECT_EQ(std::get<BeatsNoted>(told).marks, "00");
}

// A server refuses at once, before it answers what has come earlier.
TEST_F(NativeSessionTest, TellsEachRequestItsOwnReplyInWhateverOrder) {
  std::string told;
  for (const std::string name : {"a", "b", "c"}) {
    session_->request(where_, name, Read{}, [&told, name](const Reply&) { told += name; });
  }
  EXPECT_TRUE(session_->on_line("2 fault denied no"));
  EXPECT_FALSE(session_->on_line("2 fault denied no"));
  EXPECT_TRUE(session_->on_line("3 fault denied no"));
  EXPECT_TRUE(session_->on_line("1 fault denied no"));
  EXPECT_EQ(told, "bca");
}

TEST_F(NativeSessionTest, TakesAServerFromOneEpochToTheNext) {
  ASSERT_EQ(change(GroupStep::Kind::enter).value(), group_);
  EXPECT_FALSE(change(GroupStep::Kind::begin));
  std::vector<SealedRecord> records;
  for (int n = 10'000; n < 20'000; ++n) {
    records.push_back({"job" + std::to_string(n), absent_record(Epoch{2}), {}});
  }
  EXPECT_TRUE(std::holds_alternative<Pong>(ask(LoadRecords{where_, records, true})));
  EXPECT_EQ(change(GroupStep::Kind::begin).value(), group_);

  group_.epoch = Epoch{3};
  ASSERT_EQ(change(GroupStep::Kind::enter).value(), group_);
  std::size_t asked = 0;
  std::vector<std::string> names;
  for (bool more = true; more; ++asked) {
    const Told told = ask(ReadSealed{"g1", Epoch{2}, names.empty() ? std::string() : names.back()});
    const auto* sealed = std::get_if<SealedRecords>(&told);
    ASSERT_NE(sealed, nullptr);
    std::ranges::transform(sealed->records, std::back_inserter(names), &SealedRecord::name);
    more = sealed->more;
  }
  EXPECT_GT(asked, 1U);
  ASSERT_EQ(names.size(), records.size());
  EXPECT_TRUE(std::ranges::equal(names, records, {}, {}, &SealedRecord::name));
}

TEST_F(NativeSessionTest, SaysThatAllIsLoadedOnlyOfWhatIsThere) {
  ASSERT_TRUE(change(GroupStep::Kind::enter));
  Durable vote = absent_record(Epoch{2});
  vote.value = Record{.count = 1, .op = {"op"}};
  vote.promised.round = vote.accepted.round = 1;
  std::vector<SealedRecord> records(500, {"job", absent_record(Epoch{2}), {}});
  records.insert(records.begin(), {"bad", vote, {}});
  const Told told = ask(LoadRecords{where_, records, true});
  ASSERT_TRUE(std::holds_alternative<Fault>(told));
  EXPECT_TRUE(std::get<Fault>(told).text.contains("bad"));
  EXPECT_FALSE(change(GroupStep::Kind::begin));
}

}  // namespace
}  // namespace dexlock::native_session_test
