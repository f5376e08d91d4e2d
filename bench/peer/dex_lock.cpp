// dex-lock as a program uses it: the public library, with the configuration of the environment.
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <semaphore>
#include <stdexcept>
#include <utility>

#include "bench/peer/lock_client.hpp"
#include "dexlock/client.hpp"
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

class AsyncLeases final : public AsyncCallers {
 public:
  explicit AsyncLeases(std::vector<NameCycle> names)
      : client_(checked(Client::connect())), names_(std::move(names)), running_(names_.size()) {
    for (NameCycle& caller : names_) {
      begin(caller);
    }
  }
  ~AsyncLeases() override {
    over_ = true;
    for (std::size_t left = running_; left > 0; left = running_) {
      running_.wait(left);
    }
  }

  [[nodiscard]] std::size_t cycles() const override { return cycles_; }

 private:
  void begin(NameCycle& caller) {
    if (over_) {
      --running_;
      running_.notify_all();
      return;
    }
    Lease::async_acquire({.name = caller.next()}, kAtOnce,
                         [this, &caller](Result<std::unique_ptr<Lease>> lease) {
                           check_in_background(lease);
                           Lease::async_release(std::move(*lease), kReleaseLimit, kAtOnce,
                                                [this, &caller](const Result<void>& released) {
                                                  check_in_background(released);
                                                  ++cycles_;
                                                  begin(caller);
                                                });
                         });
  }

  Client client_;  // It stays connected while no lock is under way.
  std::vector<NameCycle> names_;
  std::atomic<std::size_t> cycles_ = 0;
  std::atomic<std::size_t> running_;
  std::atomic<bool> over_ = false;
};

}  // namespace

Peer dex_lock_peer() {
  return {.name = "dex-lock",
          .connect = [](const ClientSetup& setup) { return std::make_unique<OneLease>(setup); },
          .hold = [](const auto&, std::size_t locks) { hold_many(locks); },
          .call_async =
              [](const auto&, std::vector<NameCycle> names) {
                return std::make_unique<AsyncLeases>(std::move(names));
              }};
}

}  // namespace dexlock::bench
