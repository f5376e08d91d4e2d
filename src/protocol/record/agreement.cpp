#include "protocol/record/agreement.hpp"

#include <algorithm>
#include <functional>
#include <iterator>
#include <set>
#include <utility>

#include "base/escape.hpp"
#include "protocol/record/annotations.hpp"
#include "protocol/record/job_schedule.hpp"
#include "protocol/record/key_archive.hpp"
#include "protocol/record/migration.hpp"
#include "protocol/record/older_keys.hpp"
#include "protocol/record/record_extensions.hpp"
#include "protocol/record/record_text.hpp"
#include "protocol/record/run_log.hpp"

namespace dexlock {
namespace {

// With `plea` in its place, once.
Change noted(const Record& base, Boxed<Plea> Record::*place, Plea plea, Epoch epoch) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  if (base.*place && (base.*place)->op == plea.op) {
    return Change::write(base);
  }
  Record next = base;
  next.op = plea.op;
  plea.token = latest_token(base, epoch);
  next.*place = std::move(plea);
  return Change::write_if_room(std::move(next));
}

bool is_too_long(const Record& record) {
  return record_text(record).size() + kIdBytesMax > kRecordBytesMax;
}

}  // namespace

const DoneJob* done_job(const Record& record, std::string_view key) {
  const auto at = std::ranges::find(record.done, key, &DoneJob::key);
  return at == record.done.end() ? nullptr : &*at;
}

bool is_done(const Record& record, std::string_view key) {
  return done_job(record, key) != nullptr || has_older_key(record, key) ||
         is_past_due_time(record, key);
}

void note_done(Record& record, std::vector<DoneJob> jobs) {
  std::ranges::move(std::exchange(record.done, {}), std::back_inserter(jobs));
  std::ranges::sort(jobs, std::ranges::greater(), &DoneJob::token);
  std::set<std::string> seen;
  std::vector<std::string> hashes;
  for (DoneJob& job : jobs) {
    std::string hash = job_key_hash(job.key);
    if (!seen.insert(hash).second) {
      continue;
    }
    if (record.done.size() < kDoneJobsMax) {
      record.done.push_back(std::move(job));
    } else {
      hashes.push_back(std::move(hash));
    }
  }
  const auto is_new = [&](const std::string& hash) { return seen.insert(hash).second; };
  std::ranges::copy_if(older_keys(record), std::back_inserter(hashes), is_new);
  set_older_keys(record, hashes);
  // A record that is almost full gives up the details of its jobs, but keeps their keys.
  while (record.done.size() > 1 && !hashes.empty() &&
         (record.schedule.is_present() ? !has_room_for_grant(record) : is_too_long(record))) {
    hashes.insert(hashes.begin(), job_key_hash(record.done.back().key));
    record.done.pop_back();
    set_older_keys(record, hashes);
  }
  // Only fields from a later version can leave too little room. A release must succeed even then.
  while (!hashes.empty() && is_too_long(record)) {
    hashes.pop_back();
    set_older_keys(record, hashes);
  }
}

void note_outcome(Record& record, FencingToken token, JobOutcome outcome) {
  outcome = storable_outcome(std::move(outcome));
  // A later success replaces an earlier one even if its time is lower. Otherwise one run with a
  // clock in the future would hide every missed job.
  annotate_next_outcome(record);
  const auto earlier = record.last_run ? record.last_run->last_success : std::nullopt;
  const auto success = outcome.succeeded ? outcome.started + outcome.duration : earlier;
  Boxed<LastJob> previous =
      std::exchange(record.last_run, LastJob{token.value, std::move(outcome), success});
  if (!has_room_for_grant(record)) {
    record.last_run = std::move(previous);
  }
}

Change forget_done(const Record& base, std::string_view key, const OpId& op, WallTime now) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  Record next = base;
  // The old servers report a job that has moved until its schedule is removed from them.
  if (base.gate.state == GateState::moved && key.empty() &&
      (base.schedule.is_present() || base.op == op)) {
    set_schedule(next, std::nullopt);
    next.op = op;
    return Change::write(std::move(next));
  }
  if (is_state_in_transit(base)) {
    return Change::decline(Declined::gate_closed);
  }
  if (is_past_due_time(base, key)) {
    return Change::decline(Declined::used_up);
  }
  if (key.empty()) {
    set_key_archive(next, {});
  }
  std::erase_if(next.done, [&](const DoneJob& job) { return key.empty() || job.key == key; });
  std::vector<std::string> hashes = key.empty() ? std::vector<std::string>() : older_keys(base);
  std::erase(hashes, job_key_hash(key));
  set_older_keys(next, hashes);
  forget_logged_runs(next, key, now);
  if (key.empty()) {
    set_schedule(next, std::nullopt);
  }
  // The reset of an archived key counts as a change, so that a migration makes a new copy.
  if (next == base && key_archive(base).id.empty()) {
    return base.op.text.empty() ? Change::decline(Declined::not_held) : Change::write(base);
  }
  next.op = op;
  return Change::write(std::move(next));
}

Change make_plea(const Record& base, Plea plea, Epoch epoch) {
  return base.is_free() ? Change::decline(Declined::not_held)
                        : noted(base, &Record::plea, std::move(plea), epoch);
}

Change make_way(const Record& base, Plea plea, Epoch epoch) {
  return base.gate.state != GateState::open ? Change::decline(Declined::gate_closed)
                                            : noted(base, &Record::newer, std::move(plea), epoch);
}

Change answer_plea(const Record& base, FencingToken token, const std::string& text,
                   const OpId& op) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  if (base.find(token) == nullptr) {
    return Change::decline(Declined::not_held);
  }
  Record next = base;
  next.op = op;
  if (base.plea && base.plea->token >= token) {
    next.plea->answer = text;
  }
  return Change::write_if_room(std::move(next));
}

}  // namespace dexlock
