#include "client/backends/postgresql/plugin/pg_statements.hpp"

#include <fmt/format.h>

#include <sstream>
#include <string_view>
#include <utility>

namespace dexlock {
namespace {

constexpr int kPgPageKeys = 5000;
// A page with values ends after this many rows, or with the row that reaches this many bytes.
constexpr int kPgPageValues = 2500;
constexpr int kPgPageBytes = 1'000'000;

// The name of a WAL file starts with the timeline. The control file lags after a promotion.
std::string lineage_sql(const std::string& table) {
  return "(SELECT concat_ws(' ', left(pg_walfile_name(pg_current_wal_lsn()), 8), "
         "(pg_control_system()).system_identifier, oid, " +
         pg_literal(table) +
         "::regclass::oid) FROM pg_catalog.pg_database WHERE datname = current_database())";
}

std::string hex_name_sql(const char* name) {
  return fmt::format("encode(convert_to({}, 'UTF8'), 'hex')", name);
}

// Adds an element to the text of an array. The text must start as "{}".
void append_element(std::string& array, std::string_view element) {
  array.pop_back();
  array += array.size() > 1 ? ",\"" : "\"";
  for (const char c : element) {
    if (c == '"' || c == '\\') {
      array += '\\';
    }
    array += c;
  }
  array += "\"}";
}

}  // namespace

std::string pg_literal(std::string_view text) {
  std::string literal = "E'";
  for (const char c : text) {
    literal.append(c == '\'' || c == '\\' ? 2 : 1, c);
  }
  return literal + '\'';
}

// Besides checking the lineage, these conditions override three settings for one transaction:
// - Without a synchronous commit, a crash loses writes and keeps the timeline.
// - Without warnings, a commit whose wait for the standby was cancelled would look replicated.
// - Without a lock timeout, abandoned writes pile up behind a commit that waits for the standby.
// Changing a setting is slow, so a direct connection sets the last two once, for its session.
// A pooled one waits only briefly for a row, because the application needs the session too.
std::string pg_write_conditions(const std::string& table) {
  return lineage_sql(table) +
         " = $2 AND "
         "(current_setting('synchronous_commit') NOT IN ('off', 'local', 'remote_write') OR "
         "set_config('synchronous_commit', 'on', true) <> '') AND "
         "(current_setting('client_min_messages') = 'warning' OR "
         "set_config('client_min_messages', 'warning', true) <> '') AND "
         "(current_setting('lock_timeout') = '3s' OR set_config('lock_timeout', '500ms', true) <> "
         "'')";
}

std::string pg_lineage_text(const CasLineage& lineage) {
  return fmt::format("{:08X} {} {} {}", lineage.timeline, lineage.system, lineage.database,
                     lineage.table);
}

CasLineage pg_lineage_in(const std::string& text) {
  CasLineage lineage;
  std::istringstream(text) >> std::hex >> lineage.timeline >> std::dec >> lineage.system >>
      lineage.database >> lineage.table;
  return lineage;
}

// The row is locked first, so its update cannot fail once the other key has been created.
std::string pg_creating_update_text(const std::string& table) {
  return fmt::format(
      "WITH locked AS (SELECT FROM {0} WHERE key = $1 AND version = $5 AND {1} FOR UPDATE), "
      "created "
      "AS (INSERT INTO {0} (key, version, value) SELECT $6, $3::bigint, $7 FROM locked ON CONFLICT "
      "DO NOTHING RETURNING 1) UPDATE {0} SET version = $3, value = $4 WHERE key = $1 AND EXISTS "
      "(SELECT FROM created)",
      table, pg_write_conditions(table));
}

std::string pg_read_text(const std::string& table, bool is_root) {
  const std::string columns = "SELECT t.version, t.value, " + lineage_sql(table);
  const std::string source = " FROM (SELECT) AS one LEFT JOIN " + table + " AS t ON t.key = $1";
  if (!is_root) {
    return columns + source;
  }
  return fmt::format(
      "{0}, s.version, s.value, o.version, o.value, {1}, EXISTS (SELECT FROM "
      "pg_catalog.pg_database AS d WHERE d.oid::text = split_part(o.value, ' ', 2) AND {2} = "
      "split_part(o.value, ' ', 3)), e.version, e.value{3} LEFT JOIN {4} AS s ON s.key = '{5}' "
      "LEFT JOIN {4} AS o ON o.key = '{6}' LEFT JOIN {4} AS e ON e.key = $2",
      columns, hex_name_sql("current_database()"), hex_name_sql("d.datname"), source, table,
      kCasSafeWaitKey, kCasOriginKey);
}

CasRead pg_read_in(const PgOutcome& row) {
  return {.version = row.at(0, 0),
          .text = row.at(0, 1),
          .lineage = pg_lineage_in(row.at(0, 2)),
          .safe_wait_version = row.at(0, 3),
          .safe_wait_text = row.at(0, 4),
          .origin_version = row.at(0, 5),
          .origin_text = row.at(0, 6),
          .database_name = row.at(0, 7),
          .has_original_database = row.at(0, 8) == "t"};
}

CasRead pg_early_read_in(const PgOutcome& row) {
  return {row.at(0, 9), row.at(0, 10), pg_lineage_in(row.at(0, 2))};
}

// LIMIT makes the server use the index for each key, even if its statistics are outdated. The
// inner SELECT hides the number of keys, which would make the server plan each call again.
PgStatement pg_batch_read(const std::string& table, const std::vector<std::string>& keys,
                          const char* name) {
  std::string array = "{}";
  for (const std::string& key : keys) {
    append_element(array, key);
  }
  return {"SELECT w.key, t.version, t.value, " + lineage_sql(table) +
              " FROM unnest((SELECT $1::text[])) WITH ORDINALITY AS w (key, place) LEFT JOIN "
              "LATERAL (SELECT version, value FROM " +
              table + " WHERE key = w.key LIMIT 1) AS t ON true ORDER BY w.place",
          {std::move(array)},
          name};
}

std::vector<CasRead> pg_values_in(const PgOutcome& rows) {
  std::vector<CasRead> values;
  values.reserve(static_cast<std::size_t>(rows.rows()));
  const CasLineage lineage = pg_lineage_in(rows.at(0, 3));
  for (int row = 0; row < rows.rows(); ++row) {
    values.push_back({rows.at(row, 1), rows.at(row, 2), lineage});
  }
  return values;
}

// The range needs the order of bytes, even if the table was created with another collation.
PgStatement pg_listing(const std::string& table, const CasRange& range) {
  std::string end = range.prefix;
  ++end.back();
  const std::string rows = R"( FROM (SELECT key COLLATE "C" AS key, version, value FROM )" + table +
                           ") AS t" +
                           (range.cursor.empty() ? " WHERE key >= $1" : " WHERE key > $1") +
                           " AND key < $2 ORDER BY key LIMIT ";
  std::vector bounds{range.cursor.empty() ? range.prefix : range.cursor, std::move(end)};
  if (!range.with_values) {
    return {"SELECT key" + rows + std::to_string(kPgPageKeys), std::move(bounds)};
  }
  return {"SELECT key, version, value, " + lineage_sql(table) +
              ", found FROM (SELECT *, count(*) OVER () AS found, sum(octet_length(value)) OVER "
              "(ORDER BY key) - octet_length(value) AS start FROM (SELECT key, version, value" +
              rows + std::to_string(kPgPageValues) + ") AS r) AS p WHERE start < " +
              std::to_string(kPgPageBytes) + " ORDER BY key",
          std::move(bounds)};
}

CasStore::Page pg_page_in(const PgOutcome& rows, const CasRange& range) {
  CasStore::Page page;
  for (int row = 0; row < rows.rows(); ++row) {
    page.keys.push_back(rows.at(row, 0));
  }
  bool has_more = rows.rows() == kPgPageKeys;
  if (range.with_values && rows.rows() > 0) {
    page.values = pg_values_in(rows);
    has_more = rows.rows() == kPgPageValues || rows.at(0, 4) != std::to_string(rows.rows());
  }
  page.next = has_more ? page.keys.back() : "";
  return page;
}

void PgBatch::add(const CasWrite& change, const std::string& new_version) {
  kind_ = !change.text ? Kind::deletion : change.version.empty() ? Kind::creation : Kind::update;
  lineage_ = change.lineage;
  append_element(keys_, change.key);
  append_element(new_versions_, new_version);
  append_element(texts_, change.text ? std::string_view(*change.text) : "");
  append_element(old_versions_, change.version.empty() ? "0" : change.version);
}

PgStatement PgBatch::statement(const std::string& table, const char* name) const {
  const std::string changes =
      "unnest($1::text[], $3::bigint[], $4::text[], $5::bigint[]) AS w (key, new, value, old)";
  const std::string conditions = "(SELECT " + pg_write_conditions(table) + ")";
  const std::string matches =
      changes + ", LATERAL (SELECT key FROM " + table +
      " WHERE key = w.key AND version = w.old FOR UPDATE SKIP LOCKED) AS free WHERE t.key = ANY "
      "($1) AND t.key = free.key AND t.version = w.old AND " +
      conditions;
  std::string text;
  if (kind_ == Kind::creation) {
    text = "INSERT INTO " + table + " AS t (key, version, value) SELECT key, new, value FROM " +
           changes + " WHERE " + conditions + " ORDER BY key ON CONFLICT DO NOTHING";
  } else if (kind_ == Kind::update) {
    text = "UPDATE " + table + " AS t SET version = w.new, value = w.value FROM " + matches;
  } else {
    text = "DELETE FROM " + table + " AS t USING " + matches;
  }
  return {text + " RETURNING t.key, t.version",
          {keys_, pg_lineage_text(lineage_), new_versions_, texts_, old_versions_},
          name};
}

std::set<std::string> pg_column(const PgOutcome& rows, int column) {
  std::set<std::string> texts;
  for (int row = 0; row < rows.rows(); ++row) {
    texts.insert(rows.at(row, column));
  }
  return texts;
}

}  // namespace dexlock
