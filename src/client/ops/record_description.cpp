#include "client/ops/record_description.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "base/invariant.hpp"
#include "base/message_lines.hpp"
#include "base/plural.hpp"
#include "client/host/who_text.hpp"
#include "os/duration_text.hpp"
#include "os/moment_text.hpp"
#include "protocol/record/migration.hpp"
#include "protocol/record/stand_in.hpp"

namespace dexlock {
namespace {

Mode mode_of(Sharing::Mode mode) {
  switch (mode) {
    case Sharing::Mode::exclusive:
      return Mode::exclusive;
    case Sharing::Mode::shared:
      return Mode::shared;
    case Sharing::Mode::permits:
      return Mode::semaphore;
  }
  std::unreachable();
}

std::string option_text(const Sharing& sharing) {
  switch (sharing.mode) {
    case Sharing::Mode::exclusive:
      return "an exclusive lock";
    case Sharing::Mode::shared:
      return "--shared";
    case Sharing::Mode::permits:
      return fmt::format("--of {}", sharing.of);
  }
  std::unreachable();
}

// Nothing where more permits, or the end of a writer, are all that it takes.
std::string mismatch_text(const Sharing& held, const Sharing& asked) {
  const bool fits = held.mode == asked.mode && held.of == asked.of;
  const bool is_writer = asked.mode == Sharing::Mode::exclusive;
  if (fits || held.mode == Sharing::Mode::exclusive ||
      (is_writer && held.mode == Sharing::Mode::shared)) {
    return "";
  }
  return fmt::format(
      "; this call uses {} but the holder uses {}, so the lock cannot be acquired until all "
      "holders release it{}",
      option_text(asked), option_text(held),
      is_writer ? "" : "; use the same option in every call");
}

std::chrono::system_clock::time_point time_point_of(WallTime time) {
  return std::chrono::system_clock::time_point(time);
}

// Returns a text that starts with "; ", or an empty one if the record has no reservation.
std::string reserved_text(const Record& record, const std::optional<Sharing>& asked) {
  constexpr std::size_t kShownMax = 3;
  const auto& all = record.reservations;
  std::string text;
  for (std::size_t at = 0; at < std::min(all.size(), kShownMax); ++at) {
    text += "; " + unbroken(reservation_text(reservation_of("", all[at])));
    if (const auto& renewal = all[at].renewal) {
      text += " (its owner renews it; a waiting client takes over after " +
              duration_text(renewal->length) + " without a renewal)";
    }
  }
  if (all.size() > kShownMax) {
    text += fmt::format("; {} more reserved", all.size() - kShownMax);
  }
  if (asked && !all.empty() && all.front().mode == Mode::semaphore) {
    const Sharing reserved = reservation_of("", all.front()).sharing;
    if (asked->mode != reserved.mode || asked->of != reserved.of) {
      text += fmt::format("; this call uses {} but the reservation uses {}", option_text(*asked),
                          option_text(reserved));
    }
  }
  return text;
}

}  // namespace

Claim claim_of(ClientId client, const Sharing& sharing) {
  const bool counted = sharing.mode == Sharing::Mode::permits;
  return Claim{.client = client,
               .mode = mode_of(sharing.mode),
               .weight = counted ? sharing.permits : 1,
               .capacity = counted ? sharing.of : 1};
}

Sharing sharing_of(const Record& record, FencingToken token) {
  const Holder* holder = record.find(token);
  INVARIANT(holder != nullptr);
  return sharing_of(Claim{.mode = granted_mode(record, *holder),
                          .weight = granted_weight(record, *holder),
                          .capacity = record.capacity});
}

std::vector<Holder> reported_holders(const Record& record) {
  std::vector<Holder> holders = record.holders;
  const auto stand_in = std::find_if(holders.rbegin(), holders.rend(), is_stand_in);
  if (holders.size() > 1 && stand_in != holders.rend()) {
    holders.erase(std::prev(stand_in.base()));
  }
  return holders;
}

Sharing sharing_of(const Claim& claim) {
  switch (claim.mode) {
    case Mode::exclusive:
      return {};
    case Mode::shared:
      return {.mode = Sharing::Mode::shared};
    case Mode::semaphore:
      return {.mode = Sharing::Mode::permits, .permits = claim.weight, .of = claim.capacity};
  }
  std::unreachable();
}

std::string sharing_text(const Sharing& sharing) {
  switch (sharing.mode) {
    case Sharing::Mode::exclusive:
      return "alone";
    case Sharing::Mode::shared:
      return "shared";
    case Sharing::Mode::permits:
      return fmt::format("with {} of {} permits", sharing.permits, sharing.of);
  }
  std::unreachable();
}

std::string held_text(const Record& record, const std::optional<Sharing>& asked) {
  const std::string reserved = reserved_text(record, asked);
  if (record.holders.empty()) {
    return record.gate.state != GateState::open
               ? unbroken(explained_gate(gate_text(record.gate))) + reserved
           : reserved.empty() ? "free"
                              : reserved.substr(2);
  }
  const auto holders = reported_holders(record);
  const Holder& first = holders.front();
  const Mode mode = granted_mode(record, first);
  std::string text =
      fmt::format("held by {}, token {}", who_or_id(first.who, first.client), first.token.value);
  if (holders.size() > 1) {
    text += fmt::format(" and {} more", holders.size() - 1);
  }
  if (mode == Mode::semaphore) {
    std::uint64_t taken = 0;
    for (const Holder& holder : holders) {
      taken += granted_weight(record, holder);
    }
    text += record.capacity == 1
                ? ": its only permit is taken"
                : fmt::format(": {} of {} permits are taken", taken, record.capacity);
  } else if (mode == Mode::shared) {
    text += ": shared";
  }
  if (asked) {
    text += mismatch_text(sharing_of(record, first.token), *asked);
  }
  text += reserved;
  return record.gate.state == GateState::open
             ? text
             : text + "; " + unbroken(explained_gate(gate_text(record.gate)));
}

std::string closed_text(const Closed& closed) {
  switch (closed.declined) {
    case Declined::too_new:
      return "this lock was written by a newer version of dex-lock; upgrade dex-lock on this host";
    case Declined::no_room:
      return "the lock has " + plural(closed.record.holders.size(), "holder") +
             " and no room for another; wait until a holder releases it" +
             (closed.record.holders.size() < kHoldersMax
                  ? "; a store that is slow to reply admits fewer holders, and then a longer "
                    "timeout "
                    "admits more"
                  : "");
    case Declined::used_up:
      return "this lock has run out of fencing tokens; stop all jobs that use it, then give them "
             "another lock name";
    case Declined::set_back:
      return "the lock servers were rolled back, for example by restoring a backup | their latest "
             "token for this lock is " +
             std::to_string(closed.record.count) + ", but this host has seen a higher one";
    case Declined::held:
      if (closed.record.gate.state == GateState::open) {
        return held_text(closed.record);
      }
      break;
    case Declined::gate_closed:
    case Declined::not_held:
      break;
  }
  const Gate& gate = closed.record.gate;
  if (gate.state == GateState::moved) {
    return "moved" + (gate.note.empty() ? "" : " " + unbroken(gate.note)) +
           "; configure this client to use the new lock servers";
  }
  return unbroken(explained_gate(gate_text(gate)));
}

bool may_open(const Closed& closed) {
  return closed.declined == Declined::no_room || closed.record.gate.state == GateState::hold;
}

std::string gate_text(const Gate& gate) {
  switch (gate.state) {
    case GateState::open:
      return "open";
    case GateState::hold:
      return "on hold" + (gate.note.empty() ? "" : ": " + gate.note);
    case GateState::moved:
      return "moved" + (gate.note.empty() ? "" : ": " + gate.note);
  }
  std::unreachable();
}

LockReservation reservation_of(const std::string& name, const Reservation& stored) {
  return {.name = name,
          .key = stored.key,
          .who = stored.who,
          .note = stored.note,
          .sharing = sharing_of(
              Claim{.mode = stored.mode, .weight = stored.weight, .capacity = stored.capacity}),
          .since = time_point_of(stored.since),
          .until = stored.until.transform(time_point_of)};
}

std::vector<LockReservation> reservations_of(const std::string& name, const Record& record,
                                             WallTime now) {
  std::vector<LockReservation> current;
  for (const Reservation& stored : record.reservations) {
    if (!stored.has_expired(now)) {
      current.push_back(reservation_of(name, stored));
    }
  }
  return current;
}

std::string reservation_text(const LockReservation& reservation) {
  const Sharing& sharing = reservation.sharing;
  const auto& until = reservation.until;
  const auto who = parse_who(reservation.who);
  return fmt::format(
      "reserved as {}{} by {} {}{}", reservation.key,
      sharing.mode == Sharing::Mode::permits
          ? fmt::format(" ({} of {} permits)", sharing.permits, sharing.of)
          : (sharing.mode == Sharing::Mode::shared ? " (shared)" : ""),
      who ? who->user + '@' + who->host : reservation.who,
      until ? "until " + moment_text(std::chrono::floor<WallTime>(until->time_since_epoch()))
            : "with no end time",
      reservation.note.empty() ? "" : ": " + reservation.note);
}

std::string outcome_result(const JobOutcome& outcome) {
  if (outcome.succeeded) {
    return "succeeded";
  }
  return outcome.exit_status == 0 ? "was interrupted"
                                  : fmt::format("failed with exit status {}", outcome.exit_status);
}

std::optional<LastJob> last_job_of(const Record& record) {
  return record.last_run ? std::optional(*record.last_run) : std::nullopt;
}

Wanted wanted_of(const Plea& plea, bool newer) {
  return Wanted{.who = plea.who,
                .message = plea.message,
                .replace = newer,
                .token = plea.token.value,
                .answer = plea.answer};
}

JobDone job_of(const DoneJob& done) {
  const std::chrono::milliseconds since_1970(done.at);
  return JobDone{.key = done.key,
                 .token = done.token.value,
                 .at = std::chrono::system_clock::time_point(since_1970),
                 .who = done.who};
}

std::string done_text(const DoneJob& done) {
  if (done.token.value == 0) {
    return done.key + " was already done; details are kept only for the latest " +
           std::to_string(kDoneJobsMax) + " jobs";
  }
  return done.key + " was already done by " + done.who + ", token " +
         std::to_string(done.token.value) + ", at " +
         moment_text(std::chrono::milliseconds(done.at));
}

std::string wanted_text(const Record& record, FencingToken token) {
  for (const auto* plea : {&record.plea, &record.newer}) {
    if (*plea && (*plea)->token >= token) {
      return (*plea)->who + ((*plea)->message.empty() ? "" : ": " + (*plea)->message);
    }
  }
  return "";
}

std::vector<LockHolder> shown_holders(const Record& record) {
  std::vector<LockHolder> shown;
  for (const Holder& holder : record.holders) {
    shown.push_back({.token = holder.token.value,
                     .who = who_or_id(holder.who, holder.client),
                     .sharing = sharing_of(record, holder.token),
                     .unchanged = std::nullopt});
  }
  return shown;
}

std::optional<std::chrono::milliseconds> unchanged_for(const Observer& observer, Instant now) {
  std::optional<std::chrono::milliseconds> shortest;
  for (const auto& sighting : observer.sightings()) {
    if (sighting) {
      const auto since = std::chrono::duration_cast<std::chrono::milliseconds>(
          elapsed_for_observer(sighting->since, now));
      shortest = std::min(shortest.value_or(since), since);
    }
  }
  return shortest;
}

std::vector<LockHolder> shown_holders(const Session& session, Instant now) {
  const Record record = newest_record(session);
  std::vector<LockHolder> shown = shown_holders(record);
  for (std::size_t i = 0; i < shown.size(); ++i) {
    const Holder& holder = record.holders[i];
    const auto observer = session.observers().find(GrantId{holder.token, holder.op});
    if (observer != session.observers().end()) {
      shown[i].unchanged = unchanged_for(observer->second, now);
    }
  }
  return shown;
}

Record newest_record(const Session& session) {
  const State* newest = nullptr;
  for (const auto& state : session.states()) {
    if (state && (newest == nullptr || state->accepted > newest->accepted)) {
      newest = &*state;
    }
  }
  return newest == nullptr ? Record{} : record_of(*newest);
}

}  // namespace dexlock
