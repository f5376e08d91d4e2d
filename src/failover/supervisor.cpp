#include "failover/supervisor.hpp"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <ctime>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/api/command_support.hpp"
#include "client/backends/backend.hpp"
#include "dexlock/one_shot.hpp"
#include "failover/agent_metadata.hpp"
#include "failover/children.hpp"
#include "failover/cluster_watch.hpp"
#include "failover/command_check.hpp"
#include "failover/event_log.hpp"
#include "failover/guard_trace.hpp"
#include "failover/package_driver.hpp"
#include "failover/package_load.hpp"
#include "failover/package_tree.hpp"
#include "failover/rules/outlook.hpp"
#include "failover/saying.hpp"
#include "failover/shutdown_order.hpp"
#include "failover/standby_check.hpp"
#include "failover/supervisor_lock.hpp"
#include "failover/supervisor_requests.hpp"
#include "failover/supervisor_signals.hpp"
#include "failover/unit_survey.hpp"
#include "os/environment.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/events.hpp"
#include "os/platform/process_table.hpp"
#include "os/platform/processes.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

constexpr milliseconds kLookShortest{200};  // between two looks at the other hosts
constexpr milliseconds kLookLongest{2'000};
// A 0.8.0 supervisor orders the shutdown only if the guard was started with this variable.
constexpr const char* kNewGuardVariable = "DEXLOCK_RELEASES_STOP_JOBS";

// The packages that this one depends on.
std::set<std::string> others_in(const PackageSettings& settings) {
  std::set<std::string> others;
  for (const auto* list : {&settings.together, &settings.apart, &settings.after}) {
    others.insert(list->begin(), list->end());
  }
  return others;
}

// Logs the findings that are new since the review `before`.
void warn_about_units(const std::string& package, const UnitReview& review,
                      const UnitReview& before) {
  const auto warn = [&](std::vector<std::string> UnitReview::*findings) {
    for (const std::string& text : review.*findings) {
      if (std::ranges::find(before.*findings, text) == (before.*findings).end()) {
        say(package + ": warning: " + text);
      }
    }
  };
  warn(&UnitReview::hazards);
  warn(&UnitReview::problems);
  if (!review.complete) {
    warn(&UnitReview::notes);
  }
}

// Returns an empty string unless an agent may need the promotion that it never gets.
std::string missing_promotion(const PackageSettings& settings) {
  const auto agent = std::ranges::find_if_not(settings.promotable_agents, works_without_promotion);
  return agent == settings.promotable_agents.end() ? "" : promotion_warning(*agent);
}

class Supervisor {
 public:
  Supervisor(SupervisorOptions options, UniqueFd lock, SupervisorRequests requests)
      : options_(std::move(options)),
        lock_(std::move(lock)),
        requests_(std::move(requests)),
        outlook_(options_.host),
        events_(options_.settings.name, options_.host, children_),
        package_(options_.settings,
                 {options_.directory, options_.guard_program, options_.host, children_},
                 [this](PackageState from, PackageState to) { on_change(from, to); }) {
    adopt_orphans();  // heir of what a killed guard might leave
  }

  Result<void> go() {
    if (signals_.fd() < 0) {
      return fail(Errc::io,
                  "cannot receive signals: signalfd failed; raise the limit on open files");
    }
    wish();
    if (const auto begun = package_.begin(); !begun) {
      return begun;
    }
    // Its thread inherits the blocked signals.
    watch_.emplace(options_.settings.name, options_.host,
                   std::clamp(options_.settings.pace, kLookShortest, kLookLongest));
    watch_->regard(others_in(options_.settings));
    while (!package_.machine().may_leave()) {
      package_.go_on();
      go_on_with_load();
      review_units_again();
      check_standby();
      commands_.advance(options_.settings);
      order_shutdown();
      place();
      report();
      events_.go_on();
      wait();
    }
    package_.end();
    report();
    watch_.reset();  // its last word is published
    events_.finish();
    order_.remove();
    return {};
  }

 private:
  // --- the others

  void place() {
    if (auto sight = watch_->take()) {
      outlook_.saw(std::move(sight->packages), sight->begun);
    }
    wish();
  }

  void wish() {
    Wish wish =
        outlook_.wish(options_.settings.placement(), package_.machine(), leave_, boot_time());
    wish.elsewhere = wish.elsewhere || standby_.forbids_lock();
    package_.wish(wish);
  }

  void order_shutdown() {
    if (!leave_) {  // During a shutdown, systemd would refuse a new unit.
      order_.advance(options_.settings.units.held);
    }
  }

  void check_standby() {
    if (package_.machine().state() == PackageState::standby) {
      standby_.advance(options_.settings);
    }
  }

  void report() {
    const PackageMachine& machine = package_.machine();
    const bool stands_by = machine.state() == PackageState::standby;
    HostReport own{.state = machine.state(),
                   .since = state_since_,
                   .token = stands_by ? 0 : package_.token(),
                   .failures = machine.failures(),
                   .ready = machine.seeks(),
                   .stands_back = machine.stands_back_until(boot_time()).has_value(),
                   .waits = stands_by ? outlook_.waits() : "",
                   .digest = digest_of(options_.settings),
                   .error = machine.error()};
    const PackageDriver::LockDelay& delay = package_.lock_delay();
    if (machine.seeks() && !delay.why.empty() && (delay.is_refusal || outlook_.is_stalled())) {
      own.error = "cannot acquire the package's lock: " + delay.why;
      if (delay.is_refusal) {
        own.ready = false;  // No other host should hand the package to this one.
        own.waits = "the lock was refused";
      }
    }
    if (!standby_.obstacle().empty()) {
      own.ready = false;
      own.stands_back = false;
      own.waits = kCannotTakeOver;
      own.error = standby_.obstacle();
    } else if (own.error.empty()) {
      own.error = missing_promotion(options_.settings);
    }
    for (const std::string& warning : commands_.warnings()) {
      own.error += (own.error.empty() ? "" : "; ") + warning;
    }
    for (const auto& [resource, warning] : standby_.warnings()) {
      own.error += (own.error.empty() ? "" : "; ") + warning;
    }
    if (const auto report = outlook_.report(options_.settings.name, std::move(own))) {
      watch_->report(*report);
    }
  }

  void on_change(PackageState from, PackageState to) {
    state_since_ = std::time(nullptr);
    survey_.reset();
    standby_.reset();
    if (to == PackageState::running) {
      survey_at_ = boot_time();  // systemd may have loaded more units for the start
    }
    events_.add(from, to, package_.machine().error(), options_.settings.on_event);
    if (from == PackageState::standby) {
      wish();  // before the guard tells anything of the package
      if (watch_) {
        watch_->look_now();
      }
    }
  }

  // --- signals, waiting

  void on_signal(int signal) {
    switch (signal) {
      case SIGTERM:
      case SIGINT:
        leave_ = true;
        wish();
        break;
      case SIGHUP:
      case SIGUSR1:
        on_request("reload");
        break;
      case SIGUSR2:
        watch_->look_now();
        break;
      case SIGQUIT:
        on_request("restart");
        break;
      default:
        break;
    }
  }

  // A request discards a load in progress, which may have read the files before the caller's edit.
  void on_request(const std::string& request) {
    if (request == "reload" || request == "restart") {
      load_.emplace(options_.settings.name, children_);
      (request == "reload" ? reloads_ : restarts_) = true;
    } else if (request == "ping") {
      requests_.answer(request, {"done"});
    } else {
      requests_.answer(request,
                       {"refused", "the supervisor does not know this request; upgrade it"});
    }
  }

  // The agents are asked about themselves, and may take their time.
  void go_on_with_load() {
    if (!load_) {
      return;
    }
    if (const auto settings = load_->go_on()) {
      load_.reset();
      if (std::exchange(reloads_, false)) {
        take_settings(*settings);
      }
      if (std::exchange(restarts_, false)) {
        restart_if_possible(*settings);
      }
    }
  }

  void restart_if_possible(const Result<PackageSettings>& settings) {
    const auto decline = [this](const char* answer, const std::string& reason) {
      const std::string text = "the supervisor was not restarted: " + reason;
      say(text);
      requests_.answer("restart", {answer, text});
    };
    const std::string& program = options_.own_program.front();
    if (!settings) {
      decline("invalid", settings.error().text);
    } else if (leave_) {
      decline("refused", "it is shutting down; start it again after it has exited");
    } else if (::access(program.c_str(), X_OK) != 0) {
      decline("refused", program + " is missing or not executable; install it again");
    } else {
      start_again();
    }
  }

  void keep_settings(const std::string& reason) {
    const std::string text = "keeping the previous settings: " + reason;
    say(text);
    requests_.answer("reload", {"invalid", text});
  }

  void take_settings(const Result<PackageSettings>& settings) {
    if (!settings) {
      keep_settings(settings.error().text);
      return;
    }
    const bool keeps_resources = has_same_resources(*settings, options_.settings);
    // What is put in would be taken for a part that has died.
    if (package_.machine().state() != PackageState::standby && !keeps_resources) {
      keep_settings("the resources of " + settings->name +
                    " cannot be changed while it is active on this host; stop it first");
      return;
    }
    if (!keeps_resources && !settings->units.hazards.empty()) {
      keep_settings(settings->units.hazards.front());
      return;
    }
    survey_.reset();
    const bool keeps_units = !settings->units.complete && keeps_resources;
    const UnitReview units = keeps_units ? options_.settings.units : settings->units;
    warn_about_units(options_.settings.name, units, options_.settings.units);
    const bool has_new_lease = settings->timeout != options_.settings.timeout ||
                               settings->stop_timeout != options_.settings.stop_timeout;
    options_.settings = *settings;
    options_.settings.units = units;
    standby_.reset();
    commands_.reset();
    watch_->regard(others_in(options_.settings));
    package_.new_settings();
    if (has_new_lease) {
      package_.request_lock_again();
    }
    say(options_.settings.name + ": reloaded the settings");
    std::string warning;
    if (has_new_lease && package_.token() != 0) {
      warning =
          "warning: the held lock keeps its previous timeout and stop_timeout; stop and start "
          "the package to apply the new ones";
      say(options_.settings.name + ": " + warning);
    }
    requests_.answer("reload", {"done", warning});
  }

  [[nodiscard]] nanoseconds survey_pause() const {
    constexpr milliseconds kPauseDuringRepair{5'000};
    const PackageSettings& settings = options_.settings;
    return settings.units.obstacles.empty() ? settings.timeout
                                            : std::min(settings.timeout, kPauseDuringRepair);
  }

  // A software upgrade or an operator can enable a socket or add a unit at any time.
  void review_units_again() {
    const PackageState state = package_.machine().state();
    const bool is_steady = state == PackageState::standby || state == PackageState::running ||
                           state == PackageState::degraded;
    if (!survey_ && is_steady && boot_time() >= survey_at_) {
      survey_at_ = boot_time() + survey_pause();
      survey_.emplace(options_.settings, children_);
    }
    const auto review = survey_ ? survey_->go_on() : std::nullopt;
    if (!review) {
      return;
    }
    survey_.reset();
    if (review->complete) {
      const UnitReview before = std::exchange(options_.settings.units, *review);
      warn_about_units(options_.settings.name, *review, before);
      if (before.attached != review->attached) {
        package_.new_settings();
      }
    }
  }

  // The same process: whoever has started it sees nothing of it.
  void start_again() {
    requests_.stop_listening();  // Only the new program may confirm the restart.
    requests_.answer("restart", {"restarting"});
    watch_.reset();
    commands_.reset();
    std::vector<std::string> words = options_.own_program;
    const std::vector<char*> arguments = pointers(words);
    // What is sent meanwhile waits, blocked as it is, for the program that follows.
    ::execv(arguments[0], arguments.data());
    ::_exit(127);  // whoever has started this starts it again
  }

  [[nodiscard]] nanoseconds next_time() const {
    const nanoseconds now = boot_time();
    nanoseconds next = package_.next_time();
    for (const auto& at : {events_.next_time(), load_ ? load_->next_time() : std::nullopt,
                           survey_ ? survey_->next_time() : std::nullopt,
                           leave_ ? std::nullopt : order_.next_time()}) {
      next = at ? std::min(next, *at) : next;
    }
    if (const auto at = outlook_.next_time(); at && *at > now) {
      next = std::min(next, *at);
    }
    return std::max(next, now);
  }

  void wait() {
    std::vector<int> fds{package_.fd(), signals_.fd(), watch_->fd(), events_.end_fd(),
                         events_.output_fd()};
    const std::vector<int> none;
    for (const auto& more :
         {load_ ? load_->fds() : none, survey_ ? survey_->fds() : none, standby_.fds(),
          commands_.fds(), requests_.fds(), leave_ ? none : order_.fds()}) {
      fds.insert(fds.end(), more.begin(), more.end());
    }
    std::vector<pollfd> watched;
    for (const int fd : fds) {
      watched.push_back({.fd = fd, .events = POLLIN, .revents = 0});
    }
    timer_.poll_until(watched, next_time());
    if (watched[0].revents != 0) {
      package_.hear();
    }
    while (const auto signal = signals_.take()) {
      on_signal(*signal);
    }
    for (const std::string& request : requests_.take()) {
      on_request(request);
    }
    static_cast<void>(children_.status_of(0));
  }

  SupervisorOptions options_;
  UniqueFd lock_;
  SupervisorRequests requests_;
  SupervisorSignals signals_;
  BootTimer timer_;
  Children children_;
  Outlook outlook_;
  EventLog events_;
  std::optional<ClusterWatch> watch_;
  PackageDriver package_;
  std::optional<PackageLoad> load_;  // of settings that are read again
  std::optional<UnitSurvey> survey_;
  nanoseconds survey_at_ = boot_time() + survey_pause();
  StandbyCheck standby_{children_};
  CommandCheck commands_{children_};
  ShutdownOrder order_{options_.settings.name, children_};
  std::int64_t state_since_ = std::time(nullptr);
  bool leave_ = false;
  bool restarts_ = false;  // once the settings have been read
  bool reloads_ = false;
};

}  // namespace

Result<void> supervise(SupervisorOptions options) {
  SupervisorSignals::block();  // before the lock tells others whom to signal
  auto lock = lock_as_supervisor(options.directory);
  if (!lock) {
    return std::unexpected(lock.error());
  }
  SupervisorRequests requests(options.directory);
  if (const auto reserved = reserve_descriptors_for_stopping(); !reserved) {
    return reserved;
  }
  // If an earlier guard has left a trace, the package may be running and needs its supervisor.
  const UnitReview& units = options.settings.units;
  if (!units.hazards.empty() && !read_trace(options.directory)) {
    for (const std::string& hazard : units.hazards) {
      say(options.settings.name + ": " + hazard);
    }
    return fail(Errc::bad_config,
                "refusing to start because the package could end up running on two hosts at once");
  }
  warn_about_units(options.settings.name, units, {});
  if (const std::string warning = missing_promotion(options.settings); !warning.empty()) {
    say(options.settings.name + ": warning: " + warning);
  }
  if (const auto change = change_of_locks()) {
    say(*change);
  }
  // Every guard must use the same Kubernetes cluster, however much later it starts.
  for (const std::string& setting : with_exported_choices({})) {
    const auto equals = setting.find('=');
    ::setenv(setting.substr(0, equals).c_str(), setting.substr(equals + 1).c_str(), 1);
  }
  ::setenv(kNewGuardVariable, "1", 1);
  return Supervisor(std::move(options), std::move(*lock), std::move(requests)).go();
}

}  // namespace dexlock
