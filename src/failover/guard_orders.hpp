// What a supervisor has its guard do with the package, one thing at a time, and what came of it.
//
//   look      at each part that is due
//   stop      the parts, and then kill what is left; after one that fails a look tells whether
//             there was anything to stop
//   kill      all, then stop, then kill what is left
//
// Threads: one.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "failover/package_settings.hpp"
#include "failover/rules/guard_message.hpp"
#include "failover/rules/look_plan.hpp"

namespace dexlock {

class GuardOrders {
 public:
  using Tell = std::function<void(const Words&)>;

  struct Done {
    enum class Order { look, start, stop };
    Order order{};  // kill and fence are stops as well
    bool well = false;
    std::string why;  // not; or what a look has found
    Health health{};  // of a look
  };

  GuardOrders(const PackageSettings& settings, Tell tell)
      : settings_(settings), tell_(std::move(tell)) {}

  // What is under way is forgotten. A look at nothing that is due is done at once: what was seen
  // last stands.
  [[nodiscard]] std::optional<Done> look(PackageState state);
  void start();
  void stop(const std::vector<PackageStep>& steps);
  void kill(const std::vector<PackageStep>& steps);
  void fence(const PackageStep& step);
  void forget() { pending_.reset(); }
  // What others than this have done to it.
  void is_up() { looks_.set_past(Past::started); }
  void is_down();

  // The stop of the package, with what looks have shown of each part while it was down; and the
  // same from a supervisor before.
  [[nodiscard]] std::vector<PackageStep> stops() const;
  void recall(const std::vector<PackageStep>& stops);

  // The words of "ran". Nothing: it goes on.
  [[nodiscard]] std::optional<Done> on_ran(const Words& words);
  // The guard takes too long: what is under way has failed.
  [[nodiscard]] bool is_overdue() const;
  [[nodiscard]] std::optional<Done> give_up();

 private:
  enum class Kind { look, tidy, start, stop, look_after, sweep, fence };
  struct Pending {
    Kind kind{};
    std::string id;
    std::chrono::nanoseconds until{};
  };

  void ask(Kind kind, const std::string& mode, const std::vector<PackageStep>& steps);
  void ask_to_stop(const std::vector<PackageStep>& steps);
  [[nodiscard]] std::optional<Done> end_stop(const std::vector<StepEnd>& ends);
  [[nodiscard]] std::optional<Done> end_look_after(const std::vector<StepEnd>& ends);
  void sweep();
  [[nodiscard]] std::string next_id() { return std::to_string(++last_id_); }
  [[nodiscard]] std::optional<Done> end(const std::vector<StepEnd>& ends);
  [[nodiscard]] std::optional<Done> end_look(const std::vector<StepEnd>& ends);

  const PackageSettings& settings_;  // as they are by now
  Tell tell_;
  LookPlan looks_;
  std::optional<Pending> pending_;
  std::vector<PackageStep> after_sweep_;  // the stop that follows it
  std::vector<PackageStep> stopping_;     // those that are not done
  std::string complaint_;                 // of the last one that has failed
  int last_id_ = 0;
};

}  // namespace dexlock
