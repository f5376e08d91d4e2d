#include "client/ops/reservation_ops.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "client/engine/lock_driver.hpp"
#include "client/ops/lock_editor.hpp"
#include "client/ops/read_record.hpp"
#include "client/ops/record_description.hpp"
#include "client/ops/several_locks.hpp"
#include "lock/reservation.hpp"
#include "system/alive.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

// A client that dies between the grant and the release blocks the lock for this long.
constexpr milliseconds kReserveLease{10'000};
constexpr milliseconds kReserveReadLimit{10'000};
constexpr milliseconds kShortestReserveRead{2'000};
constexpr milliseconds kReserveRetry{500};

// A PostgreSQL database refuses leases that exceed its max_timeout.
milliseconds reserve_lease(const Config& config) {
  milliseconds lease = kReserveLease;
  for (const ServerEntry& entry : config.servers) {
    if (entry.max_timeout.count() > 0) {
      lease = std::min<milliseconds>(lease, entry.max_timeout);
    }
  }
  return lease;
}

Error reservation_refusal(const std::string& name, const NotAmended& declined) {
  if (declined.declined == Declined::no_room) {
    return {Errc::bad_argument,
            "lock " + name + " has no room for another reservation; the limit is " +
                std::to_string(kReservationsMax) +
                " reservations, or fewer with long keys and notes; end one, or shorten the note"};
  }
  const bool is_moving =
      declined.declined == Declined::gate_closed && declined.record.gate.state == GateState::hold;
  return {
      Errc::bad_config,
      "lock " + name + ": " + why_not(declined) +
          (is_moving
               ? "; repeat the command on the new lock servers when dex-lock migrate has finished"
               : "")};
}

class Reserve final : public AsyncOperation {
 public:
  Reserve(Engine& engine, ReserveRequest request, Completion<LockReservation> done)
      : engine_(engine),
        runtime_(engine.runtime()),
        request_(std::move(request)),
        options_(request_.options),
        done_(std::move(done)),
        retry_(runtime_, [this] { search(); }),
        on_stop_(request_.stop, [&runtime = runtime_, stop = alive_.only([this] { on_stop(); })] {
          runtime.post(stop);
        }) {}

  void start() { search(); }

 private:
  // A key that already has one of the locks keeps that one, and does not wait for its own job.
  void search() {
    const milliseconds limit = std::clamp(wait_left().value_or(kReserveReadLimit),
                                          kShortestReserveRead, kReserveReadLimit);
    unanswered_ = request_.names.size();
    for (const std::string& name : request_.names) {
      reads_.push_back(start_read(engine_, name, limit, [this, name](const Result<Record>& record) {
        on_read(name, record);
      }));
    }
  }

  void on_read(const std::string& name, const Result<Record>& record) {
    if (!record) {
      fail_or_retry(record.error());
    } else if (find_reservation(*record, options_.key, wall_time_of(runtime_)) != nullptr) {
      reads_.clear();
      write(name, std::nullopt);
    } else if (--unanswered_ == 0) {
      reads_.clear();
      acquire(request_.names);
    }
  }

  void acquire(const std::vector<std::string>& names) {
    const auto left = wait_left();
    const bool tries_once = options_.try_once || left == milliseconds(0);
    // `fences` keeps a crashed holder on record, for the job that has to fence it.
    const LeaseOptions lease{.name = names.front(),
                             .timeout = reserve_lease(engine_.cluster().config()),
                             .sharing = options_.sharing,
                             .fences = options_.sharing.mode == Sharing::Mode::exclusive,
                             .command = "reserve",
                             .wait = tries_once ? std::nullopt : left,
                             .try_once = tries_once,
                             .on_wait = options_.on_wait,
                             .reservation_key = options_.key,
                             .strict_busy = true};
    const auto on_outcome = alive_.only([this](Result<LeasePointer> granted) {
      if (!granted) {
        finish(std::unexpected(granted.error()));
        return;
      }
      lease_ = std::move(*granted);
      request_.stop.stop_requested()
          ? finish(std::unexpected(stopped()))
          : write(lease_->tokens().begin()->first, FencingToken{lease_->token()});
    });
    if (names.size() == 1) {
      request_.acquire(lease, request_.stop, on_outcome);
    } else {
      step_ =
          start_lease_pool(runtime_, {lease, names, request_.acquire, request_.stop}, on_outcome);
    }
  }

  void write(const std::string& name, std::optional<FencingToken> token) {
    const Claim claim = claim_of({}, options_.sharing);
    const WallTime now = wall_time_of(runtime_);
    const Reservation wanted{
        .key = options_.key,
        .mode = claim.mode,
        .weight = claim.weight,
        .capacity = claim.capacity,
        .since = now,
        .until = options_.duration ? std::optional(std::min(now + *options_.duration, kWallTimeMax))
                                   : std::nullopt,
        .who = request_.who,
        .note = options_.note};
    const auto change = [wanted, token](const Record& base, const ReleaseSpec& spec) {
      return reserve(base, wanted, token, spec);
    };
    step_ = start_amend(
        engine_, name, Alter{.change = change},
        [this, name](const Result<AmendOutcome>& outcome) { on_written(name, outcome); });
  }

  void on_written(const std::string& name, const Result<AmendOutcome>& outcome) {
    if (!outcome) {
      may_exist_ = may_exist_ || outcome.error().code == Errc::outcome_unknown;
      release_then([this, why = outcome.error()] { fail_or_retry(why); });
    } else if (const auto* amended = std::get_if<Amended>(&*outcome)) {
      const auto& all = amended->record.reservations;
      finish(reservation_of(name, *std::ranges::find(all, options_.key, &Reservation::key)));
    } else if (const auto& declined = std::get<NotAmended>(*outcome);
               declined.declined != Declined::not_held) {
      finish(std::unexpected(reservation_refusal(name, declined)));
    } else {  // The lease was lost, or the reservation has ended or has another claim.
      release_then([this, name] { acquire({name}); });
    }
  }

  void fail_or_retry(const Error& why) {
    reads_.clear();
    const bool may_pass = why.code == Errc::no_quorum || why.code == Errc::outcome_unknown;
    if (!may_pass || options_.try_once || wait_left() == milliseconds(0) ||
        request_.stop.stop_requested()) {
      finish(std::unexpected(why));
      return;
    }
    retry_.set_after(kReserveRetry);
    if (options_.on_wait) {
      options_.on_wait({.why = why.text, .name = options_.name});
    }
  }

  // A request for the lease ends by itself, and a write is left to finish.
  void on_stop() {
    if (!reads_.empty() || retry_.expiry() != SteadyTime::max()) {
      reads_.clear();
      retry_.cancel();
      finish(std::unexpected(stopped()));
    }
  }

  void finish(Result<LockReservation> result) {
    if (!result && may_exist_) {
      result = fail(Errc::outcome_unknown, kMayHaveReserved + result.error().text);
    }
    release_then([this, result = std::move(result)] { complete(done_, result); });
  }

  // If the release is not confirmed, the lease expires.
  void release_then(const std::function<void()>& next) {
    if (!lease_) {
      runtime_.post(alive_.only(next));
      return;
    }
    lease_->start_release(kGiveBackLimit, alive_.only([this, next](const Result<void>&) {
      lease_.reset();
      next();
    }));
  }

  [[nodiscard]] std::optional<milliseconds> wait_left() const {
    const auto waited = std::chrono::floor<milliseconds>(runtime_.steady_now() - began_);
    return options_.wait ? std::optional(std::max(*options_.wait - waited, milliseconds(0)))
                         : std::nullopt;
  }

  static Error stopped() {
    return {Errc::outcome_unknown, "the client was stopped while waiting for the lock"};
  }

  Engine& engine_;
  Runtime& runtime_;
  const ReserveRequest request_;
  const ReserveOptions& options_;
  Completion<LockReservation> done_;
  const SteadyTime began_ = runtime_.steady_now();
  std::vector<OperationHandle> reads_;
  std::size_t unanswered_ = 0;
  OperationHandle step_;
  LeasePointer lease_;
  bool may_exist_ = false;  // A write has had an unknown outcome.
  Timer retry_;
  Alive alive_;
  std::stop_callback<std::function<void()>> on_stop_;
};

}  // namespace

OperationHandle start_reserve(Engine& engine, ReserveRequest request,
                              Completion<LockReservation> done) {
  return start_operation<Reserve>(engine, std::move(request), std::move(done));
}

OperationHandle start_unreserve(Engine& engine, const std::string& name,
                                const std::optional<std::string>& key,
                                Completion<std::vector<LockReservation>> done) {
  // A repeated attempt finds nothing to end, so the result comes from the last one that did.
  const auto ended = std::make_shared<std::vector<LockReservation>>();
  const auto change = [name, key, ended](const Record& base, const ReleaseSpec& spec) {
    auto found = reservations_of(name, base, spec.now);
    std::erase_if(found, [&key](const LockReservation& one) { return key && one.key != *key; });
    if (!found.empty()) {
      *ended = std::move(found);
    }
    return unreserve(base, key, spec);
  };
  return start_amend(engine, name, Alter{.change = change, .opens = true},
                     [name, ended, done = std::move(done)](const Result<AmendOutcome>& outcome) {
                       const auto* declined =
                           outcome ? std::get_if<NotAmended>(&*outcome) : nullptr;
                       if (!outcome) {
                         done(std::unexpected(outcome.error()));
                       } else if (declined != nullptr && declined->declined != Declined::not_held) {
                         done(std::unexpected(reservation_refusal(name, *declined)));
                       } else {
                         done(*ended);
                       }
                     });
}

}  // namespace dexlock
