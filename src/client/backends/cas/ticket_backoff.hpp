// Keeps the waiters of a busy lock from crowding out its holder. All of them write to one key, and
// each lost race slows the store down further. A client whose ticket loses a race therefore pauses
// its ticket writes, for a time that grows with the store's delay and with each further loss. A
// ticket has its number already, so it gets its proper position when it is written later.
//
// Threads: the event loop's.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "base/backoff.hpp"
#include "client/engine/runtime.hpp"
#include "protocol/paxos/message.hpp"

namespace dexlock {

class TicketBackoff {
 public:
  // `write` is called with each deferred ticket when a pause ends.
  TicketBackoff(Runtime& runtime, std::function<void(Post)> write)
      : runtime_(runtime), write_(std::move(write)), end_(runtime, [this] { resume(); }) {}

  [[nodiscard]] bool is_paused() const { return is_paused_; }

  // `delay` is how long the attempt took. The pause is shorter than `limit`.
  void on_lost_race(std::chrono::nanoseconds delay, std::chrono::milliseconds limit) {
    const auto unit = std::chrono::ceil<std::chrono::milliseconds>(2 * delay) + kShortestUnit;
    const auto longest = std::min<std::chrono::milliseconds>(
        {doubled(unit, ++losses_, kDoublingsMax), kLongestPause, std::max(limit, kShortestUnit)});
    is_paused_ = true;
    end_.set_after(std::chrono::milliseconds(runtime_.random_number() %
                                             static_cast<std::uint64_t>(longest.count())));
  }
  void on_written() { losses_ = 0; }

  void defer(const Post& post) { deferred_.insert_or_assign(post.ticket.claim.client, post); }
  // A later post of the same client replaces its deferred one.
  void forget(const ClientId& client) { deferred_.erase(client); }

 private:
  static constexpr std::uint32_t kDoublingsMax = 12;
  static constexpr std::chrono::milliseconds kShortestUnit{1};
  static constexpr std::chrono::milliseconds kLongestPause{8000};

  void resume() {
    is_paused_ = false;
    for (auto& [client, post] : std::exchange(deferred_, {})) {
      write_(std::move(post));
    }
  }

  Runtime& runtime_;
  const std::function<void(Post)> write_;
  std::map<ClientId, Post> deferred_;
  std::uint32_t losses_ = 0;
  bool is_paused_ = false;
  Timer end_;
};

}  // namespace dexlock
