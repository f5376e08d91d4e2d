#include "client/engine/local_queues.hpp"

#include <utility>

namespace dexlock {

std::size_t LocalQueues::enter(Entry& entry, const std::string& name,
                               std::function<void()> on_turn) {
  entry.queues_ = this;
  entry.queue_ = queues_.try_emplace(name).first;
  auto& [active, waiting] = entry.queue_->second;
  if (active < kActiveMax) {
    ++active;
    return 0;
  }
  entry.on_turn_ = std::move(on_turn);
  entry.place_ = waiting.insert(waiting.end(), &entry);
  return active + waiting.size() - 1;
}

void LocalQueues::Entry::leave() {
  LocalQueues* const queues = std::exchange(queues_, nullptr);
  if (queues == nullptr) {
    return;
  }
  auto& [active, waiting] = queue_->second;
  if (std::exchange(on_turn_, nullptr)) {
    waiting.erase(place_);
  } else if (!waiting.empty()) {
    Entry* const next = waiting.front();
    waiting.pop_front();
    std::exchange(next->on_turn_, nullptr)();
  } else if (--active == 0) {
    queues->queues_.erase(queue_);
  }
}

}  // namespace dexlock
