#include "protocol/record/record_fields.hpp"

#include <algorithm>
#include <cstddef>
#include <set>

#include "base/escape.hpp"
#include "base/fields.hpp"
#include "base/quoted_text.hpp"
#include "protocol/record/change.hpp"
#include "protocol/record/job_schedule.hpp"
#include "protocol/record/key_archive.hpp"
#include "protocol/record/older_keys.hpp"
#include "protocol/record/record_extensions.hpp"
#include "protocol/record/replacement.hpp"

namespace dexlock {
namespace {

// Returns the hashes of all finished jobs, newest first.
std::vector<std::string> all_job_hashes(const Record& record) {
  std::vector<std::string> hashes;
  for (const DoneJob& job : record.done) {
    hashes.push_back(job_key_hash(job.key));
  }
  const auto older = older_keys(record);
  hashes.insert(hashes.end(), older.begin(), older.end());
  return hashes;
}

// The jobs of `own` count as the oldest ones, so they never displace a job of `record`.
void append_own_jobs(Record& record, const Record& own) {
  const KeyArchive carried = key_archive(record);
  const KeyArchive kept = key_archive(own);
  set_key_archive(record, {.id = carried.id.empty() ? kept.id : carried.id,
                           .done_until = std::max(carried.done_until, kept.done_until)});
  auto older = older_keys(record);
  for (const std::string& hash : jobs_only_in(own, record)) {
    if (older.size() >= kOlderKeysMax || !has_room_for_grant(record)) {
      return;
    }
    const auto job =
        std::ranges::find(own.done, hash, [](const DoneJob& one) { return job_key_hash(one.key); });
    if (job != own.done.end() && older.empty() && record.done.size() < kDoneJobsMax) {
      record.done.push_back(*job);
    } else {
      older.push_back(hash);
      set_older_keys(record, older);
    }
  }
}

template <class... Extras>
bool is_any_present(const Extras&... fields) {
  return (fields.is_present() || ...);
}

bool is_small(std::chrono::milliseconds time) {
  return static_cast<std::uint64_t>(time.count()) <= kSmallNumberMax;
}

bool has_text(FencingToken token, const ClientId& client, const std::string& who) {
  return static_cast<std::int64_t>(token.value) > 0 && is_id_text(client.text) &&
         escaped_size(who) <= kWhoBytesMax;
}

}  // namespace

std::vector<std::string> jobs_only_in(const Record& one, const Record& other) {
  const auto theirs = all_job_hashes(other);
  const std::set<std::string> known(theirs.begin(), theirs.end());
  auto hashes = all_job_hashes(one);
  std::erase_if(hashes, [&known](const std::string& hash) { return known.contains(hash); });
  return hashes;
}

// The token floor stands in for the count. The release requests, the last run, the capacity, the
// annotations and the run log are not worth keeping a record for. An order number in `newer` is.
bool is_disposable(const Record& record) {
  const auto& [version, count, op, capacity, holders, last, gate, note, data, data_token, done,
               plea, newer, last_run, reservations, older_jobs, schedule, repeated,
               hidden_departure, logged_runs, later_fields] = record;
  return version == kRecordVersion && holders.empty() && !is_unfenced(last) &&
         gate.state == GateState::open && note.empty() && data.empty() && data_token.value == 0 &&
         done.empty() && !has_order_number(record) && reservations.empty() &&
         !older_jobs.is_present() && !schedule.is_present() && later_fields.empty();
}

// Such a record is far below the size limit, so it can be read back if each of its fields can. The
// parser keeps an unreadable last run as a later field.
bool is_plain_grant(const Record& record) {
  const auto& [version, count, op, capacity, holders, last, gate, note, data, data_token, done,
               plea, newer, last_run, reservations, older_jobs, schedule, repeated,
               hidden_departure, logged_runs, later_fields] = record;
  if (version != kRecordVersion || capacity != 1 || holders.size() != 1 ||
      gate.state != GateState::open || !note.empty() || !data.empty() || data_token.value != 0 ||
      !done.empty() || plea || newer || !reservations.empty() ||
      is_any_present(older_jobs, schedule, repeated, hidden_departure, logged_runs) ||
      !later_fields.empty()) {
    return false;
  }
  const auto& [token, client, grant, mode, weight, terms, ticket, who, boots, reserved_as, since,
               later] = holders.front();
  return count <= kTokenCountMax && is_id_text(op.text) && has_text(token, client, who) &&
         is_id_text(grant.text) && weight == 1 && is_small(terms.lease) && is_small(terms.stop) &&
         is_small(terms.claim) && terms.drift_ppm <= kDriftPpmMax && ticket <= kSmallNumberMax &&
         !is_any_present(boots, reserved_as, since) && later.empty() &&
         (!last || has_text(last->token, last->client, last->who));
}

// The text of a gate or an extension can stand for several records, so the parser has to choose.
bool is_echoed_exactly(const Record& record) {
  const auto& [version, count, op, capacity, holders, last, gate, note, data, data_token, done,
               plea, newer, last_run, reservations, older_jobs, schedule, repeated,
               hidden_departure, logged_runs, later_fields] = record;
  return gate == Gate() && !last_run && reservations.empty() &&
         !is_any_present(older_jobs, schedule, repeated, hidden_departure, logged_runs) &&
         later_fields.empty();
}

bool has_own_state(const Record& record) {
  return !record.is_free() || !has_same_state(record, Record{});
}

Record without_state(const Record& record) {
  const auto& [version, count, op, capacity, holders, last, gate, note, data, data_token, done,
               plea, newer, last_run, reservations, older_jobs, schedule, repeated,
               hidden_departure, logged_runs, later_fields] = record;
  return {.version = version,
          .count = count,
          .op = op,
          .capacity = capacity,
          .holders = holders,
          .gate = gate};
}

Record with_state_of(const Record& target, const Record& source) {
  const auto& [version, count, op, capacity, holders, last, gate, note, data, data_token, done,
               plea, newer, last_run, reservations, older_jobs, schedule, repeated,
               hidden_departure, logged_runs, later_fields] = source;
  Record next = target;
  if (data_token.value != 0) {
    next.data = data;
    next.data_token = data_token;
  }
  if (last && (is_unfenced(last) || !is_unfenced(target.last))) {
    next.last = last;
  }
  if (last_run) {
    next.last_run = last_run;
  }
  if (!note.empty()) {
    next.note = note;
  }
  next.reservations = reservations;
  next.done = done;
  next.older_jobs = older_jobs;
  next.schedule = schedule;
  next.repeated = repeated;
  next.hidden_departure = hidden_departure;
  next.logged_runs = logged_runs;
  next.later_fields = later_fields;
  drop_cancelled_reservations(next);
  if (const auto own = stored_schedule(target); own && !stored_schedule(source)) {
    set_schedule(next, own);
  }
  inherit_order_number(next, source);
  append_own_jobs(next, target);
  return next;
}

bool has_same_state(const Record& one, const Record& other) {
  return with_state_of({}, one) == with_state_of({}, other);
}

std::vector<std::string> own_state_warnings(const std::string& name, const Record& target,
                                            const Record& source) {
  const auto& [version, count, op, capacity, holders, last, gate, note, data, data_token, done,
               plea, newer, last_run, reservations, older_jobs, schedule, repeated,
               hidden_departure, logged_runs, later_fields] = target;
  const Record next = with_state_of(target, source);
  std::vector<std::string> warnings;
  const auto warn = [&](const std::string& text) {
    warnings.push_back(name + ": the new lock servers already had " + text);
  };
  if (data_token.value != 0 && data != source.data) {
    warn("the value " + quoted_text(data, kDataBytesMax) +
         (source.data_token.value != 0 ? "; the value from the old servers replaces it"
                                       : "; it stays, because the old servers have no value"));
  }
  if (const std::size_t kept = jobs_only_in(target, source).size(); kept > 0) {
    warn("finished jobs of their own (" + std::to_string(kept) +
         "), which still count as done; to let one run again, use dex-lock once " + name +
         " KEY --reset");
  }
  if (has_order_number(target) &&
      (!has_order_number(source) || order_of(*newer)->number > order_of(*source.newer)->number)) {
    warn("the higher order number " + std::to_string(*order_of(*newer)->number) +
         ", which stays; a run with --replace but without --order clears it");
  }
  if (last_run && last_run != source.last_run) {
    warn(source.last_run ? "the outcome of a run; the outcome from the old servers replaces it"
                         : "the outcome of a run; it stays, because the old servers have none");
  }
  if (const auto own = stored_schedule(target); own && own != stored_schedule(source)) {
    warn("the schedule " + quoted_text(own->text(), kCronExpressionBytesMax) +
         (stored_schedule(source) ? "; the schedule from the old servers replaces it"
                                  : "; it stays, because the old servers have none"));
  }
  if (is_unfenced(last) && next.last != last) {
    warn("a holder that was never fenced, " +
         quoted_text(who_or_id(last->who, last->client), kWhoBytesMax) +
         "; make sure that it has stopped, because only the one from the old servers is recorded");
  }
  return warnings;
}

}  // namespace dexlock
