// A request to one server that has not been answered yet, and what all servers' queues share.
//
// Threads: plain values.
#pragma once

#include <bitset>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "client/engine/runtime.hpp"
#include "os/alive.hpp"
#include "protocol/paxos/message.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/wire/reply_line.hpp"

namespace dexlock {

// A requester sends the requests about one lock, and receives all of their replies.
struct Requester {
  std::string name;
  std::function<void(std::size_t server, AttemptId, const Reply&)> on_reply;
  std::chrono::nanoseconds lease{};  // If this is set, a silent server is noticed within it.
  // The queues keep these two, to decide whether a change is needed to keep a lease.
  mutable bool renewal_refused = false;
  mutable std::uint64_t latest_post = 0;
  // The queues also note whether the first write of this requester was permitted.
  enum class Access : std::uint8_t { unknown, may_write, denied };
  mutable Access access = Access::unknown;
};

// These are the heartbeats of many locks, as one request. `on_noted` learns which of them a server
// has noted, and gets no marks if the server failed. The requester learns only of a timeout.
struct ManyBeats {
  std::string list;  // See protocol/wire/brief_beats.hpp.
  std::function<void(std::size_t server, const BeatsNoted&)> on_noted;
};

using LockAndClient = std::pair<std::string, ClientId>;
using WatchHandler = std::function<void(std::size_t server, const Answer&)>;

struct WatchChange {
  LockAndClient key;
  bool starts = false;
};

// Each server has one window for each kind, so a renewal never waits behind other requests.
enum class Traffic : std::uint8_t { renewal, ordinary };

struct PendingRequest {
  std::shared_ptr<const Requester> requester;
  AttemptId attempt = 0;
  bool reads = false;
  bool writes = false;  // Every kind of server needs the permission to write for this request.
  std::size_t kind = std::variant_npos;    // This is the index of its type in Request.
  std::unique_ptr<Request> request;        // This is a copy, if it cannot be sent immediately.
  std::shared_ptr<const ManyBeats> beats;  // This takes the place of a request.
  std::unique_ptr<WatchChange> watch;      // This is only set in a backlog, and has no requester.
  Traffic traffic = Traffic::ordinary;
  std::size_t cost = 1;  // It takes up this much of its window.
  std::uint64_t id = 0;  // The ID and `since` are set again when it enters the window.
  SteadyTime since;
  SteadyTime sent_at;
  std::uint64_t link_id = 0;  // This link has sent it.
  bool sent = false;
  // This is set if the connection that carried the request has ended. The fault waits until it is
  // known whether the group has changed, because the caller then retries instead of giving up.
  std::unique_ptr<Fault> held_back;
};

struct RequestContext {
  struct Watch {
    std::shared_ptr<const WatchHandler> handler;  // A link keeps only a weak reference.
    std::bitset<kServersMax> is_started{};        // Each bit is about a server's current link.
  };

  Runtime& runtime;
  std::chrono::milliseconds request_limit;  // This applies to a fast server.
  std::size_t pending_max;                  // This applies to each server and kind of traffic.
  std::uint64_t next_id = 1;
  std::uint64_t replies = 0;               // This does not count the replies to renewals.
  std::function<void()> on_progress = {};  // It is called when requests have left a window.
  std::map<LockAndClient, Watch> watches = {};
  Alive alive = {};  // This guards all posted tasks.
};

}  // namespace dexlock
