// One of the two groups of a migration, and the lock that is being worked on there.
//
// Threads: each call blocks in Runtime::run_until(), so the event loop must not make it.
#pragma once

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/try.hpp"
#include "client/admin/admin.hpp"
#include "client/engine/engine_handle.hpp"
#include "client/engine/quorum_status.hpp"
#include "client/ops/blocking_engine.hpp"
#include "client/ops/lock_editor.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {

[[nodiscard]] inline const Record& record_after(const AmendOutcome& outcome) {
  return std::visit([](const auto& what) -> const Record& { return what.record; }, outcome);
}

class MigrationSide {
 public:
  MigrationSide(Runtime& runtime, ClientContext context, Remarks& remarks)
      : runtime_(runtime), context_(std::move(context)), remarks_(remarks) {}

  // Keeps the connections, so that many locks need only one login.
  void switch_to(const std::string& name) {
    name_ = name;
    group_.reset();
    editor_.reset();
  }

  // Finds out which group the lock is in, unless that is known.
  Result<void> look() {
    if (group_) {
      return {};
    }
    TRY(LockName::parse(name_));
    const bool is_new = !handle_;
    if (is_new) {
      handle_.emplace(runtime_, context_, blocking_call_options(true, nullptr));
    }
    editor_.emplace(handle_->engine(), name_);
    const auto seen =
        handle_->result_of<std::vector<LockHolder>>([&](auto done) { editor_->view(done); });
    if (is_new) {
      std::ranges::move(describe_servers(cluster(), name_), std::back_inserter(remarks_.notes));
    }
    if (!seen) {
      disconnect();
      return std::unexpected(seen.error());
    }
    group_ = *cluster().group();
    return {};
  }

  using Step = std::function<Change(const Record&, const ReleaseSpec&)>;
  // The record that a majority has then.
  Result<AmendOutcome> alter(Step step, bool opens = false) {
    TRY(look());
    const Alter change{.change = std::move(step), .opens = opens};
    auto outcome =
        handle_->result_of<AmendOutcome>([&](auto done) { editor_->amend(change, done); });
    if (outcome && cluster().group()->epoch != group_->epoch) {
      return fail(Errc::bad_config, "the lock servers were reconfigured during the migration (" +
                                        servers() + "); run the command again");
    }
    return outcome;
  }

  // Returns the current record. It writes the record back, so that a majority has stored it.
  Result<Record> current() {
    const auto unchanged = [](Record same, const ReleaseSpec& spec) {
      same.op = same.op.text.empty() ? spec.op : same.op;
      return Change::write(std::move(same));
    };
    TRY_ASSIGN(const auto outcome, alter(unchanged));
    return record_after(outcome);
  }

  // Until nobody holds it, or `limit`.
  Result<ChangeOutcome> drain(std::chrono::milliseconds limit, const LockEditor::OnWait& on_wait) {
    TRY(look());
    return handle_->result_of<ChangeOutcome>(
        [&](auto done) { editor_->drain(limit, on_wait, done); });
  }

  // So that its tokens are above those of an earlier epoch.
  Result<void> raise_epoch(Epoch least) {
    disconnect();
    TRY(dexlock::raise_epoch(runtime_, context_, least));
    return look();
  }

  // Requires a successful look().
  [[nodiscard]] EngineHandle& handle() { return *handle_; }
  [[nodiscard]] const Group& group() const { return *group_; }
  [[nodiscard]] Runtime& runtime() const { return runtime_; }
  [[nodiscard]] const ClientContext& context() const { return context_; }
  [[nodiscard]] std::string servers() const {
    return fmt::format("{}", fmt::join(shown_names(context_.config), " "));
  }

 private:
  [[nodiscard]] Cluster& cluster() { return handle_->engine().cluster(); }
  void disconnect() {
    editor_.reset();
    handle_.reset();
    group_.reset();
  }

  Runtime& runtime_;
  std::string name_ = "migrate";  // Any name serves to identify the group.
  ClientContext context_;
  Remarks& remarks_;
  std::optional<DrivenEngine> handle_;
  std::optional<LockEditor> editor_;
  std::optional<Group> group_;
};

}  // namespace dexlock
