#include "sim/judge/idle_judge.hpp"

#include <string>

namespace dexlock::sim {

void IdleJudge::on_asks(std::size_t client, Nanoseconds now) {
  since_ = is_idle() ? since_ : now;
  waiting_.insert(client);
}

void IdleJudge::on_has(std::size_t client, Nanoseconds now) {
  if (longest_ && is_idle() && now - since_ > *longest_) {
    findings_.add(now, "idle",
                  "nobody had the lock for " + std::to_string((now - since_).count() / 1'000'000) +
                      " ms, while " + std::to_string(waiting_.size()) + " waited for it");
  }
  waiting_.erase(client);
  having_.insert(client);
}

void IdleJudge::on_gives_up(std::size_t client, Nanoseconds now) {
  since_ = is_idle() ? since_ : now;
  waiting_.erase(client);
  having_.erase(client);
}

}  // namespace dexlock::sim
