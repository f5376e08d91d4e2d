// The SQL with which the adapter reads, lists and writes the table, and the results of that SQL.
//
// Threads: pure functions and plain values.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/backends/cas/rules/store.hpp"
#include "client/backends/postgresql/plugin/pg_connection.hpp"

namespace dexlock {

[[nodiscard]] std::string pg_literal(std::string_view text);

// Every write has these conditions. They expect pg_lineage_text() in $2.
[[nodiscard]] std::string pg_write_conditions(const std::string& table);
[[nodiscard]] std::string pg_lineage_text(const CasLineage& lineage);
[[nodiscard]] CasLineage pg_lineage_in(const std::string& text);
// This updates the key $1 from version $5 to version $3 with the value $4, and creates the key $6
// with the value $7. It does both or neither.
[[nodiscard]] std::string pg_creating_update_text(const std::string& table);

// This reads the key in $1. The root is read together with the key in $2.
[[nodiscard]] std::string pg_read_text(const std::string& table, bool is_root);
[[nodiscard]] CasRead pg_read_in(const PgOutcome& row);
[[nodiscard]] CasRead pg_early_read_in(const PgOutcome& row);

[[nodiscard]] PgStatement pg_batch_read(const std::string& table,
                                        const std::vector<std::string>& keys, const char* name);
[[nodiscard]] std::vector<CasRead> pg_values_in(const PgOutcome& rows);

[[nodiscard]] PgStatement pg_listing(const std::string& table, const CasRange& range);
[[nodiscard]] CasStore::Page pg_page_in(const PgOutcome& rows, const CasRange& range);

// Collects writes that all create, all update or all delete, with one lineage.
class PgBatch {
 public:
  void add(const CasWrite& change, const std::string& new_version);
  // The statement returns the key and the version of each row that it has changed. It skips locked
  // rows, so batches cannot deadlock, and a blocked row does not delay the others.
  [[nodiscard]] PgStatement statement(const std::string& table, const char* name = nullptr) const;

 private:
  enum class Kind { creation, update, deletion };

  Kind kind_ = Kind::update;
  CasLineage lineage_;
  std::string keys_ = "{}";
  std::string new_versions_ = "{}";
  std::string texts_ = "{}";
  std::string old_versions_ = "{}";
};

[[nodiscard]] std::set<std::string> pg_column(const PgOutcome& rows, int column);

}  // namespace dexlock
