// migrate: moves a lock to other lock servers, a step of lock/migration.hpp at a time; and closes
// the old ones to new names, before all locks are moved.
#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>

#include "client/admin/admin.hpp"
#include "client/admin/closed_names.hpp"
#include "client/admin/remote_lock.hpp"
#include "client/engine/quorum_status.hpp"
#include "client/host/used_groups.hpp"
#include "client/ops/closed_text.hpp"
#include "client/ops/held_text.hpp"
#include "client/ops/shown_holders.hpp"
#include "dexlock/maintenance.hpp"
#include "lock/lock_name.hpp"
#include "lock/migration.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

// Looked at where only the lock servers matter.
constexpr const char* kAnyName = "migrate";

// The lock on one of the two groups.
class Side {
 public:
  Side(Runtime& runtime, ClientContext context, Remarks& remarks)
      : runtime_(runtime), context_(std::move(context)), remarks_(remarks) {}

  // Keeps the connections, so that many locks need only one login.
  void switch_to(const std::string& name) {
    name_ = name;
    group_.reset();
    if (lock_) {
      lock_->switch_to(name);
    }
  }

  // Finds out which group the lock is in, unless that is known.
  Result<void> look() {
    if (group_) {
      return {};
    }
    if (const auto parsed = LockName::parse(name_); !parsed) {
      return std::unexpected(parsed.error());
    }
    const bool is_new = !lock_;
    if (is_new) {
      lock_.emplace(runtime_, context_, name_);
    }
    const auto seen = lock_->view();
    if (is_new) {
      std::ranges::move(describe_servers(lock_->cluster(), name_),
                        std::back_inserter(remarks_.notes));
    }
    if (!seen) {
      lock_.reset();
      return std::unexpected(seen.error());
    }
    group_ = *lock_->cluster().group();
    return {};
  }

  using Step = std::function<Change(const Record&, const ReleaseSpec&)>;
  // The record that a majority has then.
  Result<AmendOutcome> alter(Step step, bool opens = false) {
    if (auto connected = look(); !connected) {
      return std::unexpected(connected.error());
    }
    auto outcome = lock_->amend(Alter{.change = std::move(step), .opens = opens});
    if (outcome && lock_->cluster().group()->epoch != group_->epoch) {
      return fail(Errc::bad_config, "the lock servers were reconfigured during the migration (" +
                                        servers() + "); run the command again");
    }
    return outcome;
  }

  // Until nobody holds it, or `limit`.
  Result<ChangeOutcome> drain(milliseconds limit, const LockEditor::OnWait& on_wait) {
    if (auto connected = look(); !connected) {
      return std::unexpected(connected.error());
    }
    return lock_->drain(limit, on_wait);
  }

  // So that its tokens are above those of an earlier epoch.
  Result<void> raise_epoch(Epoch least) {
    lock_.reset();
    group_.reset();
    if (auto raised = dexlock::raise_epoch(runtime_, context_, least); !raised) {
      return raised;
    }
    return look();
  }

  [[nodiscard]] const Group& group() const { return *group_; }
  [[nodiscard]] std::string servers() const {
    std::string text;
    for (const ServerEntry& entry : context_.config.servers) {
      text += (text.empty() ? "" : " ") + entry.shown;
    }
    return text;
  }

  [[nodiscard]] const LocalPaths& paths() const { return context_.paths; }

 private:
  Runtime& runtime_;
  std::string name_ = kAnyName;
  ClientContext context_;
  Remarks& remarks_;
  std::optional<RemoteLock> lock_;
  std::optional<Group> group_;
};

bool is_local_group(const LocalPaths& paths, const std::string& id) {
  return std::ranges::any_of(other_groups(paths), [&id](const UsedGroup& group) {
    return group.id == id && group.is_local;
  });
}

ChangeOutcome not_done(std::string reason, const Record& record) {
  return {.done = false, .reason = std::move(reason), .holders = shown_holders(record)};
}

Result<Migration> migration_between(Side& from, Side& to) {
  if (auto seen = from.look(); !seen) {
    return std::unexpected(seen.error());
  }
  if (auto seen = to.look(); !seen) {
    return std::unexpected(seen.error());
  }
  if (from.group().id == to.group().id) {
    return fail(Errc::bad_argument,
                "--from and --to refer to the same lock servers (group " + to.group().id + ")");
  }
  if (from.group().epoch > to.group().epoch) {
    if (auto raised = to.raise_epoch(from.group().epoch); !raised) {
      return fail(raised.error().code,
                  "cannot ensure that fencing tokens keep increasing on the new lock servers: " +
                      raised.error().text);
    }
  }
  return Migration{
      .from = from.group().id, .to = to.group().id, .to_servers = to.servers(), .id = {}};
}

class MigrateCall {
 public:
  MigrateCall(const MigrationOptions& options, const std::string& name, Side& from, Side& to)
      : options_(options), from_(from), to_(to) {
    from_.switch_to(name);
    to_.switch_to(name);
  }

  Result<ChangeOutcome> run() {
    if (auto known = look()) {
      return *known;
    }
    auto outcome = move();
    if (!outcome || outcome->done) {
      return outcome;
    }
    // What was in the way may have been another one who moved it, to the end.
    const auto source = seen(from_);
    const auto after = source ? done_already(*source) : std::unexpected(source.error());
    return after && after->done ? after : outcome;
  }

  // The first step alone: nobody is granted it on the new lock servers until it has moved.
  Result<void> begin() {
    // A lock that cannot leave yet, such as a frozen one, must not be granted there either.
    if (const auto known = look(); known && (!*known || (*known)->done)) {
      return *known ? Result<void>() : std::unexpected(known->error());
    }
    const auto arrived = to_.alter(arriving());
    return arrived ? Result<void>() : std::unexpected(arrived.error());
  }

 private:
  // What there is to say before anything is done; nothing: it is to be moved.
  std::optional<Result<ChangeOutcome>> look() {
    if (auto known = meet(); !known) {
      return std::unexpected(known.error());
    }
    const auto source = seen(from_);
    if (!source) {
      return std::unexpected(source.error());
    }
    auto before = done_already(*source);
    if (!before || before->done) {
      return before;
    }
    const auto may_leave = leave(*source, migration_, OpId{"look"});
    if (!may_leave.next) {
      return not_done("on the old lock servers it is " +
                          closed_text(Closed{.declined = may_leave.declined, .record = *source}),
                      *source);
    }
    return std::nullopt;
  }

  [[nodiscard]] Side::Step arriving() const {
    return [this](const Record& base, const ReleaseSpec& spec) {
      return arrive(base, migration_, spec.op);
    };
  }

  // A majority's value, unchanged.
  static Change as_it_is(const Record& base, const ReleaseSpec& spec) {
    Record same = base;
    if (same.op.text.empty()) {
      same.op = spec.op;
    }
    return Change::write(std::move(same));
  }
  static const Record& record_of(const AmendOutcome& outcome) {
    return std::visit([](const auto& what) -> const Record& { return what.record; }, outcome);
  }

  // The record that a majority of that side has.
  static Result<Record> seen(Side& side) {
    const auto outcome =
        side.alter([](const Record& base, const auto& spec) { return as_it_is(base, spec); });
    if (!outcome) {
      return std::unexpected(outcome.error());
    }
    return record_of(*outcome);
  }

  // `source`: of the old side, just seen.
  Result<ChangeOutcome> done_already(const Record& source) {
    const auto target = seen(to_);
    if (!target) {
      return std::unexpected(target.error());
    }
    return ChangeOutcome{.done = has_moved(source, migration_) && !arrival_id(*target, migration_),
                         .reason = {},
                         .holders = shown_holders(*target)};
  }

  Result<void> meet() {
    auto met = migration_between(from_, to_);
    if (!met) {
      return std::unexpected(met.error());
    }
    migration_ = std::move(*met);
    return {};
  }

  Result<ChangeOutcome> move() {
    const auto arrived = drained(to_, "on the new lock servers", arriving());
    if (!arrived || stopped_) {
      return arrived ? Result<ChangeOutcome>(*stopped_) : std::unexpected(arrived.error());
    }
    const auto id = arrival_id(*arrived, migration_);
    if (!id) {
      return not_done("on the new lock servers it is " + gate_text(arrived->gate), *arrived);
    }
    migration_.id = *id;
    const auto left = drained(from_, "on the old lock servers",
                              [this](const Record& base, const ReleaseSpec& spec) {
                                return leave(base, migration_, spec.op);
                              });
    if (!left || stopped_) {
      return left ? Result<ChangeOutcome>(*stopped_) : std::unexpected(left.error());
    }
    const bool same_epoch = from_.group().epoch == to_.group().epoch;
    const std::array<std::pair<Side*, Side::Step>, 3> steps{{
        {&to_,
         [&](const Record& base, const ReleaseSpec& spec) {
           return inherit(base, *left, same_epoch, migration_, spec.op);
         }},
        {&from_, [&](const Record& base,
                     const ReleaseSpec& spec) { return moved(base, *left, migration_, spec.op); }},
        {&to_, [&](const Record& base,
                   const ReleaseSpec& spec) { return open_arrived(base, migration_, spec); }},
    }};
    ChangeOutcome done{.done = true, .reason = {}, .holders = {}};
    for (const auto& [side, step] : steps) {
      const bool last = &step == &steps.back().second;
      const auto outcome = side->alter(step, last);
      if (!outcome) {
        return std::unexpected(outcome.error());
      }
      if (const auto* declined = std::get_if<NotAmended>(&*outcome)) {
        return not_done("another client changed the lock in the meantime; it is now " +
                            state_of(declined->record),
                        declined->record);
      }
      done.holders = shown_holders(record_of(*outcome));
    }
    return done;
  }

  static std::string state_of(const Record& record) {
    return record.is_free() ? gate_text(record.gate) : held_text(record);
  }

  // What a majority has of a side that is on hold and held by nobody; or stopped_ says why not.
  Result<Record> drained(Side& side, const std::string& where, const Side::Step& hold) {
    for (;;) {
      const auto outcome = side.alter(hold);
      if (!outcome) {
        return std::unexpected(outcome.error());
      }
      const Record& record = record_of(*outcome);
      if (const auto* declined = std::get_if<NotAmended>(&*outcome)) {
        stopped_ = not_done(where + " it is " + why_not(*declined), declined->record);
        return record;
      }
      if (record.is_free()) {
        return record;
      }
      if (options_.wait == milliseconds(0)) {
        stopped_ = not_done(where + ": on hold, but still " + held_text(record), record);
        return record;
      }
      const auto waited = side.drain(options_.wait, [&](const std::string& why) {
        if (options_.on_wait) {
          options_.on_wait(where + " " + why);
        }
      });
      if (!waited) {
        return std::unexpected(waited.error());
      }
      if (!waited->done) {
        stopped_ = *waited;
        stopped_->reason = where + ": " + waited->reason;
        return record;
      }
    }
  }

  const MigrationOptions& options_;
  Side& from_;
  Side& to_;
  Migration migration_;
  std::optional<ChangeOutcome> stopped_;
};

}  // namespace

void migrate_locks(Runtime& runtime, const ClientContext& source, const ClientContext& target,
                   const MigrationOptions& options, const std::vector<std::string>& names,
                   Remarks& remarks, const MigrationHandler& on_outcome) {
  Side from(runtime, source, remarks);
  Side to(runtime, target, remarks);
  std::size_t handled = 0;
  for (const std::string& name : names) {
    const auto outcome = MigrateCall(options, name, from, to).run();
    if (outcome && outcome->done && is_local_group(to.paths(), to.group().id)) {
      note_lock_moved(from.paths(), from.group().id, name);
    }
    on_outcome(name, outcome);
    if (options.on_progress) {
      options.on_progress(++handled, names.size());
    }
  }
}

Result<std::vector<std::string>> begin_migration(Runtime& runtime, const ClientContext& source,
                                                 const ClientContext& target,
                                                 const MigrationOptions& options,
                                                 Remarks& remarks) {
  Side from(runtime, source, remarks);
  Side to(runtime, target, remarks);
  const auto migration = migration_between(from, to);
  if (!migration) {
    return std::unexpected(migration.error());
  }
  auto names = close_to_new_names(runtime, source, where_to(*migration));
  if (!names) {
    return names;
  }
  std::size_t handled = 0;
  for (const std::string& name : *names) {
    if (const auto begun = MigrateCall(options, name, from, to).begin(); !begun) {
      return fail(begun.error().code, name + ": " + begun.error().text);
    }
    if (options.on_progress) {
      options.on_progress(++handled, names->size());
    }
  }
  // From here on, the new servers are the right ones for every lock.
  if (const auto noted = note_group_moved(from.paths(), migration->from, migration->to); !noted) {
    remarks.warnings.push_back(noted.error().text);
  }
  return names;
}

Result<void> give_up_migration(Runtime& runtime, const ClientContext& source) {
  const auto names = close_to_new_names(runtime, source, "");
  if (!names) {
    return std::unexpected(names.error());
  }
  const auto group = source.memory.group();
  return group ? note_group_moved(source.paths, *group, *group) : Result<void>();
}

}  // namespace dexlock
