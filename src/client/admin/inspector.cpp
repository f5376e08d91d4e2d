// An Inspector over the configured servers.
#include <algorithm>
#include <map>
#include <span>
#include <utility>

#include "base/try.hpp"
#include "client/admin/admin.hpp"
#include "client/admin/blocking_queries.hpp"
#include "client/admin/external_store.hpp"
#include "client/admin/holder_watch.hpp"
#include "client/admin/lock_scan.hpp"
#include "client/admin/lock_sights.hpp"
#include "client/admin/lost_servers.hpp"
#include "client/admin/past_holds.hpp"
#include "client/admin/server_sights.hpp"
#include "dexlock/inspection.hpp"
#include "os/wall_time.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kMoment{200};
constexpr std::chrono::milliseconds kLogin{10'000};  // while a live look goes on without it
constexpr std::chrono::milliseconds kStragglerGrace{600};
constexpr std::chrono::seconds kLiveWriteInterval{10};

// A server that cannot read some locks loses its vote only if one of them then lacks a majority.
void count_listing_votes(ServersStatus& status, const std::vector<ServerScan>& scans) {
  std::map<std::string, std::size_t> failures;
  std::size_t most = 0;
  for (std::size_t server = 0; server < scans.size(); ++server) {
    // A server that has connected during the scan was not asked.
    bool& votes = status.servers[server].votes;
    votes = votes && scans[server].listed;
    for (const std::string& name : scans[server].unreadable) {
      most = std::max(most, failures[name] += votes ? 1U : 0U);
    }
  }
  if (status.voting() < status.majority + most) {
    for (std::size_t server = 0; server < scans.size(); ++server) {
      status.servers[server].votes &= scans[server].unreadable.empty();
    }
  }
}

// A server that was not asked for a lock counts as having no record only if it has never been used.
LockOnServer copy_on_unasked_server(const ServersStatus& servers, const ServerStatus& server,
                                    const std::string& name) {
  if (!server.trouble.empty()) {
    return {.trouble = server.trouble, .lock = {}};
  }
  if (server.reachable && servers.usable && servers.group.empty() &&
      (server.group.empty() || servers.has_majority())) {
    return {.trouble = {}, .lock = LockStatus{.name = name}};
  }
  const char* why =
      servers.has_majority() ? ": no answer" : ": not read, because there is no usable group";
  return {.trouble = server.name + why, .lock = {}};
}

class ClusterInspector final : public JobInspector {
 public:
  ClusterInspector(Runtime& runtime, const ClientContext& context, const InspectorOptions& options,
                   KeeperAccess* keeper, std::shared_ptr<void> resources, bool limits_grow)
      : resources_(std::move(resources)),
        memory_(context.memory),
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
            keeper),
        holders_(queries_, context.memory, !options.live) {}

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

  bool test_writing(ServersStatus& servers) override {
    const ServerChecks checks = check_servers(queries_, write_probe_, WriteDenial::is_allowed);
    for (std::size_t server = 0; server < servers.servers.size(); ++server) {
      if (servers.servers[server].votes && !checks.status.servers[server].votes) {
        servers.servers[server] = checks.status.servers[server];
      }
    }
    return std::ranges::none_of(checks.writes, [](const auto& write) {
      return !write.second && write.second.error().is_denied;
    });
  }

  Result<LocksStatus> locks(const std::string& pattern) override {
    if (pattern.empty()) {
      return fail(Errc::bad_argument, "the pattern is empty; leave it out to see all locks");
    }
    return read_enough([&] { return read_all(pattern); },
                       [](const LocksStatus& reading) { return reading.servers.has_majority(); });
  }

  Result<OneLockStatus> lock(const std::string& name) override {
    TRY(LockName::parse(name));
    return read_enough([&] { return read_one(name); }, is_confirmed);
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

  void use_server_clocks() override { uses_server_clocks_ = true; }

  void skip_slow_servers(bool skips) override {
    QueryLimits limits = queries_.limits();
    limits.grace = skips ? std::optional(kStragglerGrace) : std::nullopt;
    queries_.set_limits(limits);
  }

  void wait(std::chrono::milliseconds length) override { queries_.pause(length); }

  void stop() override { queries_.stop(); }

  [[nodiscard]] const JobFactsByName& jobs() const override { return facts_; }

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
                                       const std::vector<ShownState>& shown) const {
    return lock_sight(name, shown, queries_.size(), now(),
                      unix_time_of(queries_.runtime().wall_now()));
  }

  // If a lock is damaged on one of the quick servers, a slow one may complete its majority.
  template <class Read, class Test>
  std::invoke_result_t<Read> read_enough(const Read& read, const Test& is_enough) {
    queries_.connect();
    const std::size_t asked = queries_.voters().size();
    auto reading = read();
    const std::size_t voters = std::min(asked, queries_.voters().size());
    if (queries_.limits().grace && voters >= majority(queries_.size()) &&
        voters < queries_.size() && !is_enough(reading)) {
      skip_slow_servers(false);
      queries_.start_connecting(/*follows_group=*/false, /*is_urgent=*/true);
      queries_.connect();
      reading = read();
      skip_slow_servers(true);
    }
    return reading;
  }

  LocksStatus read_all(const std::string& pattern) {
    LocksStatus sight;
    facts_.clear();
    const auto scans =
        scan_locks(queries_, pattern, [&](const std::string& name, const auto& states) {
          sight.locks.push_back(note_lock(name, states));
        });
    denied_listings_ =
        static_cast<std::size_t>(std::ranges::count_if(scans, [](const ServerScan& scan) {
          return !scan.listed && scan.failures > 0 && scan.only_denied;
        }));
    sight.servers = servers_sight(queries_);
    count_listing_votes(sight.servers, scans);
    holders_.judge(sight.locks, facts_, uses_server_clocks_);
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      const ServerScan& scan = scans[server];
      const std::string& name = sight.servers.servers[server].name;
      if (const auto warning = scan.limit_warning()) {
        sight.servers.problems.push_back(name + ": " + warning->text + "; " + warning->remedy);
      }
      for (const Fault& fault : scan.faults) {
        sight.troubles.push_back(fault.text);
      }
      if (scan.failures > scan.faults.size()) {
        sight.troubles.push_back(name + ": " + std::to_string(scan.failures - scan.faults.size()) +
                                 " more locks cannot be read");
      }
    }
    return sight;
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
    sight.lock = note_lock(name, all);
    const std::vector<HolderStatus> listed = sight.lock.holders;  // This includes expired offers.
    const auto is_listed = [](const auto& holders, const HolderStatus& one) {
      return std::ranges::count(holders, one.token, &HolderStatus::token) > 0;
    };
    holders_.judge(std::span(&sight.lock, 1), facts_, uses_server_clocks_);
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      LockOnServer on_server;
      if (shown.contains(server)) {
        on_server.lock = lock_status(name, {shown[server]});
        std::erase_if(on_server.lock->holders, [&](const HolderStatus& copy) {
          return is_listed(listed, copy) && !is_listed(sight.lock.holders, copy);
        });
        // One server cannot show whether a holder has lapsed.
        for (HolderStatus& copy : on_server.lock->holders) {
          const auto holder =
              std::ranges::find(sight.lock.holders, copy.token, &HolderStatus::token);
          if (holder != sight.lock.holders.end()) {
            copy.unchanged = holder->unchanged;
            copy.lapsed = holder->lapsed;
          }
        }
      } else if (troubles.contains(server)) {
        on_server.trouble = troubles[server];
      } else {
        on_server = copy_on_unasked_server(sight.servers, sight.servers.servers[server], name);
      }
      sight.on_server.push_back(std::move(on_server));
    }
    return sight;
  }

  LockStatus note_lock(const std::string& name, const std::vector<ShownState>& shown) {
    LockStatus lock = lock_status(name, shown);
    holders_.observe(lock, shown);
    if (JobFacts job = job_facts(newest_shown_record(shown));
        job.schedule || job.has_run_repeatedly) {
      facts_[name] = std::move(job);
    } else {
      facts_.erase(name);
    }
    return lock;
  }

  const std::shared_ptr<void> resources_;
  const HostMemory memory_;
  const std::chrono::milliseconds patience_;
  bool uses_server_clocks_ = false;
  JobFactsByName facts_;
  std::size_t denied_listings_ = 0;
  WriteProbe write_probe_;
  BlockingQueries queries_;
  HolderWatch holders_;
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
  if (servers.size() == 1 && !has_majority()) {
    return text + ": no majority, so no lock can be acquired until it responds";
  }
  return text + (has_majority() ? ": a majority"
                                : ": no majority, so no lock can be acquired; at least " +
                                      std::to_string(majority) + of_all + " must be reachable");
}

std::unique_ptr<JobInspector> make_inspector(Runtime& runtime, const ClientContext& context,
                                             const InspectorOptions& options, KeeperAccess* keeper,
                                             std::shared_ptr<void> resources, bool limits_grow) {
  return std::make_unique<ClusterInspector>(runtime, context, options, keeper, std::move(resources),
                                            limits_grow);
}

}  // namespace dexlock
