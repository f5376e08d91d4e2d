#include "client/backends/postgresql/plugin/pg_findings.hpp"

#include <fmt/format.h>

#include "client/backends/postgresql/plugin/pg_standbys.hpp"
#include "client/backends/postgresql/plugin/pg_table.hpp"

namespace dexlock {
namespace {

using PgLevel = Grade;

// "public" is every role. Row-level security keeps a role out unless a policy lets it write.
constexpr const char* kPgAnonymousWriters =
    "SELECT string_agg(name, ', ' ORDER BY name) FROM (SELECT rolname::text, oid, rolbypassrls "
    "FROM pg_roles WHERE rolname IN {} UNION ALL "
    "SELECT 'public', 0, false) AS r (name, id, bypasses) WHERE "
    "has_schema_privilege(name, t.relnamespace, 'USAGE') AND "
    "(has_any_column_privilege(name, t.oid, 'INSERT, UPDATE') OR "
    "has_table_privilege(name, t.oid, 'DELETE, TRUNCATE')) AND (bypasses OR NOT t.relrowsecurity "
    "OR EXISTS (SELECT FROM pg_policy, unnest(polroles) AS allowed WHERE polrelid = t.oid AND "
    "polpermissive AND polcmd <> 'r' AND (allowed = 0 OR pg_has_role(id, allowed, 'USAGE'))))";

// These are the default names of the tables in which migration tools record their progress.
constexpr const char* kPgMigrationTables =
    "SELECT string_agg(DISTINCT relname::text, ', ') FROM pg_class WHERE relkind IN ('r', 'p') AND "
    "lower(relname) IN ('alembic_version', 'django_migrations', '_prisma_migrations', "
    "'__drizzle_migrations', 'flyway_schema_history', 'databasechangelog', 'schema_migrations', "
    "'knex_migrations', 'sequelizemeta', 'migrations', "
    "'__efmigrationshistory', 'goose_db_version', "
    "'__diesel_schema_migrations') AND "
    "relnamespace = t.relnamespace";

std::string column_of(const PgOutcome& row, const char* name) {
  return row.at(0, PQfnumber(row.result.get(), name));
}

void add_replication_findings(const PgOutcome& row, std::vector<StoreFinding>& found) {
  if (!column_of(row, "standby_names").empty()) {
    found.push_back({PgLevel::ok, "sync",
                     "synchronous_standby_names is set; make sure that only a synchronous standby "
                     "can be promoted",
                     "", StoreFinding::When::lossy});
  } else if (column_of(row, "standbys") != "0") {
    found.push_back({PgLevel::warn, "sync",
                     "the standbys are asynchronous, so a failover can lose completed jobs, stored "
                     "values and freezes",
                     "set synchronous_standby_names, and always stop the old primary first",
                     StoreFinding::When::lossy});
  }
}

StoreFinding lossless_finding(const PgOutcome& row) {
  const auto problem = [](PgLevel level, const std::string& why, const std::string& remedy) {
    return StoreFinding{level, "sync", "failover is declared lossless, but " + why,
                        remedy + ", or run dex-lock database --lossless-failover no",
                        StoreFinding::When::lossless};
  };
  const std::string standbys = column_of(row, "standbys");
  if (standbys == "0") {
    return problem(PgLevel::warn, "no standby is connected",
                   "confirm that every server that can take over has all commits");
  }
  if (column_of(row, "standby_names").empty()) {
    return problem(PgLevel::fail,
                   "the standbys are asynchronous, so promoting one could give a lock two holders",
                   "set synchronous_standby_names");
  }
  if (column_of(row, "visible") != standbys) {
    return problem(
        PgLevel::warn,
        "only a user with the role pg_read_all_stats can see which standbys are synchronous",
        "confirm that only a synchronous standby can be promoted");
  }
  if (const std::string count = column_of(row, "uncertain"); count != "0") {
    return problem(PgLevel::warn, count + " of " + standbys + " standbys may lack a commit",
                   "confirm that only a standby with all commits can be promoted");
  }
  return {PgLevel::ok, "sync", "every connected standby is synchronous", "",
          StoreFinding::When::lossless};
}

}  // namespace

PgStatement pg_findings_query(const std::string& table) {
  return {std::string("SELECT current_setting('server_version') AS version, "
                      "current_setting('fsync') AS fsync, relpersistence, "
                      "current_setting('neon.timeline_id', true) AS neon, "
                      "current_setting('synchronous_standby_names') AS standby_names, "
                      "replication.*, (SELECT attcollation <> 950 FROM pg_attribute WHERE attrelid "
                      "= t.oid AND attname = 'key') AS other_collation, "
                      "(SELECT string_agg(relnamespace::regnamespace::text, ', ') FROM ") +
              kPgLockTables + " AND oid <> t.oid) AS others, (" +
              fmt::format(kPgAnonymousWriters, kPgWebRoles) + ") AS writers, (" +
              kPgMigrationTables +
              ") AS migrations FROM (SELECT count(*) AS standbys, count(sync_state) AS visible, "
              "count(*) FILTER (WHERE sync_state <> 'sync' AND NOT (sync_state = 'quorum' AND " +
              kPgAllSynchronous + ")) AS uncertain FROM " + kPgStandbys +
              ") AS replication LEFT JOIN pg_class AS t ON t.oid = to_regclass(nullif($1, ''))",
          {table}};
}

std::vector<StoreFinding> pg_findings(const PgOutcome& row, const std::string& table,
                                      bool has_lock_schema) {
  std::vector<StoreFinding> found{
      {PgLevel::ok, "server",
       "PostgreSQL " + column_of(row, "version") + (table.empty() ? "" : ", table " + table) +
           (row.is_pooled ? "; waiters poll, because the connection goes through a pooler"
                          : "; waiters use LISTEN")}};
  if (const std::string others = column_of(row, "others"); !others.empty() && !has_lock_schema) {
    found.push_back({PgLevel::warn, "server",
                     "other schemas have separate lock tables (" + others + ")",
                     "check that all clients of your locks use " + table +
                         ", and name its schema with lock_schema in their URLs"});
  }
  if (table == kPgPublicTable) {
    found.push_back({PgLevel::warn, "server",
                     "the table is in the schema public, where a migration tool may drop it",
                     "once every client has version 0.9.0, run dex-lock database --upgrade"});
  } else if (const std::string tables = column_of(row, "migrations"); !tables.empty()) {
    found.push_back({PgLevel::warn, "server",
                     "a migration tool (" + tables + ") manages the schema of " + table +
                         " and may drop that table, which could give a lock two holders",
                     "exclude the table from the tool's migrations"});
  }
  if (column_of(row, "other_collation") == "t") {
    found.push_back({PgLevel::warn, "server",
                     "the table's keys lack the collation \"C\", so listing many locks is slow",
                     "run " + pg_collation_repair(table)});
  }
  if (const std::string writers = column_of(row, "writers"); !writers.empty()) {
    found.push_back({PgLevel::warn, "server",
                     "anonymous roles can write the table (" + writers +
                         "), so strangers may be able to take or break locks",
                     "grant access to the users of dex-lock by name, and then run REVOKE ALL ON " +
                         table + " FROM " + writers});
  }
  // Neon turns fsync off, because a commit is stored by other servers.
  if (!column_of(row, "neon").empty()) {
    found.push_back({PgLevel::warn, "sync",
                     "Neon keeps its timeline when a branch is restored or reset, so clients "
                     "cannot detect that",
                     "follow \"After a restore\" in docs/postgresql.md each time"});
  } else if (column_of(row, "fsync") != "on") {
    found.push_back({PgLevel::fail, "sync",
                     "fsync is off, so a crash could give a lock two holders", "set fsync = on"});
  }
  if (column_of(row, "relpersistence") == "u") {
    found.push_back({PgLevel::fail, "sync", "the table is unlogged, so a crash empties it",
                     "run ALTER TABLE " + table + " SET LOGGED"});
  }
  add_replication_findings(row, found);
  found.push_back(lossless_finding(row));
  return found;
}

}  // namespace dexlock
