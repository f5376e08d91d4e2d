#include "client/backends/postgresql/plugin/pg_table.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "client/backends/postgresql/plugin/pg_errors.hpp"
#include "client/backends/postgresql/plugin/pg_statements.hpp"

namespace dexlock {
namespace {

constexpr const char* kPgDefaultSchema = "locks";
constexpr std::string_view kPgPermissionDenied = "42501";
constexpr int kPgCreationsMax = 2;
// Because of this comment, a URL that selected the table in public still selects it after the move.
constexpr const char* kPgMovedComment = "'dex-lock moved this table from the schema public.'";

// Returns the roles and privileges that the application's own tables get: those of the database's
// owner, and the default privileges in the search path, including the role that creates the tables.
constexpr const char* kPgApplicationGrants =
    "WITH d AS (SELECT * FROM pg_catalog.pg_default_acl WHERE defaclobjtype = 'r' AND "
    "(defaclnamespace IN (SELECT oid FROM pg_catalog.pg_namespace WHERE nspname = ANY "
    "(current_schemas(false))) OR (defaclnamespace = 0 AND pg_get_userbyid(defaclrole) = "
    "current_user))) SELECT grantee, privilege_type FROM d, aclexplode(defaclacl) UNION SELECT "
    "defaclrole, 'ALL' FROM d UNION SELECT datdba, 'ALL' FROM pg_catalog.pg_database WHERE datname "
    "= current_database()";

// Returns a schema for the table that is named after the first one in the search path. That one may
// not exist before the application's first migration.
constexpr const char* kPgSchemaBesidePath =
    "SELECT quote_ident((name || '_locks')::name) FROM (SELECT btrim(CASE WHEN word ~ '\"' THEN "
    "word ELSE lower(word) END, ' \"') AS name FROM "
    "unnest(string_to_array(current_setting('search_path'), ',')) WITH ORDINALITY AS path (word, "
    "place) WHERE word !~ '^[ \"]*($|[$]user|pg_)' ORDER BY place LIMIT 1) AS first WHERE name <> "
    "'public'";

// Clients create and move tables one at a time, under the advisory lock whose key spells
// "dex_lock". The connection reads committed data, so `body` sees what the previous client did.
PgStatement exclusive_block(const std::string& body) {
  return {"DO " + pg_literal("DECLARE id oid; who text; what text; is_new bool; BEGIN PERFORM "
                             "pg_catalog.pg_advisory_xact_lock(7234320727677035371), "
                             "set_config('synchronous_commit', 'on', true), "
                             "set_config('client_min_messages', 'warning', true); " +
                             body + " END")};
}

// Even with IF NOT EXISTS, CREATE SCHEMA needs a privilege that the user may lack.
std::string ensure_schema(const std::string& schema) {
  return fmt::format(
      "is_new := to_regnamespace({}) IS NULL; IF is_new THEN CREATE SCHEMA {}; END IF; ",
      pg_literal(schema), schema);
}

// Runs `body` for each role and privilege that `grants` returns, except for the web roles.
std::string for_each_grant(const std::string& grants, const std::string& body) {
  return fmt::format(
      "FOR id, who, what IN SELECT g.id, coalesce(quote_ident(rolname), 'PUBLIC'), g.what FROM "
      "({}) AS g (id, what) LEFT JOIN pg_catalog.pg_roles AS r ON r.oid = g.id WHERE "
      "coalesce(rolname, '') NOT IN {} LOOP {} END LOOP; ",
      grants, kPgWebRoles, body);
}

std::string table_definition(const std::string& schema) {
  return "CREATE TABLE " + schema +
         R"(.dex_lock (key text COLLATE "C" PRIMARY KEY, version bigint NOT NULL, )"
         "value text NOT NULL);";
}

// The owner of any other existing schema has decided who may use it.
std::string table_creation(const std::string& schema) {
  const std::string grant = fmt::format(
      "EXECUTE format('GRANT USAGE ON SCHEMA %1$s TO %2$s; GRANT %3$s ON %1$s.dex_lock TO %2$s', "
      "{}, who, what);",
      pg_literal(schema));
  return fmt::format("{}{} IF is_new OR {} THEN {}END IF;", ensure_schema(schema),
                     table_definition(schema), schema == kPgDefaultSchema,
                     for_each_grant(kPgApplicationGrants, grant));
}

std::unexpected<Error> table_is_elsewhere(const std::vector<std::string>& schemas,
                                          const std::string& selected) {
  return fail(
      Errc::bad_config,
      fmt::format(
          "this database keeps locks in {}.dex_lock, but {} | to share those locks, set "
          "lock_schema to the schema that their clients use{}",
          fmt::join(schemas, ".dex_lock and "),
          selected.empty() ? "this client's search path does not select a table"
                           : "this client selects the schema " + selected + ", which has no table",
          selected.empty()
              ? ""
              : " | for separate locks, create a second table: CREATE SCHEMA IF NOT EXISTS " +
                    selected + "; " + table_definition(selected)));
}

}  // namespace

// The two collations are the database's default and "C".
std::string pg_table_schema_column() {
  return fmt::format(
      ", CASE WHEN pg_backend_pid()::text = $1 THEN (SELECT min(name) FROM (SELECT oid, "
      "relnamespace::regnamespace::text FROM {}) AS t (id, name) HAVING count(*) = 1 AND "
      "bool_and((SELECT attcollation IN (100, 950) FROM pg_catalog.pg_attribute WHERE attrelid = "
      "id AND attname = 'key') AND CASE WHEN $2::text <> '' THEN name = quote_ident($2) ELSE "
      "pg_table_is_visible(id) OR (name = '{}' AND current_schema() = 'public') END)) END",
      kPgLockTables, kPgDefaultSchema);
}

std::string pg_collation_repair(const std::string& table) {
  return "ALTER TABLE " + table + R"( ALTER key TYPE text COLLATE "C")";
}

PgTable::PgTable(CallPool<PgConnection>& pool, PgAddress address, bool may_create)
    : pool_(pool), address_(std::move(address)), may_create_(may_create) {}

PgLogin PgTable::login() const {
  const bool may_search = name_.empty() && !address_.search_path;
  return {address_.url, may_search ? std::optional(address_.lock_schema) : std::nullopt};
}

void PgTable::on_login(const std::string& schema) {
  if (name_.empty() && !schema.empty()) {
    name_ = schema + ".dex_lock";
    is_found_ = true;
  }
}

void PgTable::find(Handler handler) {
  waiting_.push_back(std::move(handler));
  if (waiting_.size() == 1) {
    is_found_ = false;
    creations_ = 0;
    creation_.clear();
    search(address_.search_path);
  }
}

void PgTable::search(const std::optional<std::string>& path) {
  PgStatement query{
      fmt::format(
          "SELECT 'path', quote_ident(name), place, false, false FROM "
          "unnest(current_schemas(false)) WITH ORDINALITY AS path (name, place) WHERE NOT "
          "starts_with(name, 'pg_') UNION ALL SELECT 'table', relnamespace::regnamespace::text, 0, "
          "obj_description(oid, 'pg_class') = {}, EXISTS (SELECT FROM pg_catalog.pg_attribute JOIN "
          "pg_catalog.pg_collation AS c ON c.oid = attcollation WHERE attrelid = pg_class.oid AND "
          "attname = 'key' AND NOT collisdeterministic) FROM {} UNION ALL VALUES ('requested', "
          "quote_ident(nullif($1, '')), 0, false, false), ('user', quote_ident(current_user), 0, "
          "false, false), ('beside', coalesce(({}), '{}'), 0, false, false) ORDER BY 3, 2",
          kPgMovedComment, kPgLockTables, kPgSchemaBesidePath, kPgDefaultSchema),
      {address_.lock_schema}};
  if (path) {
    query.before = "SELECT set_config('search_path', " + pg_literal(*path) + ", true)";
  }
  const auto unless_found = [this, query] { return is_found_ ? PgStatement{} : query; };
  pool_.call({.text = "", .compose = unless_found}, [this, path](const Result<PgOutcome>& rows) {
    if (const auto error = pg_error_of(rows); is_found_ || error) {
      finish(is_found_ ? Result<void>() : std::unexpected(*error));
      return;
    }
    const auto wanted = search_path_in(rows->options);
    if (wanted && !path && rows->is_pooled) {  // A pooler may ignore the options.
      search(wanted);
      return;
    }
    Schemas schemas;
    schemas.is_path_from_options = search_path_in(rows->options).has_value();
    for (int row = 0; row < rows->rows(); ++row) {
      const std::string kind = rows->at(row, 0);
      const std::string name = rows->at(row, 1);
      if (kind == "path" || kind == "table") {
        (kind == "path" ? schemas.path : schemas.with_table).push_back(name);
      } else if (kind == "beside") {
        schemas.beside_path = name;
      } else {
        (kind == "user" ? schemas.user : schemas.requested) = name;
      }
      if (rows->at(row, 3) == "t") {
        schemas.moved = name;
      }
      if (rows->at(row, 4) == "t") {
        schemas.inexact.push_back(name);
      }
    }
    // PGOPTIONS may be meant only for the command that runs under the lock.
    const char* variable = std::getenv("PGOPTIONS");
    choose(schemas,
           address_.search_path || (wanted && (address_.has_options || variable == nullptr ||
                                               rows->options != variable)));
  });
}

void PgTable::choose(const Schemas& schemas, bool has_own_path) {
  const bool has_request = !schemas.requested.empty();
  std::vector<std::string> candidates = has_request ? std::vector{schemas.requested} : schemas.path;
  std::string home = schemas.requested;  // A new table goes here.
  if (!has_request) {
    home = candidates.emplace_back(has_own_path ? schemas.beside_path : kPgDefaultSchema);
    // With such a URL, version 0.8.0 would create a second table if it found none in the path.
    if (has_own_path && schemas.is_path_from_options && candidates.front() != "public") {
      home = candidates.front();
    }
  }
  // The moved table comes first, because an older dump can bring back a copy of it in public.
  if (const auto at = std::ranges::find(candidates, "public"); at != candidates.end()) {
    candidates.insert(at, schemas.moved);
  }
  const bool takes_any = !has_request && !has_own_path;
  if (takes_any && schemas.with_table.size() == 1) {
    candidates.push_back(schemas.with_table.front());
  }
  const auto found = std::ranges::find_first_of(candidates, schemas.with_table);
  if (found != candidates.end()) {
    const std::string name = *found + ".dex_lock";
    if (std::ranges::count(schemas.inexact, *found) > 0) {
      finish(fail(Errc::bad_config, "the collation of " + name +
                                        " treats different lock names as equal; run " +
                                        pg_collation_repair(name)));
      return;
    }
    moves_ += name_.empty() || name_ == name ? 0 : 1;
    name_ = name;
    finish({});
  } else if (!name_.empty()) {
    finish({});
  } else if (!schemas.with_table.empty()) {
    finish(table_is_elsewhere(schemas.with_table, takes_any ? "" : home));
  } else {
    create(home, schemas.user);
  }
}

void PgTable::create(const std::string& schema, const std::string& user) {
  creation_ = fmt::format("IF NOT EXISTS (SELECT FROM {}) THEN {} END IF;", kPgLockTables,
                          table_creation(schema));
  grant_ = fmt::format(
      "CREATE SCHEMA IF NOT EXISTS {0} AUTHORIZATION {1}; GRANT USAGE, CREATE ON SCHEMA {0} TO "
      "{1};",
      schema, user);
  if (!may_create_) {
    finish({});
  } else if (++creations_ > kPgCreationsMax) {
    finish(fail(Errc::bad_config, "cannot create " + schema +
                                      ".dex_lock, because another object has that name; rename "
                                      "that object"));
  } else {
    pool_.call(exclusive_block(creation_), [this](const Result<PgOutcome>& done) {
      const auto error = creation_error(done);
      error ? finish(std::unexpected(*error)) : search(address_.search_path);
    });
  }
}

// An older client or an administrator can create the same objects without the advisory lock.
std::optional<Error> PgTable::creation_error(const Result<PgOutcome>& done) const {
  const std::string_view code = done ? done->error_code() : "";
  if (code == kPgPermissionDenied) {
    return Error{Errc::not_permitted, "cannot create the table dex_lock (" + done->error_text() +
                                          ") | have an administrator run: " + grant_};
  }
  const bool exists = code == "23505" || code == "42P06" || code == "42P07" || code == "42710";
  return exists ? std::nullopt : pg_error_of(done);
}

// Only the inner block is rolled back, so the commit still needs the disk and the standby.
void PgTable::try_creation(const Handler& handler) {
  pool_.call(exclusive_block("BEGIN " + creation_ +
                             " RAISE SQLSTATE 'DXL01'; EXCEPTION WHEN SQLSTATE 'DXL01' THEN END;"),
             [this, handler](const Result<PgOutcome>& done) {
               const auto error = done && !done->warning.empty()
                                      ? pg_unconfirmed_commit(done->warning)
                                      : creation_error(done);
               handler(error ? Result<void>(std::unexpected(*error)) : Result<void>());
             });
}

// Renewals queue up behind ALTER TABLE, so it must not wait for long. A GRANT without the right to
// give it is only a warning, and would leave a holder without access.
PgStatement PgTable::move_statement() {
  const std::string grant = fmt::format(
      "IF NOT has_schema_privilege(id, '{0}', 'USAGE') THEN EXECUTE 'GRANT USAGE ON SCHEMA {0} TO "
      "' || who; END IF; IF NOT has_schema_privilege(id, '{0}', 'USAGE') THEN RAISE "
      "insufficient_privilege USING MESSAGE = 'cannot grant the schema {0} to ' || who; END IF;",
      kPgDefaultSchema);
  return exclusive_block(fmt::format(
      "PERFORM set_config('lock_timeout', '500ms', true); COMMENT ON TABLE {0} IS {1}; {2}{3}ALTER "
      "TABLE {0} SET SCHEMA {4};",
      kPgPublicTable, kPgMovedComment, ensure_schema(kPgDefaultSchema),
      for_each_grant(
          fmt::format("SELECT DISTINCT grantee, '' FROM pg_catalog.pg_class, "
                      "aclexplode(coalesce(relacl, acldefault('r', relowner))) WHERE oid = "
                      "'{}'::regclass",
                      kPgPublicTable),
          grant),
      kPgDefaultSchema));
}

std::optional<Error> PgTable::move_error(const Result<PgOutcome>& done) {
  const std::string_view code = done ? done->error_code() : "";
  const std::string start = "the table has the new format, but is still in the schema public";
  if (code == kPgPermissionDenied) {
    return Error{Errc::not_permitted,
                 start + " (" + done->error_text() +
                     ") | run the command again as an administrator, or as the table's owner after "
                     "an administrator has run: CREATE SCHEMA locks AUTHORIZATION OWNER;"};
  }
  if (code == "42P07") {
    return Error{Errc::bad_config,
                 start +
                     ", because locks.dex_lock exists and has separate locks | stop the clients of "
                     "the table that you do not need, drop it, and run the command again"};
  }
  if (code == kPgLockTimeout) {
    return Error{Errc::store_busy, start +
                                       ", because a long transaction such as a backup uses it | "
                                       "run the command again when that has ended"};
  }
  return pg_error_of(done);
}

void PgTable::finish(const Result<void>& result) {
  for (const Handler& handler : std::exchange(waiting_, {})) {
    handler(result);
  }
}

}  // namespace dexlock
