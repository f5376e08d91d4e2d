// What those who do not hold a lock themselves say and hear by its record: job.hpp, value.hpp.
#include <unistd.h>

#include <algorithm>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <utility>

#include "base/message_lines.hpp"
#include "base/try.hpp"
#include "client/api/admission.hpp"
#include "client/api/call_engine.hpp"
#include "client/api/command_support.hpp"
#include "client/api/current_record.hpp"
#include "client/api/engine_for_call.hpp"
#include "client/api/scheduled_jobs.hpp"
#include "client/api/shared_engine.hpp"
#include "client/api/shared_source.hpp"
#include "client/host/who_text.hpp"
#include "client/ops/archived_keys.hpp"
#include "client/ops/read_record.hpp"
#include "client/ops/record_description.hpp"
#include "client/ops/store_schedule.hpp"
#include "client/ops/stored_value.hpp"
#include "dexlock/job.hpp"
#include "os/wall_time.hpp"
#include "protocol/record/agreement.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/record/migration.hpp"
#include "protocol/record/older_keys.hpp"
#include "protocol/record/stand_in.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;
using RecordChange = std::function<Change(const Record&, const ReleaseSpec&)>;

// `outcome` of a change, if that is one that the caller has no other words for.
Result<Record> changed(const AmendOutcome& outcome) {
  if (const auto* declined = std::get_if<NotAmended>(&outcome)) {
    switch (declined->declined) {
      case Declined::not_held:
        return fail(Errc::lease_lost, "the lock is not held with this token");
      case Declined::held:
        return fail(Errc::bad_argument, "only an exclusive holder can store a value with the lock");
      case Declined::gate_closed:
        return fail(Errc::bad_config,
                    "the lock is being migrated, or has been (" + gate_text(declined->record.gate) +
                        "); repeat the command on the new lock servers once it has moved");
      default:
        return fail(Errc::bad_argument, why_not(*declined));
    }
  }
  return std::get<Amended>(outcome).record;
}

constexpr milliseconds kUsualReadLimit{10'000};
constexpr milliseconds kSlowestRead{180'000};

template <class T>
using StartRead = std::function<OperationHandle(Engine&, Completion<T>)>;

// Returns nothing if the loop stalls. One of the program's callbacks may be waiting for a mutex
// that the caller holds, so waiting any longer could deadlock.
template <class T>
std::optional<Result<T>> read_over(const std::shared_ptr<SharedEngine>& shared,
                                   const StartRead<T>& start) {
  const auto promised = std::make_shared<std::promise<Result<T>>>();
  auto answer = promised->get_future();
  start_detached<T>(shared, start,
                    [promised](Result<T> result) { promised->set_value(std::move(result)); });
  while (answer.wait_for(kStallLimit) != std::future_status::ready) {
    if (!shared->responds_within(kStallLimit)) {
      return std::nullopt;
    }
  }
  return answer.get();
}

// Uses the connections of the process if it has any. `start` may outlive this call.
template <class T>
Result<T> read_for_lock(const std::string& name, milliseconds limit, const Client& client,
                        const StartRead<T>& start) {
  TRY_ASSIGN(auto context, context_for_lock(name, client));
  if (const auto shared = SharedEngine::for_use(EngineUse::reading, context, false);
      shared && !shared->in_callback()) {
    if (auto answer = read_over(shared, start)) {
      return std::move(*answer);
    }
  }
  return CallEngine(std::move(context), name, {.forms_group = false})
      .run<T>([&](Engine& engine, auto done) {
        if (limit > kUsualReadLimit) {  // A single reply or login may then use all of it.
          engine.cluster().servers().assume_delay(std::min(limit, kSlowestRead) /
                                                  ReplyDelay::kTolerance);
        }
        return start(engine, std::move(done));
      });
}

Result<Record> read_record(const std::string& name, milliseconds limit, const Client& client) {
  return read_for_lock<Record>(name, limit, client, [name, limit](Engine& engine, auto done) {
    return start_patient_read(engine, name, limit, std::move(done));
  });
}

Result<void> change_record(const std::string& name, const RecordChange& change) {
  TRY_ASSIGN(auto context, context_for_lock(name, default_client()));
  const auto start = [&](Engine& engine, auto done) {
    return start_amend_if_used(engine, name, {.change = change, .opens = true}, std::move(done));
  };
  TRY_ASSIGN(const auto outcome,
             engine_for_call(std::move(context), name)->run<AmendOutcome>(start));
  TRY(changed(outcome));
  return {};
}

std::string why_closed(const std::string& name, const Record& record) {
  const Gate& gate = record.gate;
  if (gate.state == GateState::open) {
    const auto reserved = reservations_of(name, record, wall_time());
    return reserved.empty() ? "" : unbroken(reservation_text(reserved.front()));
  }
  if (gate.state == GateState::moved || is_note_of_migration(gate.note)) {
    return gate_text(gate);
  }
  return "frozen" + (gate.note.empty() ? "" : ": " + unbroken(gate.note)) +
         "; run dex-lock unfreeze " + name + " to unfreeze it";
}

bool is_asked(const Record& record, const Plea& plea) {
  return std::ranges::any_of(record.holders,
                             [&](const Holder& holder) { return holder.token <= plea.token; });
}

// The answer is to this request or a later one, because a new request removes the old answer.
bool has_answer(const Record& record) { return record.plea && !record.plea->answer.empty(); }

}  // namespace

Result<std::optional<StoredValue>> Client::read_value(const std::string& name,
                                                      milliseconds limit) const {
  TRY_ASSIGN(const auto record, read_record(name, limit, *this));
  return current_value(name, record);
}

Result<std::optional<LastJob>> Client::last_job(const std::string& name, milliseconds limit) const {
  TRY_ASSIGN(const auto record, read_record(name, limit, *this));
  return current_last_job(name, record);
}

Result<std::vector<LockReservation>> Client::list_reservations(const std::string& name,
                                                               milliseconds limit) const {
  TRY_ASSIGN(const auto record, read_record(name, limit, *this));
  return current_reservations(name, record);
}

Result<JobList> Client::list_jobs(const std::string& name, const std::string& key,
                                  milliseconds limit) const {
  TRY_ASSIGN(const auto record, read_record(name, limit, *this));
  TRY(check_state_is_here(name, record));
  JobList jobs;
  for (const DoneJob& job : record.done) {
    if (key.empty() || job.key == key) {
      jobs.latest.push_back(job_of(job));
    }
  }
  if (key.empty()) {
    jobs.older = older_keys(record).size();
  } else if (jobs.latest.empty() && is_done(record, key)) {
    jobs.older = 1;
  } else if (const std::string id = key_archive(record).id; jobs.latest.empty() && !id.empty()) {
    const auto look_up = [name, id, key, limit](Engine& engine, auto done) {
      return start_archive_lookup(engine, name, id, key, limit, std::move(done));
    };
    TRY_ASSIGN(const bool is_archived, read_for_lock<bool>(name, limit, *this, look_up));
    jobs.older = is_archived ? 1 : 0;
  }
  return jobs;
}

static Result<ForgottenJobs> reset_jobs_of(const Client& client, const std::string& name,
                                           const std::string& key) {
  TRY_ASSIGN(auto context, context_for_lock(name, client));
  return reset_finished_keys(*engine_for_call(std::move(context), name), name, key);
}

Result<ForgottenJobs> reset_jobs(const std::string& name, const std::string& key) {
  return reset_jobs_of(default_client(), name, key);
}

Result<void> Client::forget_jobs(const std::string& name, const std::string& key) const {
  TRY(reset_jobs_of(*this, name, key));
  return {};
}

void async_store_schedule(const std::string& name, ScheduleUpdate update, std::stop_token stop,
                          std::function<void(Result<ScheduleOutcome>)> done) {
  const auto parsed = LockName::parse(name);
  const auto source = parsed ? shared_source() : std::unexpected(parsed.error());
  const auto admitted =
      source ? admit_request(source->context->client) : std::unexpected(source.error());
  if (!admitted) {
    done(std::unexpected(admitted.error()));
    return;
  }
  start_detached<ScheduleOutcome>(
      source->engine,
      [name, update = std::move(update), stop = std::move(stop)](Engine& engine, auto finished) {
        return start_storing_schedule(engine, name, update, stop, std::move(finished));
      },
      std::move(done));
}

Result<ScheduleOutcome> store_job_schedule(const std::string& name, const ScheduleUpdate& update) {
  TRY_ASSIGN(auto call, CallEngine::open(name, {}));
  return call.run<ScheduleOutcome>([&](Engine& engine, auto done) {
    return start_storing_schedule(engine, name, update, {}, std::move(done));
  });
}

void async_store_outcome(const std::string& name, std::uint64_t token, const JobOutcome& outcome,
                         std::function<void(bool)> done) {
  const auto source = shared_source();
  if (!source) {
    done(false);
    return;
  }
  const auto change = [token, outcome, command = source->context->command](const Record& base,
                                                                           const ReleaseSpec& as) {
    // The configuration may name other servers by now, where this token is not ours.
    const Holder* holder = base.find(FencingToken{token});
    if (holder == nullptr || parse_who(holder->who).value_or(WhoParts()).pid != ::getpid()) {
      return Change::decline(Declined::not_held);
    }
    return store_outcome(base, FencingToken{token}, outcome, command, as.op);
  };
  start_detached<AmendOutcome>(
      source->engine,
      [name, change](Engine& engine, auto finished) {
        return start_amend(engine, name, Alter{.change = change}, std::move(finished));
      },
      [done = std::move(done)](const Result<AmendOutcome>& result) {
        done(result && std::holds_alternative<Amended>(*result));
      });
}

Result<void> snooze_job(const std::string& name, std::optional<WallTime> until) {
  const std::string who = who_text(who_here(::getpid(), ""));
  const auto snooze = until.transform([&](WallTime end) {
    return JobSnooze{who.substr(0, who.find(" pid ")), end};
  });
  auto stored =
      change_record(name, [snooze, now = wall_time()](const Record& base, const ReleaseSpec& as) {
        // A snooze that ends early stays on record, because it excuses the earlier runs.
        auto ended = stored_schedule(base).value_or(StoredSchedule()).snooze;
        if (ended) {
          ended->until = std::min(ended->until, now);
        }
        return store_snooze(base, snooze ? snooze : ended, as.op);
      });
  if (!stored && stored.error().code == Errc::lease_lost) {
    return fail(Errc::bad_config,
                "cannot snooze " + name +
                    ", because the lock has no schedule | dex-lock check --all lists "
                    "the jobs that you can snooze | a failover package cannot be snoozed, so use "
                    "dex-lock failover maintenance PACKAGE on");
  }
  return stored;
}

Result<AskOutcome> Client::ask_holder(const std::string& name, const std::string& message,
                                      milliseconds limit) const {
  TRY(check_line("the message", message));
  // The request may make the shared loop run on_wanted, which may need a mutex of the caller.
  TRY_ASSIGN(auto call, CallEngine::open(name, {}, *this));
  const auto change = [message, who = who_text(who_here(::getpid(), "ask"))](
                          const Record& base, const ReleaseSpec& as) {
    return make_plea(base, {.op = as.op, .who = who, .message = message}, as.epoch);
  };
  TRY_ASSIGN(const auto outcome, call.amend(Alter{.change = change, .opens = true}));
  const auto* declined = std::get_if<NotAmended>(&outcome);
  if (declined != nullptr && declined->declined == Declined::not_held) {
    return AskOutcome{.free = true, .closed = why_closed(name, declined->record)};
  }
  TRY_ASSIGN(auto record, changed(outcome));
  const Plea plea = *record.plea;
  const auto is_final = [&plea](const Record& read) {
    return !is_asked(read, plea) || has_answer(read);
  };
  const auto poll = [&](Engine& engine, auto done) {
    return start_read(engine, name, limit, std::move(done), is_final);
  };
  const Record latest = call.run<Record>(poll).value_or(record);
  return AskOutcome{.free = !is_asked(latest, plea),
                    .holder = held_text(latest),
                    .answer = has_answer(latest) ? latest.plea->answer : "",
                    .closed = latest.is_free() ? why_closed(name, latest) : ""};
}

Result<void> answer_for(const std::string& name, std::uint64_t token, const std::string& text) {
  TRY(check_line("the answer", text));
  return change_record(name, [=](const Record& base, const ReleaseSpec& as) {
    return answer_plea(base, FencingToken{token}, text, as.op);
  });
}

Result<void> store_value_for(const std::string& name, std::uint64_t token,
                             const std::string& text) {
  TRY(check_value(text));
  return change_record(name, [=](const Record& base, const ReleaseSpec& as) {
    const Holder* holder = base.find(FencingToken{token});
    if (holder == nullptr || granted_mode(base, *holder) != Mode::exclusive) {
      return Change::decline(holder == nullptr ? Declined::not_held : Declined::held);
    }
    return store_value(base, holder->client, holder->token, text, as.op);
  });
}

}  // namespace dexlock
