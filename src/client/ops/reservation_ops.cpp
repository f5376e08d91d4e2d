#include "client/ops/reservation_ops.hpp"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <string_view>
#include <utility>

#include "base/message_lines.hpp"
#include "client/engine/lock_driver.hpp"
#include "client/engine/semaphore_room.hpp"
#include "client/ops/lock_editor.hpp"
#include "client/ops/pool_read.hpp"
#include "client/ops/record_description.hpp"
#include "client/ops/several_locks.hpp"
#include "os/alive.hpp"
#include "os/duration_text.hpp"
#include "protocol/lease/reservation_watch.hpp"
#include "protocol/record/older_keys.hpp"
#include "protocol/record/reservation.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

// A client that dies between the grant and the release blocks the lock for this long.
constexpr milliseconds kReserveLease{10'000};
constexpr TimeLimit kReserveWriteLimit = TimeLimit::at_least(kReserveLease);
constexpr milliseconds kReserveRetry{100};
constexpr milliseconds kReserveWatchPoll{1'000};
constexpr std::string_view kReserveCommand = "reserve";
constexpr std::string_view kPoolCommand = "reserve --any ";

milliseconds reserve_lease(const Cluster& cluster) {
  return brief_lease_for(cluster, kReserveLease);
}

Error reservation_refusal(const std::string& name, const NotAmended& declined) {
  if (declined.declined == Declined::no_room) {
    return {
        Errc::bad_argument,
        "lock " + name + " has no room for another reservation; the limit is " +
            std::to_string(kReservationsMax) +
            " reservations, or fewer with long keys and notes; end one with dex-lock unreserve"};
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

Error other_claim_error(const std::string& name, const Record& record) {
  return {
      Errc::bad_argument,
      "this key has reserved lock " + name +
          " in another mode, or with other permits; to "
          "extend the reservation, pass the same --shared, --of and --permits as before, or else "
          "unreserve it first | it is " +
          held_text(record)};
}

// Returns true if a refusal may have been caused by another `reserve`, which could have our key.
bool is_undecided_by_reserve(const Record& record) {
  const auto is_reserving = [](const Holder& holder) {
    return std::string_view(holder.client.text).contains(kReserveIdMark);
  };
  return record.gate.state == GateState::open &&
         (record.is_free() ? record.reservations.empty()
                           : std::ranges::any_of(record.holders, is_reserving));
}

std::string_view stamp_in(std::string_view note) { return note.substr(note.rfind(' ') + 1); }

// Returns the key's reservation if it has a rival's stamp, whatever its end time is. An older
// program reserves without a note first, and adds its stamp in a second call.
const Reservation* stamped_by_rival(const Record& record, const Reservation& wanted,
                                    const std::string& prefix) {
  const auto stored = std::ranges::find(record.reservations, wanted.key, &Reservation::key);
  const bool is_rival = !prefix.empty() && stored != record.reservations.end() &&
                        (stored->note.empty() || stamp_in(stored->note).starts_with(prefix)) &&
                        stamp_in(stored->note) != stamp_in(wanted.note);
  return is_rival ? &*stored : nullptr;
}

// What has become of a reservation that the release of a lease writes.
struct ReleaseWrite {
  AmendOutcome latest = NotAmended{Declined::not_held, {}};  // A release ends with this proposal.
  bool was_proposed = false;
  bool is_over = false;  // The engine may continue the release, but must not reserve the lock.
};

class Reserve final : public AsyncOperation {
 public:
  Reserve(Engine& engine, ReserveRequest request, Completion<LockReservation> done)
      : engine_(engine),
        runtime_(engine.runtime()),
        request_(std::move(request)),
        options_(request_.options),
        done_(std::move(done)),
        retry_(runtime_, [this] { search(); }) {}

  void start() { search(); }

 private:
  // Version 0.3.0 recognizes the leases of other calls by this text, so it must not change.
  [[nodiscard]] std::string command() const {
    return request_.names.size() == 1 ? std::string(kReserveCommand)
                                      : std::string(kPoolCommand) + job_key_hash(options_.key);
  }

  // Returns the lowest name of another lock that a call with the same key is about to reserve. A
  // rival that has not finished within one lease counts as dead.
  [[nodiscard]] std::optional<std::string> rival_lock(const std::vector<Record>& records) {
    const SteadyTime now = runtime_.steady_now();
    std::optional<std::string> lowest;
    for (std::size_t at = 0; records.size() > 1 && at < records.size(); ++at) {
      const std::string& name = request_.names[at];
      const auto is_rival = [&, mark = reserve_id_suffix(options_)](const Holder& one) {
        return std::string_view(one.client.text).ends_with(mark) &&
               now < rivals_.try_emplace({name, one.token}, now).first->second +
                         std::max(kReserveLease, one.terms.lease);
      };
      if (!(lease_ && lease_->tokens().contains(name)) &&
          std::ranges::any_of(records[at].holders, is_rival)) {
        lowest = std::min(name, lowest.value_or(name));
      }
    }
    return lowest;
  }

  [[nodiscard]] SeveralLocks locks(std::stop_token stop) const {
    const auto left = wait_left();
    const bool tries_once = options_.try_once || left == milliseconds(0);
    // `fences` keeps a crashed holder on record, for the job that has to fence it.
    const LeaseOptions lease{.name = request_.names.front(),
                             .timeout = reserve_lease(engine_.cluster()),
                             .sharing = options_.sharing,
                             .fences = options_.sharing.mode == Sharing::Mode::exclusive,
                             .command = command(),
                             .wait = tries_once ? std::nullopt : left,
                             .try_once = tries_once,
                             .on_wait = options_.on_wait,
                             .reservation_key = options_.key,
                             .strict_busy = true};
    return {lease, request_.names, request_.acquire, std::move(stop)};
  }

  // A key that already has one of the locks keeps that one, and does not wait for its own job.
  // Another call with the key may be running, so this is repeated before each decision.
  void search() {
    step_ = start_pool_read(engine_, locks(request_.stop), [this](const auto& records) {
      records ? on_records(*records) : finish(std::unexpected(records.error()));
    });
  }

  void on_records(const std::vector<Record>& records) {
    const auto own = std::ranges::find_if(records, [this](const Record& record) {
      return find_reservation(record, options_.key, wall_time_of(runtime_)) != nullptr;
    });
    const auto refusal = std::exchange(refusal_, std::nullopt);
    for (const Record& record : records) {
      watch_.saw(record, runtime_.now());
    }
    if (yields_to_stamp(records.front())) {
      return;
    }
    if (runtime_.steady_now() < room_at_) {
      retry_.set_after(kReserveWatchPoll);
    } else if (own != records.end()) {
      extend(request_.names[static_cast<std::size_t>(own - records.begin())]);
    } else if (const auto rival = rival_lock(records)) {
      // Of two calls that both have a lease, the one with the higher name gives it back.
      const auto retry = [this] { retry_.set_after(kReserveRetry); };
      const bool yields = lease_ != nullptr && lease_->tokens().begin()->first > *rival;
      yields ? release_then(retry) : retry();
    } else if (lease_) {
      write_under_lease();
    } else if (!refusal) {
      acquire();
    } else if (std::ranges::any_of(records, is_undecided_by_reserve) &&
               runtime_.steady_now() < retries_end_) {
      retry_.set_after(kReserveRetry);
    } else {
      finish(std::unexpected(*refusal));
    }
  }

  // This host's clock may be wrong, so a rival's reservation that seems to have expired must also
  // stay unchanged for its whole length. The caller's limit applies to that wait.
  [[nodiscard]] bool yields_to_stamp(const Record& record) {
    const Reservation* rival = stamped_by_rival(record, wanted_now(), request_.rules.rival_stamp);
    if (rival == nullptr) {
      return false;
    }
    if (*rival != stamped_) {
      stamped_ = *rival;
      stamped_since_ = runtime_.now();
    }
    const bool seems_over = rival->has_expired(wall_time_of(runtime_));
    const milliseconds length = rival->until.value_or(rival->since) - rival->since;
    const Nanoseconds watched = elapsed_for_observer(stamped_since_, runtime_.now());
    has_outlasted_stamp_ =
        seems_over && watched >= as_fast_clock_shows(length, runtime_.drift_ppm());
    if (has_outlasted_stamp_) {
      return false;
    }
    std::string why = "another client with this key was first: the lock is " +
                      unbroken(reservation_text(reservation_of("", *rival)));
    if (seems_over) {
      why += " | this host's clock says that it has expired, but may be wrong; wait for " +
             duration_text(length) + ", or end it with dex-lock unreserve";
    }
    if (!seems_over || options_.try_once || wait_left() == milliseconds(0)) {
      finish(fail(Errc::held_by_other, why));
      return true;
    }
    if (options_.on_wait) {
      options_.on_wait({.why = why, .name = request_.names.front(), .reserved = true});
    }
    release_then([this] { retry_.set_after(kReserveWatchPoll); });
    return true;
  }

  void acquire() {
    if (const auto fits = check_reservation_room(wanted_now()); !fits) {
      finish(std::unexpected(fits.error()));
      return;
    }
    asking_ = {};
    on_stop_.emplace(request_.stop, [asking = asking_]() mutable { asking.request_stop(); });
    SeveralLocks pool = locks(asking_.get_token());
    pool.options.on_wait =
        alive_.only([this, lease = pool.options.timeout](const Waiting& waiting) {
          const bool is_too_short = waiting.outage && reserve_lease(engine_.cluster()) > 2 * lease;
          if (waiting.reserved_for_caller || is_too_short) {
            asking_.request_stop();
          } else if (options_.on_wait) {
            options_.on_wait(waiting);
          }
        });
    const auto then =
        alive_.only([this](Result<LeasePointer> lease) { on_lease(std::move(lease)); });
    if (pool.names.size() == 1) {
      pool.acquire(pool.options, pool.stop, then);
    } else {
      step_ = start_lease_pool(runtime_, std::move(pool), then);
    }
  }

  void on_lease(Result<LeasePointer> lease) {
    if (lease) {
      lease_ = std::move(*lease);
      request_.names.size() == 1 && !asking_.stop_requested() ? write_under_lease() : search();
    } else if (lease.error().code == Errc::held_by_other) {
      refusal_ = lease.error();
      retries_end_ = std::min(retries_end_, runtime_.steady_now() + kReserveLease);
      search();
    } else {
      asking_.stop_requested() ? search() : finish(std::unexpected(lease.error()));
    }
  }

  [[nodiscard]] Reservation wanted_now() const {
    const Claim claim = claim_of({}, options_.sharing);
    const WallTime now = wall_time_of(runtime_);
    Reservation wanted{.key = options_.key,
                       .mode = claim.mode,
                       .weight = claim.weight,
                       .capacity = claim.capacity,
                       .since = now,
                       .who = request_.who,
                       .note = options_.note};
    if (options_.duration) {
      wanted.until = std::min(now + *options_.duration, kWallTimeMax);
      if (request_.rules.renewed) {
        wanted.renewal = ReservationRenewal{.length = *options_.duration};
      }
    }
    return wanted;
  }

  // After not_held, the call reads the lock again, and so finds a rival's stamp.
  [[nodiscard]] Alter reserving(std::optional<FencingToken> token) const {
    return {[wanted = wanted_now(), token, prefix = request_.rules.rival_stamp,
             outlasted = has_outlasted_stamp_ ? stamped_ : std::nullopt, watch = watch_,
             now = runtime_.now()](const Record& base, const ReleaseSpec& spec) {
      const Reservation* rival = stamped_by_rival(base, wanted, prefix);
      return rival != nullptr && *rival != outlasted
                 ? Change::decline(Declined::not_held)
                 : reserve(watch.without_lapsed(base, wanted.key, spec.now, now), wanted, token,
                           spec);
    }};
  }

  void extend(const std::string& name) {
    step_ = start_amend(
        engine_, name, reserving(std::nullopt),
        [this, name](const Result<AmendOutcome>& outcome) { on_written(name, outcome); });
  }

  // Only the change that ends the hold adds the reservation, so it takes effect at most once.
  void write_under_lease() {
    const FencingToken token{lease_->token()};
    const auto write = std::make_shared<ReleaseWrite>();
    lease_->amend_on_release(
        {[write, token, alter = reserving(token)](const Record& base, const ReleaseSpec& spec) {
          Change change = write->is_over || base.find(token) == nullptr
                              ? Change::decline(Declined::not_held)
                              : alter.change(base, spec);
          write->latest =
              change.next ? AmendOutcome(Amended{*change.next}) : NotAmended{change.declined, base};
          write->was_proposed = write->was_proposed || change.next;
          return change;
        }});
    lease_->start_release(kReserveWriteLimit,
                          alive_.only([this, write, token](const Result<void>& released) {
                            on_released(*write, token, released);
                          }));
  }

  // If the last proposal no longer found the hold, an earlier one may have been chosen.
  void on_released(ReleaseWrite& write, FencingToken token, const Result<void>& released) {
    write.is_over = true;
    const std::string name = std::exchange(lease_, nullptr)->tokens().begin()->first;
    const auto* declined = std::get_if<NotAmended>(&write.latest);
    const bool is_decided =
        released && (declined == nullptr || declined->record.find(token) != nullptr);
    may_exist_ = may_exist_ || (write.was_proposed && !is_decided);
    if (is_decided) {
      on_written(name, write.latest);
    } else if (released || released.error().code == Errc::lease_lost) {
      search();
    } else {
      fail_or_retry(released.error());
    }
  }

  void on_written(const std::string& name, const Result<AmendOutcome>& outcome) {
    if (!outcome) {
      may_exist_ = may_exist_ || outcome.error().code == Errc::outcome_unknown;
      release_then([this, why = outcome.error()] { fail_or_retry(why); });
    } else if (const auto* amended = std::get_if<Amended>(&*outcome)) {
      const auto& all = amended->record.reservations;
      finish(reservation_of(name, *std::ranges::find(all, options_.key, &Reservation::key)));
    } else if (const auto& declined = std::get<NotAmended>(*outcome);
               declined.declined == Declined::not_held) {
      release_then([this] { search(); });  // The lease was lost, or the reservation has ended.
    } else if (declined.declined == Declined::no_room && awaits_room(declined.record)) {
      release_then([this] { search(); });
    } else {
      finish(std::unexpected(declined.declined == Declined::held
                                 ? other_claim_error(name, declined.record)
                                 : reservation_refusal(name, declined)));
    }
  }

  // Dead runners' reservations can fill the record of a large semaphore without keeping any client
  // out, so that no waiter has watched them. A call does so once, despite its limit.
  [[nodiscard]] bool awaits_room(const Record& record) {
    if (room_at_ != SteadyTime::min()) {
      return false;
    }
    watch_.saw(record, runtime_.now());
    for (const Reservation& one : record.reservations) {
      if (one.renewal && one.is_overdue(wall_time_of(runtime_))) {
        room_at_ = std::max(room_at_, runtime_.steady_now() + kReserveWatchPoll +
                                          watch_.time_left(*one.renewal, runtime_.now()));
      }
    }
    return room_at_ != SteadyTime::min();
  }

  void fail_or_retry(const Error& why) {
    const bool may_pass = why.code == Errc::no_quorum || why.code == Errc::outcome_unknown;
    if (may_pass && !options_.try_once && wait_left() != milliseconds(0)) {
      retry_.set_after(kReserveRetry);
    } else {
      finish(std::unexpected(why));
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

  Engine& engine_;
  Runtime& runtime_;
  const ReserveRequest request_;
  const ReserveOptions& options_;
  Completion<LockReservation> done_;
  const SteadyTime began_ = runtime_.steady_now();
  std::optional<Error> refusal_;  // The latest request for the lease has failed with this.
  SteadyTime retries_end_ = SteadyTime::max();
  // This has the time at which each lease of a call with the same key was first seen.
  std::map<std::pair<std::string, FencingToken>, SteadyTime> rivals_;
  ReservationWatch watch_{runtime_.drift_ppm()};
  SteadyTime room_at_ = SteadyTime::min();  // By then, overdue reservations will have lapsed.
  std::optional<Reservation> stamped_;      // This is the latest one with a rival's stamp.
  Instant stamped_since_;
  bool has_outlasted_stamp_ = false;
  OperationHandle step_;
  LeasePointer lease_;
  bool may_exist_ = false;  // A write has had an unknown outcome.
  Timer retry_;
  std::stop_source asking_;  // This ends the current request for the lease.
  std::optional<std::stop_callback<std::function<void()>>> on_stop_;
  Alive alive_;
};

// The change of one `unreserve`, which may be attempted several times.
class Unreserve {
 public:
  Unreserve(std::string name, const std::optional<std::string>& key)
      : name_(std::move(name)), ends_all_(!key) {
    if (key) {
      keys_.push_back(*key);
    }
  }

  Change apply(const Record& base, const ReleaseSpec& spec) {
    // An attempt whose reply was lost may have handed the lock to a client that has reserved it
    // since. Only reservations from before any such grant are therefore ended.
    first_count_ = std::min(first_count_, base.count);
    if (ends_all_ && base.count == first_count_) {
      std::ranges::transform(base.reservations, std::back_inserter(keys_), &Reservation::key);
    }
    auto found = reservations_of(name_, base, spec.now);
    std::erase_if(found,
                  [this](const auto& one) { return std::ranges::count(keys_, one.key) == 0; });
    if (!found.empty()) {
      ended_ = std::move(found);
    }
    return unreserve(base, keys_, spec);
  }

  [[nodiscard]] const std::vector<LockReservation>& ended() const { return ended_; }

 private:
  std::string name_;
  bool ends_all_;
  std::vector<std::string> keys_;
  std::uint64_t first_count_ = UINT64_MAX;
  std::vector<LockReservation> ended_;
};

}  // namespace

std::string reserve_id_suffix(const ReserveOptions& options) {
  return reserve_suffix_for(options.key, !options.any.empty());
}

OperationHandle start_reserve(Engine& engine, ReserveRequest request,
                              Completion<LockReservation> done) {
  return start_operation<Reserve>(engine, std::move(request), std::move(done));
}

OperationHandle start_unreserve(Engine& engine, const std::string& name,
                                const std::optional<std::string>& key,
                                Completion<std::vector<LockReservation>> done) {
  const auto ending = std::make_shared<Unreserve>(name, key);
  const auto change = [ending](const Record& base, const ReleaseSpec& spec) {
    return ending->apply(base, spec);
  };
  return start_amend(engine, name, Alter{.change = change, .opens = true},
                     [name, ending, done = std::move(done)](const Result<AmendOutcome>& outcome) {
                       const auto* declined =
                           outcome ? std::get_if<NotAmended>(&*outcome) : nullptr;
                       if (!outcome) {
                         done(std::unexpected(outcome.error()));
                       } else if (declined != nullptr && declined->declined != Declined::not_held) {
                         done(std::unexpected(reservation_refusal(name, *declined)));
                       } else {
                         done(ending->ended());
                       }
                     });
}

}  // namespace dexlock
