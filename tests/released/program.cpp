// Uses the documented C++ API as a user's program does. library.bats builds it against the
// installed library, with warnings as errors. A change that this program needs is an upgrade step
// for users.
//
// Usage: program configured|clients PART, in an empty directory.
#include <poll.h>

#include <atomic>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <dexlock/asio.hpp>
#include <dexlock/client.hpp>
#include <dexlock/database.hpp>
#include <dexlock/election.hpp>
#include <dexlock/error.hpp>
#include <dexlock/examination.hpp>
#include <dexlock/exit_status.hpp>
#include <dexlock/inspection.hpp>
#include <dexlock/job.hpp>
#include <dexlock/job_outcome.hpp>
#include <dexlock/lease.hpp>
#include <dexlock/lock_news.hpp>
#include <dexlock/maintenance.hpp>
#include <dexlock/one_shot.hpp>
#include <dexlock/outcome.hpp>
#include <dexlock/prune.hpp>
#include <dexlock/reconfigure.hpp>
#include <dexlock/reservation.hpp>
#include <dexlock/restored.hpp>
#include <dexlock/retire.hpp>
#include <dexlock/sharing.hpp>
#include <dexlock/value.hpp>
#include <dexlock/warnings.hpp>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <source_location>
#include <stop_token>
#include <string>
#include <thread>
#include <type_traits>
#include <utility>
#include <vector>

namespace {

using namespace std::chrono_literals;
using dexlock::Client;
using dexlock::Errc;
using dexlock::Lease;
using dexlock::Result;
using Mode = dexlock::Sharing::Mode;
using Names = std::vector<std::string>;
using Place = std::source_location;

constexpr auto kTimeout = 10min;
constexpr auto kLimit = 2min;

// Programs store and print the numbers of enumerators.
template <class... Enum>
constexpr bool count_from(int first, Enum... values) {
  return ((std::to_underlying(values) == first++) && ...);
}

static_assert(count_from(0, Errc::bad_argument, Errc::bad_config, Errc::not_permitted,
                         Errc::held_by_other, Errc::no_quorum, Errc::outcome_unknown,
                         Errc::lease_lost, Errc::store_damaged, Errc::store_busy, Errc::store_full,
                         Errc::store_gone, Errc::io, Errc::done_already, Errc::superseded,
                         Errc::line_full));
static_assert([] {
  using enum dexlock::NextMove;
  return count_from(0, fix_and_retry, wait_and_retry, read_state_first, stop_work, leave_it) &&
         dexlock::next_move(Errc::lease_lost) == stop_work &&
         dexlock::must_correct(Errc::bad_config);
}());
static_assert([] {
  using enum dexlock::ExitStatus;
  return count_from(0, ok, not_held, overdue, unknown) && count_from(64, usage) &&
         count_from(74, damaged, unavailable) && count_from(77, not_permitted, configuration) &&
         count_from(119, line_full, superseded, lost, lost_late, ran_too_long, not_acquired, failed,
                    not_executable, not_found) &&
         dexlock::kExitStatuses.front().status == ok;
}());
static_assert(count_from(0, Mode::exclusive, Mode::shared, Mode::permits));
static_assert(count_from(0, dexlock::Grade::ok, dexlock::Grade::warn, dexlock::Grade::fail));
static_assert(std::is_copy_constructible_v<dexlock::Client>);

// Programs replace a lease in their own tests. A new pure virtual function would break them.
struct FakeLease : Lease {
  std::uint64_t token() const override { return 1; }
  std::map<std::string, std::uint64_t> tokens() const override { return {}; }
  std::chrono::nanoseconds elapsed() const override { return {}; }
  std::chrono::nanoseconds remaining() const override { return {}; }
  bool holds() const override { return false; }
  std::string loss() const override { return {}; }
  std::stop_token lost_token() const override { return {}; }
  int loss_fd() const override { return -1; }
  Result<void> set_value(std::string, std::chrono::milliseconds) override {
    return dexlock::fail(Errc::lease_lost, "the lease is a fake");
  }
  std::optional<dexlock::Predecessor> previous() const override { return {}; }
  Result<void> fenced(std::chrono::milliseconds) override { return {}; }
  Result<void> release(std::chrono::milliseconds) override { return {}; }
};
static_assert(!std::is_abstract_v<FakeLease>);

[[noreturn]] void exit_with(const std::string& reason, Place place) {
  std::fprintf(stderr, "%s:%u: %s\n", place.file_name(), place.line(), reason.c_str());
  std::_Exit(1);
}

void check(bool condition, Place place = Place::current()) {
  if (!condition) {
    exit_with("the condition is false", place);
  }
}

template <class T>
T must(Result<T> result, Place place = Place::current()) {
  if (!result) {
    exit_with(result.error().text, place);
  }
  return *std::move(result);
}

template <class T>
void fails_with(Errc code, const Result<T>& result, Place place = Place::current()) {
  if (result || result.error().code != code) {
    exit_with(result ? "the call has succeeded" : result.error().text, place);
  }
}

void await(const std::atomic<bool>& flag, Place place = Place::current()) {
  const auto deadline = std::chrono::steady_clock::now() + kLimit;
  while (!flag) {
    check(std::chrono::steady_clock::now() < deadline, place);
    std::this_thread::sleep_for(10ms);
  }
}

// These parts use the configured servers, which must be one empty directory.
namespace configured {

// Positional initializers depend on the order of the fields.
dexlock::LeaseOptions named(std::string name, dexlock::Sharing sharing = {}) {
  return {std::move(name), kTimeout, 0s, sharing};
}

void leases() {
  const std::unique_ptr<Lease> lease =
      must(Lease::acquire({.name = "a",
                           .timeout = kTimeout,
                           .stop_timeout = 5s,
                           .sharing = {.mode = Mode::exclusive, .permits = 1, .of = 1},
                           .fifo = true,
                           .fences = false,
                           .work = std::optional<dexlock::WorkPlace>(),
                           .command = "report",
                           .wait = kLimit,
                           .try_once = false,
                           .on_wait = nullptr,
                           .on_lost = [](const std::string&) { check(false); },
                           .reservation_key = "",
                           .strict_busy = true}));
  check(lease->token() == 1 && lease->holds() && lease->loss().empty());
  check(lease->remaining() > kLimit && lease->elapsed() < kLimit);
  check(!dexlock::read_value("a").value());
  must(lease->set_value("offset", kLimit));
  check(must(dexlock::read_value("a", kLimit)) == dexlock::StoredValue{"offset", 1, true});
  fails_with(Errc::held_by_other, Lease::try_acquire(named("a")));
  fails_with(Errc::bad_argument, Lease::acquire({}));
  check(must(Lease::acquire_any(named(""), {"a", "b"}))->tokens().at("b") == 1);
  check(must(Lease::acquire_all(named("c"), {"d", "e"}))->tokens().size() == 3);
  must(lease->release(kLimit));
  check(!lease->holds() && !lease->lost_token().stop_requested());

  const auto reader = must(Lease::acquire(named("shared", {Mode::shared})));
  check(must(Lease::acquire(named("shared", {Mode::shared})))->token() == 2);
  dexlock::abandon_lease(must(Lease::acquire(named("pool", {Mode::permits, 2, 3}))));
  fails_with(Errc::held_by_other, Lease::try_acquire(named("pool", {Mode::permits, 2, 3})));
}

void callbacks() {
  static std::atomic<bool> is_waiting, is_canceled, is_released;
  const dexlock::Executor directly = [](std::function<void()> call) { call(); };
  auto holder = must(Lease::acquire(named("a")));
  auto options = named("a");
  options.on_wait = [](const dexlock::Waiting& waiting) {
    if (waiting.name == "a" && waiting.holders == std::vector<std::uint64_t>{1}) {
      check(waiting.servers == 1 && !waiting.why.empty() && !waiting.reserved);
      is_waiting = true;
    }
  };
  std::stop_source stop;
  const Lease::Acquired canceled = [](Result<std::unique_ptr<Lease>> result) {
    fails_with(Errc::outcome_unknown, result);
    is_canceled = true;
  };
  Lease::async_acquire(options, directly, canceled, stop.get_token());
  await(is_waiting);
  stop.request_stop();
  await(is_canceled);
  Lease::async_release(std::move(holder), kLimit, directly, [](Result<void> result) {
    must(result);
    is_released = true;
  });
  await(is_released);

  boost::asio::io_context context;
  dexlock::asio::acquire(named("b"), boost::asio::bind_executor(context, [&](auto result) {
                           holder = must(std::move(result));
                         }));
  context.run();
  check(holder && holder->token() == 1);
  Result<void> released = dexlock::fail(Errc::io, "the handler was not called");
  dexlock::asio::release(
      std::move(holder), kLimit,
      boost::asio::bind_executor(context, [&](Result<void> result) { released = result; }));
  context.restart();
  context.run();
  must(released);
}

void loss() {
  static std::atomic<bool> is_lost;
  dexlock::Remarks remarks;
  const auto lease = must(Lease::acquire(
      {.name = "a", .timeout = kTimeout, .on_lost = [](auto why) { is_lost = !why.empty(); }}));
  const dexlock::LockHolder holder = must(dexlock::lock_holders("a", remarks)).at(0);
  check(must(dexlock::break_lock("a", holder.token, remarks)).done);
  check(!lease->set_value("late", kLimit));
  await(is_lost);
  pollfd descriptor{lease->loss_fd(), POLLIN, 0};
  check(poll(&descriptor, 1, kLimit / 1ms) == 1 && !lease->holds());

  const auto next = must(Lease::acquire({.name = "a", .timeout = kTimeout, .fences = true}));
  const dexlock::Predecessor previous = next->previous().value();
  check(previous.token == 1 && previous.broken && previous.known && previous.who == holder.who);
  must(next->fenced(kLimit));
}

void elections() {
  static std::atomic<bool> is_elected;
  const dexlock::Leader expected{.value = "web1:80", .token = 1};
  const auto lease = must(dexlock::Election::campaign(named("a"), "web1:80"));
  const auto election = must(dexlock::Election::observe(
      "a", [&](const std::optional<dexlock::Leader>& leader) { is_elected = leader == expected; }));
  await(is_elected);
  check(election->leader() == expected);
  const auto news = must(dexlock::LockNews::open([] {}));
  must(news->listen({"a", "b"}));
  fails_with(Errc::bad_argument, news->listen({""}));
}

void jobs() {
  static std::atomic<bool> is_skipped;
  const dexlock::JobOptions job{
      .once = "v1",
      .waiting_max = 3,
      .replace = false,
      .replaceable = false,
      .on_wanted = [](const dexlock::Wanted& wanted) { check(wanted.message == "please"); },
      .order = std::nullopt,
      .started = std::nullopt,
      .on_keys_dropped = [](std::size_t count) { check(count == 0); },
      .latest = false};
  const auto lease = must(dexlock::acquire_job(named("a"), job));
  dexlock::note_job_done(*lease);
  dexlock::note_outcome(*lease, {.exit_status = 3,
                                 .succeeded = false,
                                 .started = std::chrono::system_clock::now(),
                                 .duration = 2s,
                                 .host = "web1"});
  must(lease->release(kLimit));
  dexlock::async_acquire_job(
      named("a"), job, [](auto call) { call(); },
      [](auto result) {
        fails_with(Errc::done_already, result);
        is_skipped = true;
      });
  await(is_skipped);
  const dexlock::LastJob last = must(dexlock::last_job("a")).value();
  check(last.token == 1 && last.outcome.host == "web1" && !last.last_success);
  check(dexlock::outcome_result(last.outcome) == "failed with exit status 3");
  check(must(dexlock::list_jobs("a")).latest.at(0).key == "v1");
  must(dexlock::forget_jobs("a", "v1"));
  check(must(dexlock::list_jobs("a")).latest.empty());
  check(must(dexlock::ask_holder("a", "please", kLimit)).free);
  fails_with(Errc::lease_lost, dexlock::answer_wanted(*lease, "soon", kLimit));

  must(must(dexlock::acquire_job(named("b"), {.replace = true, .order = 42}))->release(kLimit));
  fails_with(Errc::superseded, dexlock::acquire_job(named("b"), {.replace = true, .order = 41}));
}

void reservations() {
  const dexlock::LockReservation reserved =
      must(dexlock::reserve_lock({.name = "a",
                                  .key = "pipeline",
                                  .duration = 1h,
                                  .note = "release 4",
                                  .sharing = {},
                                  .any = {},
                                  .wait = kLimit,
                                  .try_once = false,
                                  .on_wait = [](const dexlock::Waiting&) {}}));
  check(reserved.name == "a" && reserved.until > reserved.since);
  check(dexlock::reservation_text(reserved).starts_with("reserved as pipeline"));
  check(must(dexlock::list_reservations("a")).at(0).note == "release 4");
  fails_with(Errc::held_by_other, Lease::try_acquire(named("a")));
  const auto lease =
      must(Lease::acquire({.name = "a", .timeout = kTimeout, .reservation_key = "pipeline"}));
  check(!must(dexlock::unreserve_lock("a", "other")));
  check(must(dexlock::unreserve_all("a")).at(0).key == "pipeline");
}

void scripts() {
  const dexlock::OneShotOptions options{
      .name = "a",
      .timeout = kTimeout,
      .stop_timeout = 5s,
      .step = 1min,
      .sharing = {},
      .owner = "script",
      .keeper = dexlock::KeeperUse{.program = "", .version = "0.6.0"},
      .new_group = false,
      .delay = 0s,
      .patience = kLimit,
      .reservation_key = ""};
  dexlock::Remarks remarks{.warnings = {}, .notes = {}};
  must(dexlock::init_lock(options, remarks));
  const dexlock::GetOutcome outcome = must(dexlock::get_lock(options, remarks));
  check(outcome.held && outcome.token == 1 && outcome.left > kLimit);
  check(must(dexlock::show_lock(options)).contains("token 1"));
  check(!must(dexlock::hand_over_lock(options, std::nullopt, remarks)).done);
  must(dexlock::release_lock(options, remarks));
  check(must(dexlock::lock_holders("a", remarks)).empty());
}

void inspection() {
  must(must(Lease::acquire(named("a")))->release(kLimit));
  const auto lease = must(Lease::acquire(named("a")));
  const auto inspector = must(
      dexlock::Inspector::open({.patience = kLimit, .live = false, .majority_is_enough = false}));
  const dexlock::ServersStatus servers = inspector->servers();
  check(servers.has_majority() && servers.voting() == 1 && servers.servers.at(0).reachable);
  const dexlock::LockStatus lock = must(inspector->lock("a")).lock;
  check(lock.is_held() && !lock.is_reserved() && lock.waiter_count() == 0 && lock.last_token == 2);
  check(lock.holders.at(0).timeout == kTimeout && lock.holders.at(0).lapse().empty());
  check(lock.last.value().how == "released");
  check(must(inspector->locks("*")).locks.at(0).name == "a");
  check(must(inspector->history("a")).holds.at(0).token == 2);
  bool has_majority = false;
  dexlock::examine({.patience = kLimit, .clock_time = 0s, .timeout = kTimeout, .stop_timeout = 0s},
                   [&](const dexlock::Diagnosis& found) {
                     has_majority |= found.check == "majority" && found.grade == dexlock::Grade::ok;
                   });
  check(has_majority);
}

// This part also needs the configuration of a second empty store, in the directory "new".
void administration() {
  dexlock::Remarks remarks;
  for (const char* name : {"a", "b"}) {
    must(must(Lease::acquire(named(name)))->release(kLimit));
  }
  const dexlock::HoldOptions freeze{
      .name = "a", .note = "disk swap", .wait = kLimit, .on_wait = [](const std::string&) {}};
  check(must(dexlock::hold_lock(freeze, remarks)).done);
  fails_with(Errc::held_by_other, Lease::try_acquire(named("a")));
  check(must(dexlock::lift_hold("a", remarks)).done);

  const auto pruning = must(dexlock::Pruning::prepare(
      {.idle = 1h, .delete_old_copies = false, .on_progress = [](std::size_t, std::size_t) {}},
      {"b"}));
  check(pruning->plan().recent == 1 && pruning->plan().unmatched == 1);
  check(must(pruning->run()).removed == 0);
  const auto change = must(dexlock::Reconfiguration::prepare(
      {.from = std::nullopt,
       .from_minority = std::nullopt,
       .longest_timeout = std::nullopt,
       .on_progress = [](const dexlock::ReconfigurationProgress&) {}}));
  check(!change->plan().changes);
  check(change->plan().members.at(0).part == dexlock::PlannedMember::Part::stays);
  fails_with(Errc::bad_config,
             dexlock::change_database({.lossless_failover = true, .failover_wait = 1min}));
  fails_with(Errc::bad_config, dexlock::declare_restored());
  fails_with(Errc::bad_argument, dexlock::retire_server(change->plan().members.at(0).address));

  const dexlock::MigrationOptions migration{.name = "a",
                                            .from = std::nullopt,
                                            .to = "new",
                                            .wait = kLimit,
                                            .on_wait = [](const std::string&) {},
                                            .on_progress = [](std::size_t, std::size_t) {}};
  check(must(dexlock::begin_migration(migration, remarks)) == Names{"a", "b"});
  check(must(dexlock::migrate_lock(migration, remarks)).done);
  bool has_moved = false;
  dexlock::migrate_locks(
      migration, {"b"}, remarks,
      [&](const std::string& name, const Result<dexlock::ChangeOutcome>& outcome) {
        has_moved = name == "b" && must(outcome).done;
      });
  check(has_moved);
  must(dexlock::give_up_migration(std::nullopt));
}

}  // namespace configured

// These parts name their servers. Most use the same lock names on two stores, so they fail if a
// call goes to the wrong one.
namespace clients {

std::string store(const std::string& name) {
  return "dir:" + std::filesystem::absolute(name).string();
}

Client client_of(const std::string& name) {
  return must(Client::connect({.servers = store(name)}));
}

dexlock::LeaseOptions attempt(const std::string& name) {
  return {.name = name, .timeout = kTimeout, .try_once = true};
}

// A single attempt would wait for the holder's next heartbeat.
void is_busy(const Client& client, const std::string& name, Place place = Place::current()) {
  std::stop_source stop;
  const auto on_wait = [&](const dexlock::Waiting& waiting) {
    if (!waiting.holders.empty()) {
      stop.request_stop();
    }
  };
  fails_with(
      Errc::outcome_unknown,
      client.acquire({.name = name, .wait = kLimit, .on_wait = on_wait}, {}, stop.get_token()),
      place);
}

void refusals() {
  std::filesystem::create_directory("empty");
  for (const dexlock::ClientOptions& options : std::initializer_list<dexlock::ClientOptions>{
           {},
           {.servers = " \n"},
           {.servers = "# nothing"},
           {.state_dir = "own"},
           {.config_dir = "missing"},
           {.config_dir = "empty"},
           {.servers = store("one"), .local = true},
           {.servers = ""},
           {.servers = "", .local = true},
           {.local = true, .state_dir = ""},
           {.servers = "postgresql+psycopg://app:Secret@127.0.0.1/app?max_timeout=never"}}) {
    const auto client = Client::connect(options);
    check(!client && !client.error().text.contains("Secret"));
    check(dexlock::next_move(client.error().code) == dexlock::NextMove::fix_and_retry);
  }
}

void directories() {
  std::filesystem::create_directory("settings");
  std::ofstream("settings/lock_servers") << store("one") << '\n';
  const auto held = must(client_of("one").acquire(attempt("a")));
  const auto configured = must(Client::connect({.config_dir = "settings"}));
  const auto first = must(Client::connect({.local = true, .state_dir = "first"}));
  const auto second = must(Client::connect({.local = true, .state_dir = "second"}));
  std::filesystem::current_path("settings");
  is_busy(configured, "a");
  const auto local = must(first.acquire(attempt("a")));
  must(second.acquire(attempt("a")));
  is_busy(must(Client::connect({.local = true, .state_dir = "../first"})), "a");
}

void leases() {
  const auto held = must(client_of("one").acquire(attempt("a")));  // It outlives its client.
  const Client one = client_of("one"), two = client_of("two");
  is_busy(one, "a");
  check(must(one.acquire_any({.timeout = kTimeout}, {"a", "b"}))->tokens().contains("b"));
  const auto both = must(two.acquire_all(attempt("a"), {"b"}));
  is_busy(two, "b");
  must(held->set_value("4711", kLimit));
  check(must(one.read_value("a", kLimit)).value().text == "4711");
  check(!must(two.read_value("a", kLimit)));
  must(held->release(kLimit));
  check(both->holds() && !held->lost_token().stop_requested());
}

void loss() {
  const auto lost = must(client_of("one").acquire({.name = "a"}));
  const auto kept = must(client_of("two").acquire(attempt("a")));
  std::atomic<bool> stopped = false;
  const std::stop_callback on_loss(lost->lost_token(), [&] { stopped = true; });
  check(std::system("DEXLOCK_SERVERS=dir:$PWD/one dex-lock break a --token 1 >broken 2>&1") == 0);
  await(stopped);
  check(!lost->holds() && kept->holds());
}

void jobs() {
  const Client one = client_of("one"), two = client_of("two");
  const auto job = must(one.acquire(attempt("a"), {.once = "monday"}));
  dexlock::note_job_done(*job);
  dexlock::note_outcome(*job, {.succeeded = true, .started = std::chrono::system_clock::now()});
  must(job->release(kLimit));
  fails_with(Errc::done_already, one.acquire(attempt("a"), {.once = "monday"}));
  must(two.acquire(attempt("a"), {.once = "monday"}));
  check(must(one.last_job("a", kLimit)).value().outcome.succeeded);
  check(!must(two.last_job("a", kLimit)));
  check(must(one.list_jobs("a", "", kLimit)).latest.at(0).key == "monday");
  check(must(two.list_jobs("a", "", kLimit)).latest.empty());
  must(one.forget_jobs("a", "monday"));

  std::atomic<bool> wanted = false;
  const auto again = must(one.try_acquire(
      {.name = "a"}, {.once = "monday", .on_wanted = [&](const dexlock::Wanted& request) {
                        wanted = request.message == "please";
                      }}));
  check(must(two.ask_holder("a", "please", kLimit)).free);
  const std::jthread asker([&] { check(must(one.ask_holder("a", "please", kLimit)).free); });
  await(wanted);
  must(again->release(kLimit));
}

void reservations() {
  const Client one = client_of("one"), two = client_of("two");
  check(must(one.reserve({.name = "a", .key = "alice", .duration = 1h})).key == "alice");
  check(must(one.list_reservations("a", kLimit)).size() == 1);
  check(must(two.list_reservations("a", kLimit)).empty());
  fails_with(Errc::held_by_other, one.try_acquire({.name = "a"}));
  must(one.acquire({.name = "a", .wait = kLimit, .reservation_key = "alice"}));
  check(!must(two.unreserve("a", "alice")));
  check(must(one.unreserve("a", "alice")));
  must(two.reserve({.name = "a", .key = "bob"}));
  check(must(one.unreserve_all("a")).empty());
  check(must(two.unreserve_all("a")).at(0).key == "bob");
}

void elections() {
  const auto first = must(client_of("one").campaign(attempt("a"), "one"));
  const auto second = must(client_of("two").campaign(attempt("a"), "two"));
  for (const std::string name : {"one", "two"}) {
    std::atomic<bool> seen = false;
    const auto observer = must(client_of(name).observe(
        "a", [&](const auto& leader) { seen = leader && leader->value == name; }));
    await(seen);
  }
}

void call_directly(const std::function<void()>& call) { call(); }

// Receives the results of asynchronous calls, one at a time.
template <class T>
class Reply {
 public:
  Client::Done<T> receiver() {
    arrived_ = false;
    return [this](Result<T> result) {
      result_ = std::move(result);
      arrived_ = true;
    };
  }

  T get(Place place = Place::current()) {
    await(arrived_, place);
    return must(std::move(result_), place);
  }

 private:
  Result<T> result_;
  std::atomic<bool> arrived_ = false;
};

// Each request outlives its client.
void callbacks() {
  Reply<std::unique_ptr<Lease>> lease;
  client_of("one").async_acquire(attempt("a"), call_directly, lease.receiver());
  const auto held = lease.get();
  client_of("one").async_acquire_any({}, {"a", "b"}, call_directly, lease.receiver());
  check(lease.get()->tokens().contains("b"));
  client_of("two").async_acquire_all(attempt("a"), {"b"}, call_directly, lease.receiver());
  check(lease.get()->tokens().size() == 2);

  client_of("two").async_campaign(attempt("a"), "host1", call_directly, lease.receiver());
  must(lease.get()->release(kLimit));
  Reply<std::optional<dexlock::StoredValue>> value;
  client_of("two").async_read_value("a", call_directly, value.receiver(), kLimit);
  check(value.get().value().text == "host1");

  client_of("two").async_acquire(attempt("a"), {.once = "monday"}, call_directly, lease.receiver());
  auto job = lease.get();
  dexlock::note_job_done(*job);
  dexlock::note_outcome(*job, {.exit_status = 3, .started = std::chrono::system_clock::now()});
  job.reset();
  fails_with(Errc::done_already, client_of("two").acquire(attempt("a"), {.once = "monday"}));
  Reply<std::optional<dexlock::LastJob>> last;
  client_of("two").async_last_job("a", call_directly, last.receiver(), kLimit);
  check(last.get().value().outcome.exit_status == 3);

  Reply<dexlock::LockReservation> reserved;
  client_of("two").async_reserve({.name = "a", .key = "alice"}, call_directly, reserved.receiver());
  check(reserved.get().key == "alice");
  Reply<std::vector<dexlock::LockReservation>> listed;
  client_of("two").async_list_reservations("a", call_directly, listed.receiver(), kLimit);
  check(listed.get().size() == 1);
  Reply<bool> ended;
  client_of("two").async_unreserve("a", "alice", call_directly, ended.receiver());
  check(ended.get());
}

void with_asio() {
  boost::asio::io_context loop;
  Reply<std::unique_ptr<Lease>> first, second;
  dexlock::asio::acquire(client_of("one"), attempt("a"),
                         boost::asio::bind_executor(loop, first.receiver()));
  dexlock::asio::acquire(client_of("two"), attempt("a"), {.once = "monday"},
                         boost::asio::bind_executor(loop, second.receiver()));
  loop.run();
  is_busy(client_of("one"), "a");
  dexlock::note_job_done(*second.get());
  fails_with(Errc::done_already, client_of("two").acquire(attempt("a"), {.once = "monday"}));
}

std::string first_line(const char* file) {
  std::string line;
  std::getline(std::ifstream(file), line);
  return line;
}

// two-groups.py and two-groups.mjs do the same.
void two_groups() {
  const auto database = must(Client::connect({.servers = first_line("database-url")}));
  const auto native = must(Client::connect({.servers = first_line("native-servers")}));
  const auto first = must(database.acquire({.name = "cpp", .timeout = 60s}));
  const auto second = must(native.acquire({.name = "cpp", .timeout = 60s}));
  std::puts("held");
  std::fflush(stdout);
  while (!std::filesystem::exists("finish")) {
    std::this_thread::sleep_for(100ms);
  }
  must(first->set_value("still held", kLimit));
  must(database.acquire({.name = "cpp-later"}));
  check(first->holds() && second->holds());
  must(second->release(kLimit));
  must(first->release(kLimit));
}

void named_group() {
  const auto client = must(Client::connect({.servers = first_line("database-url")},
                                           {.lock_schema = "locks", .group = first_line("group")}));
  const auto lease = must(client.acquire({.name = "report", .timeout = 4min}));
  const auto lock = must(client.inspect("report", kLimit));
  check(lock.holders.size() == 1 && lock.holders[0].token == 2 && lock.waiter_count == 0);
}

}  // namespace clients

using Parts = std::map<std::string, void (*)()>;

void run_configured(const std::string& part) {
  using namespace configured;
  const Parts parts{{"leases", leases},
                    {"callbacks", callbacks},
                    {"loss", loss},
                    {"elections", elections},
                    {"jobs", jobs},
                    {"reservations", reservations},
                    {"scripts", scripts},
                    {"inspection", inspection},
                    {"administration", administration}};
  dexlock::set_warning_handler([](const std::string& line) { std::puts(line.c_str()); });
  const Client client = must(Client::connect());
  parts.at(part)();
}

void run_with_clients(const std::string& part) {
  using namespace clients;
  const Parts parts{{"refusals", refusals},
                    {"directories", directories},
                    {"leases", leases},
                    {"loss", loss},
                    {"jobs", jobs},
                    {"reservations", reservations},
                    {"elections", elections},
                    {"callbacks", callbacks},
                    {"asio", with_asio},
                    {"two-groups", two_groups},
                    {"named-group", named_group}};
  parts.at(part)();
}

}  // namespace

int main(int count, char** arguments) {
  check(count == 3);
  if (arguments[1] == std::string("configured")) {
    run_configured(arguments[2]);
  } else {
    run_with_clients(arguments[2]);
  }
  check(Lease::wait_for_background(kLimit));
}
