#include "client/ops/observe_holders.hpp"

#include <chrono>
#include <functional>
#include <utility>

#include "client/ops/lock_operation.hpp"

namespace dexlock {
namespace {

constexpr TimeLimit kObservationLimit = TimeLimit::at_least(std::chrono::seconds(10));

class HolderObservation final : public LockOperation {
 public:
  HolderObservation(Engine& engine, std::string name, std::optional<SeenLock> earlier,
                    Completion<SeenLock> done)
      : LockOperation(engine, std::move(name), Memory::ignore),
        earlier_(std::move(earlier)),
        done_(std::move(done)) {}

  // A server that has missed a grant counts as a witness only in replies that arrive after another
  // server has named the holder. A held lock is therefore read twice.
  void start() {
    read([this] {
      driver()->session().observers().empty() ? finish(driver()->seen())
                                              : read([this] { finish(driver()->seen()); });
    });
  }

 private:
  void read(std::function<void()> then) {
    const auto begin = [this] {
      if (driver() == nullptr) {
        set_seen(std::move(earlier_));
        drive_as_bystander(false);
      }
      driver()->view();
    };
    const auto on_event = [this](const Event& event) {
      if (std::holds_alternative<LockRead>(event)) {
        end_step();
      }
    };
    run_step({.limit = kObservationLimit, .begin = begin, .on_event = on_event},
             [this, then = std::move(then)](bool has_read) {
               has_read ? then() : finish(std::unexpected(failure()));
             });
  }

  void finish(Result<SeenLock> seen) {
    drop_driver();
    complete(done_, std::move(seen));
  }

  std::optional<SeenLock> earlier_;
  Completion<SeenLock> done_;
};

}  // namespace

OperationHandle start_observation(Engine& engine, std::string name, std::optional<SeenLock> earlier,
                                  Completion<SeenLock> done) {
  return start_operation<HolderObservation>(engine, std::move(name), std::move(earlier),
                                            std::move(done));
}

}  // namespace dexlock
