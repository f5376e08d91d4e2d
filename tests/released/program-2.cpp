// A program that was written against the Client of 0.7.0. It must keep compiling and working, so
// never adapt it to a change of the API. Add another program for the API of a later release.
//
// Usage: program-2 PART, in an empty directory. Most parts use the same lock names on two stores,
// so they fail if a call goes to the wrong one. client.bats runs them.
#include <atomic>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <dexlock/asio.hpp>
#include <dexlock/client.hpp>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <optional>
#include <source_location>
#include <string>
#include <thread>

namespace {

using namespace std::chrono_literals;
using dexlock::Client;
using dexlock::Errc;
using dexlock::Lease;
using dexlock::Result;
using Place = std::source_location;

constexpr auto kTimeout = 10min;
constexpr auto kLimit = 2min;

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

}  // namespace

int main(int count, char** arguments) {
  const std::map<std::string, void (*)()> parts{
      {"refusals", refusals},   {"directories", directories},
      {"leases", leases},       {"loss", loss},
      {"jobs", jobs},           {"reservations", reservations},
      {"elections", elections}, {"callbacks", callbacks},
      {"asio", with_asio},      {"two-groups", two_groups}};
  check(count == 2);
  parts.at(arguments[1])();
  check(Lease::wait_for_background(kLimit));
}
