// Times the calls of a link that needs several of them for one request. It reports their delay and
// any overdue call to the link's owner. It never cancels a call.
//
// Threads: the event loop's.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>

#include "client/engine/link.hpp"
#include "client/engine/timer.hpp"

namespace dexlock {

class CallWatch {
 public:
  using Id = std::uint64_t;

  // `handlers` must outlive the watch. On a fast server, a call is overdue after `usual_limit`, and
  // the owner then receives `silence`.
  CallWatch(Runtime& runtime, const Link::Handlers& handlers, std::chrono::milliseconds usual_limit,
            Error silence);

  [[nodiscard]] Id begin();
  // `answered` is false if the call has ended without a reply, such as with a broken connection.
  void end(Id call, bool answered);
  void clear();  // Call this when the link closes.
  // Link::progress() can return this number.
  [[nodiscard]] std::uint64_t answers() const { return answers_; }

 private:
  void check();

  Runtime& runtime_;
  const Link::Handlers& handlers_;
  std::chrono::milliseconds usual_limit_;
  Error silence_;
  std::map<Id, SteadyTime> started_;
  Id next_ = 0;
  std::uint64_t answers_ = 0;
  Timer timer_;
  SteadyTime answered_at_;         // This is the time of the latest reply.
  SteadyTime oldest_answered_at_;  // This is when the oldest open call last got its reply.
};

}  // namespace dexlock
