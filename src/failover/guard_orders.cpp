#include "failover/guard_orders.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include "failover/rules/stops_due.hpp"
#include "os/platform/clock.hpp"

namespace dexlock {
namespace {

using std::chrono::nanoseconds;

constexpr std::chrono::milliseconds kAnswerGrace{10'000};  // on top of what its work may take

}  // namespace

std::optional<GuardOrders::Done> GuardOrders::look(PackageState state) {
  const bool all = state != PackageState::running && state != PackageState::degraded;
  const Verb verb = state == PackageState::unknown ? Verb::probe : Verb::status;
  std::vector<PackageStep> steps;
  for (const std::size_t at : looks_.begin(settings_.resources, all, boot_time())) {
    steps.push_back(step_of(settings_, settings_.resources[at], verb));
  }
  if (steps.empty()) {
    return end_look({});
  }
  ask(Kind::look, "look", steps);
  return std::nullopt;
}

void GuardOrders::is_down() {
  looks_.set_past(Past::nothing);
  complaint_.clear();
}

std::vector<PackageStep> GuardOrders::stops() const {
  std::vector<PackageStep> stops = steps_of(settings_, Verb::stop);
  // Only scripts and agents have an idle status, and they are stopped in reverse order.
  auto stop = stops.rbegin();
  for (std::size_t at = 0; at < settings_.resources.size(); ++at) {
    const Resource& resource = settings_.resources[at];
    if (resource.kind != ResourceKind::unit) {
      stop = std::ranges::find(stop, stops.rend(), step_of(settings_, resource, Verb::stop).words,
                               &PackageStep::words);
      (stop++)->idle = looks_.idle_at(settings_.resources, at);
    }
  }
  return stops;
}

void GuardOrders::recall(const std::vector<PackageStep>& stops) {
  std::vector<std::optional<int>> idle;
  for (const Resource& resource : settings_.resources) {
    const PackageStep* const stop = same_stop(stops, step_of(settings_, resource, Verb::stop));
    idle.push_back(stop == nullptr ? std::nullopt : stop->idle);
  }
  looks_.recall(idle);
}

// What a supervisor has found running here is completed, not started twice.
void GuardOrders::start() {
  std::vector<PackageStep> steps;
  for (std::size_t at = 0; at < settings_.resources.size(); ++at) {
    if (!looks_.is_up(at)) {
      steps.push_back(step_of(settings_, settings_.resources[at], Verb::start));
    }
  }
  looks_.set_past(Past::tried);
  ask(Kind::start, "start", steps.empty() ? steps_of(settings_, Verb::start) : steps);
}

void GuardOrders::stop(const std::vector<PackageStep>& steps) {
  tell_({"abort"});
  after_sweep_.clear();
  ask_to_stop(steps);
}

void GuardOrders::kill(const std::vector<PackageStep>& steps) {
  tell_({"abort"});
  after_sweep_ = steps;
  sweep();
}

void GuardOrders::fence(const PackageStep& step) { ask(Kind::fence, "stop", {step}); }

void GuardOrders::ask_to_stop(const std::vector<PackageStep>& steps) {
  stopping_ = steps;
  ask(Kind::stop, "stop", stopping_);
}

void GuardOrders::ask(Kind kind, const std::string& mode, const std::vector<PackageStep>& steps) {
  nanoseconds limit = kAnswerGrace;
  Words words{"run", next_id(), mode};
  for (const PackageStep& step : steps) {
    limit += step.limit;
    append_step(words, step);
  }
  pending_ = Pending{kind, words[1], boot_time() + limit};
  tell_(words);
}

void GuardOrders::sweep() {
  const std::string id = next_id();
  pending_ = Pending{Kind::sweep, id, boot_time() + kAnswerGrace};
  tell_({"kill", id});
}

bool GuardOrders::is_overdue() const { return pending_ && boot_time() >= pending_->until; }

std::optional<GuardOrders::Done> GuardOrders::give_up() {
  return end({StepEnd{.timed_out = true, .status = -1, .output = "the guard is not responding"}});
}

std::optional<GuardOrders::Done> GuardOrders::on_ran(const Words& words) {
  if (words.size() < 3 || !pending_ || pending_->id != words[1]) {
    return std::nullopt;
  }
  std::vector<StepEnd> ends;
  for (std::size_t at = 2; at + 2 < words.size(); at += 3) {
    int status = -1;
    std::from_chars(words[at + 1].data(), words[at + 1].data() + words[at + 1].size(), status);
    ends.push_back({.timed_out = words[at] == "1", .status = status, .output = words[at + 2]});
  }
  return end(ends);
}

std::optional<GuardOrders::Done> GuardOrders::end(const std::vector<StepEnd>& ends) {
  const Kind kind = std::exchange(pending_, std::nullopt)->kind;
  const bool well = std::ranges::all_of(ends, [](const StepEnd& end) { return end.status == 0; });
  const std::string why = well || ends.empty() ? "" : trouble_of(ends.back());
  switch (kind) {
    case Kind::look:
      return end_look(ends);
    case Kind::tidy:
      return Done{.order = Done::Order::look,
                  .well = true,
                  .why =
                      "its status check reports that it is running, but no supervisor started it "
                      "on this host",
                  .health = Health::down};
    case Kind::start:
      looks_.set_past(well ? Past::started : Past::tried);
      return Done{.order = Done::Order::start, .well = well, .why = why};
    case Kind::stop:
      if (!well) {
        return end_stop(ends);
      }
      sweep();  // nothing of it may be left
      return std::nullopt;
    case Kind::look_after:
      return end_look_after(ends);
    case Kind::sweep:
      if (well && !after_sweep_.empty()) {
        ask_to_stop(std::exchange(after_sweep_, {}));
        return std::nullopt;
      }
      return Done{.order = Done::Order::stop, .well = well, .why = well ? "" : ends.back().output};
    case Kind::fence:
      return Done{.order = Done::Order::stop, .well = well, .why = "the fence command " + why};
  }
  return std::nullopt;
}

// There may have been nothing to stop. But if a KILL has not changed what the stop complains of, it
// is something else that cannot be stopped.
std::optional<GuardOrders::Done> GuardOrders::end_stop(const std::vector<StepEnd>& ends) {
  const std::string why = trouble_of(ends.back());
  const bool same = std::exchange(complaint_, why) == why;
  if (same || ends.back().timed_out || ends.size() > stopping_.size()) {
    return Done{.order = Done::Order::stop, .well = false, .why = why};
  }
  stopping_.erase(stopping_.begin(),
                  stopping_.begin() + static_cast<std::ptrdiff_t>(ends.size()) - 1);
  ask(Kind::look_after, "look", {look_after(stopping_.front()).step});
  return std::nullopt;
}

std::optional<GuardOrders::Done> GuardOrders::end_look_after(const std::vector<StepEnd>& ends) {
  if (health_after(stopping_.front(), ends.back()) != Health::down) {
    return Done{.order = Done::Order::stop, .well = false, .why = complaint_};
  }
  stopping_.erase(stopping_.begin());
  if (stopping_.empty()) {
    sweep();
  } else {
    ask(Kind::stop, "stop", stopping_);
  }
  return std::nullopt;
}

std::optional<GuardOrders::Done> GuardOrders::end_look(const std::vector<StepEnd>& ends) {
  const Sight sight = looks_.end(settings_.resources, ends);
  if (sight.doubtful) {
    std::vector<PackageStep> stops = steps_of(settings_, Verb::stop);
    std::erase_if(stops, [](const PackageStep& step) {
      return look_after(step).kind != ResourceKind::script;
    });
    ask(Kind::tidy, "stop", stops);
    return std::nullopt;
  }
  if (sight.health == Health::up || sight.health == Health::degraded) {
    looks_.set_past(Past::started);  // by somebody else: systemd and agents are believed
  }
  return Done{
      .order = Done::Order::look, .well = true, .why = sight.detail, .health = sight.health};
}

}  // namespace dexlock
