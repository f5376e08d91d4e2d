#include "dexlock/one_shot.hpp"

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <thread>
#include <utility>

#include "client/closed_text.hpp"
#include "client/config/lock_scope.hpp"
#include "client/held_text.hpp"
#include "client/host/clock.hpp"
#include "client/job_text.hpp"
#include "client/limits.hpp"
#include "client/one_shot/one_shot_call.hpp"
#include "client/one_shot/owned_lock.hpp"
#include "client/shown_holders.hpp"
#include "lease/timing.hpp"
#include "store/machine.hpp"
#include "system/duration_text.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kShortestCall{5'000};
constexpr milliseconds kInitLimit{20'000};
constexpr milliseconds kLookLimit{2'000};
constexpr milliseconds kLeaveLimit{200};
constexpr milliseconds kAnswerTime{20};  // from the end of a call's patience to its exit status

constexpr const char* kNameTheOwner =
    "Pass get-lock and release-lock the same --owner NAME, or set DEXLOCK_OWNER for both";

milliseconds in_ms(Nanoseconds span) { return std::chrono::duration_cast<milliseconds>(span); }

milliseconds longest_call(const OneShotOptions& options) {
  return options.patience.value_or(std::max(3 * options.step, kShortestCall));
}

bool is_holding(const Saved& saved, Instant at) {
  return saved.token.value != 0 && Belief(saved.start, saved.lease).holds(at);
}

// Nothing is held any more, whatever the lock servers still list.
Saved given_up(Saved saved) {
  saved.token = FencingToken{};
  saved.maybe_listed = true;
  saved.sticky.reset();
  return saved;
}

// The caller was told that it holds the lock, and its lease has ended since. A caller that began
// later has never been told: it has the name of an owner whose work is over.
bool has_lapsed(const OwnedLock& lock, Instant at) {
  const Saved& saved = lock.saved;
  return saved.token.value != 0 && !is_holding(saved, at) && lock.owner.began &&
         *lock.owner.began <= saved.start.boot;
}

std::string mode_text(const Sharing& sharing) {
  if (sharing.mode == Sharing::Mode::permits) {
    return sharing_text(sharing);
  }
  return sharing.mode == Sharing::Mode::shared ? "in shared mode" : "in exclusive mode";
}

std::string lapsed_text(const Saved& saved, Instant at) {
  return "lost: TIMEOUT (" + duration_text(in_ms(saved.lease)) + ") expired " +
         duration_text(in_ms(-Belief(saved.start, saved.lease).remaining(at))) +
         " before this call; call get-lock more often, or use a longer TIMEOUT. The next call will "
         "try to acquire the lock again";
}

std::string busy_text(const Busy& busy, const Sharing& asked) {
  std::string text = held_text(busy.record, asked);
  if (busy.takeover) {
    text += "; if the holder is dead, the lock can be taken over in " +
            std::to_string(in_ms(*busy.takeover).count()) + " ms";
  }
  return text;
}

// One get-lock call, from the first connection to its answer.
class GetCall {
 public:
  GetCall(OwnedLock& prepared, const OneShotOptions& options)
      : prepared_(prepared),
        options_(options),
        call_(prepared.context, prepared.name, options.keeper) {}

  Result<GetOutcome> run(Remarks& remarks) {
    const Instant began = now();
    renews_ = is_holding(prepared_.saved, began);
    const milliseconds longest = limit(began);
    call_.run(longest, {.on_ready = [this] { on_ready(); },
                        .on_event = [this](const Event& event) { on_event(event); },
                        .on_change =
                            [this] {
                              if (call_.hopeless()) {
                                call_.finish();
                              }
                            }});
    if (yielding_) {
      std::this_thread::sleep_for(options_.delay);
      call_.again(
          longest, [this] { call_.driver()->acquire(Patience::once); },
          [this](const Event& event) { on_event(event); });
    }
    if (lapsed_ && !renews_) {
      give_up();
    }
    call_.remember();
    call_.collect_remarks(remarks);
    if (is_news_) {
      remarks.warnings.push_back(reason_);
    }
    return outcome();
  }

 private:
  // A renewal ends while the caller can still rely on what is left. If it cannot any more, it ends
  // a STEP before the lease does, or half way: who has lost the lock must still stop its work.
  [[nodiscard]] milliseconds limit(Instant at) const {
    const milliseconds longest = longest_call(options_);
    if (!renews_) {
      return longest;
    }
    const milliseconds left =
        in_ms(Belief(prepared_.saved.start, prepared_.saved.lease).remaining(at));
    const milliseconds spare = left - 2 * options_.step - kAnswerTime;
    return std::min(longest, spare.count() > 0 ? spare : left - std::min(options_.step, left / 2));
  }

  void on_ready() {
    const std::string& group = call_.cluster().group()->id;
    if (prepared_.saved.group != group) {  // what is saved means nothing to these servers
      prepared_.saved = prepared_.state.blank();
      prepared_.saved.group = group;
      renews_ = false;
    }
    if (renews_ && holds_otherwise()) {
      return;
    }
    const Claim claim = claim_of(prepared_.saved.client, options_.sharing);
    const Terms terms{options_.timeout, options_.stop_timeout,
                      claim_lease(options_.timeout, options_.step), kDriftPpm};
    LockDriver& driver = call_.drive(claim, terms, options_.step, prepared_.who(), prepared_.state);
    driver.resume(prepared_.saved);
    if (renews_ && driver.session().holds(now())) {
      driver.renew();
    } else if (options_.delay.count() > 0) {
      driver.view();
    } else {
      driver.acquire(Patience::once);
    }
  }

  void on_viewed() {
    yielding_ = call_.driver()->session().may_be_had(now());
    if (yielding_) {
      call_.finish();
    } else {
      call_.driver()->acquire(Patience::once);
    }
  }

  // Success would tell the caller that it holds what it asked for.
  bool holds_otherwise() {
    const Saved& saved = prepared_.saved;
    if (!saved.record || saved.record->find(saved.token) == nullptr) {
      return false;
    }
    const Sharing held = sharing_of(*saved.record, saved.token);
    if (held == options_.sharing) {
      return false;
    }
    call_.fail_with(Error{Errc::bad_argument,
                          "this owner already holds the lock " + mode_text(held) +
                              "; release it before you acquire it " + mode_text(options_.sharing)});
    return true;
  }

  void on_event(const Event& event) {
    if (std::holds_alternative<Granted>(event) || std::holds_alternative<Renewed>(event)) {
      fresh_ = true;
      reason_.clear();
      call_.finish();
    } else if (std::holds_alternative<Viewed>(event)) {
      on_viewed();
    } else if (const auto* busy = std::get_if<Busy>(&event)) {
      reason_ = busy_text(*busy, options_.sharing);
      call_.finish_unless_dead(busy->record);
    } else if (const auto* closed = std::get_if<Closed>(&event)) {
      reason_ = closed_text(*closed);
      is_news_ = !may_open(*closed);
      if (closed->declined == Declined::set_back) {
        lapsed_ = true;  // a fast ballot may have granted it
        call_.fail_with(Error{Errc::bad_config, reason_});
      }
      call_.finish();
    } else if (const auto* lost = std::get_if<Lost>(&event)) {
      lapsed_ = true;
      is_news_ = renews_;
      reason_ = "lost: " + lost->why;
      call_.finish();
    } else if (std::holds_alternative<AlarmRaised>(event)) {
      call_.fail_with(Error{Errc::store_damaged,
                            "this lock cannot be used, because two clients with the same identity "
                            "wrote conflicting records; check for a cloned machine"});
    } else if (std::holds_alternative<NoQuorum>(event)) {
      call_.finish();
    }
  }

  // Lost within this very call (it was stopped for too long): others need not wait for us.
  void give_up() {
    if (LockDriver* driver = call_.driver()) {
      call_.again(
          kTidyLimit, [driver] { driver->release(); },
          [this](const Event& event) {
            if (std::holds_alternative<Released>(event)) {
              call_.finish();
            }
          });
    }
  }

  // The clock is read here once more, as the very last act: whatever happened in between, 0 is only
  // for a lease that still runs.
  Result<GetOutcome> outcome() {
    if (call_.error()) {
      return std::unexpected(*call_.error());
    }
    const Instant at = now();
    const LockDriver* driver = call_.driver();
    GetOutcome outcome{.reason = reason_};
    tell_who(outcome, driver);
    const Nanoseconds left = remaining(driver, at);
    const Nanoseconds wanted = fresh_ ? std::min<Nanoseconds>(2 * options_.step, lease(driver) / 2)
                                      : Nanoseconds(2 * options_.step);
    if (!lapsed_ && reason_.empty() && left.count() > 0 && left >= wanted) {
      outcome.held = true;
      outcome.left = in_ms(left);
      outcome.token =
          driver != nullptr ? driver->session().token().value : prepared_.saved.token.value;
      if (driver != nullptr) {
        outcome.reason = wanted_text(newest_record(driver->session()), {outcome.token});
      }
      return outcome;
    }
    if (!reason_.empty()) {
      return outcome;
    }
    if (renews_ || fresh_) {  // the next call must not take back that the caller was told to stop
      static_cast<void>(prepared_.state.save(
          given_up(driver != nullptr ? driver->session().saved() : prepared_.saved)));
    }
    if (fresh_) {
      outcome.reason =
          "the servers confirmed the lock, but too little of the lease is left to use it";
      return outcome;
    }
    Error why = call_.why_no_quorum();
    if (renews_) {
      why.text = "lost: the lease cannot be renewed: " + why.text;
    }
    return std::unexpected(std::move(why));
  }

  void tell_who(GetOutcome& outcome, const LockDriver* driver) {
    if (driver == nullptr) {
      return;
    }
    const Session& session = driver->session();
    const Record record =
        session.record() && session.holds(now()) ? *session.record() : newest_record(session);
    outcome.holder_token = latest_token(record, call_.cluster().group()->epoch).value;
    if (!record.is_free()) {
      const Holder* mine = record.find(prepared_.saved.client);
      const Holder& holder = mine != nullptr ? *mine : record.holders.front();
      outcome.holder = who_or_id(holder.who, holder.client);
      outcome.holder_token = holder.token.value;
      outcome.heartbeat = mine != nullptr ? session.saved().beat : 0;
      for (const auto& state : session.states()) {
        if (state && state->beats.contains(holder.token)) {
          outcome.heartbeat = std::max(outcome.heartbeat, state->beats.at(holder.token));
        }
      }
    }
    if (record.last) {
      outcome.departed = who_or_id(record.last->who, record.last->client);
    }
  }

  // As the record has it, whatever this call asks for.
  [[nodiscard]] Nanoseconds lease(const LockDriver* driver) const {
    const auto* belief = driver != nullptr ? &driver->session().belief() : nullptr;
    return belief != nullptr && *belief ? (*belief)->lease() : Nanoseconds(options_.timeout);
  }

  [[nodiscard]] Nanoseconds remaining(const LockDriver* driver, Instant at) const {
    if (driver != nullptr) {
      const auto& belief = driver->session().belief();
      return belief ? belief->remaining(at) : Nanoseconds(0);
    }
    return is_holding(prepared_.saved, at)
               ? Belief(prepared_.saved.start, prepared_.saved.lease).remaining(at)
               : Nanoseconds(0);
  }

  OwnedLock& prepared_;
  const OneShotOptions& options_;
  OneShotCall call_;
  bool renews_ = false;  // the caller holds the lock when the call begins
  bool fresh_ = false;
  bool lapsed_ = false;
  bool yielding_ = false;  // to those with a shorter delay
  std::string reason_;
  bool is_news_ = false;  // `reason_` is more than that somebody else is at work
};

// Who gives up what somebody else holds may take it for free from then on. The status does not
// depend on whether the lock servers tell.
void tell_holder(OwnedLock& prepared, const std::optional<KeeperUse>& keeper, Remarks& remarks) {
  OneShotCall call(prepared.context, prepared.name, keeper);
  const bool told = call.run(kLookLimit, {.on_ready = [&] { call.drive_apart(false).view(); },
                                          .on_event = [&](const Event&) { call.finish(); },
                                          .on_change =
                                              [&] {
                                                if (call.hopeless()) {
                                                  call.finish();
                                                }
                                              }});
  call.collect_warnings(remarks);
  if (!told || call.driver() == nullptr) {
    return;
  }
  if (const Record record = newest_record(call.driver()->session()); !record.is_free()) {
    remarks.warnings.push_back("nothing released: " + prepared.owner.shown +
                               " does not hold this lock. It is " + held_text(record) + ". " +
                               kNameTheOwner);
  }
}

// Releases what `prepared` holds or may hold, until a majority has confirmed it.
Result<void> release(OwnedLock& prepared, milliseconds limit,
                     const std::optional<KeeperUse>& keeper, Remarks& remarks) {
  if (prepared.saved.token.value == 0 && !prepared.saved.maybe_listed) {
    return {};
  }
  // First of all the belief ends, whatever becomes of the rest.
  if (const auto saved = prepared.state.save(given_up(prepared.saved)); !saved) {
    return std::unexpected(saved.error());
  }
  OneShotCall call(prepared.context, prepared.name, keeper);
  const bool done =
      call.run(limit, {.on_ready =
                           [&] {
                             if (prepared.saved.group != call.cluster().group()->id) {
                               call.finish();  // it is held elsewhere, if at all
                               return;
                             }
                             LockDriver& driver = call.drive(Claim{.client = prepared.saved.client},
                                                             Terms{.lease = milliseconds(1)}, {},
                                                             prepared.who(), prepared.state);
                             driver.resume(prepared.saved);
                             driver.release();
                           },
                       .on_event =
                           [&](const Event& event) {
                             if (std::holds_alternative<Released>(event)) {
                               call.finish();
                             } else if (std::holds_alternative<Closed>(event)) {
                               call.fail_with(Error{Errc::bad_config,
                                                    "this lock was last written by a newer version "
                                                    "of dex-lock; upgrade dex-lock on this host"});
                             }
                           },
                       .on_change = [] {}});
  call.collect_remarks(remarks);
  if (call.error()) {
    return std::unexpected(*call.error());
  }
  if (!done) {
    return std::unexpected(call.why_no_quorum());
  }
  if (prepared.saved.place) {  // a ticket left on one server could be handed the lock
    call.tell_the_rest(kLeaveLimit);
  }
  return {};
}

}  // namespace

Result<std::vector<std::string>> check_configuration() {
  auto context = ClientContext::load();
  if (!context) {
    return std::unexpected(context.error());
  }
  return std::move(context->config.warnings);
}

Result<GetOutcome> get_lock(const OneShotOptions& options, Remarks& remarks) {
  auto prepared = OwnedLock::open(options, longest_call(options));
  if (!prepared) {
    return std::unexpected(prepared.error());
  }
  if (const Instant at = now(); has_lapsed(*prepared, at)) {
    if (const auto saved = prepared->state.save(given_up(prepared->saved)); !saved) {
      return std::unexpected(saved.error());
    }
    remarks.warnings.push_back(lapsed_text(prepared->saved, at));
    return GetOutcome{.reason = remarks.warnings.back()};
  }
  const LocalFallback& fallback = prepared->context.fallback;
  if (!is_holding(prepared->saved, now())) {  // Refusing a renewal would only stop running work.
    if (const auto allowed = fallback.check(prepared->name); !allowed) {
      return std::unexpected(allowed.error());
    }
  }
  if (!prepared->state.is_known()) {
    if (auto warning = fallback.warning()) {
      remarks.warnings.push_back(std::move(*warning));
    }
    if (const auto saved = prepared->state.save(prepared->saved); !saved) {
      return std::unexpected(saved.error());
    }
  }
  auto outcome = GetCall(*prepared, options).run(remarks);
  if (outcome && outcome->held && prepared->owner.ends_with_call) {
    remarks.warnings.push_back(
        "held by " + prepared->owner.shown +
        ", which exits after this call, so the lock cannot be renewed or released. " +
        kNameTheOwner);
  }
  return outcome;
}

Result<void> release_lock(const OneShotOptions& options, Remarks& remarks) {
  auto prepared = OwnedLock::open(options, kShortestCall);
  if (!prepared) {
    return std::unexpected(prepared.error());
  }
  if (!prepared->state.is_known()) {
    if (auto warning = prepared->context.fallback.warning()) {
      remarks.warnings.push_back(std::move(*warning));
    }
    tell_holder(*prepared, options.keeper, remarks);
    return {};
  }
  const auto released = release(*prepared, kShortestCall, options.keeper, remarks);
  if (!released) {
    return std::unexpected(released.error());
  }
  prepared->state.forget();
  return {};
}

Result<void> init_lock(const OneShotOptions& options, Remarks& remarks) {
  auto prepared = OwnedLock::open(options, kShortestCall);
  if (!prepared) {
    return std::unexpected(prepared.error());
  }
  const Config& config = prepared->context.config;
  remarks.warnings = config.warnings;
  if (auto warning = prepared->context.fallback.warning()) {
    remarks.warnings.push_back(std::move(*warning));
  }
  if (config.embedded_default) {
    remarks.notes.push_back("lock scope: " + lock_scope_text(config));
  }
  const auto former = options.new_group ? prepared->context.memory.group() : std::nullopt;
  prepared->context.begins_anew = options.new_group;
  Remarks tidied;
  static_cast<void>(
      release(*prepared, kTidyLimit, std::nullopt, tidied));  // what is left of a former life
  std::ranges::move(tidied.warnings, std::back_inserter(remarks.warnings));
  prepared->state.forget();

  OneShotCall call(prepared->context, prepared->name);
  call.run(kInitLimit, {.on_ready = [] {},
                        .on_event = [](const Event&) {},
                        .on_change =
                            [&call] {
                              if (call.cluster().settled()) {
                                call.finish();
                              }
                            }});
  if (call.error()) {
    return std::unexpected(*call.error());
  }
  call.collect_remarks(remarks);
  for (std::size_t server = 0; server < call.cluster().size(); ++server) {
    if (const auto view = call.cluster().view(server, prepared->name); view.down) {
      remarks.warnings.push_back(view.down->text);
    }
  }
  for (const AssemblyProblem& problem : call.cluster().assembly().problems()) {
    remarks.warnings.push_back(problem.text);
  }
  for (std::size_t server = 0; server < call.cluster().size(); ++server) {
    const auto view = call.cluster().view(server, prepared->name);
    if (view.down && must_correct(view.down->code)) {
      return fail(view.down->code, view.down->text);
    }
  }
  if (!call.cluster().group() || call.hopeless()) {
    return std::unexpected(call.why_no_quorum());
  }
  if (options.new_group) {
    prepared->context.memory.forget_former();
  }
  if (former == call.cluster().group()->id) {
    remarks.warnings.push_back(
        "no new group was formed, because the lock servers still store group " + *former +
        " and all its locks. To start over, first stop every program that uses the locks, then "
        "remove the store directory on every lock server");
  }
  return {};
}

}  // namespace dexlock
