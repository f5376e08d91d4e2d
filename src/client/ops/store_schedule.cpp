#include "client/ops/store_schedule.hpp"

#include <chrono>
#include <memory>
#include <utility>

#include "client/engine/timer.hpp"
#include "client/ops/lock_editor.hpp"
#include "client/ops/read_record.hpp"
#include "client/ops/record_description.hpp"
#include "os/alive.hpp"

namespace dexlock {
namespace {

constexpr TimeLimit kScheduleReadLimit = TimeLimit::at_least(std::chrono::seconds(30));
constexpr std::chrono::seconds kScheduleRetryPause{1};

class ScheduleWriter final : public AsyncOperation {
 public:
  ScheduleWriter(Engine& engine, std::string name, ScheduleUpdate update,
                 const std::stop_token& stop, Completion<ScheduleOutcome> done)
      : engine_(engine),
        name_(std::move(name)),
        update_(std::move(update)),
        done_(std::move(done)),
        retries_(stop.stop_possible()),
        retry_(engine.runtime(), [this] { start(); }) {
    const auto give_up = alive_.only([this] {
      finish(fail(Errc::outcome_unknown, "the lock servers did not confirm it in time"));
    });
    on_stop_.emplace(stop, [&runtime = engine.runtime(), give_up] { runtime.post(give_up); });
  }

  void start() {
    step_ = start_read(engine_, name_, kScheduleReadLimit, [this](const Result<Record>& record) {
      if (record) {
        outcome_.before = *record;
        compare();
      } else {
        retry_or_fail(record.error());
      }
    });
  }

 private:
  void compare() {
    const std::function<void(std::optional<StoredSchedule>)> on_planned =
        alive_.only([this](const std::optional<StoredSchedule>& wanted) {
          const auto stored = stored_schedule(outcome_.before);
          if (wanted && wanted != stored) {
            write(stored, *wanted);
          } else {
            finish(outcome_);
          }
        });
    engine_.with_files([on_planned, record = outcome_.before, update = update_] {
      return Runtime::Task([on_planned, wanted = update(record)] { on_planned(wanted); });
    });
  }

  void write(const std::optional<StoredSchedule>& stored, const StoredSchedule& wanted) {
    const auto change = [stored, wanted](const Record& base, const ReleaseSpec& as) {
      return store_schedule(base, stored, wanted, as.op);
    };
    step_ = start_amend(engine_, name_, Alter{.change = change, .opens = true},
                        [this](const Result<AmendOutcome>& outcome) { on_written(outcome); });
  }

  void on_written(const Result<AmendOutcome>& outcome) {
    const auto* declined = outcome ? std::get_if<NotAmended>(&*outcome) : nullptr;
    if (!outcome) {
      retry_or_fail(outcome.error());
    } else if (declined == nullptr) {
      finish(outcome_);
    } else if (declined->declined == Declined::held) {  // Another client has changed the schedule.
      retry_.set_after(std::chrono::seconds(0));
    } else if (declined->declined == Declined::gate_closed && retries_) {
      retry_.set_after(kScheduleRetryPause);  // A migration may still bring a schedule along.
    } else {
      outcome_.not_stored = Error{Errc::bad_config, why_not(*declined)};
      finish(outcome_);
    }
  }

  void retry_or_fail(const Error& error) {
    if (retries_ && (error.code == Errc::no_quorum || error.code == Errc::outcome_unknown)) {
      retry_.set_after(kScheduleRetryPause);
    } else {
      finish(std::unexpected(error));
    }
  }

  void finish(Result<ScheduleOutcome> result) {
    alive_.forget();
    retry_.cancel();
    step_.reset();
    complete(done_, std::move(result));
  }

  Engine& engine_;
  std::string name_;
  ScheduleUpdate update_;
  Completion<ScheduleOutcome> done_;
  const bool retries_;
  ScheduleOutcome outcome_;
  OperationHandle step_;
  Timer retry_;
  Alive alive_;
  std::optional<std::stop_callback<std::function<void()>>> on_stop_;
};

}  // namespace

OperationHandle start_storing_schedule(Engine& engine, std::string name, ScheduleUpdate update,
                                       const std::stop_token& stop,
                                       Completion<ScheduleOutcome> done) {
  return start_operation<ScheduleWriter>(engine, std::move(name), std::move(update), stop,
                                         std::move(done));
}

Error other_command_error(const std::string& name, const DoneJob& done) {
  return {Errc::bad_config,
          "the command was not started, because another command has succeeded for this due time "
          "of lock " +
              name + ": " + done_text(done) +
              " | if these are two jobs, such as staging and production, give each its own lock "
              "name | if an argument varies between hosts, move it into the job, as in sh -c "
              "'backup \"$(hostname)\"' | if you have edited the command, it runs at the next due "
              "time; to run it now, first call dex-lock once " +
              name + ' ' + done.key + " --reset"};
}

}  // namespace dexlock
