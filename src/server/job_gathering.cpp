#include "server/job_gathering.hpp"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

namespace dexlock {
namespace {

// While so few are read hardly any more come, and a look at the sockets is a system call.
constexpr std::size_t kReadInNoTime = 8;

bool is_renewal(const StoreJob& job) {
  const auto* request = std::get_if<NumberedRequest>(&job.what);
  if (request == nullptr) {
    return false;
  }
  const auto* one = std::get_if<KeyRequest>(&request->line);
  return one != nullptr ? std::holds_alternative<Heartbeat>(one->request)
                        : std::holds_alternative<BriefBeats>(request->line);
}

}  // namespace

void JobGathering::add(StoreJob&& job) {
  jobs_.push_back(std::move(job));
  if (jobs_.size() == 1 && backlog_.empty()) {
    wait(kReadInNoTime);
  }
}

// What is posted runs behind all handlers that are ready; the loop then looks for more that are. So
// once a look has brought nothing, there is nothing.
void JobGathering::wait(std::size_t before) {
  defer_([this, alive = alive_, before] {
    if (!*alive) {
      return;
    }
    const std::size_t now = jobs_.size();
    if (now > before && now < Storage::kItemsMax) {
      wait(now);
    } else {
      std::vector<StoreJob> jobs = next_turn();
      const bool continues = !backlog_.empty();
      turn_(std::move(jobs));
      if (continues && *alive) {
        wait(0);  // The replies leave first, and new renewals are read.
      }
    }
  });
}

std::vector<StoreJob> JobGathering::next_turn() {
  std::vector<StoreJob> arrived = std::exchange(jobs_, {});
  jobs_.reserve(std::min(arrived.size(), kTurnJobs));  // the next turn is most likely as large
  if (backlog_.empty() && arrived.size() <= kTurnJobs) {
    return arrived;
  }
  std::vector<StoreJob> turn;
  for (StoreJob& job : arrived) {
    if (is_renewal(job)) {
      turn.push_back(std::move(job));
    } else {
      backlog_[job.connection].push_back(std::move(job));
      ++backlog_size_;
    }
  }
  auto next = backlog_.upper_bound(served_last_);
  for (std::size_t taken = 0; backlog_size_ > (taken < kTurnJobs ? 0 : kBacklogMax); ++taken) {
    if (next == backlog_.end()) {
      next = backlog_.begin();
    }
    served_last_ = next->first;
    turn.push_back(std::move(next->second.front()));
    next->second.pop_front();
    --backlog_size_;
    next = next->second.empty() ? backlog_.erase(next) : std::next(next);
  }
  return turn;
}

}  // namespace dexlock
