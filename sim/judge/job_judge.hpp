// Judges what is known of jobs that are done once ("jobs"): one that counts as done was done, and
// none that counts as done is begun again or granted the lock.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_set>
#include <utility>

#include "base/random.hpp"
#include "protocol/record/record.hpp"
#include "sim/base/finding.hpp"

namespace dexlock::sim {

class JobJudge {
 public:
  explicit JobJudge(Findings& findings) : findings_(findings) {}

  // The entries in the record of an archived key are not jobs.
  void ignore_record() { is_ignored_ = true; }

  // What somebody comes for: mostly what others have come for as well.
  [[nodiscard]] std::string draw(Random& random);

  // The request `who` is for the job `key`.
  void on_requested(const std::string& who, const std::string& key) { requests_[who] = key; }
  void on_begun(const std::string& key, Nanoseconds now);
  // A client was told that the job is already done.
  void on_found_done(const std::string& key, Nanoseconds now);
  void on_ended_well(const std::string& key, FencingToken token) { worked_.emplace(key, token); }

  // Returns the time at which a value with this finished job was first chosen.
  [[nodiscard]] std::optional<Nanoseconds> recorded_at(const std::string& key,
                                                       FencingToken token) const;

  // `value` was chosen.
  void on_chosen(const Record& value, Nanoseconds now);

 private:
  Findings& findings_;
  bool is_ignored_ = false;
  std::uint32_t latest_ = 0;
  std::map<std::string, std::string> requests_;
  std::set<std::pair<std::string, FencingToken>> worked_;
  std::map<std::pair<std::string, FencingToken>, Nanoseconds> recorded_;
  std::unordered_set<std::string> is_done_;
};

}  // namespace dexlock::sim
