#include "client/engine/joint_renewal.hpp"

#include <utility>

#include "wire/brief_beats.hpp"

namespace dexlock {

void JointRenewal::add(LockDriver& driver) {
  if (members_.empty()) {
    start_ = cluster_.runtime().now();
  }
  const auto renewal = driver.session_.renew_briefly(start_);
  if (!renewal) {
    driver.renew();
    return;
  }
  append_brief_beat(list_, driver.name(), renewal->beat);
  members_.push_back({&driver, driver.alive_.watch(), renewal->attempt});
  if (members_.size() == kBriefBeatsMax || !has_room_for_beat(list_)) {
    send();
  }
}

void JointRenewal::send() {
  if (members_.empty()) {
    return;
  }
  const auto members = std::make_shared<const Members>(std::exchange(members_, {}));
  const auto beats = std::make_shared<const Cluster::ManyBeats>(
      std::exchange(list_, {}),
      [members, &runtime = cluster_.runtime()](std::size_t server, const BeatsNoted& noted) {
        on_noted(runtime, *members, server, noted);
      });
  const auto asker = std::make_shared<const Cluster::Asker>(
      "", [members](std::size_t server, AttemptId, const Reply& fault) {
        on_fault(*members, server, fault);
      });
  for (std::size_t server = 0; server < cluster_.size(); ++server) {
    cluster_.request(asker, server, beats);
  }
}

// A lease that has run out must not come back, so the clock is read anew behind each event: its
// handler may take any time.
void JointRenewal::on_noted(const Runtime& runtime, const Members& members, std::size_t server,
                            const BeatsNoted& noted) {
  const bool fits = noted.marks.size() == members.size();
  Instant present = runtime.now();
  for (std::size_t at = 0; at < members.size(); ++at) {
    const auto& [driver, alive, attempt] = members[at];
    if (!*alive) {
      continue;
    }
    const SessionOutput output = driver->session_.on_brief_reply(
        server, attempt, fits && noted.marks[at] == BeatsNoted::kYes, present);
    if (!output.events.empty() || !output.sends.empty()) {
      driver->carry_out(output);
      present = runtime.now();
    }
  }
}

void JointRenewal::on_fault(const Members& members, std::size_t server, const Reply& fault) {
  for (const auto& [driver, alive, attempt] : members) {
    if (*alive) {
      driver->carry_out(driver->session_.on_reply(server, attempt, fault, driver->now_()));
    }
  }
}

}  // namespace dexlock
