// The C++ client of bench/breadth. breadth_client.py describes the input. It uses only the public
// API, so that it also builds in the tree of the previous release.
#include <chrono>
#include <cstdlib>
#include <functional>
#include <future>
#include <iostream>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "dexlock/client.hpp"

namespace {

using namespace dexlock;
using Clock = std::chrono::steady_clock;
using Milliseconds = std::chrono::duration<double, std::milli>;

constexpr std::chrono::seconds kLimit{30};

template <class T>
T checked(Result<T> result) {
  if (!result) {
    std::cerr << "breadth_bench: " << result.error().text << '\n';
    std::_Exit(1);
  }
  return std::move(result).value();
}

void release(Result<std::unique_ptr<Lease>> lease) {
  checked(checked(std::move(lease))->release(kLimit));
}

struct Cycles {
  const Client client = checked(Client::connect());
  std::string name;
  std::size_t size = 0;
  int count = 0;

  [[nodiscard]] std::string text() const { return std::string(size, 'x'); }
  std::string unique() { return "cpp-" + std::to_string(count++); }

  void lock() { release(client.acquire({.name = name})); }
  void shared() { release(client.acquire({.name = name, .sharing = {Sharing::Mode::shared}})); }
  void semaphore() {
    release(client.acquire({.name = name, .sharing = {Sharing::Mode::permits, 1, 16}}));
  }
  void several() {
    std::vector<std::string> also;
    for (std::size_t number = 1; number < size; ++number) {
      also.push_back(name + std::to_string(number));
    }
    release(client.acquire_all({.name = name}, also));
  }
  void store_value() {
    auto lease = checked(client.acquire({.name = name}));
    checked(lease->set_value(text(), kLimit));
    release(std::move(lease));
  }
  void read_value() { checked(client.read_value(name)); }
  void reservation() {
    checked(client.reserve({.name = name, .key = text()}));
    checked(client.unreserve(name, text()));
  }
  void once() {
    auto lease = checked(client.acquire({.name = name}, {.once = unique()}));
    note_job_done(*lease);
    release(std::move(lease));
  }
  void leader() {
    auto lease = checked(client.campaign({.name = name}, text()));
    std::promise<void> seen;
    const auto on_change = [&seen](const std::optional<Leader>& leader) {
      if (leader) {
        seen.set_value();
      }
    };
    auto election = checked(client.observe(name, on_change));
    seen.get_future().wait();
    election.reset();
    release(std::move(lease));
  }
  void show() { checked(client.inspect(name)); }
  void new_name() { release(client.acquire({.name = name + unique()})); }
};

}  // namespace

int main() {
  const std::map<std::string, void (Cycles::*)()> features{{"lock", &Cycles::lock},
                                                           {"shared", &Cycles::shared},
                                                           {"semaphore", &Cycles::semaphore},
                                                           {"several", &Cycles::several},
                                                           {"store-value", &Cycles::store_value},
                                                           {"read-value", &Cycles::read_value},
                                                           {"reservation", &Cycles::reservation},
                                                           {"once", &Cycles::once},
                                                           {"leader", &Cycles::leader},
                                                           {"show", &Cycles::show},
                                                           {"new-name", &Cycles::new_name}};
  Cycles cycles;
  std::string feature;
  double milliseconds = 0;
  int least = 0;
  while (std::cin >> feature >> cycles.name >> cycles.size >> milliseconds >> least) {
    const auto end = Clock::now() + Milliseconds(milliseconds);
    const auto found = features.find(feature);
    while (found != features.end() && (least-- > 0 || Clock::now() < end)) {
      const auto began = Clock::now();
      std::invoke(found->second, cycles);
      std::cout << Milliseconds(Clock::now() - began).count() << ' ';
    }
    std::cout << std::endl;
  }
}
