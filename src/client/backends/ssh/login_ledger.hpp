// Shares the LoginBudget for one SSH server between a user's processes, through these files:
//
//   NAME        the budget's history, as a state file
//   NAME.lock   its flock protects the history
//   NAME.ID     the report of a login, whose flock is held while the login is pending
//   TYPED.alias a link to NAME, which processes that do not read ssh's settings follow
//
// Invariants:  missing, damaged or unwritable files never prevent a login.
// Threads:     one at a time.
// Never does:  wait for another process.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/backends/ssh/rules/login_budget.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock {

// The report of a login is one of these texts, or ssh's error output. It is empty if the process
// that had the login was killed.
inline constexpr std::string_view kLoggedInReport = "logged in\n";
inline constexpr std::string_view kNotStartedReport = "not started\n";
inline constexpr std::string_view kFailedReport = "failed\n";

class LoginLedger {
 public:
  // With an empty path, this object knows only its own logins. A change to one of the files in
  // `keys` ends the pause after a refusal.
  LoginLedger(std::filesystem::path file, std::vector<std::filesystem::path> keys);

  // From now on, all names that lead to this host and port share one budget.
  void resolve(const std::string& host, const std::string& port);

  // After `proceed`, `report` is open for report_login(), unless there are no files.
  [[nodiscard]] LoginDecision request(PendingLogin login, LoginCaller caller, UniqueFd& report);
  // Records the end of a login that has no open report.
  void record(const PendingLogin& login, std::string_view report);

 private:
  void load();
  void save();
  [[nodiscard]] std::filesystem::path report_file(const std::string& id) const;

  std::filesystem::path alias_;
  std::filesystem::path file_;
  std::vector<std::filesystem::path> keys_;
  LoginBudget budget_;
  std::string saved_;
  std::optional<LoginTime> locked_since_;
};

// Writes `text` and closes `report`. Does nothing if `report` is already closed.
void report_login(UniqueFd& report, std::string_view text);
[[nodiscard]] LoginOutcome login_outcome(std::string_view report);

}  // namespace dexlock
