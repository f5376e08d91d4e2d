#include "cli/text/status_json.hpp"

#include "base/message_lines.hpp"
#include "cli/jobs/job_state.hpp"
#include "cli/text/last_run_json.hpp"
#include "cli/text/reservation_json.hpp"
#include "client/api/availability_verdict.hpp"

namespace dexlock {
namespace {

std::optional<std::int64_t> in_ms(const std::optional<std::chrono::milliseconds>& time) {
  return time ? std::optional(time->count()) : std::nullopt;
}

std::optional<std::int64_t> in_us(const std::optional<std::chrono::nanoseconds>& time) {
  return time ? std::optional(time->count() / 1000) : std::nullopt;
}

JsonObject holder_object(std::uint64_t token, const std::string& who, const Sharing& sharing) {
  JsonObject object;
  object.add("token", token).add("who", who);
  add_sharing(object, sharing);
  return object;
}

std::string json_of(const HolderStatus& holder) {
  return holder_object(holder.token, holder.who, holder.sharing)
      .add("timeout_ms", holder.timeout.count())
      .add("stop_timeout_ms", holder.stop_timeout.count())
      .add("heartbeat", holder.heartbeat)
      .add("heartbeat_age_ms", in_ms(holder.heartbeat_age))
      .add("unchanged_ms", in_ms(holder.unchanged))
      .add("silent_ms", in_ms(holder.silent_for))
      .add("lapsed", holder.lapsed)
      .text();
}

std::string json_of(const WaiterStatus& waiter) {
  return JsonObject().add("number", waiter.number).add("who", waiter.who).text();
}

template <class Sight, class... Context>
std::string json_list(const std::vector<Sight>& sights, const Context&... context) {
  std::vector<std::string> items;
  for (const Sight& sight : sights) {
    items.push_back(json_of(sight, context...));
  }
  return json_array(items);
}

}  // namespace

void add_sharing(JsonObject& object, const Sharing& sharing) {
  switch (sharing.mode) {
    case Sharing::Mode::exclusive:
      object.add("mode", "exclusive");
      break;
    case Sharing::Mode::shared:
      object.add("mode", "shared");
      break;
    case Sharing::Mode::permits:
      object.add("mode", "permits").add("permits", sharing.permits).add("of", sharing.of);
      break;
  }
}

JsonObject json_answer() { return JsonObject().add("format", kJsonFormat); }

std::string json_of(const LockStatus& lock, const JobStates& jobs, bool is_confirmed) {
  const auto if_read = [&](const std::string& json) {
    return is_confirmed || lock.shown_by > 0 ? json : "null";
  };
  JsonObject object;
  object.add("name", lock.name)
      .add("held", is_confirmed || lock.is_held() ? std::optional(lock.is_held()) : std::nullopt)
      .add_json("last_token", if_read(std::to_string(lock.last_token)))
      .add_if("closed", lock.closed)
      .add_json("holders", if_read(json_list(lock.holders)))
      .add_json("waiters", if_read(json_list(lock.waiters)));
  if (lock.unlisted_waiters > 0) {
    object.add("unlisted_waiters", lock.unlisted_waiters);
  }
  if (lock.last) {
    object.add_json("last", JsonObject()
                                .add("token", lock.last->token)
                                .add("who", lock.last->who)
                                .add("how", lock.last->how)
                                .text());
  } else {
    object.add_json("last", "null");
  }
  if (const auto& snooze = jobs.of(lock).snooze) {
    object.add_json("snooze", json_of(*snooze));
  }
  return object.add("value", lock.value)
      .add("value_token", lock.value ? std::optional(lock.value_token) : std::nullopt)
      .add("shown_by", lock.shown_by)
      .add_json("reservations", if_read(json_list(lock.reservations)))
      .add_json("last_run", last_run_json(lock.last_run))
      .add_json("last_run_lost",
                if_read(lock.last_run && jobs.ended_run(lock).is_lost() ? "true" : "false"))
      .text();
}

std::string json_of(const JobSnooze& snooze) {
  return JsonObject().add("who", snooze.who).add("until_ms", snooze.until.count()).text();
}

std::string json_of(const ServerStatus& server) {
  return JsonObject()
      .add("name", server.name)
      .add("reachable", server.reachable)
      .add("votes", server.votes)
      .add_if("trouble", server.trouble)
      .add("greeting_us", in_us(server.greeting))
      .add("answer_us", in_us(server.answer))
      .add_if("store", server.format)
      .add_if("sync", server.sync)
      .add_if("directory", server.directory)
      .add_if("incarnation", server.incarnation)
      .add_if("boot", server.boot)
      .add_if("group", server.group)
      .add("epoch", server.epoch == 0 ? std::nullopt : std::optional(server.epoch))
      .add_json("members", json_strings(server.members))
      .add("free_bytes", server.free_bytes)
      .add("bytes", server.bytes)
      .add("free_inodes", server.free_inodes)
      .add("inodes", server.inodes)
      .text();
}

std::string json_of(const HoldStatus& hold, const LockStatus& lock) {
  return JsonObject()
      .add("token", hold.token)
      .add("who", hold.who)
      .add("from_ms", in_ms(hold.from))
      .add("to_ms", in_ms(hold.to))
      .add("how", hold.how)
      .add("crashed", result_of_hold(hold, lock) == RunResult::crashed)
      .add_json("outcome", job_outcome_json(hold.outcome))
      .text();
}

std::string json_of(const LockHolder& holder) {
  return holder_object(holder.token, holder.who, holder.sharing)
      .add("unchanged_ms", in_ms(holder.unchanged))
      .text();
}

std::optional<std::string> json_of(const std::string& name, const Result<ChangeOutcome>& outcome) {
  JsonObject object = json_answer();
  object.add("name", name);
  if (outcome) {
    object.add("done", outcome->done).add_if("reason", message_lines(outcome->reason, " | "));
    return object.add_json("holders", json_list(outcome->holders)).text();
  }
  const Error& error = outcome.error();
  if (error.code != Errc::no_quorum && error.code != Errc::outcome_unknown) {
    return std::nullopt;
  }
  const bool unknown = error.code == Errc::outcome_unknown;
  object.add("done", unknown ? std::nullopt : std::optional(false)).add("reason", error.text);
  return object.add_json("holders", "null").text();
}

void add_group(JsonObject& object, const ServersStatus& servers) {
  object.add_if("group", servers.group)
      .add("epoch", servers.epoch == 0 ? std::nullopt : std::optional(servers.epoch))
      .add("configured", servers.servers.size())
      .add("reachable", servers.reachable())
      .add("voting", servers.voting())
      .add("needed", servers.majority)
      .add("majority", servers.has_majority());
}

std::string json_answer(const ServersStatus& sight) {
  JsonObject object = json_answer();
  object.add_if("configuration", sight.config);
  object.add_json("servers", json_list(sight.servers));
  object.add_json("problems", json_strings(sight.problems));
  object.add("verdict", sight.verdict());
  add_group(object, sight);
  return object.text();
}

std::string json_answer(const LocksStatus& sight, const JobStates& jobs) {
  std::vector<std::string> locks;
  locks.reserve(sight.locks.size());
  for (const LockStatus& lock : sight.locks) {
    const bool is_confirmed =
        sight.servers.has_majority() || lock.shown_by >= sight.servers.majority;
    locks.push_back(json_of(lock, jobs, is_confirmed));
  }
  JsonObject object = json_answer();
  object.add_json("locks", json_array(locks));
  object.add_json("troubles", json_strings(server_troubles(sight.servers, sight.troubles)));
  add_group(object, sight.servers);
  return object.text();
}

std::string json_answer(const HistoryStatus& sight, const LockStatus& lock) {
  JsonObject object = json_answer();
  object.add_json("holds", json_list(sight.holds, lock));
  object.add("complete", false);
  object.add_json("troubles", json_strings(server_troubles(sight.servers, sight.troubles)));
  add_group(object, sight.servers);
  return object.text();
}

}  // namespace dexlock
