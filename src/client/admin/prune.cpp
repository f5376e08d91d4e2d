// prune: aligns the records of unused locks, raises the token floor on all members, and only then
// removes the records. See "Removing unused locks" in docs/internals/protocol.md.
#include "dexlock/prune.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <set>
#include <span>
#include <utility>
#include <variant>

#include "base/plural.hpp"
#include "base/quoted_text.hpp"
#include "base/try.hpp"
#include "client/admin/admin.hpp"
#include "client/admin/external_store.hpp"
#include "client/admin/lock_scan.hpp"
#include "client/admin/record_alignment.hpp"
#include "client/admin/sealed_cleanup.hpp"
#include "os/name_pattern.hpp"
#include "protocol/record/key_archive.hpp"
#include "protocol/record/record_text.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::seconds kPruneConnectLimit{15};
// A plain-file store is silent while it lists, syncs or deletes all its locks.
constexpr std::chrono::seconds kPruneAnswerLimit{120};
constexpr std::size_t kExampleNames = 5;

class PruneRun final : public Pruning {
 public:
  PruneRun(Runtime& runtime, const ClientContext& context, PruneOptions options,
           const std::vector<std::string>& patterns, std::shared_ptr<void> resources)
      : resources_(std::move(resources)),
        options_(std::move(options)),
        patterns_(patterns),
        unmatched_patterns_(patterns.begin(), patterns.end()),
        queries_(runtime, context.present_config(), context.memory,
                 {.answer = kPruneConnectLimit, .connect = kPruneConnectLimit}) {}

  Result<void> make_plan() {
    queries_.connect();
    if (const AssemblyProblem* problem = queries_.assembly().fatal_problem()) {
      return fail(Errc::bad_config, problem->text);
    }
    if (has_never_been_used()) {
      return {};
    }
    TRY(check_members());
    group_ = queries_.assembly().group();
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      connected_at_.push_back(queries_.server(server).opened);
      plan_.servers_with_old_copies += queries_.server(server).greeting->identity.sealed ? 1U : 0U;
    }
    admin_ = store_.admin();
    if (!admin_) {
      TRY(ask_all(ReadFloor{}));  // A server that cannot be pruned refuses this.
    }
    queries_.set_limits({.answer = kPruneAnswerLimit, .connect = kPruneConnectLimit});
    TRY(find_unused());
    TRY(keep_recent());
    plan_.unused = unused_.size();
    for (std::size_t at = 0; at < std::min(unused_.size(), kExampleNames); ++at) {
      plan_.examples.push_back(unused_[at].name);
    }
    std::erase_if(plan_.outcomes, [this](const PrunedOutcome& one) {
      return !std::ranges::binary_search(unused_, one.name, {}, &UnusedLock::name);
    });
    if (const std::string why = queries_.server(0).link->why_blocked(); !why.empty()) {
      plan_.warnings.push_back(
          why + " | all locks count as held until then; acquire any lock, then run prune again");
    }
    unmatched_patterns_.erase("*");
    for (const std::string& pattern : unmatched_patterns_) {
      plan_.warnings.push_back("no lock matches " + quoted_text(pattern));
    }
    return {};
  }

  [[nodiscard]] bool has_lost_connection() const {
    for (std::size_t server = 0; server < connected_at_.size(); ++server) {
      if (queries_.server(server).disconnects > 0 && !queries_.timeout_cause(server)) {
        return true;
      }
    }
    return false;
  }

  [[nodiscard]] const PrunePlan& plan() const override { return plan_; }

  Result<Pruned> run() override {
    if (!group_) {
      return pruned_;
    }
    TRY(check_members());
    // If no server has old copies, this only completes a deletion that was interrupted.
    if (!admin_ && (options_.delete_old_copies || plan_.servers_with_old_copies == 0)) {
      pruned_.warnings = drop_sealed_records(queries_, *group_);
    }
    if (const auto done = remove_unused(); !done) {
      return fail(done.error().code,
                  fmt::format("{} | prune removed at least {}, and all others keep working",
                              done.error().text, plural(pruned_.removed, "lock")));
    }
    pruned_.skipped = plan_.unused - pruned_.removed;
    if (admin_) {
      return pruned_;
    }
    if (const auto compacted = compact(); !compacted) {
      pruned_.warnings.push_back("some disk space was not freed: " + compacted.error().text);
    }
    return pruned_;
  }

 private:
  using Replies = std::vector<PruneReply>;

  [[nodiscard]] bool has_never_been_used() const {
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      const ConnectionState& one = queries_.server(server);
      if (!one.connected || one.greeting->identity.proposed) {
        return false;
      }
    }
    return true;
  }

  // A new connection may lead to a server that has crashed and lost what it had shown unsynced.
  [[nodiscard]] Result<void> check_members() const {
    std::string missing;
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      const ConnectionState& one = queries_.server(server);
      if (store_.has_timed_out()) {
        missing += " | " + store_.why_lost()->text;
      } else if (!one.connected ||
                 (!connected_at_.empty() && one.opened != connected_at_[server])) {
        missing += " | " + (one.down ? one.down->text : one.shown + ": no answer");
      } else if (!queries_.voter(server)) {
        missing += " | " + one.shown + ": it is not a voting member of the group";
      }
    }
    const auto& group = queries_.assembly().group();
    if (missing.empty() && (!group || group->members.size() != queries_.size())) {
      missing = " | lock_servers does not list all of them";
    }
    return missing.empty() ? Result<void>()
                           : fail(Errc::no_quorum,
                                  "prune needs every lock server of the group" + missing +
                                      " | start the missing servers or replace them with dex-lock "
                                      "reconfigure, then run prune again");
  }

  static Error error_of(const Fault& fault) {
    const bool is_permanent = fault.kind == FaultKind::refused || fault.kind == FaultKind::denied;
    return {is_permanent ? Errc::bad_config : Errc::no_quorum,
            "a lock server cannot take part in pruning | " + fault.text};
  }

  // Succeeds only if every member has taken the step. Each reply has `numbers` numbers.
  Result<Replies> ask_all(const PruneStep& step, std::size_t numbers = 0) {
    TRY(check_members());
    Replies replies;
    std::optional<Fault> fault;
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      const Where where{group_->id, queries_.place(server).incarnation, group_->epoch};
      queries_.ask(server, PruneRequest{where, step}, [&](const Told& told) {
        if (const auto* reply = std::get_if<PruneReply>(&told)) {
          if (reply->numbers.size() == numbers) {
            replies.push_back(*reply);
          }
        } else if (const auto* refusal = std::get_if<Fault>(&told)) {
          fault = *refusal;
        }
      });
    }
    queries_.settle();
    if (fault) {
      return std::unexpected(error_of(*fault));
    }
    TRY(check_members());
    if (replies.size() < queries_.size()) {
      return fail(Errc::no_quorum, "a lock server did not reply as expected; run prune again");
    }
    return replies;
  }

  static TokenFloor lowest_of(const Replies& replies) {
    return std::ranges::min(replies, {}, [](const PruneReply& one) { return one.floor.round; })
        .floor;
  }

  bool match_patterns(const std::string& name) {
    bool matches = false;
    for (const std::string& pattern : patterns_) {
      if (matches_name_pattern(pattern, name)) {
        unmatched_patterns_.erase(pattern);
        matches = true;
      }
    }
    return matches;
  }

  void classify(const std::string& name, const std::vector<ShownState>& shown) {
    std::vector<State> states(shown.size());
    std::ranges::transform(shown, states.begin(), &ShownState::state);
    const Record& newest = record_of(*std::ranges::max_element(states, {}, &State::accepted));
    UnusedLock lock = describe_unused(name, states, queries_.size());
    auto stale_tickets = only_stale_tickets(shown, queries_.size());
    if (lock_of_archived_key(name) && !is_disposable(newest)) {
      ++kept_keys_;
    } else if (!match_patterns(name)) {
      ++plan_.unmatched;
    } else if (!newest.is_free() || !stale_tickets) {
      ++plan_.in_use;
    } else if (!is_disposable(newest) || highest_of(lock.floor, kFloorMax) != kFloorMax) {
      ++plan_.with_state;
    } else {
      if (newest.last_run) {
        plan_.outcomes.push_back({name, newest.last_run->last_success});
      }
      lock.stale_tickets = std::move(*stale_tickets);
      unused_.push_back(std::move(lock));
      return;
    }
    kept_bytes_ += record_text(newest).size();
  }

  // Locks that match no pattern are read too, because compact() needs their size.
  Result<void> find_unused() {
    const auto scans = scan_locks(
        queries_, "*",
        [this](const std::string& name, const auto& shown) { classify(name, shown); },
        KeyRecords::included);
    TRY(check_members());
    for (const ServerScan& scan : scans) {
      if (!scan.listed) {
        return std::unexpected(error_of(scan.faults.empty()
                                            ? Fault{.text = "it did not list its locks"}
                                            : scan.faults.front()));
      }
      if (!scan.faults.empty()) {
        plan_.warnings.push_back(fmt::format("{} cannot be read and will be kept | {}",
                                             plural(scan.failures, "lock"),
                                             scan.faults.front().text));
      }
    }
    return {};
  }

  [[nodiscard]] std::size_t batch_max() const {
    return admin_ ? admin_->prune_batch_max() : kPruneBatchMax;
  }

  [[nodiscard]] std::span<UnusedLock> batch_at(std::size_t first) {
    return std::span(unused_).subspan(first, std::min(batch_max(), unused_.size() - first));
  }

  // A lost connection is reported in the same way as on a group of servers.
  template <class T>
  [[nodiscard]] Result<T> checked(const AdminResult<T>& result) const {
    TRY(check_members());
    return result ? Result<T>(*result) : std::unexpected(error_of(result.error()));
  }

  // Returns the shortest idle time that any server reports for each lock.
  Result<std::vector<std::chrono::seconds>> idle_times(std::span<const UnusedLock> batch) {
    ReadIdleTimes step{std::vector<std::string>(batch.size())};
    std::ranges::transform(batch, step.names.begin(), &UnusedLock::name);
    if (admin_) {
      return checked(admin_->idle_times(queries_.place(0), step));
    }
    TRY_ASSIGN(const auto replies, ask_all(step, batch.size()));
    std::vector times(batch.size(), std::chrono::seconds::max());
    for (const PruneReply& reply : replies) {
      for (std::size_t at = 0; at < batch.size(); ++at) {
        times[at] = std::min(times[at], std::chrono::seconds(reply.numbers[at]));
      }
    }
    return times;
  }

  Result<void> keep_recent() {
    if (options_.idle.count() <= 0) {
      return {};
    }
    for (std::size_t first = 0; first < unused_.size(); first += batch_max()) {
      const std::span<UnusedLock> batch = batch_at(first);
      TRY_ASSIGN(const auto times, idle_times(batch));
      for (std::size_t at = 0; at < batch.size(); ++at) {
        if (times[at] < options_.idle) {
          batch[at].name.clear();
        }
      }
    }
    plan_.recent = std::erase_if(unused_, [](const UnusedLock& one) { return one.name.empty(); });
    return {};
  }

  Result<void> raise_floor(const TokenFloor& target) {
    TRY_ASSIGN(auto floors, ask_all(ReadFloor{}));
    do {
      TRY_ASSIGN(floors, ask_all(RaiseFloor{next_floor(lowest_of(floors), target)}));
    } while (lowest_of(floors).round < target.round);
    return {};
  }

  Result<void> cover_with_floor() {
    for (std::size_t first = 0; first < unused_.size(); first += batch_max()) {
      report_progress(0);
      TRY(check_members());
      remove_stale_tickets(queries_, batch_at(first));
      align_records(queries_, batch_at(first));
    }
    std::erase_if(unused_, [](const UnusedLock& lock) { return !lock.is_aligned; });
    TokenFloor target;
    for (const UnusedLock& lock : unused_) {
      target = highest_of(target, lock.floor);
    }
    if (target.is_set()) {
      // A promise that was made since the alignment may be above the limit. That record stays.
      TRY(raise_floor({target.count, std::min(target.round, kFloorMax.round)}));
    }
    return {};
  }

  Result<void> remove_unused() {
    if (!admin_) {
      TRY(cover_with_floor());
    }
    for (std::size_t first = 0; first < unused_.size(); first += batch_max()) {
      report_progress(first);
      TRY(remove(batch_at(first)));
    }
    return check_members();
  }

  Result<void> remove(std::span<const UnusedLock> batch) {
    RemoveRecords step;
    for (const UnusedLock& lock : batch) {
      step.locks.push_back({lock.name, lock.accepted});
    }
    if (admin_) {
      TRY_ASSIGN(const auto removed, checked(admin_->remove_locks(queries_.place(0), step)));
      pruned_.removed += removed;
      return {};
    }
    TRY_ASSIGN(const auto replies, ask_all(step, batch.size()));
    for (std::size_t at = 0; at < batch.size(); ++at) {
      const auto has_removed = [at](const PruneReply& reply) { return reply.numbers[at] != 0; };
      pruned_.removed += std::ranges::all_of(replies, has_removed) ? 1U : 0U;
    }
    return {};
  }

  // A server of version 0.3.0 does not check for space, and cannot reopen its store without any.
  Result<void> compact() {
    constexpr std::uint64_t kSpareBytes = 1'000'000;
    constexpr std::uint64_t kOverheadPerLock = 1'024;
    const std::uint64_t kept = plan_.unmatched + plan_.in_use + plan_.with_state + plan_.recent +
                               pruned_.skipped + kept_keys_;
    const std::uint64_t needed = kSpareBytes + 2 * kept_bytes_ + kept * kOverheadPerLock;
    for (const auto& [server, facts] : queries_.facts()) {
      const ConnectionState& one = queries_.server(server);
      if (!one.greeting->store.has_file_per_lock && facts.free_bytes.value_or(needed) < needed) {
        return fail(Errc::store_full,
                    fmt::format("{} needs {} MB of free disk space to compact its store; free up "
                                "some space, then run prune again",
                                one.shown, needed / 1'000'000 + 1));
      }
    }
    TRY(ask_all(CompactStore{}));
    return {};
  }

  void report_progress(std::size_t done) const {
    if (options_.on_progress) {
      options_.on_progress(done, unused_.size());
    }
  }

  const std::shared_ptr<void> resources_;
  const PruneOptions options_;
  const std::vector<std::string> patterns_;
  std::set<std::string> unmatched_patterns_;
  BlockingQueries queries_;
  ExternalStore store_{queries_};
  // This is null for a group of servers. An external store needs no floor and has no old copies.
  std::unique_ptr<ExternalAdmin> admin_;
  std::optional<Group> group_;  // This is empty if there is nothing to do.
  std::vector<SteadyTime> connected_at_;
  std::vector<UnusedLock> unused_;
  std::uint64_t kept_bytes_ = 0;  // This is the size of the kept records, except recent ones.
  std::uint64_t kept_keys_ = 0;   // The plan does not count the records of finished keys.
  PrunePlan plan_;
  Pruned pruned_;
};

}  // namespace

Result<std::unique_ptr<Pruning>> prepare_pruning(Runtime& runtime, const ClientContext& context,
                                                 const PruneOptions& options,
                                                 const std::vector<std::string>& patterns,
                                                 const std::shared_ptr<void>& resources) {
  if (std::ranges::any_of(patterns, &std::string::empty)) {
    return fail(Errc::bad_argument,
                "a pattern is empty; pass a lock name, or a pattern such as 'files/*'");
  }
  auto pruning = std::make_unique<PruneRun>(runtime, context, options, patterns, resources);
  auto planned = pruning->make_plan();
  if (!planned && pruning->has_lost_connection()) {  // Planning only reads, so it can start over.
    pruning = std::make_unique<PruneRun>(runtime, context, options, patterns, resources);
    planned = pruning->make_plan();
  }
  TRY(planned);
  return pruning;
}

}  // namespace dexlock
