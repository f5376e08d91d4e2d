// Judges evictions as a predicate over the whole history: once an eviction is chosen, no heartbeat
// that was started after its observation began is ever acknowledged by a majority, neither before
// nor after ("evictions").
//
// Threads: none.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "protocol/lease/observer.hpp"
#include "protocol/paxos/message.hpp"
#include "protocol/record/record.hpp"
#include "sim/base/finding.hpp"

namespace dexlock::sim {

class EvictionJudge {
 public:
  // Without `trusts_clocks`, the length of an observation is not checked.
  EvictionJudge(bool trusts_clocks, Findings& findings)
      : trusts_clocks_(trusts_clocks), findings_(findings) {}

  // To all of so many servers.
  void on_beat_sent(FencingToken token, std::uint32_t beat, std::size_t servers, Nanoseconds now);
  void on_beat_acknowledged(std::size_t server, FencingToken token, std::uint32_t beat,
                            Nanoseconds now);

  // etcd has stored this heartbeat in a key that did not exist. If an operator has removed that
  // key, the heartbeat may be a delayed one, which no client could have observed before.
  void on_beat_recreated(FencingToken token, std::uint32_t beat, Nanoseconds now);

  void on_boot_shown(const BootId& boot, Nanoseconds now) { boots_.try_emplace(boot, now); }
  void on_vote(const Record& value);
  void on_evict_sent(const Prepare& prepare, Nanoseconds now);
  // The value at `ballot` is built on `base`, on the only server. If that does not list the victim
  // any more, nobody is evicted; and there its heartbeats may be forgotten with it.
  void on_base(const Ballot& ballot, const Record& base);
  // The lock was free with this latest token, and a server has forgotten its heartbeats.
  void on_pruned(FencingToken latest) { beats_.erase(beats_.begin(), beats_.upper_bound(latest)); }

  // `ballot` was chosen, with a value that does not list the victim of its eviction, if it is one.
  void on_chosen(const Ballot& ballot, const Record& value, Nanoseconds now);

  [[nodiscard]] std::uint64_t evictions() const { return evictions_; }

 private:
  struct Beat {
    Nanoseconds started{};
    std::size_t asked = 1;
    std::uint32_t servers = 0;   // that have acknowledged it, one bit each
    Nanoseconds stored_after{};  // It is no evidence before this time.
  };
  struct Eviction {
    FencingToken victim;
    Nanoseconds observed{};
  };

  void check(FencingToken token, const Beat& beat, Nanoseconds observed, Nanoseconds now);

  bool trusts_clocks_;
  Findings& findings_;
  std::map<BootId, Nanoseconds> boots_;  // A client first received each at this time.
  // These are the shortest observations that any grant with the token requires.
  std::map<FencingToken, ObservationTimes> required_;
  std::map<FencingToken, std::map<std::uint32_t, Beat>> beats_;
  std::map<Ballot, Eviction> sent_;
  std::map<FencingToken, Nanoseconds> chosen_;  // earliest observation of a chosen eviction
  std::uint64_t evictions_ = 0;
};

}  // namespace dexlock::sim
