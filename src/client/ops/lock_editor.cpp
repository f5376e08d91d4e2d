#include "client/ops/lock_editor.hpp"

#include <algorithm>
#include <utility>

#include "client/engine/lock_driver.hpp"
#include "client/ops/record_description.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/record/record_fields.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr TimeLimit kViewLimit = TimeLimit::at_least(std::chrono::seconds(10));
constexpr TimeLimit kAmendLimit = TimeLimit::at_least(std::chrono::seconds(10));
constexpr TimeLimit kUndoLimit = TimeLimit::at_least(std::chrono::seconds(5));

}  // namespace

void LockEditor::view(Completion<std::vector<LockHolder>> done) {
  const auto on_event = [this](const Event& event) {
    if (std::holds_alternative<LockRead>(event)) {
      has_viewed_ = true;
      end_step();
    }
  };
  has_viewed_ = false;
  run_step({.limit = kViewLimit,
            .begin = [this] { drive_as_bystander().view(); },
            .on_event = on_event,
            .ends_if_hopeless = true,
            .awaits_slow_servers = kSlowLoginLimit},
           [this, done = std::move(done)](bool) {
             if (error() || !has_viewed_) {
               done(std::unexpected(give_up(failure())));
               return;
             }
             remember_seen();
             done(shown_holders(driver()->session(), now()));
           });
}

bool LockEditor::is_unused() {
  const auto is_empty = [](const std::optional<State>& state) {
    return state && !state->copied && state->accepted == Ballot{} &&
           is_disposable(record_of(*state));
  };
  return has_viewed_ &&
         std::cmp_greater_equal(std::ranges::count_if(driver()->session().states(), is_empty),
                                majority(cluster().size()));
}

// Until a value has been sent, an outage ends the request as it would end a view.
void LockEditor::amend(Amendment amendment, Completion<AmendOutcome> done) {
  if (!has_viewed_ && !std::holds_alternative<Alter>(amendment)) {
    view([this, amendment = std::move(amendment), done = std::move(done)](const auto& holders) {
      holders ? amend(amendment, done) : done(std::unexpected(holders.error()));
    });
    return;
  }
  amended_.reset();
  const auto begin = [this, amendment = std::move(amendment)] {
    (has_viewed_ ? *driver() : drive_as_bystander()).amend(amendment);
  };
  const auto on_event = [this](const Event& event) { on_amend_event(event); };
  const auto report = [this, done = std::move(done)](bool) { done(amend_result()); };
  run_step({.limit = kAmendLimit,
            .begin = begin,
            .on_event = on_event,
            .ends_if_hopeless = !has_viewed_,
            .ends_if_refused = true,
            .awaits_slow_servers = has_viewed_ ? Nanoseconds() : kSlowLoginLimit},
           [this, on_event, report](bool ended) {
             if (has_viewed_ || amended_ || error() || !may_be_amended()) {
               report(ended);
             } else {
               run_step({.limit = kAmendLimit, .on_event = on_event, .ends_if_refused = true},
                        report);
             }
           });
}

bool LockEditor::may_be_amended() const {
  return driver() != nullptr && driver()->session().may_be_amended();
}

void LockEditor::on_amend_event(const Event& event) {
  if (const auto* amended = std::get_if<Amended>(&event)) {
    amended_ = *amended;
    end_step();
  } else if (const auto* declined = std::get_if<NotAmended>(&event)) {
    amended_ = *declined;
    end_step();
  } else if (std::holds_alternative<AlarmRaised>(event)) {
    fail_step(cloned_client_error());
  }
}

Result<AmendOutcome> LockEditor::amend_result() {
  if (amended_ && !error()) {
    if (!std::exchange(has_viewed_, true)) {
      remember_seen();
    }
    return std::move(*amended_);
  }
  Error cause = failure();
  if (!error() && may_be_amended() && (!must_correct(cause.code) || driver()->has_had_access())) {
    cause = {Errc::outcome_unknown,
             "the change may or may not have been applied; check with show-lock, or run the "
             "command again | " +
                 cause.text};
  }
  return std::unexpected(give_up(std::move(cause)));
}

// The driver would keep trying, although the caller has been told that the request is over.
Error LockEditor::give_up(Error cause) {
  has_viewed_ = false;
  drop_driver();
  return cause;
}

// The editor waits for the lock like any client, because that is what evicts a dead holder.
void LockEditor::drain(milliseconds limit, OnWait on_wait, Completion<ChangeOutcome> done) {
  has_viewed_ = false;
  was_unfrozen_ = false;
  latest_.reset();
  const auto begin = [this] {
    reader_.emplace(cluster(), name(), [this](const std::optional<Record>& record) {
      if (record && record->is_free()) {
        end_step();
      }
    });
    drive_as_bystander(false).acquire(Patience::wait);
  };

  run_step({.limit = limit,
            .begin = begin,
            .on_event = [this, on_wait = std::move(on_wait)](
                            const Event& event) { on_drain_event(event, on_wait); }},
           [this, done = std::move(done)](bool drained) {
             reader_.reset();
             if (error() || !was_unfrozen_) {
               done(drain_result(drained));
               return;
             }
             run_release_step(kUndoLimit, [this, done](bool) { done(drain_result(false)); });
           });
}

void LockEditor::on_drain_event(const Event& event, const OnWait& on_wait) {
  if (std::holds_alternative<Granted>(event)) {
    was_unfrozen_ = true;
    end_step();
    return;
  }
  if (const auto* busy = std::get_if<Busy>(&event)) {
    latest_ = busy->record;
  } else if (const auto* closed = std::get_if<Closed>(&event)) {
    latest_ = closed->record;
  } else {
    return;
  }
  if (latest_->is_free()) {
    reader_->read();  // The lock counts as free only if a majority confirms it.
  } else if (on_wait) {
    on_wait(held_text(*latest_));
  }
}

Result<ChangeOutcome> LockEditor::drain_result(bool drained) {
  if (error()) {
    return std::unexpected(give_up(*error()));
  }
  drop_driver();
  if (was_unfrozen_) {
    return ChangeOutcome{.reason = "another client unfroze the lock in the meantime"};
  }
  if (drained) {
    return ChangeOutcome{.done = true};
  }
  if (!latest_) {
    return ChangeOutcome{
        .reason = "on hold, but too few lock servers answered to determine whether it is held"};
  }
  return ChangeOutcome{.reason = "on hold, but still " + held_text(*latest_),
                       .holders = shown_holders(*latest_)};
}

OperationHandle start_amend(Engine& engine, std::string name, Amendment amendment,
                            Completion<AmendOutcome> done) {
  auto editor = std::make_unique<LockEditor>(engine, std::move(name));
  editor->amend(std::move(amendment), std::move(done));
  return editor;
}

OperationHandle start_amend_if_used(Engine& engine, std::string name, Alter amendment,
                                    Completion<AmendOutcome> done) {
  auto editor = std::make_unique<LockEditor>(engine, std::move(name));
  editor->view([&editor = *editor, amendment, done](const auto& holders) {
    if (!holders) {
      done(std::unexpected(holders.error()));
    } else if (editor.is_unused()) {
      done(NotAmended{Declined::not_held, {}});
    } else {
      editor.amend(amendment, done);
    }
  });
  return editor;
}

OperationHandle start_drain(Engine& engine, std::string name, milliseconds limit,
                            LockEditor::OnWait on_wait, Completion<ChangeOutcome> done) {
  auto editor = std::make_unique<LockEditor>(engine, std::move(name));
  editor->drain(limit, std::move(on_wait), std::move(done));
  return editor;
}

std::string why_not(const NotAmended& declined) {
  return closed_text(Closed{.declined = declined.declined, .record = declined.record});
}

}  // namespace dexlock
