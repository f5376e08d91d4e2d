// Starts the acquisitions and releases of a burst at the pace of the servers. An operation that has
// not started has no attempt that could time out, so a burst of any size makes steady progress.
//
// Invariants:  releases start before acquisitions, and each kind starts in order of arrival;
//              no acquisition starts while the servers are behind with the renewals.
// Threads:     the event loop's.
#pragma once

#include <boost/intrusive/list.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>

#include "client/engine/cluster.hpp"
#include "client/engine/timer.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

// A process can hold or wait for this many locks of one group. See docs/reference/limits.md.
inline constexpr std::size_t kLeasesMax = 250'000;
[[nodiscard]] Error too_many_leases();
[[nodiscard]] Error not_admitted_in_time();

class Admission {
 public:
  // The place of one operation. It does not start after leave() or the destructor.
  class Entry : public boost::intrusive::list_base_hook<
                    boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
   public:
    [[nodiscard]] bool waits() const { return is_linked(); }
    void leave() { unlink(); }

   private:
    friend class Admission;
    std::function<void()> start_;
  };

  explicit Admission(Cluster& cluster);
  Admission(const Admission&) = delete;
  Admission& operator=(const Admission&) = delete;
  ~Admission() { cluster_.on_progress({}); }

  // These call `start` immediately if the servers have room, and otherwise later from the loop.
  void acquire(Entry& entry, std::function<void()> start);
  void release(Entry& entry, std::function<void()> start);

 private:
  using Queue = boost::intrusive::list<Entry, boost::intrusive::constant_time_size<false>>;

  void wait(Queue& queue, Entry& entry, std::function<void()> start);
  // Returns the queue whose first operation may start now, or null.
  [[nodiscard]] Queue* next_queue();
  void wake_if_due();
  void start_some();

  Cluster& cluster_;
  Queue releases_;
  Queue acquisitions_;
  std::uint64_t replies_at_start_ = 0;  // This is the cluster's count at the latest start.
  Timer timer_;
};

}  // namespace dexlock
