// Carries out one call of a shell client. The call may arrive late, and its reply may be lost.
//
// Invariants:  only `acquire` and `restart` can take a free lock, and a renewal or a transfer never
//              releases one;
//              "held" always rests on a message that this call has sent and a majority confirmed.
// Threads:     one. The engine must have the option `may_block`.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "client/engine/engine_handle.hpp"
#include "dexlock/one_shot.hpp"
#include "protocol/record/hold_transfer.hpp"

namespace dexlock {

struct GatewayCall {
  enum class Kind {
    check,    // Finds the group.
    acquire,  // Tries once, and keeps the place of `hold` in the queue.
    restart,  // Releases `hold`, and tries once with a new one.
    renew,
    transfer,
    release
  };

  Kind kind = Kind::check;
  std::string name{};
  std::chrono::milliseconds timeout{};
  std::chrono::milliseconds stop_timeout{};
  std::chrono::milliseconds step{};
  std::chrono::milliseconds limit{};  // The call gives up after this time.
  std::string who{};
  std::string group{};  // If this is set, the gateway must use that group.
  RemoteHold hold{};    // The ID is empty before the first attempt to acquire the lock.
  FencingToken token{};
  // Clients of 0.4.0 send none of the remaining fields.
  std::string new_hold{};   // A new acquisition gets this ID. Without it, the gateway draws one.
  std::string abandoned{};  // This is the `new_hold` of the latest call that went unanswered.
  std::chrono::milliseconds delay{};  // See OneShotOptions.
};

struct GatewayReply {
  // `unraised` is `held`, except that the hold has shorter times than the call asked for.
  enum class Kind { done, held, busy, lost, unraised };

  Kind kind = Kind::done;
  std::string group{};
  std::string hold{};
  FencingToken token{};
  std::chrono::milliseconds lease{};  // It began after the shell client started the call.
  std::string reason{};
  // These describe the lock for back-to-work's status file, as in GetOutcome.
  std::string holder{};
  std::uint64_t holder_token = 0;
  std::uint32_t heartbeat = 0;
  std::string departed{};
  std::optional<std::chrono::milliseconds> stop_timeout{};  // It comes with the lease.
  bool is_warning = false;  // The client should print the reason even if it is not verbose.
};

// After an error, the outcome is unknown, as it is when the reply is lost.
[[nodiscard]] Result<GatewayReply> run_gateway_call(EngineHandle& engine, const GatewayCall& call,
                                                    Remarks& remarks);

}  // namespace dexlock
