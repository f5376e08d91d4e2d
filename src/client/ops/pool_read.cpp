#include "client/ops/pool_read.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "client/engine/lock_driver.hpp"
#include "client/ops/permanent_refusal.hpp"
#include "client/ops/read_record.hpp"
#include "os/alive.hpp"
#include "protocol/record/reservation.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kLongestPoolRead{10'000};
constexpr milliseconds kShortestPoolRead{2'000};
constexpr milliseconds kPoolReadRetry{500};

class PoolRead final : public AsyncOperation {
 public:
  PoolRead(Engine& engine, SeveralLocks locks, Completion<std::vector<Record>> done)
      : engine_(engine),
        locks_(std::move(locks)),
        done_(std::move(done)),
        records_(locks_.names.size()),
        retry_(engine.runtime(), [this] { start(); }),
        on_stop_(locks_.stop, [&runtime = engine.runtime(), stop = alive_.only([this] {
                   finish(fail(Errc::outcome_unknown,
                               "the client was stopped while waiting for the lock"));
                 })] { runtime.post(stop); }) {}

  void start() {
    const milliseconds left =
        locks_.options.wait ? options_now().wait.value_or(milliseconds(0)) : kLongestPoolRead;
    const TimeLimit limit(std::clamp(left, kShortestPoolRead, kLongestPoolRead),
                          locks_.options.wait ? left : milliseconds::max());
    engine_.cluster().servers().expect_lease(locks_.names.front(), locks_.options.timeout);
    engine_.cluster().discovery().note_wait(left);
    unanswered_ = records_.size();
    for (std::size_t at = 0; at < records_.size(); ++at) {
      reads_.push_back(start_read(engine_, locks_.names[at], limit,
                                  [this, at](const Result<Record>& read) { on_read(at, read); }));
    }
  }

 private:
  [[nodiscard]] LeaseOptions options_now() const {
    return locks_.options_for(0, engine_.runtime().steady_now() - began_);
  }

  void on_read(std::size_t at, const Result<Record>& record) {
    if (record) {
      records_[at] = *record;
      if (--unanswered_ == 0) {
        finish(std::move(records_));
      }
    } else if (record.error().code != Errc::no_quorum || options_now().try_once) {
      finish(std::unexpected(record.error()));
    } else if (auto refusal = permanent_refusal_.find(&locks_.names[at])) {
      finish(std::unexpected(std::move(*refusal)));
    } else {
      reads_.clear();
      retry_.set_after(kPoolReadRetry);
      if (const SteadyTime now = engine_.runtime().steady_now();
          now >= began_ + kWaitWarningDelay) {
        engine_.wait_warnings().warn(Obstacle::outage, locks_.names[at], record.error().text, now);
      }
      if (locks_.options.on_wait) {
        locks_.options.on_wait(
            {.why = record.error().text, .name = locks_.names[at], .outage = true});
      }
    }
  }

  void finish(Result<std::vector<Record>> result) {
    alive_.forget();
    reads_.clear();
    retry_.cancel();
    complete(done_, std::move(result));
  }

  Engine& engine_;
  const SeveralLocks locks_;
  Completion<std::vector<Record>> done_;
  const SteadyTime began_ = engine_.runtime().steady_now();
  std::vector<Record> records_;
  std::vector<OperationHandle> reads_;
  std::size_t unanswered_ = 0;
  PermanentRefusal permanent_refusal_{engine_};
  Timer retry_;
  Alive alive_;
  std::stop_callback<std::function<void()>> on_stop_;
};

class KeyedPool final : public AsyncOperation {
 public:
  KeyedPool(Engine& engine, SeveralLocks locks, Completion<LeasePointer> done)
      : engine_(engine), locks_(std::move(locks)), done_(std::move(done)) {}

  void start() {
    read_ = start_pool_read(engine_, locks_, [this](const Result<std::vector<Record>>& records) {
      records ? acquire(*records) : complete(done_, std::unexpected(records.error()));
    });
  }

 private:
  void acquire(const std::vector<Record>& records) {
    Runtime& runtime = engine_.runtime();
    std::vector<std::string> reserved;
    for (std::size_t at = 0; at < records.size(); ++at) {
      if (find_reservation(records[at], locks_.options.reservation_key, wall_time_of(runtime)) !=
          nullptr) {
        reserved.push_back(locks_.names[at]);
      }
    }
    if (!reserved.empty()) {
      locks_.names = std::move(reserved);
    }
    if (auto& wait = locks_.options.wait) {
      *wait -= std::chrono::floor<milliseconds>(runtime.steady_now() - began_);
    }
    pool_ = start_lease_pool(runtime, std::move(locks_), std::move(done_));
  }

  Engine& engine_;
  SeveralLocks locks_;
  Completion<LeasePointer> done_;
  const SteadyTime began_ = engine_.runtime().steady_now();
  OperationHandle read_;
  OperationHandle pool_;
};

}  // namespace

OperationHandle start_pool_read(Engine& engine, SeveralLocks locks,
                                Completion<std::vector<Record>> done) {
  return start_operation<PoolRead>(engine, std::move(locks), std::move(done));
}

OperationHandle start_keyed_pool(Engine& engine, SeveralLocks locks,
                                 Completion<LeasePointer> done) {
  return locks.options.reservation_key.empty()
             ? start_lease_pool(engine.runtime(), std::move(locks), std::move(done))
             : start_operation<KeyedPool>(engine, std::move(locks), std::move(done));
}

}  // namespace dexlock
