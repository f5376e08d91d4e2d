// handover: the holder gives the lock to somebody who waits for it.
#include <optional>
#include <utility>
#include <variant>

#include "base/quoted_text.hpp"
#include "client/ops/lock_operation.hpp"
#include "client/ops/owner_operations.hpp"
#include "client/ops/record_description.hpp"
#include "dexlock/maintenance.hpp"

namespace dexlock {
namespace {

// Found by its whole name, or by a part of it that fits nobody else.
Result<ClientId> find_waiter(const std::vector<Ticket>& waiting, const std::string& wanted) {
  std::vector<const Ticket*> found;
  for (const Ticket& ticket : waiting) {
    if (ticket.who == wanted || ticket.claim.client.text == wanted) {
      return ticket.claim.client;
    }
    if (ticket.who.find(wanted) != std::string::npos) {
      found.push_back(&ticket);
    }
  }
  if (found.size() == 1) {
    return found.front()->claim.client;
  }
  std::string shown;
  for (const Ticket& ticket : waiting) {
    shown +=
        (shown.empty() ? ": " : ", ") + quoted_text(who_or_id(ticket.who, ticket.claim.client));
  }
  return fail(Errc::held_by_other,
              (found.empty() ? "no waiter matches " : "more than one waiter matches ") +
                  quoted_text(wanted) +
                  (shown.empty() ? "; the queue is empty" : "; the waiters are" + shown));
}

class Handover final : public LockOperation {
 public:
  Handover(Engine& engine, OwnedLock& lock, std::optional<std::string> to,
           Completion<ChangeOutcome> done)
      : LockOperation(engine, lock.name), lock_(lock), to_(std::move(to)), done_(std::move(done)) {}

  void start() {
    lock_.load(runtime());
    if (!lock_.is_held_at(now())) {
      later([this] { complete(done_, not_done("this owner does not hold the lock")); });
      return;
    }
    const auto on_change = [this] {
      if (is_hopeless() && !may_have_left()) {
        end_step();
      }
    };
    cluster().servers().assume_delay(lock_.state.assumed_delay());
    run_step({.limit = TimeLimit::at_least(kHandOverLimit),
              .begin = [this] { on_group_known(); },
              .on_event = [this](const Event& event) { on_event(event); },
              .on_change = on_change,
              .ends_if_refused = true},
             [this](bool) {
               remember_seen();
               complete(done_, result());
             });
  }

 private:
  Result<ChangeOutcome> result() {
    if (error()) {
      return std::unexpected(*error());
    }
    if (outcome_) {
      return *outcome_;
    }
    const Error cause = failure();
    if (may_have_left()) {
      return fail(Errc::outcome_unknown,
                  "this owner gave up the lock, but the handover was not confirmed; run show-lock "
                  "to check | " +
                      cause.text);
    }
    return fail(cause.code,
                "the lock was not handed over, and this owner still holds it | " + cause.text);
  }

  static ChangeOutcome not_done(std::string reason) {
    return ChangeOutcome{.done = false, .reason = std::move(reason)};
  }

  void end_with(ChangeOutcome outcome) {
    outcome_ = std::move(outcome);
    end_step();
  }

  // The belief ends before a value leaves.
  [[nodiscard]] bool may_have_left() {
    return driver() != nullptr && !driver()->session().lease_deadline();
  }

  void on_group_known() {
    if (lock_.saved.group != cluster().group()->id) {
      end_with(not_done("this owner acquired the lock from a different group of lock servers"));
    } else {
      LockDriver& started =
          drive(Claim{.client = lock_.saved.client}, Terms{.lease = std::chrono::milliseconds(1)},
                {}, lock_.who, lock_.state);
      started.resume(lock_.saved);
      if (started.session().holds(now())) {
        started.view();
      } else {
        end_with(not_done("lost: the lease has expired"));
      }
    }
  }

  void on_event(const Event& event) {
    if (std::holds_alternative<LockRead>(event)) {
      on_viewed();
    } else if (const auto* declined = std::get_if<NotHandedOver>(&event)) {
      end_with(not_done(why(*declined)));
    } else if (const auto* handed = std::get_if<HandedOver>(&event)) {
      heirs_ = shown_holders(handed->record);
      std::erase_if(*heirs_, [&](const auto& one) { return one.token <= lock_.saved.token.value; });
    } else if (std::holds_alternative<Released>(event)) {
      on_released();
    } else if (const auto* lost = std::get_if<Lost>(&event)) {
      end_with(not_done("lost: " + lost->why));
    } else if (std::holds_alternative<AlarmRaised>(event)) {
      fail_step(cloned_client_error());
    }
  }

  void on_viewed() {
    // The type of a store is only known once its server has replied.
    if (cluster().servers().lacks_queue()) {
      end_with(
          not_done("a handover needs a queue, and groups with SSH servers have none unless "
                   "dex-lock is installed on all of them; use release-lock instead"));
      return;
    }
    std::optional<ClientId> heir;
    if (to_) {
      const auto found = find_waiter(driver()->session().others_waiting(), *to_);
      if (!found) {
        end_with(not_done(found.error().text));
        return;
      }
      heir = *found;
    }
    driver()->hand_over(heir);
  }

  [[nodiscard]] std::string why(const NotHandedOver& declined) const {
    if (declined.declined != Declined::held || declined.record.gate.state != GateState::open) {
      return closed_text(Closed{.declined = declined.declined, .record = declined.record});
    }
    if (!declined.record.reservations.empty()) {
      return "the lock is reserved; release it instead, so that a client with the key can acquire "
             "it";
    }
    return declined.record.holders.size() > 1
               ? "no waiter can share the lock with its other holders"
           : to_ ? "that waiter has left the queue"
                 : "no client is waiting for the lock";
  }

  void on_released() {
    lock_.state.forget(runtime().new_client_id());
    if (heirs_) {
      end_with(ChangeOutcome{.done = true, .holders = *heirs_});
      return;
    }
    fail_step(
        Error{Errc::outcome_unknown,
              "the lock was released, but its new holder is unknown; run show-lock to check"});
  }

  OwnedLock& lock_;
  std::optional<std::string> to_;
  Completion<ChangeOutcome> done_;
  std::optional<std::vector<LockHolder>> heirs_;
  std::optional<ChangeOutcome> outcome_;
};

}  // namespace

OperationHandle start_handover(Engine& engine, OwnedLock& lock, std::optional<std::string> to,
                               Completion<ChangeOutcome> done) {
  return start_operation<Handover>(engine, lock, std::move(to), std::move(done));
}

}  // namespace dexlock
