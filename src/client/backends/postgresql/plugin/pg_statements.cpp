#include "client/backends/postgresql/plugin/pg_statements.hpp"

#include <fmt/format.h>

#include <cstdlib>
#include <string_view>
#include <utility>

namespace dexlock {
namespace {

constexpr int kPgPageKeys = 5000;
// A page with values ends after this many rows, or with the row that reaches this many bytes.
constexpr int kPgPageValues = 2500;
constexpr int kPgPageBytes = 1'000'000;

// The name of a WAL file starts with the timeline. The control file lags after a promotion.
constexpr const char* kTimeline =
    "('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::bigint";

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

// Besides checking the timeline, these conditions override three settings for one transaction:
// - Without a synchronous commit, a crash loses writes and keeps the timeline.
// - Without warnings, a commit whose wait for the standby was cancelled would look replicated.
// - Without a lock timeout, abandoned writes pile up behind a commit that waits for the standby.
// Changing a setting is slow, so a direct connection sets the last two once, for its session.
// A pooled one waits only briefly for a row, because the application needs the session too.
std::string pg_write_conditions() {
  return "starts_with(pg_walfile_name(pg_current_wal_lsn()), $2) AND "
         "(current_setting('synchronous_commit') NOT IN ('off', 'local', 'remote_write') OR "
         "set_config('synchronous_commit', 'on', true) <> '') AND "
         "(current_setting('client_min_messages') = 'warning' OR "
         "set_config('client_min_messages', 'warning', true) <> '') AND "
         "(current_setting('lock_timeout') = '3s' OR set_config('lock_timeout', '500ms', true) <> "
         "'')";
}

std::string pg_wal_prefix(std::uint32_t timeline) { return fmt::format("{:08X}", timeline); }

std::string pg_read_text(const std::string& table, bool is_root) {
  const std::string columns = std::string("SELECT t.version, t.value, ") + kTimeline;
  const std::string source = " FROM (SELECT) AS one LEFT JOIN " + table + " AS t ON t.key = $1";
  if (!is_root) {
    return columns + source;
  }
  return columns +
         ", (SELECT system_identifier FROM pg_control_system()), s.version, s.value, e.version, "
         "e.value" +
         source + " LEFT JOIN " + table + " AS s ON s.key = '" + std::string(kCasSafeWaitKey) +
         "' LEFT JOIN " + table + " AS e ON e.key = $2";
}

// LIMIT makes the server use the index for each key, even if its statistics are outdated.
PgStatement pg_batch_read(const std::string& table, const std::vector<std::string>& keys) {
  std::string array = "{}";
  for (const std::string& key : keys) {
    append_element(array, key);
  }
  return {std::string("SELECT w.key, t.version, t.value, (SELECT ") + kTimeline +
              ") FROM unnest($1::text[]) WITH ORDINALITY AS w (key, place) LEFT JOIN LATERAL "
              "(SELECT version, value FROM " +
              table + " WHERE key = w.key LIMIT 1) AS t ON true ORDER BY w.place",
          {std::move(array)}};
}

std::vector<CasRead> pg_values_in(const PgOutcome& rows) {
  std::vector<CasRead> values;
  values.reserve(static_cast<std::size_t>(rows.rows()));
  for (int row = 0; row < rows.rows(); ++row) {
    const auto timeline = std::strtoul(rows.at(row, 3).c_str(), nullptr, 10);
    values.push_back({rows.at(row, 1), rows.at(row, 2), static_cast<std::uint32_t>(timeline), ""});
  }
  return values;
}

PgStatement pg_listing(const std::string& table, const CasRange& range) {
  std::string end = range.prefix;
  ++end.back();
  const std::string rows = " FROM " + table +
                           (range.cursor.empty() ? " WHERE key >= $1" : " WHERE key > $1") +
                           " AND key < $2 ORDER BY key LIMIT ";
  std::vector bounds{range.cursor.empty() ? range.prefix : range.cursor, std::move(end)};
  if (!range.with_values) {
    return {"SELECT key" + rows + std::to_string(kPgPageKeys), std::move(bounds)};
  }
  return {std::string("SELECT key, version, value, (SELECT ") + kTimeline +
              "), found FROM (SELECT *, count(*) OVER () AS found, sum(octet_length(value)) OVER "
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
  timeline_ = change.timeline;
  append_element(keys_, change.key);
  append_element(new_versions_, new_version);
  append_element(texts_, change.text ? std::string_view(*change.text) : "");
  append_element(old_versions_, change.version.empty() ? "0" : change.version);
}

PgStatement PgBatch::statement(const std::string& table, const char* name) && {
  const std::string changes =
      "unnest($1::text[], $3::bigint[], $4::text[], $5::bigint[]) AS w (key, new, value, old)";
  const std::string conditions = "(SELECT " + pg_write_conditions() + ")";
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
          {std::move(keys_), pg_wal_prefix(timeline_), std::move(new_versions_), std::move(texts_),
           std::move(old_versions_)},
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
