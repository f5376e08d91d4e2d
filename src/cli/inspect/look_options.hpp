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
#include "client/admin/job_inspector.hpp"
#include "dexlock/inspection.hpp"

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

// Returns true if a majority has returned this lock. Servers that vote may still deny access to it.
[[nodiscard]] bool is_confirmed_reading(const OneLockStatus& reading);
[[nodiscard]] std::string unconfirmed_reading_text(const std::string& name);

// Returns the verdict for people, which does not blame the network for a refused login.
[[nodiscard]] std::string shown_verdict(const ServersStatus& servers, const StoreFacts& store);

// Complains of problems, and that no majority answers; the exit status.
// A `verdict` replaces the usual message about a missing majority.
[[nodiscard]] int status_after(const ServersStatus& servers,
                               const std::vector<std::string>& troubles,
                               const std::optional<std::string>& verdict = {});

}  // namespace dexlock
