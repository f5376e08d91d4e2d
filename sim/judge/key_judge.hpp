// Checks that a finished key stays finished until it is reset, and that a reset takes effect. A
// reset that overlaps a job may count as earlier or later than it.
//
// Threads: none.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sim/judge/job_judge.hpp"

namespace dexlock::sim {

class KeyJudge {
 public:
  // `jobs` knows when each job was recorded.
  KeyJudge(const JobJudge& jobs, Findings& findings) : jobs_(jobs), findings_(findings) {}

  // The key was finished before the run.
  void on_seeded(const std::string& key) { runs_[key].emplace_back(); }
  void on_ended_well(const std::string& key, FencingToken token, Nanoseconds now) {
    runs_[key].push_back({token, now});
  }
  // An empty key resets all. Returns the number for on_reset_ended().
  [[nodiscard]] std::size_t on_reset_begun(const std::string& key, Nanoseconds now);
  void on_reset_ended(std::size_t reset, bool has_succeeded, Nanoseconds now);

  void on_begun(const std::string& key, Nanoseconds now);
  // A request that was made at `asked` has been told that the job is done.
  void on_found_done(const std::string& key, Nanoseconds asked, Nanoseconds now);

 private:
  struct Run {
    FencingToken token{};
    Nanoseconds ended{};
  };
  struct Reset {
    std::string key;
    Nanoseconds began{};
    Nanoseconds ended = Nanoseconds::max();
    bool has_succeeded = false;

    [[nodiscard]] bool covers(const std::string& other) const {
      return key.empty() || key == other;
    }
  };

  [[nodiscard]] std::optional<Nanoseconds> recorded_at(const std::string& key,
                                                       const Run& run) const;

  const JobJudge& jobs_;
  Findings& findings_;
  std::map<std::string, std::vector<Run>> runs_;
  std::vector<Reset> resets_;
};

}  // namespace dexlock::sim
