// The dashboard's tables of locks and reservations.
#include <fmt/format.h>

#include <algorithm>

#include "cli/dashboard/dashboard_sections.hpp"
#include "cli/text/last_run_text.hpp"
#include "os/wall_time.hpp"
#include "protocol/record/migration.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kNamedWaitersMax = 3;

PageCell held_since(const DashboardLook& look, const LockStatus& lock, std::uint64_t token) {
  const auto found = look.histories.find(lock.name);
  if (found != look.histories.end()) {
    const auto hold = std::ranges::find(found->second.holds, token, &HoldStatus::token);
    return moment_cell(hold == found->second.holds.end() ? std::nullopt : hold->from);
  }
  return moment_cell(std::nullopt);
}

std::string closed_state(const std::string& closed) {
  constexpr std::string_view kOnHold = "on hold";
  return is_frozen(closed) ? "frozen" + closed.substr(kOnHold.size()) : closed;
}

bool is_lock_in_use(const LockStatus& lock) {
  return lock.is_held() || !lock.waiters.empty() || !lock.closed.empty();
}

PageCell waiters_cell(const LockStatus& lock) {
  std::string text;
  for (std::size_t at = 0; at < std::min(lock.waiters.size(), kNamedWaitersMax); ++at) {
    text += (at == 0 ? fmt::format("{}: ", lock.waiter_count()) : ", ") + lock.waiters[at].who;
  }
  return {text + (lock.waiter_count() > kNamedWaitersMax ? " and others" : "")};
}

void add_used_lock(PageTable& table, const DashboardLook& look, const LockStatus& lock) {
  const std::string closed = closed_state(lock.closed);
  for (const HolderStatus& holder : lock.holders) {
    const auto silence = holder.silent_for;
    const std::string state = !look.doubt.empty() ? "unknown" : holder.lapsed ? "lapsed" : "held";
    const bool is_usual = state == "held" && closed.empty() && silence <= holder.timeout;
    table.rows.push_back({{lock.name},
                          {closed.empty() ? state : state + ", " + closed, state == "lapsed" ? "bad"
                                                                           : is_usual ? "good"
                                                                                      : "busy"},
                          {holder.who},
                          held_since(look, lock, holder.token),
                          {silence ? silence_text(holder) + " ago" : ""},
                          {std::to_string(holder.token)},
                          waiters_cell(lock)});
  }
  if (!lock.is_held()) {
    const std::string state = lock.is_reserved() ? "reserved" : "awaited";
    table.rows.push_back({{lock.name},
                          {closed.empty() ? state : closed, "busy"},
                          {},
                          {},
                          {},
                          {},
                          waiters_cell(lock)});
  }
}

}  // namespace

PageTable used_locks_table(const DashboardLook& look, const DashboardFilter& filter) {
  PageTable table{.id = "locks",
                  .title = "Locks in use",
                  .heads = {"Lock", "State", "Holder", "Since", "Heartbeat", "Token", "Waiting"},
                  .counts_names = true};
  for (const bool blocks_clients : {true, false}) {
    for (const LockStatus& lock : look.locks.locks) {
      if (is_lock_in_use(lock) && !is_inner_lock(lock.name) && filter.matches(lock) &&
          blocks_clients == (!lock.waiters.empty() || !lock.closed.empty())) {
        add_used_lock(table, look, lock);
      }
    }
  }
  return table;
}

PageTable free_locks_table(const DashboardLook& look, const DashboardFilter& filter) {
  PageTable table{.id = "free", .title = "Free locks", .heads = {"Lock", "Token", "Last success"}};
  for (const LockStatus& lock : look.locks.locks) {
    if (!is_lock_in_use(lock) && !lock.is_reserved() && !is_inner_lock(lock.name) &&
        filter.matches(lock)) {
      table.rows.push_back(
          {{lock.name}, {std::to_string(lock.last_token)}, last_success_cell(lock)});
    }
  }
  return table;
}

PageCell last_success_cell(const LockStatus& lock) {
  if (!lock.last_run) {
    return {};
  }
  const auto& success = lock.last_run->last_success;
  return success ? moment_cell(unix_time_of(*success)) : PageCell{"never"};
}

PageTable reservations_table(const DashboardLook& look, const DashboardFilter& filter) {
  PageTable table{.id = "reservations",
                  .title = "Reservations",
                  .heads = {"Lock", "Key", "Reserved by", "Note", "Mode", "Since", "Until"}};
  for (const LockStatus& lock : look.locks.locks) {
    for (const LockReservation& one : lock.reservations) {
      if (filter.matches(lock)) {
        table.rows.push_back(
            {{lock.name, ""},
             {one.key, ""},
             {one.who, ""},
             {one.note, ""},
             {one.sharing.mode == Sharing::Mode::exclusive ? "exclusive"
                                                           : sharing_remark(one.sharing, "", "")},
             moment_cell(unix_time_of(one.since)),
             one.until ? moment_cell(unix_time_of(*one.until)) : PageCell{"no end", ""}});
      }
    }
  }
  return table;
}

}  // namespace dexlock
