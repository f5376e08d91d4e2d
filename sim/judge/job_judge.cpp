#include "sim/judge/job_judge.hpp"

#include "sim/base/draw.hpp"

namespace dexlock::sim {

std::string JobJudge::draw(Random& random) {
  latest_ += happens(random, 300'000) ? 1U : 0U;
  return "job" + std::to_string(latest_);
}

void JobJudge::on_begun(const std::string& key, Nanoseconds now) {
  if (is_done_.contains(key)) {
    findings_.add(now, "jobs", key + " is done, and begun again");
  }
}

void JobJudge::on_found_done(const std::string& key, Nanoseconds now) {
  if (!is_done_.contains(key)) {
    findings_.add(now, "jobs", key + " is reported as done, but no chosen record says so");
  }
}

std::optional<Nanoseconds> JobJudge::recorded_at(const std::string& key, FencingToken token) const {
  const auto found = recorded_.find({key, token});
  return found == recorded_.end() ? std::nullopt : std::optional(found->second);
}

void JobJudge::on_chosen(const Record& value, Nanoseconds now) {
  if (is_ignored_) {
    return;
  }
  for (const DoneJob& job : value.done) {
    for (const Holder& holder : value.holders) {
      const auto request = requests_.find(holder.who);
      if (holder.token > job.token && request != requests_.end() && request->second == job.key) {
        findings_.add(now, "jobs", holder.who + " has the lock although " + job.key + " is done");
      }
    }
    if (!worked_.contains({job.key, job.token})) {
      findings_.add(now, "jobs",
                    job.key + " counts as done with token " + std::to_string(job.token.value) +
                        ", whose work has not ended well");
    }
    is_done_.insert(job.key);
    recorded_.try_emplace({job.key, job.token}, now);
  }
}

}  // namespace dexlock::sim
