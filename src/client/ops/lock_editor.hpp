// Views and changes a lock for a client that does not hold it, such as an operator.
//
// Threads: the event loop's. An editor performs one request at a time.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "client/engine/record_reader.hpp"
#include "client/ops/lock_operation.hpp"
#include "dexlock/maintenance.hpp"

namespace dexlock {

using AmendOutcome = std::variant<Amended, NotAmended>;

class LockEditor final : public LockOperation {
 public:
  using OnWait = std::function<void(const std::string&)>;

  LockEditor(Engine& engine, std::string name) : LockOperation(engine, std::move(name)) {}

  // Returns the holders that a majority reports.
  void view(Completion<std::vector<LockHolder>> done);
  // Returns true if the view has shown that a majority stores nothing for this name.
  [[nodiscard]] bool is_unused();
  // Views the lock first if necessary. An Alter needs no view, because it uses only the record.
  void amend(Amendment amendment, Completion<AmendOutcome> done);
  // Waits until a frozen lock has no holders, and evicts the dead ones.
  void drain(std::chrono::milliseconds limit, OnWait on_wait, Completion<ChangeOutcome> done);

 private:
  void on_amend_event(const Event& event);
  [[nodiscard]] bool may_be_amended() const;
  [[nodiscard]] Result<AmendOutcome> amend_result();
  void on_drain_event(const Event& event, const OnWait& on_wait);
  [[nodiscard]] Result<ChangeOutcome> drain_result(bool drained);
  [[nodiscard]] Error give_up(Error cause);

  bool has_viewed_ = false;
  std::optional<AmendOutcome> amended_;
  std::optional<RecordReader> reader_;
  std::optional<Record> latest_;
  bool was_unfrozen_ = false;
};

// Each of these makes one request with a new editor.
[[nodiscard]] OperationHandle start_amend(Engine& engine, std::string name, Amendment amendment,
                                          Completion<AmendOutcome> done);
// This declines with not_held if the lock is unused, so that a mistyped name creates no lock.
[[nodiscard]] OperationHandle start_amend_if_used(Engine& engine, std::string name, Alter amendment,
                                                  Completion<AmendOutcome> done);
[[nodiscard]] OperationHandle start_drain(Engine& engine, std::string name,
                                          std::chrono::milliseconds limit,
                                          LockEditor::OnWait on_wait,
                                          Completion<ChangeOutcome> done);

// Returns the reason in one line.
[[nodiscard]] std::string why_not(const NotAmended& declined);

}  // namespace dexlock
