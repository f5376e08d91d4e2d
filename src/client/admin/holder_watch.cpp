#include "client/admin/holder_watch.hpp"

#include <algorithm>
#include <utility>

#include "client/admin/package_locks.hpp"
#include "client/ops/record_description.hpp"
#include "protocol/lease/beat_number.hpp"
#include "protocol/record/handover_boots.hpp"
#include "protocol/record/key_file_name.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/session/lock_view.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr std::size_t kSavedSightingsMax = 256;  // Each lock needs a small file.
// The servers measure a holder's silence with wall clocks, which may be this far apart.
constexpr std::chrono::minutes kSilenceMargin{5};
// One reading asks about this many locks, in addition to scheduled jobs and failover packages.
constexpr std::size_t kSilenceQueriesMax = 100;
// Between readings that are this close, a new heartbeat counts as sent at the second one.
constexpr std::chrono::seconds kCloseReadingsGap{5};

// A host name proves nothing, so a majority of the stores has to be on this machine too.
bool has_lapsed_by_age(const HolderStatus& sight, const Holder& holder,
                       const std::vector<ShownState>& shown, std::size_t servers) {
  const auto witnesses = std::ranges::count_if(shown, [&](const ShownState& one) {
    return one.same_machine && record_of(one.state).find(holder.token) != nullptr;
  });
  return sight.heartbeat_age &&
         *sight.heartbeat_age >= observation_time(holder.terms, true, kDriftPpm) + kBeatUnit &&
         static_cast<std::size_t>(witnesses) >= majority(servers);
}

Observer observe_holder(const Holder& holder, const std::vector<ShownState>& shown, SeenLock& seen,
                        const std::vector<std::string>& incarnations) {
  const GrantId grant{holder.token, holder.op};
  Observer observer(grant, incarnations.size());
  // The sightings of a server that is not connected stay as they are.
  std::erase_if(seen.sights, [&](const SeenLock::Sight& sight) {
    const auto server = std::ranges::find(incarnations, sight.incarnation);
    if (sight.grant != grant || server == incarnations.end()) {
      return false;
    }
    observer.recall(static_cast<std::size_t>(server - incarnations.begin()), sight.sighting);
    return true;
  });
  for (const auto& [state, is_local, server, at] : shown) {
    if (const Holder* copy = record_of(state).find(holder.token); copy && copy->op == holder.op) {
      const auto beat = state.beats.find(holder.token);
      observer.saw(server, beat == state.beats.end() ? 0 : beat->second, state.boot, false, at);
    }
  }
  for (std::size_t server = 0; server < incarnations.size(); ++server) {
    if (const auto& sighting = observer.sightings()[server]) {
      seen.sights.push_back({grant, incarnations[server], *sighting});
    }
  }
  return observer;
}

// A majority must list the handover without a heartbeat, and must not have lost one.
bool is_unclaimed_offer(FencingToken token, const std::vector<ShownState>& shown,
                        std::size_t servers) {
  const auto witnesses = std::ranges::count_if(shown, [&](const ShownState& one) {
    const Record& record = record_of(one.state);
    const Holder* holder = record.find(token);
    return holder != nullptr && holder->ticket && keeps_heartbeats(record, token, servers) &&
           names_handover_boot(*holder, one.state.boot) && !one.state.beats.contains(token);
  });
  return static_cast<std::size_t>(witnesses) >= majority(servers);
}

bool has_recent_local_beat(const HolderStatus& holder) {
  return holder.heartbeat_age && *holder.heartbeat_age < holder.timeout;
}

}  // namespace

std::optional<milliseconds> reported_silence(const LockStatus& lock, const HolderStatus& holder,
                                             std::vector<milliseconds> times, std::size_t servers) {
  // A renewal needs to reach only a majority.
  if (holder.is_stand_in || times.size() < majority(servers)) {
    return std::nullopt;
  }
  std::ranges::sort(times, std::ranges::greater());
  const milliseconds time = times[majority(servers) - 1];
  // A server reports the latest heartbeat of any holder, so a short time may be another holder's.
  const bool are_all_silent =
      time >= std::ranges::max(lock.holders, {}, &HolderStatus::timeout).timeout;
  return lock.holders.size() == 1 || are_all_silent ? std::optional(time) : std::nullopt;
}

void compare_heartbeats(LockStatus& lock, const std::vector<ShownState>& shown, SeenLock& seen,
                        const std::vector<std::string>& incarnations, Instant now) {
  const Record record = newest_shown_record(shown);
  std::erase_if(seen.sights, [&](const SeenLock::Sight& one) {
    return record.find(one.grant.token) == nullptr;
  });
  for (HolderStatus& sight : lock.holders) {
    const Holder& holder = *record.find(FencingToken{sight.token});
    const Observer observer = observe_holder(holder, shown, seen, incarnations);
    const Nanoseconds lease = observation_time(holder.terms, true, kDriftPpm);
    sight.unchanged = unchanged_for(observer, now);
    sight.lapsed = observer.ready({.claimed = lease, .unclaimed = lease}, now).has_value() ||
                   has_lapsed_by_age(sight, holder, shown, incarnations.size());
  }
}

void HolderWatch::update_sightings(LockStatus& lock, const std::vector<ShownState>& shown,
                                   SeenLock& seen) {
  std::vector<std::string> incarnations;
  for (std::size_t server = 0; server < queries_.size(); ++server) {
    const auto& greeting = queries_.server(server).greeting;
    incarnations.push_back(greeting ? greeting->identity.incarnation : "");
  }
  const auto& group = queries_.assembly().group();
  if (const std::string id = group ? group->id : ""; seen.group != id) {
    const auto saved = memory_.seen(key_file_name(lock.name));
    seen = saved && saved->group == id ? *saved : SeenLock{.group = id};
    seen.token = {};  // A report saves no token.
  }
  const std::string before = seen_text(seen);
  compare_heartbeats(lock, shown, seen, incarnations, queries_.runtime().now());
  if (saves_ && seen_text(seen) != before && saved_files_++ < kSavedSightingsMax) {
    memory_.remember_seen(key_file_name(lock.name), seen);
  }
}

void HolderWatch::observe(LockStatus& lock, const std::vector<ShownState>& shown) {
  if (!lock.is_held()) {
    held_.erase(lock.name);
    return;
  }
  Watched& watched = held_[lock.name];
  update_sightings(lock, shown, watched.seen);
  const Nanoseconds now = queries_.runtime().now().boot;
  auto earlier = std::exchange(watched.pulses, {});
  // A minority may have missed heartbeats, so later readings are not compared with it.
  if (shown.size() < majority(queries_.size())) {
    watched.read_at.reset();
    return;
  }
  for (const HolderStatus& sight : lock.holders) {
    const bool is_known = earlier.contains(sight.token);
    Pulse& pulse = watched.pulses[sight.token] = earlier[sight.token];
    if (watched.read_at && !sight.is_stand_in && (!is_known || sight.heartbeat > pulse.beat)) {
      const bool is_recent = now - *watched.read_at <= kCloseReadingsGap;
      pulse.renewed_after = watched.read_at;
      pulse.silent_since = is_recent ? std::optional(now) : std::nullopt;
    } else if (sight.heartbeat < pulse.beat) {
      pulse.silent_since.reset();  // The servers have restarted, and forgotten the heartbeats.
    }
    pulse.beat = std::max(pulse.beat, sight.heartbeat);
    pulse.is_offer = is_unclaimed_offer(FencingToken{sight.token}, shown, queries_.size());
  }
  watched.read_at = now;
}

void HolderWatch::ask_servers(std::span<LockStatus> locks, const JobFactsByName& facts,
                              bool asks_about_all) {
  std::map<const LockStatus*, std::vector<milliseconds>> reports;
  std::size_t others = 0;
  for (const LockStatus& lock : locks) {
    if (std::ranges::all_of(lock.holders, [&](const HolderStatus& holder) {
          return holder.is_stand_in || has_recent_local_beat(holder) ||
                 held_[lock.name].pulses[holder.token].silent_since;
        })) {
      continue;
    }
    const auto job = facts.find(lock.name);
    if ((job != facts.end() && job->second.schedule) ||
        (asks_about_all &&
         (package_role(lock.name) != PackageRole::none || others++ < kSilenceQueriesMax))) {
      for (const std::size_t server : queries_.voters()) {
        queries_.ask(server, AskQuiet{queries_.place(server), lock.name},
                     [&times = reports[&lock]](const Told& told) {
                       if (const auto* quiet = std::get_if<Quiet>(&told)) {
                         times.push_back(quiet->time);
                       }
                     });
      }
    }
  }
  queries_.settle();
  for (const auto& [lock, times] : reports) {
    for (const HolderStatus& holder : lock->holders) {
      if (const auto time = reported_silence(*lock, holder, times, queries_.size())) {
        // A wrong clock cannot date a heartbeat before the reading that it followed.
        Pulse& pulse = held_[lock->name].pulses[holder.token];
        const Nanoseconds since = queries_.runtime().now().boot - countable(*time);
        pulse.silent_since = std::max(since, pulse.renewed_after.value_or(since));
      }
    }
  }
}

void HolderWatch::judge(std::span<LockStatus> locks, const JobFactsByName& facts,
                        bool asks_about_all) {
  ask_servers(locks, facts, asks_about_all);
  const Nanoseconds now = queries_.runtime().now().boot;
  for (LockStatus& lock : locks) {
    for (HolderStatus& holder : lock.holders) {
      const Pulse& pulse = held_[lock.name].pulses[holder.token];
      holder.silent_for = holder.heartbeat_age;
      holder.has_renewed = pulse.renewed_after.has_value();
      if (pulse.silent_since && !has_recent_local_beat(holder)) {
        holder.silent_for = std::chrono::floor<milliseconds>(now - *pulse.silent_since);
        holder.is_presumed_dead =
            !holder.lapsed &&
            holder.silent_for >= holder.timeout + holder.stop_timeout + kSilenceMargin;
        holder.lapsed = holder.lapsed || holder.is_presumed_dead;
      }
      if (holder.lapsed) {
        holder.unchanged = holder.silent_for = std::max(holder.silent_for, holder.unchanged);
      }
    }
    // No work has begun under such a handover, so the reports must not show a crash.
    std::erase_if(lock.holders, [&](const HolderStatus& holder) {
      return holder.lapsed && held_[lock.name].pulses[holder.token].is_offer;
    });
  }
}

}  // namespace dexlock
