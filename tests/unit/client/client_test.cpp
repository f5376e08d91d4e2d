// Clients that name their servers, on real stores.
#include "dexlock/client.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <future>
#include <mutex>

#include "client/config/client_context.hpp"
#include "store_place.hpp"

namespace dexlock::client_test {
namespace {

using std::chrono::minutes;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using Held = std::unique_ptr<Lease>;

static_assert(sizeof(Client) == sizeof(std::shared_ptr<void>), "the released size must not change");

template <class T>
std::optional<Errc> code_of(const Result<T>& result) {
  return result ? std::nullopt : std::optional(result.error().code);
}

template <class T, class Call>
Result<T> awaited(const Call& call) {
  const auto result = std::make_shared<std::promise<Result<T>>>();
  auto future = result->get_future();
  call(Executor([](const std::function<void()>& task) { task(); }),
       Client::Done<T>([result](Result<T> value) { result->set_value(std::move(value)); }));
  return future.get();
}

class ClientTest : public ::testing::Test {
 protected:
  void SetUp() override {
    set_warning_handler([this](const std::string& text) {
      const std::scoped_lock lock(mutex_);
      warnings_.push_back(text);
    });
  }
  void TearDown() override {
    EXPECT_TRUE(Lease::wait_for_background(minutes(1)));
    set_warning_handler({});
  }

  [[nodiscard]] std::string path(const std::string& name) const { return scratch_.path() / name; }
  [[nodiscard]] Client on(const std::string& store) const {
    return Client::connect({.servers = "dir:" + path(store)}).value();
  }
  void write(const std::string& name, const std::string& text) {
    static_cast<void>(scratch_.write(name, text));
  }
  std::vector<std::string> warnings() {
    const std::scoped_lock lock(mutex_);
    return warnings_;
  }

 private:
  StorePlace environment_;  // The variables name a store that these clients must ignore.
  ScratchDirectory scratch_;
  std::mutex mutex_;
  std::vector<std::string> warnings_;
};

TEST_F(ClientTest, ChecksItsGroupEvenIfAnotherClientIsConnected) {
  const ClientOptions options{.servers = "dir:" + path("store")};
  const Client unnamed = on("store");
  ASSERT_TRUE(unnamed.acquire({.name = "a"}));
  const auto refused = Client::connect(options, "other").value().acquire({.name = "b"});
  ASSERT_EQ(code_of(refused), Errc::bad_config);
  const std::string& text = refused.error().text;
  EXPECT_THAT(text, HasSubstr("the Client's option group names group other"));
  const std::string before = "belongs to group ";
  const std::string id = text.substr(text.find(before) + before.size(), 24);
  EXPECT_TRUE(Client::connect(options, id).value().acquire({.name = "b"}));
  EXPECT_EQ(code_of(Client::connect(options, std::getenv("UNSET_GROUP"))), Errc::bad_config);
  EXPECT_EQ(code_of(Client::connect({.local = true}, id)), Errc::bad_config);
}

TEST_F(ClientTest, RefusesASchemaThatItCannotApply) {
  const auto refusal = [](const ClientOptions& options, const char* schema) {
    const auto client = Client::connect(options, {.lock_schema = schema});
    EXPECT_EQ(code_of(client), Errc::bad_config);
    return client ? "" : client.error().text;
  };
  const ClientOptions named{.servers = "postgresql://app:secret@127.0.0.1:1/app?lock_schema=one"};
  EXPECT_THAT(refusal({.local = true}, "locks"), HasSubstr("only applies to PostgreSQL"));
  EXPECT_THAT(refusal(named, nullptr), HasSubstr("is empty"));
  EXPECT_THAT(refusal(named, "two"), HasSubstr("names another schema"));
  EXPECT_THAT(refusal(named, "two"), Not(HasSubstr("secret")));
}

TEST_F(ClientTest, InspectsALockWithoutFormingAGroup) {
  const ClientOptions options{.servers = "dir:" + path("store")};
  const Client client = on("store");
  EXPECT_THAT(client.inspect("a").value().holders, IsEmpty());
  EXPECT_EQ(code_of(client.inspect("no name")), Errc::bad_argument);
  EXPECT_THAT(Client::connect(options, "other")->inspect("a").error().text,
              HasSubstr("none of the listed servers has a store of that group"));

  const Sharing two_of_three{.mode = Sharing::Mode::permits, .permits = 2, .of = 3};
  const Held held = client.acquire({.name = "a", .sharing = two_of_three, .command = "x"}).value();
  const LockInfo lock = awaited<LockInfo>([&](auto executor, auto done) {
                          client.async_inspect("a", executor, done);
                        }).value();
  ASSERT_EQ(lock.holders.size(), 1U);
  EXPECT_EQ(lock.holders.front().token, held->token());
  EXPECT_THAT(lock.holders.front().who, ::testing::EndsWith(" x"));
  EXPECT_EQ(lock.holders.front().sharing.permits, 2U);
  EXPECT_TRUE(lock.holders.front().since);
  EXPECT_EQ(code_of(Client::connect(options, "other")->inspect("a")), Errc::bad_config);
}

TEST_F(ClientTest, WarnsOfAnOutageWhileItWaits) {
  std::stop_source stop;
  set_warning_handler([&stop](const std::string& text) {
    if (text.starts_with("warning: still waiting for lock a: ")) {
      stop.request_stop();
    }
  });
  const auto client = Client::connect({.servers = "unix:" + path("missing.sock")});
  EXPECT_EQ(code_of(client->acquire({.name = "a", .wait = minutes(2)}, {}, stop.get_token())),
            Errc::outcome_unknown);
  set_warning_handler({});
}

TEST_F(ClientTest, RefusesSettingsThatNameNoLocksWithoutBlamingAVariable) {
  write("file", "");
  const std::vector<ClientOptions> cases{{},
                                         {.servers = ""},
                                         {.servers = std::getenv("UNSET_DATABASE_URL")},
                                         {.local = true, .state_dir = nullptr},
                                         {.servers = " \n"},
                                         {.servers = "# comment"},
                                         {.servers = "", .local = true},
                                         {.servers = "", .config_dir = std::getenv("DEXLOCK_CONF")},
                                         {.servers = "mysql://app:sesame@localhost"},
                                         {.config_dir = ""},
                                         {.config_dir = "postgresql://app:sesame@localhost"},
                                         {.config_dir = path("missing")},
                                         {.config_dir = path("")},
                                         {.state_dir = path("state")},
                                         {.local = true, .state_dir = ""},
                                         {.local = true, .state_dir = path("file")}};
  for (const ClientOptions& options : cases) {
    const auto client = Client::connect(options);
    ASSERT_EQ(code_of(client), Errc::bad_config) << &options - cases.data();
    EXPECT_THAT(client.error().text, Not(HasSubstr("DEXLOCK_")));
    EXPECT_THAT(client.error().text, Not(HasSubstr("sesame")));
  }
}

TEST_F(ClientTest, HoldsOneNameInSeveralGroupsAfterTheClientsAreGone) {
  const Held first = on("a").acquire({.name = "job"}).value();
  const Held usual = Lease::try_acquire({.name = "job"}).value();
  const Held second = on("b").try_acquire({.name = "job"}).value();
  EXPECT_EQ(code_of(on("a").try_acquire({.name = "job"})), Errc::held_by_other);
  const Client same = Client::connect({.config_dir = std::getenv("DEXLOCK_CONF")}).value();
  EXPECT_EQ(code_of(same.try_acquire({.name = "job"})), Errc::held_by_other);
  EXPECT_TRUE(first->holds());
  EXPECT_THAT(warnings(), IsEmpty());
}

TEST_F(ClientTest, KeepsTheSightingsOfEachGroup) {
  const auto memory_of = [this](const std::string& store) {
    ConfigPlaces places;
    places.servers = "dir:" + path(store);
    places.of_client = true;
    return ClientContext::load(places).value().memory;
  };
  const std::vector<TicketSighting> waiter{{ClientId{"w"}, 1, {}}};
  memory_of("a").remember_seen("job", {.group = "aaaa", .round = 7, .tickets = waiter});
  memory_of("b").remember_seen("job", {.group = "bbbb", .round = 9, .tickets = waiter});
  EXPECT_EQ(memory_of("a").seen("job").value().round, 7);
}

TEST_F(ClientTest, GivesEachStateDirectoryItsOwnLocalLocks) {
  const auto lock_in = [](const std::string& dir) {
    return Client::connect({.local = true, .state_dir = dir})->try_acquire({.name = "job"});
  };
  const Held held = lock_in(path("a")).value();
  EXPECT_TRUE(lock_in(path("b")));
  EXPECT_EQ(code_of(lock_in(std::filesystem::relative(path("a")))), Errc::held_by_other);
  EXPECT_THAT(warnings(), IsEmpty());
}

TEST_F(ClientTest, KeepsItsSettingsWhenTheEnvironmentChanges) {
  const Client client = Client::connect().value();
  const Held held = Lease::acquire({.name = "job"}).value();
  ::setenv("DEXLOCK_CONF", path("missing").c_str(), 1);
  EXPECT_EQ(code_of(client.try_acquire({.name = "job"})), Errc::held_by_other);
}

TEST_F(ClientTest, NeverFallsBackToTheEnvironmentAfterAMove) {
  const auto client = std::make_unique<Client>(on("a"));
  const Client taken = std::move(*client);
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.Move): this mistake is the subject of the test.
  EXPECT_EQ(code_of(client->acquire({.name = "job"})), Errc::bad_argument);
}

TEST_F(ClientTest, CanBeDestroyedInAChildProcess) {
  std::optional<Client> client = on("a");
  const pid_t child = ::fork();
  if (child == 0) {
    ::alarm(60);
    client.reset();
    ::_exit(0);
  }
  int status = -1;
  ::waitpid(child, &status, 0);
  EXPECT_EQ(status, 0);
}

TEST_F(ClientTest, NeedsNoEnvironmentForAnyBlockingCall) {
  ::setenv("DEXLOCK_CONF", path("missing").c_str(), 1);
  const Client client = on("a");
  Held job = client.acquire({.name = "job"}, {.once = "key"}).value();
  note_job_done(*job);
  note_outcome(*job, {.succeeded = true, .started = std::chrono::system_clock::now()});
  job.reset();
  EXPECT_EQ(code_of(client.try_acquire({.name = "job"}, {.once = "key"})), Errc::done_already);
  EXPECT_TRUE(client.last_job("job").value());
  EXPECT_TRUE(client.forget_jobs("job", "key"));
  EXPECT_THAT(client.list_jobs("job").value().latest, IsEmpty());
  EXPECT_TRUE(client.ask_holder("job", "please", minutes(1)).value().free);
  EXPECT_EQ(client.acquire_all({.name = "x"}, {"y"}).value()->tokens().size(), 2);
  EXPECT_EQ(client.acquire_any({}, {"x", "y"}).value()->tokens().size(), 1);
  EXPECT_TRUE(client.campaign({.name = "leader"}, "here"));
  EXPECT_EQ(client.read_value("leader").value().value().text, "here");
  EXPECT_TRUE(client.observe("leader"));
  EXPECT_TRUE(client.reserve({.name = "rig", .key = "me"}));
  EXPECT_EQ(client.list_reservations("rig").value().size(), 1);
  EXPECT_FALSE(client.unreserve("rig", "you").value());
  EXPECT_EQ(client.unreserve_all("rig").value().size(), 1);
}

TEST_F(ClientTest, NeedsNoEnvironmentForAnyAsynchronousCall) {
  ::setenv("DEXLOCK_CONF", path("missing").c_str(), 1);
  const Client client = on("a");
  EXPECT_TRUE(
      awaited<Held>([&](const auto&... to) { on("b").async_acquire({.name = "x"}, to...); }));
  EXPECT_TRUE(awaited<Held>(
      [&](const auto&... to) { client.async_acquire_all({.name = "x"}, {"y"}, to...); }));
  EXPECT_TRUE(awaited<Held>([&](const auto&... to) {
    client.async_acquire_any({}, {"x", "y"}, to...);
  }));
  const auto campaign = [&](const auto&... to) {
    client.async_campaign({.name = "leader", .try_once = true}, "here", to...);
  };
  const Held leader = awaited<Held>(campaign).value();
  EXPECT_EQ(code_of(awaited<Held>(campaign)), Errc::held_by_other);
  const auto read = [&](const auto&... to) { client.async_read_value("leader", to...); };
  EXPECT_EQ(awaited<std::optional<StoredValue>>(read).value(),
            (StoredValue{"here", leader->token(), true}));
  EXPECT_TRUE(awaited<std::optional<LastJob>>(
      [&](const auto&... to) { client.async_last_job("x", to...); }));
  EXPECT_TRUE(awaited<LockReservation>(
      [&](const auto&... to) { client.async_reserve({.name = "rig", .key = "me"}, to...); }));
  const auto list = [&](const auto&... to) { client.async_list_reservations("rig", to...); };
  EXPECT_EQ(awaited<std::vector<LockReservation>>(list).value().size(), 1);
  const auto unreserve = [&](const auto&... to) { client.async_unreserve("rig", "me", to...); };
  EXPECT_TRUE(awaited<bool>(unreserve).value());
  EXPECT_FALSE(awaited<bool>(unreserve).value());
}

}  // namespace
}  // namespace dexlock::client_test
