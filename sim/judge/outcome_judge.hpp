// Checks the stored outcomes of one lock ("outcomes") against what its holders have reported.
//
// Threads: none.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "protocol/record/record.hpp"
#include "sim/base/finding.hpp"

namespace dexlock::sim {

class OutcomeJudge {
 public:
  // With `may_forget`, an idle lock can be removed together with its outcome.
  OutcomeJudge(bool may_forget, Findings& findings)
      : may_forget_(may_forget), findings_(findings) {}

  // The holder of `token` is about to release the lock with this outcome.
  void on_noted(FencingToken token, const JobOutcome& outcome) { noted_[token] = outcome; }
  // The holder of `token` stores its outcome and keeps the lock, as with --min-hold.
  void allow_before_release(FencingToken token) { staying_.insert(token); }
  // The release of an exclusive holder was confirmed before its lease had expired.
  void on_released(FencingToken token, Nanoseconds now);

  void on_chosen(const Record& value);
  // Checks how the lock's present record has changed since the last call.
  void check_change(const Record& present, Nanoseconds now);

 private:
  // Returns what is wrong with `run`, which has just been stored, or an empty text.
  [[nodiscard]] std::string fault_of(const LastJob& run, const Record& present) const;
  [[nodiscard]] bool explains_last_success(const LastJob& run) const;

  bool may_forget_;
  Findings& findings_;
  std::map<FencingToken, JobOutcome> noted_;
  std::set<FencingToken> stored_;
  std::set<FencingToken> staying_;
  Boxed<LastJob> previous_;
  std::vector<FencingToken> previous_holders_;
};

}  // namespace dexlock::sim
