#include "client/api/reservation_survey.hpp"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "base/try.hpp"
#include "client/admin/blocking_queries.hpp"
#include "client/admin/lock_scan.hpp"
#include "client/admin/server_sights.hpp"
#include "client/api/availability_verdict.hpp"
#include "client/api/former_group.hpp"
#include "client/config/client_context.hpp"
#include "client/engine/lock_driver.hpp"
#include "client/ops/record_description.hpp"
#include "client/ops/stored_value.hpp"
#include "client/runtime/system_runtime.hpp"
#include "protocol/record/reservation.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kKeySurveyGrace{600};
constexpr std::chrono::seconds kKeySurveyBriefLimit{5};
constexpr std::chrono::seconds kKeySurveyConnectLimit{15};
// A plain-file store is silent while it lists all its locks.
constexpr std::chrono::seconds kKeySurveyListLimit{120};

KeyOnLock key_on_lock(const std::string& name, const std::string& key,
                      const std::vector<State>& states, WallTime now) {
  KeyOnLock lock{.name = name};
  if (states.empty()) {
    return lock;
  }
  std::vector<Ticket> tickets;
  for (const State& state : states) {
    // The newest record is not enough, because it may be an unreserve that only a minority has.
    if (std::ranges::count(record_of(state).reservations, key, &Reservation::key) > 0) {
      lock.may_be_reserved = true;
    }
    tickets.insert(tickets.end(), state.tickets.begin(), state.tickets.end());
  }
  for (const Ticket& ticket : merge_tickets(std::move(tickets))) {
    if (is_reserving_as(ticket.claim.client, key)) {
      lock.waiting.push_back(ticket.who);
    }
  }
  const Record& newest = record_of(*std::ranges::max_element(states, {}, &State::accepted));
  lock.others = reservations_of(name, newest, now);
  std::erase_if(lock.others, [&key](const LockReservation& one) { return one.key == key; });
  return lock;
}

Error key_survey_outage(const ServersStatus& servers) {
  return {servers.usable ? Errc::no_quorum : Errc::bad_config,
          "cannot search for the key's reservations" + server_errors(servers) + " | " +
              availability_verdict(servers)};
}

// Every reservation is on a majority of the servers, so any complete majority shows all of them.
std::optional<Error> key_survey_gap(const std::vector<ServerScan>& scans, std::size_t needed) {
  Error gap{Errc::no_quorum, "cannot read all locks, so the key may have more reservations"};
  std::size_t complete = 0;
  for (const ServerScan& scan : scans) {
    if (!scan.faults.empty()) {
      gap.text += " | " + scan.faults.front().text;
      gap.code = scan.only_denied ? Errc::bad_config : gap.code;
    } else if (scan.listed) {
      ++complete;
    }
  }
  gap.text += " | name the locks instead of using --all";
  return complete >= needed ? std::nullopt : std::optional(gap);
}

}  // namespace

Result<KeySurvey> survey_key(const std::string& key) {
  TRY(check_reservation_key(key));
  TRY_ASSIGN(auto loaded, ClientContext::load());
  const ClientContext context = context_of_reservations(std::move(loaded));
  SystemRuntime runtime;
  QueryLimits limits{.answer = kKeySurveyConnectLimit,
                     .connect = kKeySurveyConnectLimit,
                     .grace = kKeySurveyGrace};
  BlockingQueries queries(runtime, context.present_config(), context.memory, limits);
  queries.connect();
  const ServersStatus servers = servers_sight(queries);
  if (!servers.has_majority()) {
    return std::unexpected(key_survey_outage(servers));
  }
  limits.answer = kKeySurveyListLimit;
  queries.set_limits(limits);
  KeySurvey survey;
  const auto scans = scan_locks(queries, "*", [&](const std::string& name, const auto& shown) {
    std::vector<State> states(shown.size());
    std::ranges::transform(shown, states.begin(), &ShownState::state);
    KeyOnLock lock = key_on_lock(name, key, states, wall_time_of(runtime));
    if (lock.may_be_reserved || !lock.waiting.empty()) {
      survey.locks.push_back(std::move(lock));
    }
  });
  survey.incomplete = key_survey_gap(scans, servers.group.empty() ? 0 : servers.majority);
  return survey;
}

KeyOnLock survey_key_on(const std::string& name, const std::string& key) {
  auto loaded = ClientContext::load();
  if (!loaded) {
    return {.name = name};
  }
  const ClientContext context = context_of_reservations(std::move(*loaded));
  std::vector<State> states;
  SystemRuntime runtime;
  BlockingQueries queries(runtime, context.present_config(), context.memory,
                          {.answer = kKeySurveyBriefLimit,
                           .connect = kKeySurveyBriefLimit,
                           .grace = kKeySurveyGrace,
                           .is_strict = true});
  queries.connect();
  for (const std::size_t server : queries.voters()) {
    queries.read(server, name, [&states](const Reply& reply) {
      if (const auto* answer = std::get_if<Answer>(&reply)) {
        states.push_back(answer->state);
      }
    });
  }
  queries.settle();
  return key_on_lock(name, key, states, wall_time_of(runtime));
}

}  // namespace dexlock
