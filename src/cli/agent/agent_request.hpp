// What a program asks of `dex-lock agent`, read from a line: docs/reference/agent.md.
//
// Threads: plain values.
#pragma once

#include <chrono>
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "client/ops/time_limit.hpp"
#include "dexlock/job.hpp"
#include "dexlock/lease.hpp"
#include "dexlock/reservation.hpp"

namespace dexlock {

using AgentId = std::uint64_t;  // of a request; a lock has that of the request that acquired it

struct AcquireRequest {
  LeaseOptions lease;
  JobOptions job;
  bool listens = false;  // is to be told who wants it
  std::vector<std::string> also;
  std::vector<std::string> any;  // or one of these; lease.name is among them
  bool reports_exit = false;     // The program will send `exiting` before a normal exit.
  std::string inside{};          // The caller has these holds, in the form of DEXLOCK_TOKENS.
};
struct AbandonRequest {
  AgentId lock;
};
struct ExitingRequest {};
struct FollowRequest {
  AgentId lock;
  std::string path;
};
struct ReleaseRequest {
  AgentId lock;
  TimeLimit limit;
  bool done = false;                 // its job
  bool unless_children = false;      // The lock is abandoned if a child of the program is running.
  bool after_children = false;       // It is kept until the children since its grant have ended.
  std::optional<int> exit_status{};  // With it, the release stores the outcome of the job.
};
struct AnswerRequest {
  AgentId lock;
  std::string text;
  TimeLimit limit;
};
struct CancelRequest {
  AgentId request;
};
struct RemainingRequest {
  AgentId lock;
};
struct StoreValueRequest {
  AgentId lock;
  std::string value;
  TimeLimit limit;
};
struct ReadValueRequest {
  std::string name;
  TimeLimit limit;
};
struct FencedRequest {
  AgentId lock;
  TimeLimit limit;
};
struct ObserveRequest {
  std::string name;
};
struct ReserveLockRequest {
  ReserveOptions options;
};
struct UnreserveRequest {
  std::string name;
  std::optional<std::string> key;  // Without a key, all reservations end.
};
struct ListReservationsRequest {
  std::string name;
  TimeLimit limit;
};
struct LastJobRequest {
  std::string name;
  TimeLimit limit;
};
struct InspectRequest {
  std::string name;
  TimeLimit limit;
};

struct AgentRequest {
  AgentId id;
  std::variant<AcquireRequest, ReleaseRequest, CancelRequest, RemainingRequest, StoreValueRequest,
               ReadValueRequest, FencedRequest, ObserveRequest, AnswerRequest, AbandonRequest,
               ExitingRequest, ReserveLockRequest, UnreserveRequest, ListReservationsRequest,
               LastJobRequest, InspectRequest, FollowRequest>
      what;
  bool warns_if_local = false;
};

struct BadAgentRequest {
  std::optional<AgentId> id;  // as far as it could be read
  std::string why;
};

[[nodiscard]] std::expected<AgentRequest, BadAgentRequest> parse_agent_request(
    std::string_view line);

}  // namespace dexlock
