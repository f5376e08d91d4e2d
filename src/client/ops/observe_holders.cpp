#include "client/ops/observe_holders.hpp"

#include <chrono>
#include <utility>

#include "client/ops/lock_operation.hpp"

namespace dexlock {
namespace {

constexpr TimeLimit kObservationLimit = TimeLimit::at_least(std::chrono::seconds(10));

class HolderObservation final : public LockOperation {
 public:
  HolderObservation(Engine& engine, std::string name, Completion<SeenLock> done)
      : LockOperation(engine, std::move(name)), done_(std::move(done)) {}

  void start() {
    const auto on_event = [this](const Event& event) {
      if (std::holds_alternative<LockRead>(event)) {
        end_step();
      }
    };
    run_step({.limit = kObservationLimit,
              .begin = [this] { drive_as_bystander(false).view(); },
              .on_event = on_event},
             [this](bool has_read) {
               auto seen =
                   has_read ? Result<SeenLock>(driver()->seen()) : std::unexpected(failure());
               drop_driver();
               complete(done_, std::move(seen));
             });
  }

 private:
  Completion<SeenLock> done_;
};

}  // namespace

OperationHandle start_observation(Engine& engine, std::string name, Completion<SeenLock> done) {
  return start_operation<HolderObservation>(engine, std::move(name), std::move(done));
}

}  // namespace dexlock
