// One figure of one lock service, printed as lines "KEY VALUE" for bench/peers, which starts the
// servers and puts the figures side by side.
//
//   peers_bench list                      the services that this program can measure
//   peers_bench messages serve PORT       one of the servers that only answer, see messages.hpp
//   peers_bench [--names N] SERVICE FIGURE SERVERS PIDS SECONDS [NUMBER [PROGRAMS]]
//
// FIGURE:    cycles    of NUMBER clients
//            names     the same with a new lock name for each cycle
//            program   the same with asynchronous calls, without a thread for each
//            programs  the same with a process for each
//            messages  the same of `messages`
//            batched   the same of `messages`, on one connection to each server
//            calls     of one client
//            repeat    exactly NUMBER cycles of one client, for a tool that counts their cost
//            handoffs  among NUMBER clients
//            wake      the time from a release to the grant to a waiter in another process
//            queue     of NUMBER waiters of dex-lock in PROGRAMS processes, see waiters.hpp
//            gap       when the server with the process id NUMBER is killed
//            takeover  of a killed holder's lock, whose lease lasts SECONDS
//            hold      NUMBER locks until the end of standard input
//            pause     the longest time between two grants of one client, from the first byte of
//                      standard input to its end
// N:         how many lock names the clients of cycles, program, programs, calls and repeat take in
//            turn. Without it, each client has one name.
// SERVERS:   HOST:PORT,...
// PIDS:      of the servers, PID,... or empty
//
// Threads: one for each client, except for `program`, `queue`, `messages` and `batched`.
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <barrier>
#include <boost/asio/io_context.hpp>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <map>
#include <new>
#include <optional>
#include <random>
#include <string_view>
#include <thread>

#include "bench/cpu_time.hpp"
#include "bench/peer/lock_client.hpp"
#include "bench/peer/messages.hpp"
#include "bench/peer/waiters.hpp"
#include "net/socket_ring.hpp"

namespace dexlock::bench {
namespace {

using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

struct Order {
  Peer peer;
  std::vector<std::string> servers;
  std::vector<pid_t> pids;
  Seconds length{};
  std::size_t number = 0;
  std::size_t programs = 1;
  std::size_t names = 0;

  [[nodiscard]] std::vector<NameCycle> names_of(std::size_t clients) const {
    std::vector<NameCycle> cycles;
    for (std::size_t i = 0; i < clients; ++i) {
      cycles.emplace_back(i, clients, names);
    }
    return cycles;
  }

  void select_next(LockClient& client, NameCycle& cycle) const {
    if (names > 0) {
      client.rename(cycle.next());
    }
  }
};

void say(const char* key, double value) { std::printf("%s %.6g\n", key, value); }

// What the processors did since it was made.
class Cpu {
 public:
  explicit Cpu(const Order& order, std::function<Seconds()> clients_cpu = own_cpu)
      : order_(order),
        clients_cpu_(std::move(clients_cpu)),
        servers_(cpu_of(order.pids)),
        clients_(clients_cpu_()),
        began_(Clock::now()) {}

  void say_for(std::size_t cycles) const {
    const auto many = static_cast<double>(std::max<std::size_t>(cycles, 1));
    say("per_second", static_cast<double>(cycles) / Seconds(Clock::now() - began_).count());
    say("server_us", (cpu_of(order_.pids) - servers_).count() * 1e6 / many);
    say("client_us", (clients_cpu_() - clients_).count() * 1e6 / many);
  }

 private:
  const Order& order_;
  std::function<Seconds()> clients_cpu_;
  Seconds servers_;
  Seconds clients_;
  Clock::time_point began_;
};

// Runs `work(client, number)` on a thread for each of the clients until `length` is over. The
// measurement excludes connecting and the first round of cycles, in which a queue fills.
class Crowd {
 public:
  using Work = std::function<void(LockClient&, std::size_t)>;

  Crowd(const Order& order, bool one_lock) : order_(order), one_lock_(one_lock) {}

  void run(const Work& work) {
    std::barrier ready(static_cast<std::ptrdiff_t>(order_.number) + 1);
    std::barrier begun(static_cast<std::ptrdiff_t>(order_.number) + 1);
    std::vector<std::thread> threads;
    for (std::size_t i = 0; i < order_.number; ++i) {
      threads.emplace_back([&, i] {
        const auto client = order_.peer.connect({.servers = order_.servers,
                                                 .lock = numbered_lock(one_lock_ ? 0 : i),
                                                 .number = i,
                                                 .waits = one_lock_});
        if (!one_lock_) {
          client->acquire();
          client->release();
        }
        ready.arrive_and_wait();
        begun.arrive_and_wait();
        while (!over_) {
          work(*client, i);
          ++cycles_;
        }
      });
    }
    ready.arrive_and_wait();
    begun.arrive_and_wait();
    while (one_lock_ && cycles_ < order_.number) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    const std::size_t before = cycles_;
    const Cpu cpu(order_);
    std::this_thread::sleep_for(order_.length);
    cpu.say_for(cycles_ - before);
    over_ = true;
    std::ranges::for_each(threads, &std::thread::join);
  }

 private:
  const Order& order_;
  bool one_lock_;
  std::atomic<std::size_t> cycles_ = 0;
  std::atomic<bool> over_ = false;
};

void cycles(const Order& order) {
  std::vector<NameCycle> names = order.names_of(order.number);
  Crowd(order, false).run([&](LockClient& client, std::size_t number) {
    order.select_next(client, names[number]);
    client.acquire();
    client.release();
  });
}

void cycles_with_new_names(const Order& order) {
  const std::string prefix = std::to_string(Clock::now().time_since_epoch().count()) + "/";
  std::atomic<std::size_t> used = 0;
  Crowd(order, false).run([&](LockClient& client, std::size_t) {
    client.rename(numbered_lock(used++, prefix.c_str()));
    client.acquire();
    client.release();
  });
}

void cycles_in_one_program(const Order& order) {
  const auto clients = order.peer.call_async(order.servers, order.names_of(order.number));
  while (clients->cycles() < 2 * order.number) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  const std::size_t before = clients->cycles();
  const Cpu cpu(order);
  std::this_thread::sleep_for(order.length);
  cpu.say_for(clients->cycles() - before);
}

// In memory that all the programs share.
struct Progress {
  std::atomic<std::size_t> ready = 0;  // programs that have had their first cycle
  std::atomic<std::size_t> cycles = 0;
  std::atomic<bool> over = false;
};

template <class T>
T& shared_with_children() {
  void* shared =
      ::mmap(nullptr, sizeof(T), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (shared == MAP_FAILED) {
    throw std::runtime_error("no shared memory");
  }
  return *new (shared) T;
}

[[noreturn]] void cycle_until_over(const Order& order, std::size_t number, Progress& progress) {
  const auto client = order.peer.connect(
      {.servers = order.servers, .lock = numbered_lock(number), .number = number});
  client->acquire();
  client->release();
  ++progress.ready;
  NameCycle names(number, order.number, order.names);
  while (!progress.over) {
    order.select_next(*client, names);
    client->acquire();
    client->release();
    ++progress.cycles;
  }
  std::_Exit(0);
}

void cycles_in_programs(const Order& order) {
  auto& progress = shared_with_children<Progress>();
  std::vector<pid_t> programs;
  for (std::size_t i = 0; i < order.number; ++i) {
    const pid_t pid = ::fork();  // before there is any thread
    if (pid < 0) {
      throw std::runtime_error("no further process");
    }
    if (pid == 0) {
      ::prctl(PR_SET_PDEATHSIG, SIGKILL);
      cycle_until_over(order, i, progress);
    }
    programs.push_back(pid);
  }
  while (progress.ready < order.number) {
    if (::waitpid(-1, nullptr, WNOHANG) != 0) {
      throw std::runtime_error("a program ended early");
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  const Cpu cpu(order, [&] { return cpu_of(programs); });
  const std::size_t before = progress.cycles;
  std::this_thread::sleep_for(order.length);
  cpu.say_for(progress.cycles - before);
  progress.over = true;
  for (const pid_t pid : programs) {
    int status = 0;
    if (::waitpid(pid, &status, 0) != pid || status != 0) {
      throw std::runtime_error("a program failed");
    }
  }
  say("all_cycles", static_cast<double>(progress.ready + progress.cycles));
}

// Two requests to each server are a cycle. `under_way`: so many clients share their connections.
void messages_alone(const Order& order, std::size_t under_way) {
  boost::asio::io_context loop(1);
  static_cast<void>(SocketRing::of(loop).begin());  // the least that so many sockets can cost
  std::size_t answered = 0;
  std::vector<std::unique_ptr<Messages>> clients;
  for (std::size_t i = 0; i < order.number; i += under_way) {
    clients.push_back(
        std::make_unique<Messages>(loop, order.servers, under_way, [&] { ++answered; }));
  }
  while (answered < 4 * order.number) {
    loop.run_one();
  }
  answered = 0;
  const Cpu cpu(order);
  loop.run_for(std::chrono::duration_cast<Clock::duration>(order.length));
  cpu.say_for(answered / 2);
}

void say_times(const std::string& call, std::vector<double>& milliseconds) {
  std::ranges::sort(milliseconds);
  const auto at = [&](double part) {
    return milliseconds[static_cast<std::size_t>(part *
                                                 static_cast<double>(milliseconds.size() - 1))];
  };
  say((call + "_p50").c_str(), at(0.5));
  say((call + "_p99").c_str(), at(0.99));
}

void calls(const Order& order) {
  const auto client = order.peer.connect({.servers = order.servers, .lock = numbered_lock(0)});
  std::map<std::string, std::vector<double>> times;
  const auto timed = [&](const char* call, const auto& work) {
    const auto began = Clock::now();
    if (work()) {
      times[call].push_back(Seconds(Clock::now() - began).count() * 1e3);
    }
  };
  NameCycle names(0, 1, order.names);
  constexpr int kWarming = 20;
  const auto end = Clock::now() + order.length;
  for (int i = 0; i < kWarming || Clock::now() < end; ++i) {
    if (i == kWarming) {
      times.clear();
    }
    order.select_next(*client, names);
    timed("acquire", [&] { return client->acquire(), true; });
    timed("renew", [&] { return client->renew(); });
    timed("release", [&] { return client->release(), true; });
  }
  for (auto& [call, milliseconds] : times) {
    say_times(call, milliseconds);
  }
}

void repeat(const Order& order) {
  const auto client = order.peer.connect({.servers = order.servers, .lock = numbered_lock(0)});
  NameCycle names(0, 1, order.names);
  for (std::size_t i = 0; i < order.number; ++i) {
    order.select_next(*client, names);
    client->acquire();
    client->release();
  }
}

void handoffs(const Order& order) {
  std::atomic<std::size_t> grants = 0;
  std::atomic<std::size_t> most_between = 0;  // grants to others while one waited
  std::vector<std::size_t> shares(order.number);
  std::vector<Clock::duration> longest_waits(order.number);
  Crowd(order, true).run([&](LockClient& client, std::size_t number) {
    const std::size_t asked = grants;
    const auto began = Clock::now();
    client.acquire();
    const std::size_t granted = grants++;
    longest_waits[number] = std::max(longest_waits[number], Clock::now() - began);
    ++shares[number];
    client.release();
    std::size_t most = most_between;
    while (most < granted - asked && !most_between.compare_exchange_weak(most, granted - asked)) {
    }
  });
  const auto [least, most] = std::ranges::minmax(shares);
  say("least_share", static_cast<double>(least));
  say("greatest_share", static_cast<double>(most));
  say("most_between", static_cast<double>(most_between.load()));
  say("longest_wait", Seconds(std::ranges::max(longest_waits)).count());
}

// Two processes take turns. Each holds the lock long enough for the other to start waiting, and for
// a random time, so that a release does not keep step with a polling waiter.
void wake(const Order& order) {
  struct Turns {  // The lock protects these fields.
    pid_t releaser = 0;
    Clock::time_point released;
    std::size_t samples = 0;
    std::array<double, 10'000> milliseconds{};
  };
  auto& turns = shared_with_children<Turns>();
  const auto end = Clock::now() + order.length;
  const pid_t child = ::fork();
  if (child < 0) {
    throw std::runtime_error("no further process");
  }
  const auto client =
      order.peer.connect({.servers = order.servers, .lock = numbered_lock(0), .waits = true});
  std::minstd_rand random(static_cast<unsigned>(::getpid()));
  for (bool is_first = true; Clock::now() < end; is_first = false) {
    client->acquire();
    if (!is_first && turns.releaser != ::getpid() && turns.samples < turns.milliseconds.size()) {
      turns.milliseconds[turns.samples++] = Seconds(Clock::now() - turns.released).count() * 1e3;
    }
    std::this_thread::sleep_for(std::chrono::microseconds(60'000 + random() % 80'000));
    turns.releaser = ::getpid();
    turns.released = Clock::now();
    client->release();
  }
  if (child == 0) {
    std::_Exit(0);
  }
  if (int status = 0; ::waitpid(child, &status, 0) != child || status != 0 || turns.samples == 0) {
    throw std::runtime_error("the two processes did not take turns");
  }
  std::vector<double> times(turns.milliseconds.data(), turns.milliseconds.data() + turns.samples);
  say("samples", static_cast<double>(times.size()));
  say_times("wake", times);
}

void queue(const Order& order) {
  measure_queue({.waiters = order.number, .programs = order.programs}, order.length);
}

void gap(const Order& order) {
  const auto client = order.peer.connect({.servers = order.servers, .lock = numbered_lock(0)});
  const auto kill_at = Clock::now() + order.length * 0.4;
  const auto end = Clock::now() + order.length * 2;
  bool killed = false;
  auto latest = Clock::now();
  double longest = 0;
  double longest_before = 0;
  while (latest < end) {
    if (!killed && latest >= kill_at) {
      ::kill(static_cast<pid_t>(order.number), SIGKILL);
      killed = true;
      longest_before = std::exchange(longest, 0);
    }
    client->acquire();
    client->release();
    const auto now = Clock::now();
    longest = std::max(longest, Seconds(now - latest).count());
    latest = now;
  }
  say("gap", longest);
  say("gap_before", longest_before);
}

[[noreturn]] void hold_until_killed(const Order& order, int told) {
  const auto client = order.peer.connect(
      {.servers = order.servers,
       .lock = numbered_lock(0),
       .timeout = std::chrono::duration_cast<std::chrono::milliseconds>(order.length)});
  client->acquire();
  static_cast<void>(::write(told, "h", 1));
  while (true) {
    client->renew();
    std::this_thread::sleep_for(order.length / 5);
  }
}

void takeover(const Order& order) {
  std::array<int, 2> pipe{};
  if (::pipe(pipe.data()) != 0) {
    throw std::runtime_error("no pipe");
  }
  // Before there is any thread.
  const pid_t holder = ::fork();
  if (holder == 0) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    hold_until_killed(order, pipe[1]);
  }
  ::close(pipe[1]);
  char told = 0;
  if (::read(pipe[0], &told, 1) != 1) {
    throw std::runtime_error("the holder did not get the lock");
  }
  Clock::time_point died;
  const auto client = order.peer.connect(
      {.servers = order.servers, .lock = numbered_lock(0), .number = 1, .waits = true});
  std::thread killer([&] {
    constexpr std::chrono::milliseconds kMeanwhile{1500};
    std::this_thread::sleep_for(kMeanwhile);
    ::kill(holder, SIGKILL);
    died = Clock::now();
    ::waitpid(holder, nullptr, 0);
  });
  client->acquire();
  const auto got = Clock::now();
  killer.join();
  say("takeover", Seconds(got - died).count());
  client->release();
}

void say_held() {
  std::puts("held");
  std::fflush(stdout);
}

void await_end_of_input() {
  char rest = 0;
  while (::read(0, &rest, 1) > 0) {
  }
}

void hold(const Order& order) {
  order.peer.hold(order.servers, order.number);
  say_held();
  await_end_of_input();
}

void pause(const Order& order) {
  const auto client = order.peer.connect({.servers = order.servers, .lock = numbered_lock(0)});
  client->acquire();
  auto latest = Clock::now();
  say_held();
  std::atomic<bool> begins = false;
  std::atomic<bool> over = false;
  const std::jthread listener([&] {
    char first = 0;
    begins = ::read(0, &first, 1) > 0;
    await_end_of_input();
    over = true;
  });
  double longest = 0;
  while (!over) {
    client->release();
    client->acquire();
    const auto now = Clock::now();
    longest = std::max(begins.exchange(false) ? 0 : longest, Seconds(now - latest).count());
    latest = now;
  }
  client->release();
  say("pause", longest);
}

std::vector<Peer> peers() {
  return {
      dex_lock_peer(),
      messages_peer(),
      bare_kubernetes_peer(),
      bare_s3_peer(),
#ifdef DEXLOCK_BENCH_POSTGRESQL
      bare_postgresql_peer(),
      advisory_peer(),
#endif
#ifdef DEXLOCK_BENCH_REDIS
      redlock_peer(),
      shared_redlock_peer(),
#endif
#ifdef DEXLOCK_BENCH_ETCD
      etcd_peer(),
#endif
#ifdef DEXLOCK_BENCH_ZOOKEEPER
      zookeeper_peer(),
#endif
  };
}

std::vector<std::string> split(const std::string& text) {
  std::vector<std::string> parts(1);
  for (const char c : text) {
    if (c == ',') {
      parts.emplace_back();
    } else {
      parts.back() += c;
    }
  }
  return parts;
}

int measure(std::vector<std::string> words) {
  std::size_t names = 0;
  if (words.size() > 2 && words[0] == "--names") {
    names = std::stoul(words[1]);
    words.erase(words.begin(), words.begin() + 2);
  }
  const std::map<std::string, std::function<void(const Order&)>> figures{
      {"cycles", cycles},
      {"names", cycles_with_new_names},
      {"program", cycles_in_one_program},
      {"programs", cycles_in_programs},
      {"calls", calls},
      {"repeat", repeat},
      {"handoffs", handoffs},
      {"wake", wake},
      {"queue", queue},
      {"gap", gap},
      {"takeover", takeover},
      {"hold", hold},
      {"pause", pause},
      {"messages", [](const Order& order) { messages_alone(order, 1); }},
      {"batched", [](const Order& order) { messages_alone(order, order.number); }},
  };
  if (words.size() == 3 && words[0] == "messages" && words[1] == "serve") {
    answer_messages(static_cast<std::uint16_t>(std::stoul(words[2])));
  }
  const std::vector<Peer> known = peers();
  if (words == std::vector<std::string>{"list"}) {
    for (const Peer& peer : known) {
      std::puts(peer.name.c_str());
    }
    return 0;
  }
  const auto peer = words.empty() ? known.end() : std::ranges::find(known, words[0], &Peer::name);
  if (words.size() < 5 || words.size() > 7 || peer == known.end() || !figures.contains(words[1])) {
    std::fputs(
        "usage: peers_bench list | [--names N] SERVICE FIGURE SERVERS PIDS SECONDS "
        "[NUMBER [PROGRAMS]]\n",
        stderr);
    return 64;
  }
  std::vector<pid_t> pids;
  for (const std::string& pid : split(words[3])) {
    if (!pid.empty()) {
      pids.push_back(std::atoi(pid.c_str()));
    }
  }
  const Order order{.peer = *peer,
                    .servers = split(words[2]),
                    .pids = pids,
                    .length = Seconds(std::stod(words[4])),
                    .number = words.size() > 5 ? std::stoul(words[5]) : 0,
                    .programs = words.size() > 6 ? std::stoul(words[6]) : 1,
                    .names = names};
  figures.at(words[1])(order);
  std::fflush(stdout);
  return 0;
}

}  // namespace
}  // namespace dexlock::bench

int main(int argc, char** argv) {
  try {
    return dexlock::bench::measure({argv + 1, argv + argc});
  } catch (const std::exception& error) {
    std::fprintf(stderr, "peers_bench: %s\n", error.what());
    return 1;
  }
}
