// The contents of the dashboard's sections.
//
// Threads: pure functions.
#pragma once

#include <string>

#include "cli/dashboard/dashboard_filter.hpp"
#include "cli/dashboard/dashboard_look.hpp"
#include "cli/dashboard/dashboard_table.hpp"

namespace dexlock {

// These are defined in dashboard_problems.cpp. The filter never hides a problem of a server.
[[nodiscard]] PageTable problems_table(const DashboardLook& look, const DashboardFilter& filter);
[[nodiscard]] PageCell problem_cell(const SiteProblem& problem);
[[nodiscard]] PageTable servers_table(const DashboardLook& look);

// These are defined in dashboard_locks.cpp.
[[nodiscard]] PageTable used_locks_table(const DashboardLook& look, const DashboardFilter& filter);
[[nodiscard]] PageTable free_locks_table(const DashboardLook& look, const DashboardFilter& filter);
[[nodiscard]] PageTable reservations_table(const DashboardLook& look,
                                           const DashboardFilter& filter);
[[nodiscard]] PageCell last_success_cell(const LockStatus& lock);

// This is defined in dashboard_jobs.cpp.
[[nodiscard]] std::string jobs_html(const DashboardLook& look, const DashboardFilter& filter);

// These are defined in dashboard_packages.cpp.
[[nodiscard]] std::string packages_html(const DashboardLook& look, const DashboardFilter& filter);
[[nodiscard]] std::string package_buttons_html(const DashboardLook& look, const std::string& token);
[[nodiscard]] PageCell package_state_cell(const HostView& host);

}  // namespace dexlock
