#include "sim/judge/outcome_judge.hpp"

#include <algorithm>

#include "protocol/record/record_text.hpp"

namespace dexlock::sim {

void OutcomeJudge::on_released(FencingToken token, Nanoseconds now) {
  if (noted_.contains(token) && !stored_.contains(token)) {
    findings_.add(now, "outcomes",
                  "the release of token " + std::to_string(token.value) +
                      " is confirmed, but its outcome was never stored");
  }
}

void OutcomeJudge::on_chosen(const Record& value) {
  if (value.last_run) {
    stored_.insert(FencingToken{value.last_run->token});
  }
}

void OutcomeJudge::check_change(const Record& present, Nanoseconds now) {
  if (present.last_run != previous_) {
    const std::string fault = present.last_run ? fault_of(*present.last_run, present)
                              : may_forget_    ? ""
                                               : "the outcome is gone";
    if (!fault.empty()) {
      findings_.add(now, "outcomes", fault + ": " + record_text(present));
    }
    previous_ = present.last_run;
  }
  previous_holders_.clear();
  for (const Holder& holder : present.holders) {
    previous_holders_.push_back(holder.token);
  }
}

std::string OutcomeJudge::fault_of(const LastJob& run, const Record& present) const {
  const auto noted = noted_.find(FencingToken{run.token});
  if (noted == noted_.end() || noted->second != run.outcome) {
    return "the holder of that token has not reported this outcome";
  }
  const bool is_evicted = present.last && present.last->token == FencingToken{run.token} &&
                          present.last->how != EndKind::released;
  if (is_evicted || std::ranges::count(previous_holders_, FencingToken{run.token}) == 0 ||
      (present.find(noted->first) != nullptr && !staying_.contains(noted->first))) {
    return "the outcome was not stored by the release of its holder";
  }
  return explains_last_success(run) ? "" : "the time of the last success is wrong";
}

// Several holders of a shared lock can release it between two chosen records.
bool OutcomeJudge::explains_last_success(const LastJob& run) const {
  const auto is_last_success = [&](FencingToken token) {
    const auto noted = noted_.find(token);
    return noted != noted_.end() && noted->second.succeeded &&
           run.last_success == noted->second.started + noted->second.duration;
  };
  if (run.outcome.succeeded) {
    return is_last_success(FencingToken{run.token});
  }
  return run.last_success == (previous_ ? previous_->last_success : std::nullopt) ||
         std::ranges::any_of(previous_holders_, is_last_success);
}

}  // namespace dexlock::sim
