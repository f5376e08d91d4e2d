// The checks of `dex-lock doctor` for PostgreSQL. They need no special role, and change nothing.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <vector>

#include "client/backends/cas/rules/store.hpp"
#include "client/backends/postgresql/plugin/pg_connection.hpp"

namespace dexlock {

// `table` is empty if there is no table yet.
[[nodiscard]] PgStatement pg_findings_query(const std::string& table);
[[nodiscard]] std::vector<StoreFinding> pg_findings(const PgOutcome& row, const std::string& table,
                                                    bool has_lock_schema);

}  // namespace dexlock
