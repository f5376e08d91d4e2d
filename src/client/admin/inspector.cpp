// An Inspector over the configured servers.
#include <algorithm>
#include <map>
#include <span>
#include <utility>

#include "base/try.hpp"
#include "client/admin/admin.hpp"
#include "client/admin/blocking_queries.hpp"
#include "client/admin/external_store.hpp"
#include "client/admin/lock_scan.hpp"
#include "client/admin/lock_sights.hpp"
#include "client/admin/lost_servers.hpp"
#include "client/admin/package_locks.hpp"
#include "client/admin/past_holds.hpp"
#include "client/admin/server_sights.hpp"
#include "dexlock/inspection.hpp"
#include "os/wall_time.hpp"
#include "protocol/record/key_file_name.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kMoment{200};
constexpr std::chrono::milliseconds kLogin{10'000};  // while a live look goes on without it
constexpr std::chrono::milliseconds kStragglerGrace{600};
constexpr std::chrono::seconds kLiveWriteInterval{10};
constexpr std::size_t kRememberedMax = 256;  // a small file each
// The servers measure a holder's silence with wall clocks, which may be this far apart.
constexpr std::chrono::minutes kSilenceMargin{5};

class ClusterInspector final : public JobInspector {
 public:
  ClusterInspector(Runtime& runtime, const ClientContext& context, const InspectorOptions& options,
                   ConnectionPool* pool, std::shared_ptr<void> resources, bool limits_grow)
      : resources_(std::move(resources)),
        memory_(context.memory),
        live_(options.live),
        patience_(options.patience),
        write_probe_(options.live ? kLiveWriteInterval : std::chrono::seconds(0)),
        queries_(
            runtime, context.present_config(), context.memory,
            {.answer = options.patience,
             .connect = options.live ? kMoment : options.patience + kMoment,
             .login = options.live ? kLogin : options.patience,
             .grace = options.majority_is_enough ? std::optional(kStragglerGrace) : std::nullopt,
             .is_strict = !limits_grow,
             .is_live = options.live},
            pool) {}

  ServersStatus servers() override {
    queries_.connect();
    auto [status, reports, writes] = check_servers(queries_, write_probe_);
    for (std::size_t server = 0; server < reports.size(); ++server) {
      if (!reports[server].warning.empty()) {
        status.problems.push_back(status.servers[server].name + ": " + reports[server].warning);
      }
    }
    if (std::string own = check_own_certificate(queries_).text; !own.empty()) {
      status.problems.push_back(std::move(own));
    }
    return std::move(status);
  }

  Result<LocksStatus> locks(const std::string& pattern) override {
    if (pattern.empty()) {
      return fail(Errc::bad_argument, "the pattern is empty; leave it out to see all locks");
    }
    queries_.connect();
    LocksStatus sight;
    facts_.clear();
    const auto scans =
        scan_locks(queries_, pattern, [&](const std::string& name, const auto& states) {
          sight.locks.push_back(lock_status(name, states, look(name, states)));
          note_job_facts(name, states);
        });
    find_silent_runs(sight.locks);
    denied_listings_ =
        static_cast<std::size_t>(std::ranges::count_if(scans, [](const ServerScan& scan) {
          return !scan.listed && scan.failures > 0 && scan.only_denied;
        }));
    sight.servers = servers_sight(queries_);
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      const ServerScan& scan = scans[server];
      // One that has greeted meanwhile was not asked.
      ServerStatus& one = sight.servers.servers[server];
      one.votes = one.votes && scan.listed && scan.only_denied;
      if (const auto warning = scan.limit_warning()) {
        sight.servers.problems.push_back(one.name + ": " + warning->text + "; " + warning->remedy);
      }
      for (const Fault& fault : scan.faults) {
        sight.troubles.push_back(fault.text);
      }
      if (scan.failures > scan.faults.size()) {
        sight.troubles.push_back(one.name + ": " +
                                 std::to_string(scan.failures - scan.faults.size()) +
                                 " more locks cannot be read");
      }
    }
    return sight;
  }

  Result<OneLockStatus> lock(const std::string& name) override {
    TRY(LockName::parse(name));
    queries_.connect();
    return read_one(name);
  }

  Result<HistoryStatus> history(const std::string& name) override {
    TRY(LockName::parse(name));
    queries_.connect();
    HistoryStatus sight;
    std::vector<std::vector<PastHold>> kept;
    for (const std::size_t server : queries_.voters()) {
      const ListHolds query{.where = queries_.place(server), .key = name, .with_outcomes = true};
      queries_.ask(server, query, [&, server](const Told& told) {
        if (const auto* past = std::get_if<PastHolds>(&told)) {
          kept.push_back(past->holds);
        } else if (const auto* fault = std::get_if<Fault>(&told)) {
          sight.troubles.push_back(fault->kind == FaultKind::refused
                                       ? queries_.server(server).shown +
                                             ": this server does not keep a history"
                                       : fault->text);
        }
      });
    }
    queries_.settle();
    OneLockStatus one = read_one(name);
    sight.holds = merged_holds(kept, one.lock);
    sight.servers = std::move(one.servers);
    return sight;
  }

  std::vector<std::string> check_lost_servers() override {
    return LostServerCheck(queries_, memory_.members()).problems();
  }

  std::optional<std::string> check_room() override {
    ExternalStore store(queries_);
    const auto admin = queries_.voter(0) ? store.admin() : nullptr;
    const auto warning = admin ? admin->check_room() : std::nullopt;
    if (!warning) {
      return "cannot check the room for lock names: " + warning.error().text;
    }
    if (const auto& found = *warning) {
      return queries_.server(0).shown + ": " + found->text + "; " + found->remedy;
    }
    return std::nullopt;
  }

  void await_connections() override {
    const auto end = queries_.steady_now() + patience_;
    queries_.connect();
    queries_.run_until([&] {
      for (std::size_t server = 0; server < queries_.size(); ++server) {
        if (queries_.server(server).opening) {
          // Without a majority, the wait ends when the logins reach their own limit.
          return queries_.has_reached(end) && queries_.voters().size() >= majority(queries_.size());
        }
      }
      return true;
    });
  }

  void detect_silent_packages() override { detects_silent_packages_ = true; }

  void wait(std::chrono::milliseconds length) override { queries_.pause(length); }

  void stop() override { queries_.stop(); }

  [[nodiscard]] const JobFactsByLock& job_facts() const override { return facts_; }

  [[nodiscard]] StoreFacts store_facts() const override {
    std::size_t rejections = 0;
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      const auto& down = queries_.server(server).down;
      rejections += down && must_correct(down->code) ? 1U : 0U;
    }
    const std::size_t spare = queries_.size() - majority(queries_.size());
    const ConnectionState& first = queries_.server(0);
    const auto failover = first.connected ? first.link->failover_settings() : FailoverSettings{};
    return {.rejects_client = rejections > spare,
            .denies_listing = denied_listings_ > spare,
            .failover_wait = failover.wait,
            .is_failover_lossless = failover.lossless.value_or(false)};
  }

 private:
  [[nodiscard]] Instant now() const { return queries_.runtime().now(); }

  [[nodiscard]] LockStatus lock_status(const std::string& name,
                                       const std::vector<ShownState>& shown,
                                       const Silence& silence) const {
    return lock_sight(name, shown, queries_.size(), silence, now(),
                      unix_time_of(queries_.runtime().wall_now()));
  }

  OneLockStatus read_one(const std::string& name) {
    std::map<std::size_t, ShownState> shown;
    std::map<std::size_t, std::string> troubles;
    for (const std::size_t server : queries_.voters()) {
      queries_.read(server, name, [&, server](const Reply& reply) {
        if (const auto* answer = std::get_if<Answer>(&reply)) {
          const bool local = queries_.config().servers[server].capabilities.is_local;
          shown[server] = {answer->state, local, server, now()};
        } else {
          troubles[server] = std::get<Fault>(reply).text;
        }
      });
    }
    queries_.settle();
    OneLockStatus sight{.servers = servers_sight(queries_)};
    std::vector<ShownState> all;
    for (const auto& [server, one] : shown) {
      all.push_back(one);
    }
    const Silence silence = look(name, all);
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      LockOnServer on_server;
      if (shown.contains(server)) {
        on_server.lock = lock_status(name, {shown[server]}, silence);
      } else if (troubles.contains(server)) {
        on_server.trouble = troubles[server];
      } else {
        const ServerStatus& seen = sight.servers.servers[server];
        if (seen.reachable && seen.trouble.empty() && sight.servers.group.empty()) {
          on_server.lock = LockStatus{.name = name};  // no lock was ever used there
        } else {
          on_server.trouble = seen.trouble.empty() ? seen.name + ": no answer" : seen.trouble;
        }
      }
      sight.on_server.push_back(std::move(on_server));
    }
    sight.lock = lock_status(name, all, silence);
    note_job_facts(name, all);
    find_silent_runs(std::span(&sight.lock, 1));
    return sight;
  }

  void note_job_facts(const std::string& name, const std::vector<ShownState>& shown) {
    JobFacts facts = dexlock::job_facts(newest_shown_record(shown));
    if (facts.schedule || facts.has_run_repeatedly) {
      facts_[name] = std::move(facts);
    } else {
      facts_.erase(name);
    }
  }

  // A monitor without saved state could otherwise take a crashed run for a running one until the
  // next run is due. The servers' report only serves this display, and never an eviction.
  void find_silent_runs(std::span<LockStatus> locks) {
    std::map<LockStatus*, std::vector<std::chrono::milliseconds>> reports;
    for (LockStatus& lock : locks) {
      const auto facts = facts_.find(lock.name);
      const bool is_monitored =
          (facts != facts_.end() && facts->second.schedule) ||
          (detects_silent_packages_ && package_role(lock.name) != PackageRole::none);
      if (!is_monitored || lock.holders.size() != 1 || lock.holders.front().lapsed ||
          lock.holders.front().heartbeat_age) {
        continue;
      }
      for (const std::size_t server : queries_.voters()) {
        queries_.ask(server, AskQuiet{queries_.place(server), lock.name},
                     [&times = reports[&lock]](const Told& told) {
                       if (const auto* quiet = std::get_if<Quiet>(&told)) {
                         times.push_back(quiet->time);
                       }
                     });
      }
    }
    if (reports.empty()) {
      return;
    }
    queries_.settle();
    const std::size_t needed = majority(queries_.size());
    for (auto& [lock, times] : reports) {
      std::ranges::sort(times, std::ranges::greater());
      HolderStatus& holder = lock->holders.front();
      if (times.size() >= needed &&
          times[needed - 1] >= holder.timeout + holder.stop_timeout + kSilenceMargin) {
        holder.lapsed = true;
        holder.unchanged = times[needed - 1];
        facts_[lock->name].runs[holder.token].is_presumed_dead = true;
      }
    }
  }

  // What is known of the holders' silence. One that looks again and again remembers by itself.
  Silence look(const std::string& name, const std::vector<ShownState>& shown) {
    const bool held = std::ranges::any_of(
        shown, [](const ShownState& one) { return !record_of(one.state).is_free(); });
    std::vector<std::string> incarnations;
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      const auto& greeting = queries_.server(server).greeting;
      incarnations.push_back(greeting ? greeting->identity.incarnation : "");
    }
    const std::string file = key_file_name(name);
    const auto seen = seen_.find(name);
    std::optional<SeenLock> before;
    if (held) {
      before = seen != seen_.end() ? seen->second : memory_.seen(file);
    }
    const auto& group = queries_.assembly().group();
    Silence silence(std::move(before), group ? group->id : "", std::move(incarnations));
    for (const ShownState& one : shown) {
      silence.saw(one.server, one.state, one.at);
    }
    if (!held) {
      seen_.erase(name);
    } else if (auto news = silence.news()) {
      if (!live_ && remembered_ < kRememberedMax) {
        ++remembered_;
        memory_.remember_seen(file, *news);
      }
      seen_[name] = std::move(*news);
    }
    return silence;
  }

  const std::shared_ptr<void> resources_;
  const HostMemory memory_;
  const bool live_;
  const std::chrono::milliseconds patience_;
  bool detects_silent_packages_ = false;
  std::size_t remembered_ = 0;            // files that were written
  std::map<std::string, SeenLock> seen_;  // by name, of locks that are held
  JobFactsByLock facts_;
  std::size_t denied_listings_ = 0;
  WriteProbe write_probe_;
  BlockingQueries queries_;
};

}  // namespace

std::size_t ServersStatus::reachable() const {
  return static_cast<std::size_t>(std::ranges::count_if(servers, &ServerStatus::reachable));
}

std::size_t ServersStatus::voting() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      servers, [](const ServerStatus& one) { return one.reachable && one.votes; }));
}

bool ServersStatus::has_majority() const {
  const auto can_join = [](const ServerStatus& one) {
    return one.reachable && one.trouble.empty();
  };
  return usable && (group.empty() ? std::ranges::all_of(servers, can_join) : voting() >= majority);
}

std::string ServersStatus::verdict() const {
  const std::string of_all = " of " + std::to_string(servers.size());
  std::string text = std::to_string(reachable()) + of_all + " lock servers reachable";
  if (!usable) {
    return text + ": this list of servers cannot be used; see the problem above";
  }
  if (group.empty() && reachable() == servers.size() && !has_majority()) {
    return text + ": no group yet, and a server has a problem; fix it before you use a lock";
  }
  // Without an answer, the client cannot tell whether the servers have formed a group.
  if (group.empty() && reachable() > 0) {
    return text +
           (has_majority()
                ? ": no group yet; it is formed when you first use a lock"
                : ": no group yet; all servers must be reachable to form it, so start the others");
  }
  if (voting() != reachable()) {
    text += ", " + std::to_string(voting()) + " voting";
  }
  if (reachable() >= majority && !has_majority()) {
    return text + ": too few servers can vote, so no lock can be acquired";
  }
  return text + (has_majority() ? ": a majority"
                                : ": no majority, so no lock can be acquired; at least " +
                                      std::to_string(majority) + of_all + " must be reachable");
}

std::unique_ptr<JobInspector> make_inspector(Runtime& runtime, const ClientContext& context,
                                             const InspectorOptions& options, ConnectionPool* pool,
                                             std::shared_ptr<void> resources, bool limits_grow) {
  return std::make_unique<ClusterInspector>(runtime, context, options, pool, std::move(resources),
                                            limits_grow);
}

}  // namespace dexlock
