#include "bench/peer/dex_lock.hpp"

#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <semaphore>
#include <stdexcept>
#include <utility>

#include "dexlock/lease.hpp"

namespace dexlock::bench {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kReleaseLimit{30'000};

template <class T>
T checked(Result<T> result) {
  if (!result) {
    throw std::runtime_error(result.error().text);
  }
  if constexpr (!std::is_void_v<T>) {
    return std::move(*result);
  }
}

// On the library's thread an exception has nowhere to go.
template <class T>
void check_in_background(const Result<T>& result) {
  if (!result) {
    std::fprintf(stderr, "peers_bench: %s\n", result.error().text.c_str());
    std::_Exit(1);
  }
}

const Executor kAtOnce = [](const std::function<void()>& call) { call(); };

class OneLease final : public LockClient {
 public:
  explicit OneLease(ClientSetup setup)
      : setup_(std::move(setup)), client_(checked(Client::connect())) {}

  void acquire() override {
    lease_ = checked(Lease::acquire({.name = setup_.lock, .timeout = setup_.timeout}));
  }
  void release() override {
    checked(lease_->release(kReleaseLimit));
    lease_.reset();
  }
  bool renew() override { return false; }
  void rename(const std::string& lock) override { setup_.lock = lock; }

 private:
  ClientSetup setup_;
  Client client_;  // stays connected between two locks, as those of the others do
  std::unique_ptr<Lease> lease_;
};

// They stay held for as long as the process lives.
void hold_many(std::size_t locks) {
  constexpr std::ptrdiff_t kTakenAtOnce = 256;
  constexpr milliseconds kLongLease{3'600'000};
  static auto& leases = *new std::vector<std::unique_ptr<Lease>>(locks);
  std::counting_semaphore<kTakenAtOnce> places(kTakenAtOnce);
  // Several processes may hold as many each, one started after the other.
  const std::size_t first = static_cast<std::size_t>(::getpid() % 10'000) * 1'000'000;
  for (std::size_t i = 0; i < locks; ++i) {
    places.acquire();
    Lease::async_acquire({.name = held_lock(first + i), .timeout = kLongLease}, kAtOnce,
                         [i, &places](Result<std::unique_ptr<Lease>> lease) {
                           check_in_background(lease);
                           leases[i] = std::move(*lease);
                           places.release();
                         });
  }
  for (std::ptrdiff_t i = 0; i < kTakenAtOnce; ++i) {
    places.acquire();
  }
}

}  // namespace

ManyAtOnce::ManyAtOnce(std::size_t clients)
    : client_(checked(Client::connect())), running_(clients) {
  for (std::size_t i = 0; i < clients; ++i) {
    begin(i);
  }
}

ManyAtOnce::~ManyAtOnce() {
  over_ = true;
  for (std::size_t left = running_; left > 0; left = running_) {
    running_.wait(left);
  }
}

void ManyAtOnce::begin(std::size_t client) {
  if (over_) {
    end();
    return;
  }
  Lease::async_acquire({.name = numbered_lock(client)}, kAtOnce,
                       [this, client](Result<std::unique_ptr<Lease>> lease) {
                         check_in_background(lease);
                         Lease::async_release(std::move(*lease), kReleaseLimit, kAtOnce,
                                              [this, client](const Result<void>& released) {
                                                check_in_background(released);
                                                ++cycles_;
                                                begin(client);
                                              });
                       });
}

void ManyAtOnce::end() {
  --running_;
  running_.notify_all();
}

Peer dex_lock_peer() {
  return {.name = "dex-lock",
          .connect = [](const ClientSetup& setup) { return std::make_unique<OneLease>(setup); },
          .hold = [](const auto&, std::size_t locks) { hold_many(locks); }};
}

}  // namespace dexlock::bench
