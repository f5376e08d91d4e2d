#include "sim/judge/key_judge.hpp"

#include <algorithm>

namespace dexlock::sim {

std::size_t KeyJudge::on_reset_begun(const std::string& key, Nanoseconds now) {
  resets_.push_back({.key = key, .began = now});
  return resets_.size() - 1;
}

void KeyJudge::on_reset_ended(std::size_t reset, bool has_succeeded, Nanoseconds now) {
  resets_[reset].ended = now;
  resets_[reset].has_succeeded = has_succeeded;
}

std::optional<Nanoseconds> KeyJudge::recorded_at(const std::string& key, const Run& run) const {
  return run.token.value == 0 ? Nanoseconds() : jobs_.recorded_at(key, run.token);
}

// A reset that has failed may still have taken effect, so it excuses a repetition too.
void KeyJudge::on_begun(const std::string& key, Nanoseconds now) {
  for (const Run& run : runs_[key]) {
    const auto may_undo = [&](const Reset& reset) {
      return reset.covers(key) && reset.ended >= run.ended;
    };
    if (recorded_at(key, run) && std::ranges::none_of(resets_, may_undo)) {
      findings_.add(now, "keys", key + " is begun again, although it was finished and not reset");
    }
  }
}

void KeyJudge::on_found_done(const std::string& key, Nanoseconds asked, Nanoseconds now) {
  Nanoseconds since{};
  for (const Reset& reset : resets_) {
    if (reset.covers(key) && reset.has_succeeded && reset.ended < asked) {
      since = std::max(since, reset.began);
    }
  }
  if (std::ranges::none_of(runs_[key],
                           [&](const Run& run) { return recorded_at(key, run) >= since; })) {
    findings_.add(now, "keys", key + " is reported as done, although it is new or was reset");
  }
}

}  // namespace dexlock::sim
