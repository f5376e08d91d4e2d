// The checks of dex-lock doctor that concern the servers.
#include "dexlock/examination.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/plural.hpp"
#include "base/server_message.hpp"
#include "client/admin/admin.hpp"
#include "client/admin/disk_room.hpp"
#include "client/admin/external_store.hpp"
#include "client/admin/first_use_check.hpp"
#include "client/admin/host_examination.hpp"
#include "client/admin/lock_scan.hpp"
#include "client/admin/lost_servers.hpp"
#include "client/admin/server_sights.hpp"
#include "client/config/named_group.hpp"
#include "client/host/clock_rate.hpp"
#include "client/host/host_memory.hpp"
#include "protocol/lease/timing.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr std::size_t kClockSamples = 10;           // at the begin, and at the end
constexpr milliseconds kClockSamplingLimit{2'000};  // A slow server gets fewer samples.
constexpr milliseconds kSlowCommit{50};
constexpr milliseconds kSlowAnswer{500};

class ServersExamination {
 public:
  ServersExamination(const ExamineOptions& options, BlockingQueries& queries, TellDiagnosis tell)
      : options_(options), queries_(queries), tell_(std::move(tell)) {}

  void run(const GroupMembers& saved) {
    queries_.connect();
    rates_.resize(queries_.size());  // The group may have grown since the list was written.
    WriteProbe write_probe;
    ServerChecks checks = check_servers(queries_, write_probe);
    sight_ = std::move(checks.status);
    if (sight_.group.empty() && sight_.has_majority()) {
      for (const auto& [server, problem] : check_first_use(queries_)) {
        sight_.servers[server].trouble = checks.reports[server].problem = problem;
      }
    }
    if (capabilities(0).times_its_calls && sight_.reachable() > 0 && queries_.timeout_cause(0)) {
      queries_.connect();  // The store's own checks may explain why the write has hung.
    }
    LostServerCheck lost_servers(queries_, saved);
    const auto began = queries_.runtime().now().boot;
    sample_clocks(&ClockRate::add_first);
    tell_servers();
    tell_reports(checks.reports);
    tell_group();
    report_store_findings();
    tell_disks();
    tell_syncs(checks.writes);
    if (store_.has_timed_out()) {
      return;
    }
    tell_locks();
    const auto passed =
        std::chrono::duration_cast<milliseconds>(queries_.runtime().now().boot - began);
    if (options_.clock_time.count() > 0) {
      queries_.pause(std::max(options_.clock_time - passed, milliseconds(0)));
      sample_clocks(&ClockRate::add_last);
    }
    tell_clocks();
    std::ranges::for_each(lost_servers.diagnoses(), tell_);
  }

 private:
  void tell_about(std::size_t server, Diagnosis diagnosis) const {
    diagnosis.server = queries_.server(server).shown;
    diagnosis.text = without_server_name(diagnosis.text, diagnosis.server);
    tell_(diagnosis);
  }

  [[nodiscard]] const Capabilities& capabilities(std::size_t server) const {
    return queries_.config().servers[server].capabilities;
  }

  [[nodiscard]] bool is_rejected() const {
    std::size_t others = 0;
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      const auto& down = queries_.server(server).down;
      others += down && must_correct(down->code) ? 0U : 1U;
    }
    return sight_.usable && others < sight_.majority;
  }

  void tell_servers() const {
    for (std::size_t server = 0; server < sight_.servers.size(); ++server) {
      const ServerStatus& one = sight_.servers[server];
      const auto& down = queries_.server(server).down;
      if (down) {
        // One that is merely down is work for the day, as long as the others are a majority.
        const bool fails =
            must_correct(down->code) || down->code == Errc::store_damaged || !sight_.has_majority();
        tell_about(
            server,
            {.grade = fails ? Grade::fail : Grade::warn,
             .check = "server",
             .text = down->text,
             .remedy =
                 down->code == Errc::io
                     ? "check that the server is running, and that lock_servers has its address"
                     : ""});
        continue;
      }
      const bool slow = !one.answer || *one.answer > kSlowAnswer;
      tell_about(
          server,
          {.grade = slow ? Grade::warn : Grade::ok,
           .check = "server",
           .text = fmt::format("connect {} ms, ping {} ms", in_ms(one.greeting), in_ms(one.answer)),
           .remedy = slow ? "check the server's load and network connection, because every lock "
                            "operation waits for a majority of the servers"
                          : ""});
    }
  }

  void tell_reports(const std::vector<SelfReport>& reports) const {
    for (std::size_t server = 0; server < reports.size(); ++server) {
      if (!reports[server].problem.empty()) {
        tell_about(server, {.grade = sight_.has_majority() ? Grade::warn : Grade::fail,
                            .check = "server",
                            .text = reports[server].problem});
      }
      if (!reports[server].warning.empty()) {
        tell_about(server,
                   {.grade = Grade::warn, .check = "server", .text = reports[server].warning});
      }
    }
    if (const auto own = check_own_certificate(queries_); !own.text.empty()) {
      tell_({.grade = own.unusable ? Grade::fail : Grade::warn,
             .check = "certificate",
             .text = own.text});
    }
  }

  static std::string in_ms(const std::optional<std::chrono::nanoseconds>& time) {
    return time ? fmt::format("{:.2f}", std::chrono::duration<double, std::milli>(*time).count())
                : "?";
  }

  void tell_group() const {
    for (const AssemblyProblem& problem : queries_.assembly().problems()) {
      tell_({.grade = problem.fatal ? Grade::fail : Grade::warn,
             .check = "group",
             .text = problem.text});
    }
    tell_members();
    tell_({.grade = sight_.has_majority() ? Grade::ok : Grade::fail,
           .check = "majority",
           .text = is_rejected() ? kRejectedClientVerdict : sight_.verdict(),
           .remedy = queries_.assembly().lost_majority()});
    if (queries_.assembly().group() && sight_.usable && !queries_.config().embedded_default) {
      tell_(examine_named_group(queries_.config(), sight_.group));
    }
  }

  void tell_members() const {
    const auto& group = queries_.assembly().group();
    if (!group) {
      return;
    }
    std::size_t same = 0;
    for (std::size_t server = 0; server < sight_.servers.size(); ++server) {
      const ServerStatus& one = sight_.servers[server];
      if (!one.reachable) {
        continue;
      }
      if (one.group == group->id && one.epoch == group->epoch.value &&
          one.members == group->members) {
        ++same;
      } else {
        tell_about(
            server,
            {.grade = Grade::fail,
             .check = "group",
             .text = one.group.empty()
                         ? "its store does not belong to any group"
                         : "its store has a different list of members (group " + one.group + ")",
             .remedy = "make sure that the server uses its original store directory; if that is "
                       "lost, run dex-lock reconfigure (docs/servers.md)"});
      }
    }
    tell_({.check = "group",
           .text = fmt::format("{} epoch {}: {} {} {}", sight_.group, sight_.epoch,
                               plural(same, "server"), same == 1 ? "lists" : "list the same",
                               plural(group->members.size(), "member"))});
  }

  void report_store_findings() {
    const auto admin = store_.admin();
    const auto findings = admin ? admin->examine() : std::vector<Diagnosis>();
    if (findings) {
      for (const Diagnosis& finding : *findings) {
        tell_about(0, finding);
      }
    } else if (!store_.why_lost()) {
      tell_about(0, {.grade = Grade::fail, .check = "server", .text = findings.error().text});
    }
  }

  void tell_disks() const {
    for (std::size_t server = 0; server < sight_.servers.size(); ++server) {
      const ServerStatus& one = sight_.servers[server];
      if (one.reachable && capabilities(server).reports_facts) {
        tell_about(server, judged_room(one.free_bytes, one.free_inodes));
      }
    }
  }

  void tell_syncs(const std::map<std::size_t, WriteResult>& writes) const {
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      const ServerStatus& one = sight_.servers[server];
      if (!one.reachable || capabilities(server).examines_sync) {
        continue;
      }
      if (!capabilities(server).is_local) {
        tell_about(server, judged_sync(one.sync));
      } else if (one.incarnation.empty()) {
        tell_about(server, {.check = "sync", .text = "the store does not exist"});
      } else if (writes.contains(server)) {
        tell_about(server, judged_commit(writes.at(server)));
      }
    }
  }

  static Diagnosis judged_commit(const WriteResult& took) {
    if (!took) {
      return {.grade = Grade::fail, .check = "sync", .text = took.error().text};
    }
    const bool slow = *took > kSlowCommit;
    return {.grade = slow ? Grade::warn : Grade::ok,
            .check = "sync",
            .text = fmt::format("a commit takes {} ms", in_ms(*took)),
            .remedy =
                slow ? "check the load on the disk, because every lock operation waits for a commit"
                     : ""};
  }

  static Diagnosis judged_sync(const std::string& how) {
    Diagnosis found{
        .check = "sync",
        .text = "the server reports the sync method '" + how + "'; its speed was not measured"};
    if (how == "none") {
      found = {
          .grade = Grade::fail,
          .check = "sync",
          .text =
              "the server does not sync writes to disk, so a crash could give a lock two holders",
          .remedy = "install GNU coreutils or perl on the server, and remove allow_unsynced_store"};
    } else if (how == "all") {
      found.grade = Grade::warn;
      found.remedy =
          "this method syncs every file system, and outside Linux it may not wait for the disk; "
          "install GNU coreutils or perl on the server";
    }
    return found;
  }

  void tell_locks() {
    const std::vector<std::size_t> voters = queries_.voters();
    // A server that is behind on a lock catches up when that lock is next used.
    std::vector<std::size_t> behind(queries_.size());
    const auto scans =
        scan_locks(queries_, "*", [&](const std::string&, const std::vector<ShownState>& shown) {
          for (const ShownState& one : shown) {
            const auto newer = [&one](const ShownState& other) {
              return other.state.accepted > one.state.accepted;
            };
            behind[one.server] += std::ranges::any_of(shown, newer) ? 1U : 0U;
          }
        });
    for (const std::size_t server : voters) {
      tell_locks_of(server, scans[server], behind[server]);
      if (const auto warning = scans[server].limit_warning()) {
        tell_about(server, *warning);
      }
    }
  }

  void tell_locks_of(std::size_t server, const ServerScan& scan, std::size_t behind) const {
    if (!queries_.server(server).connected) {
      tell_about(server, {.grade = Grade::fail,
                          .check = "locks",
                          .text = queries_.server(server).down->text,
                          .remedy = "check the server's disk, because it accepts connections but "
                                    "cannot read its store"});
      return;
    }
    if (scan.faults.empty()) {
      tell_about(server, {.check = "locks",
                          .text = fmt::format("{}, {} read, none damaged, {} behind other servers",
                                              plural(scan.names, "lock"), scan.names, behind)});
      return;
    }
    const Fault& first = scan.faults.front();
    const bool denied = first.kind == FaultKind::denied;
    const StoreWording wording = queries_.config().servers[server].backend->wording();
    const std::string cause = without_server_name(first.text, queries_.server(server).shown);
    tell_about(server, {.grade = denied ? Grade::warn : Grade::fail,
                        .check = "locks",
                        .text = denied ? "not checked: " + cause
                                       : fmt::format("{} of {} cannot be read: {}", scan.failures,
                                                     std::max(scan.names, scan.failures), cause),
                        .remedy = denied ? "run doctor " + std::string(wording.full_access) : ""});
  }

  // One after the other, so that each tells as much as it can.
  void sample_clocks(void (ClockRate::*add)(const ClockSample&)) {
    const SteadyTime end = queries_.steady_now() + kClockSamplingLimit;
    for (std::size_t sample = 0; sample < kClockSamples && queries_.steady_now() < end; ++sample) {
      for (std::size_t server = 0; server < queries_.size(); ++server) {
        if (capabilities(server).is_local || !capabilities(server).reports_facts) {
          continue;
        }
        const auto asked = queries_.runtime().now().boot;
        queries_.ask(server, AskFacts{}, [this, server, add, asked](const Told& told) {
          const auto* facts = std::get_if<ServerFacts>(&told);
          if (facts != nullptr && facts->uptime) {
            (rates_[server].*add)({.asked = asked,
                                   .received = queries_.runtime().now().boot,
                                   .shown = *facts->uptime,
                                   .tick = queries_.server(server).greeting->store.clock_tick});
          }
        });
      }
      queries_.settle();
    }
  }

  void tell_clocks() const {
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      if (!queries_.server(server).connected) {
        continue;
      }
      if (capabilities(server).is_local) {
        tell_about(server, {.check = "clock", .text = "the server uses this host's clock"});
        continue;
      }
      if (!capabilities(server).reports_facts) {
        tell_about(server, {.check = "clock",
                            .text = fmt::format("not measured, because leases do not depend on {}",
                                                store_wording(queries_.config()).clock)});
        continue;
      }
      const auto bounds = rates_[server].bounds();
      tell_about(
          server,
          bounds ? judged_rate(*bounds)
                 : Diagnosis{
                       .grade = Grade::warn,
                       .check = "clock",
                       .text = "the clock rate was not measured, because " +
                               std::string(options_.clock_time.count() == 0
                                               ? "the measuring time is 0"
                                               : "the server did not report its time"),
                       .remedy =
                           "compare the clocks manually, or make sure that the server runs NTP"});
    }
  }

  // Each of the two clocks may be wrong by the drift that is allowed.
  static Diagnosis judged_rate(const RateBounds& bounds) {
    const double surely = std::max({bounds.least, -bounds.most, 0.0});
    Diagnosis found{
        .check = "clock",
        .text = fmt::format("the clock drifts by {:+.0f} to {:+.0f} ppm relative to this host",
                            bounds.least, bounds.most)};
    if (surely > kDriftPpm) {
      found.grade = surely > 2 * kDriftPpm ? Grade::fail : Grade::warn;
      found.remedy = fmt::format(
          "a drift of more than {} ppm could give a lock two holders, so check the clock source "
          "and time synchronization on both hosts",
          kDriftPpm);
    }
    return found;
  }

  const ExamineOptions& options_;
  BlockingQueries& queries_;
  ExternalStore store_{queries_};
  TellDiagnosis tell_;
  std::vector<ClockRate> rates_;
  ServersStatus sight_;
};

}  // namespace

void examine_servers(Runtime& runtime, const Config& config,
                     const std::optional<HostMemory>& memory, const ExamineOptions& options,
                     const TellDiagnosis& tell) {
  BlockingQueries queries(
      runtime, config, memory,
      {.answer = options.patience, .connect = 2 * options.patience, .is_strict = true});
  ServersExamination(options, queries, tell).run(memory ? memory->members() : GroupMembers());
}

}  // namespace dexlock
