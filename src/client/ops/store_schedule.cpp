#include "client/ops/store_schedule.hpp"

#include <chrono>
#include <memory>
#include <utility>

#include "client/engine/timer.hpp"
#include "client/ops/lock_editor.hpp"
#include "client/ops/read_record.hpp"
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
        outcome_.before = has_written_ ? outcome_.before : job_facts(*record);
        compare(*record);
      } else {
        retry_or_fail(record.error());
      }
    });
  }

 private:
  void compare(const Record& record) {
    const auto stored = stored_schedule(record);
    if (!stored) {
      outcome_.has_changed_times = true;
      write(update_.schedule);
      return;
    }
    if (update_.keeps_grace) {
      update_.schedule.grace = stored->grace;
    }
    // A start that will be skipped does not replace the command that has done the job.
    if (!stored->command_digest.empty() && outcome_.before.is_done(update_.schedule.since)) {
      update_.command.clear();
    }
    if (stored->has_text_of(update_.schedule)) {
      update_details(*stored);
      return;
    }
    const std::function<void(bool, std::optional<CarriedDue>)> on_compared =
        alive_.only([this, stored = *stored](bool is_equivalent, std::optional<CarriedDue> open) {
          is_equivalent ? update_details(stored) : replace(open);
        });
    engine_.with_files([on_compared, record, stored = *stored, update = update_] {
      const bool same = update.is_equivalent(stored);
      const auto open = same ? std::nullopt : update.first_open(record);
      return Runtime::Task([on_compared, same, open] { on_compared(same, open); });
    });
  }

  void replace(const std::optional<CarriedDue>& open) {
    outcome_.has_changed_times = true;
    StoredSchedule replacement = update_.schedule;
    replacement.since = update_.since_if_replaced;
    if (open && open->due < replacement.since) {
      replacement.carried = open;
    }
    write(replacement);
  }

  void update_details(StoredSchedule stored) {
    if (stored.grace != update_.schedule.grace) {
      stored.grace = update_.schedule.grace;
      outcome_.has_changed_grace = true;
    } else if (update_.command.empty() || stored.has_command(update_.command)) {
      finish(outcome_);
      return;
    }
    write(stored);
  }

  void write(const StoredSchedule& schedule) {
    has_written_ = true;
    const auto change = [schedule, command = update_.command](const Record& base,
                                                              const ReleaseSpec& as) {
      return store_schedule(base, schedule, as.op, command);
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
    } else if (declined->declined == Declined::held) {  // Another host has just stored it.
      finish(ScheduleOutcome{.before = outcome_.before});
    } else {
      finish(fail(Errc::bad_config, why_not(*declined)));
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
  bool has_written_ = false;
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

}  // namespace dexlock
