#include "client/admin/archive_admin.hpp"

#include <algorithm>
#include <chrono>
#include <functional>
#include <set>
#include <utility>

#include "client/admin/lock_scan.hpp"
#include "client/ops/archived_keys.hpp"
#include "os/name_pattern.hpp"
#include "os/wall_time.hpp"
#include "protocol/record/older_keys.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/record/record_fields.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kKeyPruningExamples = 5;

using KeyRecordVisitor = std::function<void(const std::string& name, const Record& record)>;

// A majority must show all of its matching records. The value with the highest ballot then includes
// every write that had completed before this call.
Result<void> scan_key_records(Runtime& runtime, const ClientContext& context,
                              const std::string& pattern, const KeyRecordVisitor& visit) {
  using std::chrono::seconds;
  BlockingQueries queries(runtime, context.present_config(), context.memory,
                          {.answer = seconds(15), .connect = seconds(15)});
  queries.connect();
  if (const AssemblyProblem* problem = queries.assembly().fatal_problem()) {
    return fail(Errc::bad_config, problem->text);
  }
  queries.set_limits({.answer = seconds(120), .connect = seconds(15)});
  const auto on_record = [&](const std::string& name, const std::vector<ShownState>& shown) {
    const auto ballot = [](const ShownState& one) { return one.state.accepted; };
    if (lock_of_archived_key(name)) {
      visit(name, record_of(std::ranges::max_element(shown, {}, ballot)->state));
    }
  };
  const auto scans = scan_locks(queries, pattern, on_record, KeyRecords::included);
  std::size_t complete = 0;
  std::string faults;
  for (const ServerScan& scan : scans) {
    complete += scan.listed && scan.failures == 0 ? 1U : 0U;
    faults += scan.faults.empty() ? "" : " | " + scan.faults.front().text;
  }
  if (complete < majority(scans.size()) || queries.stopped()) {
    return fail(Errc::no_quorum,
                "cannot read the records of the finished keys, because too few lock servers have "
                "listed them" +
                    faults + " | check them with dex-lock status, then run the command again");
  }
  return {};
}

class KeyPruning final : public Pruning {
 public:
  KeyPruning(Runtime& runtime, ClientContext context, PruneOptions options,
             std::shared_ptr<void> resources)
      : resources_(std::move(resources)),
        runtime_(runtime),
        context_(std::move(context)),
        options_(std::move(options)) {}

  Result<void> make_plan(const std::vector<std::string>& patterns) {
    const WallTime before = unix_time_of(runtime_.wall_now()) - options_.idle;
    std::set<std::string> locks;
    const auto classify = [&](const std::string& name, const Record& record) {
      const std::string lock(lock_of_archived_key(name).value_or(""));
      if (std::ranges::none_of(patterns, [&](const std::string& pattern) {
            return matches_name_pattern(pattern, lock);
          })) {
        ++plan_.unmatched;
      } else if (options_.idle.count() > 0 && archived_key(record).at > before) {
        ++plan_.recent;
      } else {
        locks.insert(lock);
        erasures_.push_back({name, erasure_of(record.op)});
      }
    };
    TRY(scan_key_records(runtime_, context_, std::string(kArchivedKeysPattern), classify));
    plan_.unused = erasures_.size();
    plan_.examples.assign(locks.begin(), locks.end());
    plan_.examples.resize(std::min(locks.size(), kKeyPruningExamples));
    return {};
  }

  [[nodiscard]] const PrunePlan& plan() const override { return plan_; }

  // The servers remove only empty records, so the ordinary prune follows the erasure.
  Result<Pruned> run() override {
    if (erasures_.empty()) {
      return Pruned();
    }
    DrivenEngine engine(runtime_, context_, blocking_call_options(false, nullptr));
    TRY(write_records(engine, std::move(erasures_)));
    options_.idle = {};
    TRY_ASSIGN(const auto pruning,
               prepare_pruning(runtime_, context_, options_, {std::string(kArchivedKeysPattern)}));
    TRY_ASSIGN(auto pruned, pruning->run());
    pruned.skipped = plan_.unused - std::min(plan_.unused, pruned.removed);
    return pruned;
  }

 private:
  // A record that has been written since the plan was made stays.
  static decltype(RecordWrite::change) erasure_of(const OpId& planned) {
    return [planned](const Record& base, const ReleaseSpec& as) {
      if (base.version > kRecordVersion) {
        return Change::decline(Declined::too_new);
      }
      Record next = base;
      if (base.op == planned || base.op.text.empty()) {
        next.done.clear();
        next.gate = {};
        next.op = as.op;
      }
      return Change::write(std::move(next));
    };
  }

  const std::shared_ptr<void> resources_;
  Runtime& runtime_;
  const ClientContext context_;
  PruneOptions options_;
  std::vector<RecordWrite> erasures_;
  PrunePlan plan_;
};

}  // namespace

Result<std::string> carry_archived_keys(MigrationSide& from, MigrationSide& to,
                                        const std::string& lock, const Record& old,
                                        const Record& arrived, const Migration& migration) {
  const Record own = keeps_own_state(migration) ? arrived : Record();
  const std::vector<std::string> left_out = jobs_only_in(own, with_state_of(own, old));
  if (has_moved(old, migration) || (key_archive(old).id.empty() && left_out.empty())) {
    return std::string();
  }
  // A repeated attempt continues in the same archive, unless the old lock has changed since.
  const std::string id = archive_id_from(lock + ' ' + migration.id + ' ' + old.op.text);
  // The lowest token lets every reset on the new servers take effect.
  const FencingToken finished{1};
  std::vector<RecordWrite> writes;
  writes.reserve(left_out.size());
  for (const std::string& hash : left_out) {
    writes.push_back(
        archived_key_write(archived_key_name(lock, id, hash),
                           {.finished = finished, .at = unix_time_of(to.runtime().wall_now())}));
  }
  const auto copy = [&](const std::string& name, const Record& record) {
    if (const ArchivedKey key = archived_key(record); key.is_done()) {
      const std::string hash = name.substr(name.size() - kKeyHashBytes);
      writes.push_back(archived_key_write(archived_key_name(lock, id, hash),
                                          {.finished = finished, .at = key.at}));
    }
  };
  for (const auto& [side, archive] :
       {std::pair(&from, key_archive(old).id), std::pair(&to, key_archive(own).id)}) {
    if (!archive.empty() && archive != id) {
      TRY(scan_key_records(side->runtime(), side->context(), archive_prefix(lock, archive) + '*',
                           copy));
    }
  }
  TRY(to.look());
  if (const auto written = write_records(to.handle(), std::move(writes)); !written) {
    return fail(written.error().code,
                "cannot copy the finished keys to the new lock servers, so the lock stays frozen "
                "until you run the command again | " +
                    written.error().text);
  }
  return id;
}

Result<std::unique_ptr<Pruning>> prepare_key_pruning(Runtime& runtime, const ClientContext& context,
                                                     const PruneOptions& options,
                                                     const std::vector<std::string>& patterns,
                                                     const std::shared_ptr<void>& resources) {
  auto pruning = std::make_unique<KeyPruning>(runtime, context, options, resources);
  TRY(pruning->make_plan(patterns));
  return pruning;
}

}  // namespace dexlock
