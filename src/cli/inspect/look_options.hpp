// What the commands that look on have in common: their options, the texts of servers that do not
// answer, and printing at the end.
//
// Threads: one.
#pragma once

#include <expected>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "cli/args/parse.hpp"
#include "cli/inspect/site_reading.hpp"

namespace dexlock {

struct LookOptions {
  bool json = false;
  std::string patience = "10";
  // Without --patience, the command stops waiting soon after a majority has answered.
  bool majority_is_enough = false;

  void add_to(CLI::App& app, bool with_json = true);
  // False after a complaint.
  [[nodiscard]] bool read(InspectorOptions& options) const;
  // Reads `words` first. Or a status to end with.
  [[nodiscard]] std::expected<std::unique_ptr<JobInspector>, int> open(
      CLI::App& app, std::span<const std::string> words) const;
};

// Says that a reading of the lock `name` has no majority.
[[nodiscard]] std::string unconfirmed_reading_text(const std::string& name);

// Reads one lock for a remark on another command's result. The reading is empty unless a majority
// has confirmed it.
[[nodiscard]] SiteReading read_lock_quickly(const std::string& name);

// Prints on stderr whether the job is late or snoozed, if the lock has a schedule.
void report_schedule(const SiteReading& site, const LockStatus& lock);

// Complains of problems, and that no majority answers; the exit status.
[[nodiscard]] int status_after(const ServersStatus& servers,
                               const std::vector<std::string>& troubles,
                               const std::string& verdict);

}  // namespace dexlock
