#include "lock/agreement.hpp"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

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

}  // namespace

const DoneJob* done_job(const Record& record, std::string_view key) {
  const auto at = std::ranges::find(record.done, key, &DoneJob::key);
  return at == record.done.end() ? nullptr : &*at;
}

void note_done(Record& record, std::vector<DoneJob> jobs) {
  std::ranges::move(std::exchange(record.done, {}), std::back_inserter(jobs));
  std::ranges::sort(jobs, std::ranges::greater(), &DoneJob::token);
  for (DoneJob& job : jobs) {
    if (record.done.size() < kDoneJobsMax && done_job(record, job.key) == nullptr) {
      record.done.push_back(std::move(job));
    }
  }
}

Change forget_done(const Record& base, std::string_view key, const OpId& op) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  Record next = base;
  const auto forgotten =
      std::erase_if(next.done, [&](const DoneJob& job) { return key.empty() || job.key == key; });
  if (forgotten == 0) {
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
