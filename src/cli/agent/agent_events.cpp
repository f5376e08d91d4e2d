#include "cli/agent/agent_events.hpp"

#include <unistd.h>

#include "base/message_lines.hpp"
#include "cli/text/json_text.hpp"
#include "cli/text/reservation_json.hpp"
#include "cli/text/status_json.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/machine.hpp"
#include "os/platform/monotonic_clock.hpp"
#include "protocol/lease/timing.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr int kProtocol = 1;

JsonObject event_object(const std::string& event, std::optional<AgentId> id) {
  return JsonObject().add("event", event).add("id", id);
}

JsonObject lock_event(const std::string& event, AgentId id) {
  return event_object(event, id).add("lock", id);
}

std::string refusal(std::optional<AgentId> id, const std::string& error, const std::string& text) {
  return event_object("refused", id)
      .add("error", error)
      .add("text", message_lines(std::string(text), " | "))
      .text();
}

std::string error_name(Errc code) {
  switch (code) {
    case Errc::bad_argument:
      return "bad_argument";
    case Errc::bad_config:
      return "bad_config";
    case Errc::not_permitted:
      return "not_permitted";
    case Errc::held_by_other:
      return "held_by_other";
    case Errc::no_quorum:
      return "no_quorum";
    case Errc::outcome_unknown:
      return "outcome_unknown";
    case Errc::lease_lost:
      return "lease_lost";
    case Errc::store_damaged:
      return "store_damaged";
    case Errc::store_busy:
      return "store_busy";
    case Errc::store_full:
      return "store_full";
    case Errc::store_gone:
      return "store_gone";
    case Errc::io:
      return "io";
    case Errc::done_already:
      return "done_already";
    case Errc::superseded:
      return "superseded";
    case Errc::line_full:
      return "line_full";
  }
  std::unreachable();
}

void add_time(JsonObject& object, const TimeLeft& left) {
  object.add("remaining_ms", left.remaining.count());
  object.add("deadline_ms",
             left.remaining.count() > 0 ? std::optional(left.deadline.count()) : std::nullopt);
  object.add("valid_ms", left.remaining.count() > 0 ? left.valid.count() : 0);
}

milliseconds::rep event_time_ms(std::chrono::system_clock::time_point time) {
  return std::chrono::floor<milliseconds>(time.time_since_epoch()).count();
}

std::string event_json(const HolderInfo& holder) {
  JsonObject object;
  add_sharing(object.add("token", holder.token).add("who", holder.who), holder.sharing);
  return object.add("timeout_ms", holder.timeout.count())
      .add("since_ms", holder.since.transform(event_time_ms))
      .add("silent_ms", holder.silent_for.transform([](auto time) { return time.count(); }))
      .add("stand_in", holder.is_stand_in)
      .text();
}

std::string event_json(const WaiterInfo& waiter) {
  JsonObject object;
  add_sharing(object.add("who", waiter.who), waiter.sharing);
  return object.text();
}

std::string event_json(const LockReservation& reservation) { return json_of(reservation); }

template <class Item>
std::string event_json(const std::vector<Item>& items) {
  std::vector<std::string> texts;
  texts.reserve(items.size());
  for (const Item& item : items) {
    texts.push_back(event_json(item));
  }
  return json_array(texts);
}

}  // namespace

// The lease ends by the faster one of two clocks, and the program has the other one to go by.
TimeLeft left_of(const Lease& lease, std::chrono::nanoseconds requested_at) {
  const auto elapsed = monotonic_time() - requested_at;
  const auto now = boot_time();
  const auto left = lease.remaining();
  const auto sure = left - left / (kMillion / kDriftPpm);
  return {.remaining = std::chrono::floor<milliseconds>(sure),
          .deadline = std::chrono::floor<milliseconds>(now + sure),
          .valid = std::chrono::floor<milliseconds>(elapsed + sure)};
}

bool is_in_container() {
  const std::string space = namespace_name("pid");
  return space.starts_with("pid:") && space != "pid:[4026531836]";  // This is the machine's own.
}

std::string hello_event(const std::string& version, const std::vector<std::string>& variables) {
  JsonObject hello;
  hello.add("event", "hello")
      .add("protocol", kProtocol)
      .add("version", version)
      .add("pid", ::getpid())
      .add("checks_group", true)
      .add("sets_schema", true)
      .add("in_container", is_in_container());
  if (!variables.empty()) {
    hello.add_json("variables", json_strings(variables));
  }
  return hello.text();
}

std::string plain_event(const std::string& event, AgentId id) {
  return event_object(event, id).text();
}

std::string held_event(AgentId id, const Lease& lease, const TimeLeft& left) {
  JsonObject tokens;
  for (const auto& [name, token] : lease.tokens()) {
    tokens.add(name, token);
  }
  JsonObject event = event_object("held", id);
  event.add("token", lease.token()).add_json("tokens", tokens.text());
  add_time(event, left);
  std::string previous = "null";
  if (const auto departed = lease.previous()) {
    previous = JsonObject()
                   .add("token", departed->token)
                   .add("who", departed->who)
                   .add("broken", departed->broken)
                   .add("known", departed->known)
                   .text();
  }
  return event.add_json("previous", previous).add("lock", id).text();
}

std::string waiting_event(AgentId id, const Waiting& waiting) {
  std::vector<std::string> holders;
  for (const std::uint64_t token : waiting.holders) {
    holders.push_back(std::to_string(token));
  }
  return event_object("waiting", id)
      .add("name", waiting.name)
      .add("why", message_lines(waiting.why, " | "))
      .add("before", waiting.before)
      .add_json("holders", json_array(holders))
      .add("takeover_ms",
           waiting.takeover ? std::optional(waiting.takeover->count()) : std::nullopt)
      .add("answering", waiting.answering)
      .add("servers", waiting.servers)
      .add("lock", id)
      .text();
}

std::string deferred_event(AgentId id, AgentId lock, const std::string& why) {
  return event_object("waiting", id).add("lock", lock).add("why", why).text();
}

std::string remaining_event(AgentId id, AgentId lock, const TimeLeft& left) {
  JsonObject event = event_object("remaining", id);
  add_time(event, left);
  return event.add("lock", lock).text();
}

std::string renewed_event(const std::vector<std::pair<AgentId, TimeLeft>>& renewed) {
  std::vector<std::string> pairs;
  std::vector<std::string> locks;
  for (const auto& [id, left] : renewed) {
    pairs.push_back(json_array({std::to_string(id), std::to_string(left.deadline.count())}));
    locks.push_back(JsonObject().add("lock", id).add("valid_ms", left.valid.count()).text());
  }
  return JsonObject()
      .add("event", "renewed")
      .add_json("deadlines", json_array(pairs))
      .add_json("locks", json_array(locks))
      .text();
}

std::string wanted_event(AgentId id, const Wanted& wanted) {
  return lock_event("wanted", id)
      .add("who", wanted.who)
      .add("message", wanted.message)
      .add("replace", wanted.replace)
      .text();
}

// It has no `id`, so that no program mistakes it for the reply to a request.
std::string overdue_event(AgentId id, const std::string& why) {
  return JsonObject().add("event", "overdue").add("lock", id).add("why", why).text();
}

std::string lost_event(AgentId id, const std::string& why) {
  return lock_event("lost", id).add("why", why).text();
}

std::string value_event(AgentId id, const std::optional<StoredValue>& value) {
  return event_object("value", id)
      .add("value", value ? std::optional(value->text) : std::nullopt)
      .add("token", value ? std::optional(value->token) : std::nullopt)
      .add("by_holder", value ? std::optional(value->by_holder) : std::nullopt)
      .text();
}

std::string leader_event(AgentId id, const std::optional<Leader>& leader) {
  return event_object("leader", id)
      .add("value", leader ? std::optional(leader->value) : std::nullopt)
      .add("token", leader ? std::optional(leader->token) : std::nullopt)
      .text();
}

std::string reserved_event(AgentId id, const LockReservation& reservation) {
  return event_object("reserved", id)
      .add("name", reservation.name)
      .add_json("reservation", json_of(reservation))
      .text();
}

std::string reservations_event(const std::string& event, AgentId id,
                               const std::vector<LockReservation>& reservations) {
  return event_object(event, id).add_json("reservations", event_json(reservations)).text();
}

std::string last_job_event(AgentId id, const std::optional<LastJob>& job) {
  std::string text = "null";
  if (job) {
    text = JsonObject()
               .add("token", job->token)
               .add("exit_status", job->outcome.exit_status)
               .add("succeeded", job->outcome.succeeded)
               .add("host", job->outcome.host)
               .add("started_ms", event_time_ms(job->outcome.started))
               .add("duration_ms", job->outcome.duration.count())
               .add("last_success_ms", job->last_success.transform(event_time_ms))
               .text();
  }
  return event_object("last_job", id).add_json("job", text).text();
}

std::string inspected_event(AgentId id, const LockInfo& lock) {
  return event_object("inspected", id)
      .add_json("holders", event_json(lock.holders))
      .add_json("waiters", event_json(lock.waiters))
      .add("waiter_count", lock.waiter_count)
      .add_json("reservations", event_json(lock.reservations))
      .add_if("closed", lock.closed)
      .text();
}

std::string refused_event(AgentId id, const Error& error) {
  return refusal(id, error_name(error.code), error.text);
}

std::string cancelled_request_event(AgentId id) {
  return refusal(id, "cancelled", "the request was cancelled before it completed");
}

std::string bad_line_event(std::optional<AgentId> id, std::size_t line, const std::string& why) {
  return event_object("refused", id)
      .add("error", "bad_argument")
      .add("text", "line " + std::to_string(line) + ": " + why)
      .add("line", line)
      .text();
}

}  // namespace dexlock
