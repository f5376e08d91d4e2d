#include "sim/users/package_host.hpp"

#include <algorithm>
#include <chrono>
#include <ranges>
#include <utility>

#include "failover/rules/stops_due.hpp"
#include "sim/base/draw.hpp"

namespace dexlock::sim {
namespace {

// The real supervisor uses the same times.
constexpr std::chrono::seconds kAliveInterval{1};
constexpr std::chrono::seconds kSeekRetryPause{1};
constexpr std::chrono::milliseconds kGuardGrace{500};

std::optional<Nanoseconds> earliest_of(std::initializer_list<std::optional<Nanoseconds>> times) {
  std::optional<Nanoseconds> first;
  for (const auto& time : times) {
    first = time && (!first || *time < *first) ? time : first;
  }
  return first;
}

}  // namespace

PackageHost::PackageHost(Host& host, PackageBoard& board) : LeaseHolder(host), board_(board) {
  use_locks({kLockName});
  processes_.emplace(host, terms_.lease, has_fence());
  board.is_up[host.name()] = [this] { return work_.on && !work_.frozen; };
  supervisor_at_ = within(sim_.scenario.think_max);
}

std::string PackageHost::state_text() const {
  return (supervisor_ ? std::string(name_of(supervisor_->machine.state())) : "unsupervised") +
         (!guard_  ? ", without a guard"
          : lease_ ? ", with a lease"
                   : ", without a lease");
}

Nanoseconds PackageHost::share(std::int64_t divisor) const {
  return between(sim_.random, kAtOnce, Nanoseconds(terms_.lease) / divisor);
}

Nanoseconds PackageHost::draw_absence() const {
  return chance(200'000) ? 2 * GuardMachine::kSupervisorSilenceLimit + 4 * share(1) : 2 * share(1);
}

// --- Events

std::optional<Nanoseconds> PackageHost::own_timer() const {
  if (satisfied_) {
    return std::nullopt;
  }
  return earliest_of({supervisor_at_, supervisor_ ? supervisor_->killed_at : std::nullopt,
                      supervisor_timer(), guard_wake_time()});
}

void PackageHost::on_own_timer() {
  const auto is_due = [this](std::optional<Nanoseconds> at) { return at && *at <= sim_.now(); };
  if (is_due(supervisor_at_)) {
    begin_supervisor();
  } else if (supervisor_ && is_due(supervisor_->killed_at)) {
    kill_supervisor();
  } else if (is_due(supervisor_timer())) {
    run_supervisor();
  }
  if (is_due(guard_wake_time()) && process_->alive()) {
    run_guard();
  }
  ask_whether_stopped();
  leave_once_served();
}

void PackageHost::on_rebooted() {
  processes_->remove_all();
  has_guard_trace_ = false;
  impaired_at_ = {};
  if (!satisfied_) {
    kill_supervisor();
  }
}

void PackageHost::on_healed() {
  // This move names no host, so that no host keeps waiting for an earlier one.
  board_.want({.move = board_.wanted().move + 1, .to = "-"}, sim_.now());
  if (supervisor_) {
    supervisor_->killed_at = supervisor_->wish_at = std::nullopt;
    supervisor_->paused_until = {};
  } else {
    supervisor_at_ = sim_.now();
  }
}

// After the faults have stopped, each host runs the package once and then leaves it to the others.
void PackageHost::leave_once_served() {
  if (!sim_.healed || !supervisor_) {
    return;
  }
  if (!leaves_ && supervisor_->machine.state() == PackageState::running && work_.on) {
    leaves_ = true;
    follow_wishes();
  }
  if (supervisor_->machine.may_leave() && !lease_ && guard_ && !guard_->is_acquiring) {
    satisfied_ = true;
    board_.gone(host_.name());
    guard_.reset();
    exit_process();
  }
}

// --- The life of a supervisor

void PackageHost::begin_supervisor() {
  note("starts a supervisor");
  supervisor_at_.reset();
  const Nanoseconds lease(terms_.lease);
  const Nanoseconds now = sim_.now();
  const MachineSettings settings{.pace = std::max(lease / 5, kAtOnce),
                                 .start_timeout = lease,
                                 .migration_threshold = 1 + static_cast<int>(host_.index() % 2),
                                 .failure_timeout = lease,
                                 .can_fence = has_fence()};
  Supervisor& supervisor = supervisor_.emplace(Supervisor{
      .machine = PackageMachine(settings, now), .outlook = Outlook(host_.name()), .began = now});
  if (sim_.planted(Plant::package_wishes_assumed)) {
    supervisor.outlook.saw({}, Nanoseconds::max());
  }
  if (const Nanoseconds every = sim_.scenario.kill_every; !sim_.healed && every.count() > 0) {
    supervisor.killed_at = within(every * 2);
  }
  if (!sim_.healed) {
    supervisor.wish_at = within(sim_.scenario.patience_max);
  }
  read_package_file();
  static_cast<void>(supervisor.machine.wish({.maintenance = true}, now));
  begin_look();
  if (!guard_ && has_guard_trace_) {
    static_cast<void>(supervisor.machine.granted(now));
    static_cast<void>(supervisor.machine.lost("its guard has exited", now));
    supervisor.emergency.emplace(will(), Words{}, host_.now().boot + terms_.stop);
    return;
  }
  connect_to_guard();
  follow_wishes();
}

void PackageHost::kill_supervisor() {
  note("loses its supervisor");
  if (!guard_) {
    processes_->abort_command();
  } else {
    guard_->wake_at = host_.now().boot;
  }
  disconnect();
  supervisor_.reset();
  board_.gone(host_.name());
  supervisor_at_ = sim_.now() + (sim_.healed ? kAtOnce : draw_absence());
}

// Most packages also have an address, which an operator changes between two supervisors.
void PackageHost::read_package_file() {
  file_ = {step_for(PackageProcesses::kService, "stop")};
  if (host_.index() % 4 != 1) {
    file_.push_back(step_for("address " + std::to_string(sim_.random.below(4)), "stop"));
  }
  stops_ = sim_.planted(Plant::package_parts_forgotten) ? file_ : stops_due(stops_, file_);
}

PackageStep PackageHost::step_for(const std::string& resource, const std::string& verb) const {
  return {.label = verb + " of " + resource,
          .words = {resource, verb},
          .settings = {},
          .limit = verb == "status" ? terms_.lease / 4 : std::max(terms_.stop, terms_.lease / 2)};
}

Will PackageHost::will() const {
  return {.stop = stops_,
          .fence = has_fence() ? std::optional(step_for(PackageProcesses::kFence, "host"))
                               : std::nullopt};
}

std::optional<Nanoseconds> PackageHost::supervisor_timer() const {
  if (!supervisor_) {
    return std::nullopt;
  }
  const Supervisor& supervisor = *supervisor_;
  const Nanoseconds now = sim_.now();
  if (supervisor.paused_until > now) {
    return supervisor.paused_until;
  }
  if (supervisor.emergency) {
    const auto wake_at = supervisor.emergency->wake_time();
    return wake_at ? host_.clock().when_boot_shows(*wake_at, now) : processes_->command_end_time();
  }
  if (!is_connected_ || !supervisor.inbox.empty()) {
    return now;
  }
  return earliest_of({supervisor.machine.next_time(), supervisor.look_at, supervisor.alive_at,
                      supervisor.seek_at, supervisor.wish_at, guard_overdue_at()});
}

std::optional<Nanoseconds> PackageHost::guard_overdue_at() const {
  const HeldLease& lease = supervisor_->lease;
  if (!supervisor_->machine.holds()) {
    return std::nullopt;
  }
  return host_.clock().when_boot_shows(lease.term + lease.signal_at + kGuardGrace, sim_.now());
}

void PackageHost::run_supervisor() {
  Supervisor& supervisor = *supervisor_;
  const Nanoseconds now = sim_.now();
  const auto is_due = [now](std::optional<Nanoseconds> at) { return at && *at <= now; };
  if (supervisor.emergency) {
    continue_emergency_stop();
    return;
  }
  for (const Words& words : std::exchange(supervisor.inbox, {})) {
    receive(words);
  }
  if (!is_connected_ || is_due(guard_overdue_at())) {
    replace_guard();
    return;
  }
  if (is_due(supervisor.alive_at)) {
    supervisor.alive_at = now + kAliveInterval;
    send({"alive"});
  }
  if (is_due(supervisor.wish_at)) {
    change_wish();
  }
  if (is_due(supervisor.seek_at)) {
    supervisor.seek_at.reset();
    send({"seek"});
  }
  if (is_due(supervisor.look_at)) {
    supervisor.look ? end_look() : begin_look();
  }
  follow_wishes();
  obey(supervisor.machine.tick(now));
}

// --- A supervisor and its guard

void PackageHost::replace_guard() {
  Supervisor& supervisor = *supervisor_;
  if (guard_) {
    disconnect();
    kill();  // The supervisor returns here once the process is gone.
    return;
  }
  supervisor.requests.clear();
  if (supervisor.machine.state() == PackageState::standby) {
    connect_to_guard();
    if (supervisor.machine.seeks()) {
      send({"seek"});
    }
    return;
  }
  note("stops the package in place of its guard");
  obey(supervisor.machine.lost("its guard was killed", sim_.now()));
  supervisor.emergency.emplace(will(), Words{}, supervisor.lease.term + supervisor.lease.kill_at);
}

void PackageHost::continue_emergency_stop() {
  EmergencyStop& stop = *supervisor_->emergency;
  const Nanoseconds boot = host_.now().boot;
  if (const auto end = processes_->take_end()) {
    stop.on_command_ended(*end, boot);
  }
  while (const auto action = stop.next(boot)) {
    if (const auto swept = processes_->perform(*action)) {
      stop.on_swept(*swept, boot);
    }
  }
  update_work();
  if (stop.is_over()) {
    const bool succeeded = stop.error().empty();
    supervisor_->emergency.reset();
    connect_to_guard();
    on_stopped(succeeded);
  }
}

void PackageHost::connect_to_guard() {
  Supervisor& supervisor = *supervisor_;
  const Nanoseconds now = sim_.now();
  if (!guard_) {
    start_guard();
  }
  is_connected_ = true;
  supervisor.outbox.clear();
  guard_->machine.on_supervisor_connected(host_.now().boot);
  deliver({"hello", std::string(kTalkVersion)});
  const Words hello = std::move(supervisor.inbox.front());
  supervisor.inbox.pop_front();
  supervisor.lease = read_lease(hello, 6).value();
  deliver({"lease", std::to_string(terms_.lease.count()), std::to_string(terms_.stop.count()),
           kLockName, "", host_.index() % 2 == 0 ? "watchdog" : ""});
  deliver(words_of(will()));
  guard_->wake_at = host_.now().boot;
  const bool is_stopping = hello[4] == "1";
  if (!is_stopping && supervisor.lease.token == 0) {
    return;
  }
  sim_.counts.add(Seen::packages_found);
  const auto acts = supervisor.machine.granted(now);
  if (is_stopping) {
    static_cast<void>(supervisor.machine.lost("its supervisor was down for too long", now));
  } else {
    obey(acts);
  }
}

// A supervisor can be paused between a decision and its message, which then arrives late. The
// guard closes the connection if the socket fills up meanwhile.
void PackageHost::send(Words words) {
  supervisor_->outbox.push_back(std::move(words));
  if (sim_.scenario.pause_every.count() > 0 && sim_.fault(30'000)) {
    note("has a paused supervisor");
    supervisor_->paused_until = sim_.now() + draw_absence();
    if (chance(200'000)) {
      disconnect();
    }
  }
}

void PackageHost::receive(const Words& words) {
  Supervisor& supervisor = *supervisor_;
  PackageMachine& machine = supervisor.machine;
  const std::string& verb = words.front();
  const Nanoseconds now = sim_.now();
  if (verb == "granted") {
    supervisor.lease = read_lease(words, 1).value();
    if (machine.state() == PackageState::standby) {
      supervisor.granted = now;
      static_cast<void>(machine.wish({.maintenance = true}, now));
    }
    obey(machine.granted(now));
    follow_wishes();
    begin_look();
  } else if (verb == "term") {
    supervisor.lease.term = Nanoseconds(std::stoll(words[1]));
  } else if (verb == "refused" && machine.seeks()) {
    supervisor.seek_at = now + kSeekRetryPause;
  } else if (verb == "released") {
    obey(machine.released(now));
  } else if (verb == "lost") {
    supervisor.requests.clear();
    obey(machine.lost(words[1], now));
  } else if (verb == "will") {
    on_stopped(words[1] == "1");
  } else if (verb == "ran" && !supervisor.requests.empty() &&
             supervisor.requests.front()[1] == words[1]) {
    on_reply(words);
  }
}

void PackageHost::on_reply(const Words& words) {
  Supervisor& supervisor = *supervisor_;
  bool succeeded = true;
  std::optional<Health> health;
  for (std::size_t at = 2; at + 2 < words.size(); at += 3) {
    const StepEnd end{.timed_out = words[at] == "1", .status = std::stoi(words[at + 1])};
    const Health part = health_of(ResourceKind::script, end);
    health = together(health.value_or(part), part);
    succeeded = succeeded && end.status == 0;
  }
  supervisor.requests.pop_front();
  if (succeeded && !supervisor.requests.empty()) {
    send(supervisor.requests.front());
    return;
  }
  supervisor.requests.clear();
  if (supervisor.act == Act::probe) {
    // A resource of an earlier configuration is not checked, and may still be up.
    const bool may_be_partly_up = health == Health::down && stops_.size() > file_.size();
    obey(supervisor.machine.probed(may_be_partly_up ? Health::partly : *health, "", sim_.now()));
  } else if (supervisor.act == Act::start) {
    obey(supervisor.machine.started(succeeded, "", sim_.now()));
  } else {
    on_stopped(succeeded);
  }
}

void PackageHost::on_stopped(bool succeeded) {
  PackageMachine& machine = supervisor_->machine;
  if (succeeded && !machine.holds()) {
    send({"release"});
    if (machine.seeks()) {
      send({"seek"});
    }
  }
  obey(machine.stopped(succeeded, "", sim_.now()));
}

void PackageHost::obey(const PackageMachine::Acts& acts) {
  for (const Act act : acts) {
    if (act == Act::seek) {
      send({"seek"});
    } else if (act == Act::withdraw) {
      supervisor_->seek_at.reset();
      send({"withdraw"});
    } else if (act == Act::release) {
      send({"release"});
    } else {
      begin_requests(act);
    }
  }
  if (supervisor_->machine.state() == PackageState::standby && stops_.size() > file_.size()) {
    stops_ = file_;
    send(words_of(will()));
  }
  report();
}

void PackageHost::begin_requests(Act act) {
  Supervisor& supervisor = *supervisor_;
  const auto sweep = [this] { return Words{"kill", std::to_string(++last_request_)}; };
  const auto steps_to = [this](const std::string& verb) {
    std::vector<PackageStep> steps;
    for (const PackageStep& stop : std::views::reverse(file_)) {
      steps.push_back(step_for(stop.words.front(), verb));
    }
    return steps;
  };
  supervisor.act = act;
  if (act == Act::probe) {
    supervisor.requests = {run_request("look", steps_to("status"))};
  } else if (act == Act::start) {
    board_.on_start(host_.name(), std::max(supervisor.began, supervisor.granted), supervisor.seen,
                    sim_.now());
    supervisor.requests = {run_request("start", steps_to("start"))};
  } else if (act == Act::fence) {
    supervisor.requests = {run_request("stop", {*will().fence})};
  } else {
    send({"abort"});
    supervisor.requests = {run_request("stop", stops_), sweep()};
    if (act == Act::kill) {
      supervisor.requests.push_front(sweep());
    }
  }
  send(supervisor.requests.front());
}

Words PackageHost::run_request(const std::string& mode, const std::vector<PackageStep>& steps) {
  Words words{"run", std::to_string(++last_request_), mode};
  for (const PackageStep& step : steps) {
    append_step(words, step);
  }
  return words;
}

}  // namespace dexlock::sim
