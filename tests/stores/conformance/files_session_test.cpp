// What a client says to stores of plain files to take a group from one epoch to the next.
#include "client/backends/ssh/files_session.hpp"

#include <algorithm>
#include <fstream>

#include "protocol/record/lock_name.hpp"
#include "protocol/wire/durable_text.hpp"
#include "stores/conformance/acceptor_homes.hpp"
#include "stores/conformance/shell_store_fixture.hpp"
#include "unit/listed_locks.hpp"
#include "unit/source_tree.hpp"

namespace dexlock::testing::files_session_test {
namespace {

using ::testing::HasSubstr;

class Server {
 public:
  explicit Server(const fs::path& root)
      : Server({"sh", {found("sh")}}, {.root = root.native(), .path = kServerPath}) {}
  Server(const ShellKind& shell, Connecting how) {
    how.taught = false;
    session_ = std::make_unique<ShellSession>(shell, how);
    greeting_ = parse_greeting_line(session_->receive().value_or("EOF")).value_or(Greeting{});
    conversation_ = make_files_session(
        [this](const std::string& line) {
          ++requests;
          session_->send(line + "\n");
        },
        {.boot = BootId{"b"}, .writer = session_->unique().substr(0, 12), .server = "web1"});
  }

  [[nodiscard]] const Greeting& greeting() const { return greeting_; }
  [[nodiscard]] const std::string& incarnation() const { return greeting_.incarnation; }

  Result<Group> change(GroupStep::Kind kind, const Group& group) {
    std::optional<Result<Group>> told;
    conversation_->change_group({.server = 0, .kind = kind, .group = group},
                                [&](Result<Group> stands) { told = std::move(stands); });
    return until(told);
  }
  Told ask(const Question& question) {
    std::optional<Told> told;
    conversation_->ask(question, [&](Told answer) { told = std::move(answer); });
    return until(told);
  }
  Reply reply(const Where& where, const std::string& name, const Request& request) {
    std::optional<Reply> told;
    conversation_->request(where, name, request, [&](Reply&& reply) { told = std::move(reply); });
    return until(told);
  }
  Answer request(const Where& where, const std::string& name, const Request& request) {
    const Reply reply = this->reply(where, name, request);
    const auto* fault = std::get_if<Fault>(&reply);
    EXPECT_EQ(fault, nullptr) << fault->text;
    return fault == nullptr ? std::get<Answer>(reply) : Answer{};
  }

  // Returns the first notification after `action`.
  Answer watch(const Where& where, const ClientId& client, const std::function<void()>& action) {
    std::optional<Answer> told;
    conversation_->watch(where, "k", client, [&](const Answer& answer) { told = answer; });
    action();
    return until(told);
  }

  std::size_t requests = 0;

 private:
  template <class T>
  T until(std::optional<T>& told) {
    while (!told) {
      const auto line = session_->receive();
      if (!line || !conversation_->on_line(*line)) {
        throw std::runtime_error("no answer: " + line.value_or("EOF"));
      }
    }
    return *std::move(told);
  }

  std::unique_ptr<ShellSession> session_;
  Greeting greeting_;
  std::unique_ptr<Conversation> conversation_;
};

class FilesSessionEpochs : public ::testing::Test {
 protected:
  FilesSessionEpochs() {
    for (const Server& server : servers_) {
      old_.members.push_back(server.incarnation());
    }
    std::ranges::sort(old_.members);
    next_.members = old_.members;
    for (Server& server : servers_) {
      EXPECT_EQ(server.change(GroupStep::Kind::propose, old_), old_);
      EXPECT_EQ(server.change(GroupStep::Kind::activate, old_), old_);
    }
  }

  static Where in(const Group& group, const Server& server) {
    return {group.id, server.incarnation(), group.epoch};
  }

  ScratchDirectory scratch_;
  std::array<Server, 2> servers_{Server(scratch_.path() / "a"), Server(scratch_.path() / "b")};
  Group old_{.id = "gid", .epoch = Epoch{1}};
  Group next_{.id = "gid",
              .epoch = Epoch{2},
              .addresses = {"ann@one:22", "two"},
              .before = {"ann@one:22", "three, the old one"}};
};

class FilesSessionTickets : public FilesSessionEpochs {
 protected:
  FilesSessionTickets() { ask(Accept{.ballot = ballot(1), .value = held_by("c", 1)}); }

  static Ticket ticket(std::uint32_t number) {
    const std::chrono::seconds time(6);
    return {.number = number,
            .claim = {.client = ClientId{"w" + std::to_string(number)}},
            .terms = {.lease = time, .claim = time},
            .ttl = time};
  }
  Answer ask(const Request& request) {
    return servers_[0].request(in(old_, servers_[0]), "k", request);
  }
  std::vector<Ticket> listed() { return ask(Read{.long_queue = true}).state.tickets; }
  [[nodiscard]] fs::path file(const std::string& name) const {
    return scratch_.path() / "a" / where_text(in(old_, servers_[0])) / "k" / name;
  }
};

class FilesSessionPages : public ShellStore {
 protected:
  using Names = ListedLocks::Names;

  void connect(const Connecting& how) {
    server_.emplace(shell_, how);
    const Group group{.id = "gid", .epoch = Epoch{1}, .members = {server_->incarnation()}};
    ASSERT_TRUE(server_->change(GroupStep::Kind::propose, group));
    ASSERT_TRUE(server_->change(GroupStep::Kind::activate, group));
    place_ = {group.id, server_->incarnation(), group.epoch};
    where_ = where_text(place_);
  }
  void hold(const std::string& name) {
    server_->request(place_, name, Accept{.ballot = ballot(1), .value = held_by("c", 1)});
  }
  [[nodiscard]] fs::path content(const std::string& key) const {
    return lock(key) / names_in(lock(key)).front();
  }
  ListedLocks list(const std::string& pattern = "*") {
    server_->requests = 0;
    return {{place_, pattern}, [this](const ListLocks& asked) { return server_->ask(asked); }};
  }

  std::optional<Server> server_;
  Where place_;
};

INSTANTIATE_TEST_SUITE_P(Shells, FilesSessionPages, ::testing::ValuesIn(all_shells()),
                         [](const auto& of) { return of.param.name; });

TEST_P(FilesSessionPages, ListedStatesEqualReadsAndDoubtfulLocksHaveNone) {
  connect(connecting());
  const Names doubtful{"binary", "checksum", "no-content", "no-pointer", "queued", "two-pointers"};
  std::ranges::for_each(doubtful, [this](const std::string& name) { hold(name); });
  for (const std::string& name : Names{"a/B", "a0", "unterminated", "z", std::string(200, 'X')}) {
    hold(name);
  }
  server_->request(place_, "a0", Heartbeat{{1}, 7, ballot(1)});
  std::ofstream(content("binary")) << std::string(100'000, '\0');
  std::string text = text_of(content("checksum"));
  std::ofstream(content("checksum")) << text.replace(text.find(";n=1"), 4, ";n=2");
  fs::remove(content("no-content"));
  fs::remove(lock("no-pointer") / names_in(lock("no-pointer")).back());
  std::ofstream(lock("queued") / "t.w1") << "a ticket\n";
  std::ofstream(lock("two-pointers") / "p.9.9-w.0") << "";
  fs::resize_file(content("unterminated"), fs::file_size(content("unterminated")) - 1);
  const ListedLocks listed = list();
  EXPECT_EQ(listed.names.size(), 11U);
  // Whether a file without its newline is listed, and the one behind it, depends on the sed.
  Names unlisted = listed.without_state;
  std::erase_if(unlisted, [](const std::string& name) { return name >= "unterminated"; });
  EXPECT_EQ(unlisted, doubtful);
  listed.expect_same_as(
      [this](const auto& name, const Read& read) { return server_->reply(place_, name, read); });
  EXPECT_EQ(list("a?").names, Names{"a0"});
}

using FilesSessionManyLocks = FilesSessionPages;

INSTANTIATE_TEST_SUITE_P(Shells, FilesSessionManyLocks, ::testing::Values(all_shells().front()),
                         [](const auto& of) { return of.param.name; });

TEST_P(FilesSessionManyLocks, ARequestReadsHundredsOfThem) {
  connect(connecting());
  const std::string value = durable_text(
      {.promised = ballot(1), .accepted = ballot(1), .value = Record{.count = 1, .op = {"op"}}});
  for (int number = 0; number < 1100; ++number) {
    const std::string name = "order-" + std::to_string(number);
    fs::create_directory(lock(name));
    std::ofstream(lock(name) / "c.0-w") << name << ' ' << value << " end\n";
    std::ofstream(lock(name) / "p.0.0-w.0") << "";
  }
  const ListedLocks listed = list();
  EXPECT_EQ(listed.names.size(), 1100U);
  EXPECT_EQ(listed.without_state, Names());
  EXPECT_EQ(listed.pages, 2U);
  EXPECT_EQ(server_->requests, 7U);
}

TEST_P(FilesSessionManyLocks, ABrokenSedLeavesThemToSingleReads) {
  connect(with_tool("sed", "exit 1"));
  hold("a");
  EXPECT_EQ(list().without_state, Names{"a"});
}

TEST_F(FilesSessionTickets, TheListingOfAReleaseStopsOnlyAFastVoteThatHonorsTickets) {
  ask(Post{.ticket = ticket(1)});
  EXPECT_FALSE(ask(Read{}).state.lists_tickets);
  ask(Accept{.ballot = ballot(2),
             .value = Record{.count = 1, .op = {"op"}},
             .open = true,
             .lists_tickets = true});
  EXPECT_EQ(ask(Fast{.asker = ticket(2), .op = {"a"}, .lists_tickets = true}).verdict,
            Verdict::low);
  EXPECT_EQ(ask(Fast{.asker = ticket(3), .op = {"b"}}).verdict, Verdict::accepted);
}

TEST_F(FilesSessionTickets, AReleaseOnAnotherConnectionNotifiesTheFirstWaiter) {
  ask(Post{.ticket = ticket(1)});
  Server holder(scratch_.path() / "a");
  const Accept release{
      .ballot = ballot(2), .value = Record{.count = 1, .op = {"op"}}, .lists_tickets = true};
  const Answer told = servers_[0].watch(in(old_, holder), ticket(1).claim.client,
                                        [&] { holder.request(in(old_, holder), "k", release); });
  EXPECT_EQ(told.state.accepted, ballot(2));
}

TEST_F(FilesSessionTickets, ARefusedTicketIsNotAFault) {
  for (std::uint32_t number = 1; number <= 65; ++number) {
    ask(Post{.ticket = ticket(number)});
  }
  EXPECT_EQ(listed().size(), 64U);
}

TEST_F(FilesSessionTickets, AListingSkipsDamagedTicketsAndRemovesOldOnes) {
  std::ofstream(file("t.w1")) << ticket_text(ticket(1)) << '\n';
  std::ofstream(file("t.w2")) << ticket_text(ticket(2)) << '\n';
  std::ofstream(file("t.w3")) << "damaged\n";
  fs::last_write_time(file("t.w1"), fs::file_time_type::clock::now() - std::chrono::hours(1));
  EXPECT_EQ(listed(), std::vector{ticket(2)});
  EXPECT_FALSE(fs::exists(file("t.w1")));
}

TEST_F(FilesSessionEpochs, CarriesAllLocksOverAndNothingElse) {
  const std::vector<std::string> names{"a/B", "held", std::string(200, 'X')};
  for (Server& server : servers_) {
    for (const std::string& name : names) {
      server.request(in(old_, server), name, Accept{.ballot = ballot(3), .value = held_by("c", 1)});
      server.request(in(old_, server), name, Heartbeat{{1}, 7, ballot(3)});
    }
    server.request(in(old_, server), std::string(kSuccessorKey),
                   Accept{.ballot = ballot(1), .value = Record{.count = 1, .op = {"op"}}});
    const Told keys = server.ask(ListKeys{in(old_, server)});
    EXPECT_EQ(std::get<Keys>(keys).names.size(), names.size());
  }
  for (Server& server : servers_) {
    EXPECT_EQ(server.change(GroupStep::Kind::enter, next_), next_);
    const Told told = server.ask(ReadSealed{.group = "gid", .epoch = Epoch{1}, .after = {}});
    const auto* sealed = std::get_if<SealedRecords>(&told);
    ASSERT_NE(sealed, nullptr) << std::get<Fault>(told).text;
    EXPECT_FALSE(sealed->more);
    ASSERT_EQ(sealed->records.size(), names.size());
    LoadRecords load{.where = in(next_, server), .records = {}, .all = true};
    for (const SealedRecord& record : sealed->records) {
      EXPECT_EQ(record.durable.value, held_by("c", 1));
      load.records.push_back(carried_over({record}, 1, next_.epoch));
    }
    EXPECT_EQ(load.records.back().name, "held");
    EXPECT_FALSE(server.change(GroupStep::Kind::begin, next_)) << "nothing was loaded";
    const Told loaded = server.ask(load);
    ASSERT_TRUE(std::holds_alternative<Pong>(loaded)) << std::get<Fault>(loaded).text;
    EXPECT_EQ(server.change(GroupStep::Kind::begin, next_), next_);
    for (const std::string& name : names) {
      const Answer answer = server.request(in(next_, server), name, Read{.durable = true});
      EXPECT_EQ(answer.state.value, held_by("c", 1));
      EXPECT_TRUE(answer.state.copied);
      EXPECT_TRUE(answer.state.beats.empty()) << "heartbeats of another epoch say nothing";
      EXPECT_EQ(answer.state.boot.text, "b-e2");
    }
    EXPECT_EQ(server.request(in(next_, server), "held", Heartbeat{{1}, 8, ballot(3)}).verdict,
              Verdict::beating);
  }
}

TEST_F(FilesSessionEpochs, AnotherSuccessorIsRefusedAndTheOneThatStandsIsNamed) {
  Server& server = servers_[0];
  ASSERT_TRUE(server.change(GroupStep::Kind::enter, next_));
  Group other = next_;
  other.members = {"other", "one"};
  const auto refused = server.change(GroupStep::Kind::enter, other);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().text,
              HasSubstr("it is in epoch 2 of group gid, with the members " + next_.members[0]));
  const Told none = server.ask(ReadSealed{.group = "gid", .epoch = Epoch{5}, .after = {}});
  EXPECT_EQ(std::get<Fault>(none).kind, FaultKind::not_member);
}

TEST_F(FilesSessionEpochs, ASessionFromAnEndedEpochIsRefused) {
  Server earlier(scratch_.path() / "a");
  ASSERT_TRUE(servers_[0].change(GroupStep::Kind::enter, next_));
  const Reply reply = earlier.reply(in(old_, earlier), "x", Accept{.ballot = ballot(1)});
  const auto* fault = std::get_if<Fault>(&reply);
  ASSERT_NE(fault, nullptr);
  EXPECT_EQ(fault->kind, FaultKind::not_member);
  EXPECT_THAT(fault->text, HasSubstr("the group's servers have changed"));
  const Server later(scratch_.path() / "a");
  EXPECT_EQ(later.greeting().proposed, next_);
  EXPECT_EQ(later.greeting().sealed, Epoch{1});
}

TEST_F(FilesSessionEpochs, AStoreOfTheFirstReleaseFollows) {
  const std::string command = "tar -xzf " + source_path("tests/released/files-1.tar.gz") + " -C " +
                              scratch_.path().native();
  ASSERT_EQ(std::system(command.c_str()), 0);  // NOLINT: of this test
  Server server(scratch_.path() / "files-1");
  ASSERT_TRUE(server.greeting().proposed);
  Group next = *server.greeting().proposed;
  next.epoch = Epoch{2};
  next.addresses = next.before = {"web1"};
  ASSERT_EQ(server.change(GroupStep::Kind::enter, next), next);
  const Told told = server.ask(ReadSealed{.group = next.id, .epoch = Epoch{1}, .after = {}});
  ASSERT_TRUE(std::holds_alternative<SealedRecords>(told)) << std::get<Fault>(told).text;
  LoadRecords load{.where = in(next, server), .records = {}, .all = true};
  for (const SealedRecord& record : std::get<SealedRecords>(told).records) {
    load.records.push_back(carried_over({record}, 1, next.epoch));
  }
  EXPECT_EQ(load.records.size(), 6U);
  ASSERT_TRUE(std::holds_alternative<Pong>(server.ask(load)));
  ASSERT_EQ(server.change(GroupStep::Kind::begin, next), next);
  const auto held = server.request(in(next, server), "held", Read{.durable = true}).state.value;
  ASSERT_TRUE(held);
  EXPECT_EQ(held->holders.size(), 1U);
}

// More than one request holds.
TEST_F(FilesSessionEpochs, LoadsThousandsOfLocks) {
  Server& server = servers_[0];
  ASSERT_TRUE(server.change(GroupStep::Kind::enter, next_));
  LoadRecords load{.where = in(next_, server), .records = {}, .all = true};
  for (int i = 0; i < 2000; ++i) {
    load.records.push_back({.name = "job/" + std::to_string(i),
                            .durable = carried_over({{.name = "x",
                                                      .durable = {.promised = ballot(3),
                                                                  .accepted = ballot(3),
                                                                  .value = held_by("c", 1)},
                                                      .tickets = {}}},
                                                    1, next_.epoch)
                                           .durable,
                            .tickets = {}});
  }
  const Told loaded = server.ask(load);
  ASSERT_TRUE(std::holds_alternative<Pong>(loaded)) << std::get<Fault>(loaded).text;
  ASSERT_TRUE(server.change(GroupStep::Kind::begin, next_));
  const Told keys = server.ask(ListKeys{in(next_, server)});
  EXPECT_EQ(std::get<Keys>(keys).names.size(), 2000U);
  EXPECT_EQ(server.request(in(next_, server), "job/1999", Read{}).state.value, held_by("c", 1));
}

}  // namespace
}  // namespace dexlock::testing::files_session_test
