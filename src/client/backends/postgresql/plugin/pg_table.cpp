#include "client/backends/postgresql/plugin/pg_table.hpp"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "client/backends/postgresql/plugin/pg_errors.hpp"
#include "client/backends/postgresql/plugin/pg_statements.hpp"

namespace dexlock {
namespace {

// Clients create tables one at a time, under the advisory lock whose key spells "dex_lock".
constexpr const char* kPgCreationLock = "pg_catalog.pg_advisory_xact_lock(7234320727677035371)";
constexpr int kPgCreationsMax = 2;
constexpr const char* kPgInSearchPath =
    " AND relnamespace IN (SELECT oid FROM pg_catalog.pg_namespace WHERE nspname = ANY "
    "(current_schemas(false)))";

std::unexpected<Error> table_is_elsewhere(const std::vector<std::string>& schemas) {
  return fail(Errc::bad_config,
              "this database keeps locks in " + schemas.front() + ".dex_lock" +
                  (schemas.size() > 1 ? " and in other schemas" : "") +
                  ", outside this client's search path, and a new table would be a separate set "
                  "of locks; add lock_schema=NAME to the URL, with the schema that the other "
                  "clients of your locks use");
}

std::unexpected<Error> table_could_hide(const std::string& schema, const std::string& usual) {
  return fail(
      Errc::bad_config,
      "a new table in the schema " + schema + " could hide " + usual +
          ".dex_lock from the clients that find it through the search path; set lock_schema to " +
          usual +
          " to share their locks, or to a schema outside their search path to have separate locks");
}

std::unexpected<Error> second_table_refused(const std::string& schema, const std::string& other) {
  return fail(Errc::bad_config,
              "the option lock_schema selects " + schema +
                  ".dex_lock, but clients without it use " + other +
                  ".dex_lock, so a lock could have one holder in each table; " + kPgMoveAdvice +
                  "; if you want separate locks, put lock_schema into the URL instead");
}

std::string second_table_warning(const std::string& schema, const std::string& other) {
  return "the locks in " + schema + ".dex_lock are separate from those in " + other +
         ".dex_lock, which clients without lock_schema use | a lock can have one holder in each "
         "table | unless you want separate locks, " +
         kPgMoveAdvice;
}

std::string missing_table_warning(const std::string& schema, const std::string& other) {
  return "lock_schema selects " + schema + ".dex_lock, which does not exist, so the locks in " +
         other + ".dex_lock are not shown | unless you want separate locks, " + kPgMoveAdvice;
}

std::string default_schema_warning(const std::string& schema) {
  return "created the table " + schema +
         ".dex_lock, because lock_schema is not set | a migration tool that manages this schema "
         "may drop the table, and a lock can then have two holders | before you set lock_schema, " +
         kPgMoveAdvice;
}

// Returns the condition that the selected schemas have no lock table.
std::string has_no_table(const std::string& selection = "") {
  return std::string("NOT EXISTS (SELECT FROM ") + kPgLockTables + selection + ")";
}

std::unexpected<Error> no_usable_schema() {
  return fail(Errc::bad_config,
              "the search path has no schema that this user may use; create the schema and "
              "grant access to it as in docs/postgresql.md");
}

// An older client or an administrator can create the same objects without the advisory lock.
std::optional<Error> creation_error(const Result<PgOutcome>& done) {
  const std::string_view code = done ? done->error_code() : "";
  const bool exists = code == "23505" || code == "42P06" || code == "42P07" || code == "42710";
  return exists ? std::nullopt : pg_error_of(done);
}

}  // namespace

std::string pg_table_schema_column() {
  return std::string(
             ", CASE WHEN pg_backend_pid()::text = $1 THEN (SELECT quote_ident(name) FROM "
             "(SELECT name FROM unnest(current_schemas(false) || $2::text::name) "
             "WITH ORDINALITY AS path (name, place) WHERE NOT starts_with(name, 'pg_') AND "
             "quote_ident(name) IN (SELECT relnamespace::regnamespace::text FROM ") +
         kPgLockTables +
         ") ORDER BY place LIMIT 1) AS found WHERE $2::text IN ('', name::text)) END";
}

// The default search path starts with the user's name, even if that schema does not exist yet.
bool PgTable::Schemas::hides_public(const std::string& schema) const {
  return has_table("public") && std::ranges::count(users, schema) > 0;
}

bool PgTable::Schemas::has_table(const std::string& schema) const {
  return std::ranges::count(with_table, schema) > 0;
}

std::string PgTable::Schemas::first_with_table() const {
  const auto found = std::ranges::find_first_of(path, with_table);
  return found == path.end() ? "" : *found;
}

PgTable::PgTable(CallPool<PgConnection>& pool, PgAddress address, CasStoreOptions options)
    : pool_(pool), address_(std::move(address)), options_(std::move(options)) {}

PgLogin PgTable::login() const {
  return {address_.url, name_.empty() ? std::optional(address_.lock_schema) : std::nullopt};
}

void PgTable::on_login(const std::string& schema) {
  // After a creation, the search must finish, because it may have to warn.
  if (name_.empty() && created_in_.empty() && !schema.empty()) {
    name_ = schema + ".dex_lock";
  }
}

void PgTable::find(Handler handler) {
  waiting_.push_back(std::move(handler));
  if (waiting_.size() == 1) {
    creations_ = 0;
    creation_.clear();
    search();
  }
}

void PgTable::read_schemas(const std::optional<std::string>& path,
                           std::function<void(const Schemas&, const PgOutcome&)> then) {
  PgStatement query{
      std::string("SELECT 'path', quote_ident(name), place FROM unnest(current_schemas(false)) "
                  "WITH ORDINALITY AS path (name, place) WHERE NOT starts_with(name, 'pg_') "
                  "UNION ALL SELECT 'table', relnamespace::regnamespace::text, 0 FROM ") +
          kPgLockTables +
          " UNION ALL SELECT 'requested', quote_ident($1), count(*) FROM pg_catalog.pg_namespace "
          "WHERE nspname = $1::name UNION ALL SELECT 'user', quote_ident(rolname), 0 FROM "
          "pg_catalog.pg_roles WHERE rolcanlogin AND (rolname = $1::name OR rolname = ANY "
          "(current_schemas(false))) ORDER BY 3",
      {address_.lock_schema}};
  if (path) {
    query.before = "SELECT set_config('search_path', " + pg_literal(*path) + ", true)";
  }
  const auto unless_found = [this, query] { return name_.empty() ? query : PgStatement{}; };
  pool_.call({.text = "", .compose = unless_found},
             [this, then = std::move(then)](const Result<PgOutcome>& rows) {
               if (!name_.empty()) {
                 finish({});
                 return;
               }
               if (const auto error = pg_error_of(rows)) {
                 finish(std::unexpected(*error));
                 return;
               }
               Schemas schemas;
               for (int row = 0; row < rows->rows(); ++row) {
                 if (const std::string kind = rows->at(row, 0); kind == "requested") {
                   schemas.requested = rows->at(row, 1);
                   schemas.has_requested = rows->at(row, 2) != "0";
                 } else if (kind == "user") {
                   schemas.users.push_back(rows->at(row, 1));
                 } else {
                   (kind == "path" ? schemas.path : schemas.with_table).push_back(rows->at(row, 1));
                 }
               }
               then(schemas, *rows);
             });
}

void PgTable::search() {
  read_schemas(std::nullopt, [this](const Schemas& usual, const PgOutcome& outcome) {
    const auto path = search_path_in(outcome.options);
    // PGOPTIONS may be meant only for the command that runs under the lock.
    const char* variable = std::getenv("PGOPTIONS");
    const bool may_add =
        path && (address_.has_options || variable == nullptr || outcome.options != variable);
    const bool has_request = !address_.lock_schema.empty();
    if (path && outcome.is_pooled && has_request) {
      read_schemas(path, [this, usual](const Schemas& wanted, const PgOutcome&) {
        const std::string other = wanted.first_with_table();
        use_requested(usual, other.empty() ? usual.first_with_table() : other);
      });
    } else if (has_request) {
      use_requested(usual, usual.first_with_table());
    } else if (path && outcome.is_pooled) {
      // A pooler may ignore the options. Version 0.3.0 then uses the table in the usual path, so a
      // new table would separate this client from older ones with the same URL.
      read_schemas(path, [this, usual, may_add](const Schemas& wanted, const PgOutcome&) {
        use_path(wanted, may_add && usual.first_with_table().empty());
      });
    } else {
      use_path(usual, may_add);
    }
  });
}

void PgTable::use_requested(const Schemas& schemas, const std::string& other) {
  const std::string usual = schemas.first_with_table();
  const bool comes_first =
      std::ranges::find(schemas.path, schemas.requested) < std::ranges::find(schemas.path, usual);
  const bool is_second = !other.empty() && other != schemas.requested;
  if (is_second && address_.is_strict) {
    // This also applies if both tables exist, because an administrator may have made the new one.
    finish(second_table_refused(schemas.requested, other));
  } else if (schemas.has_table(schemas.requested)) {
    if (is_second) {
      // A command warns only at the creation, because cron would mail the warning of every run.
      (created_in_.empty() ? options_.warn_application
                           : options_.warn)(second_table_warning(schemas.requested, other));
    }
    use(schemas.requested);
  } else if (!usual.empty() &&
             (comes_first || std::ranges::count(schemas.users, schemas.requested) > 0)) {
    finish(table_could_hide(schemas.requested, usual));
  } else if (schemas.hides_public(schemas.requested)) {
    finish(table_could_hide(schemas.requested, "public"));
  } else {
    if (is_second && !options_.may_create) {
      options_.warn(missing_table_warning(schemas.requested, other));
    }
    create(schemas.requested, !schemas.has_requested,
           address_.is_strict ? has_no_table(kPgInSearchPath) : "true");
  }
}

void PgTable::use_path(const Schemas& schemas, bool may_add) {
  if (const std::string schema = schemas.first_with_table(); !schema.empty()) {
    if (schema == created_in_) {
      options_.warn_application(default_schema_warning(schema));
    }
    use(schema);
  } else if (!schemas.with_table.empty() && !may_add) {
    finish(table_is_elsewhere(schemas.with_table));
  } else if (!schemas.path.empty() && schemas.hides_public(schemas.path.front())) {
    finish(table_could_hide(schemas.path.front(), "public"));
  } else if (!schemas.path.empty()) {
    create(schemas.path.front(), false, may_add ? "true" : has_no_table());
  } else if (options_.may_create) {
    finish(no_usable_schema());
  } else {
    finish({});
  }
}

void PgTable::create(const std::string& schema, bool with_schema, const std::string& condition) {
  creation_ = (with_schema ? "CREATE SCHEMA IF NOT EXISTS " + schema + "; " : "") +
              "CREATE TABLE IF NOT EXISTS " + schema +
              R"(.dex_lock (key text COLLATE "C" PRIMARY KEY, version bigint NOT NULL, )"
              "value text NOT NULL);";
  if (!options_.may_create) {
    finish({});
    return;
  }
  if (++creations_ > kPgCreationsMax) {
    finish(fail(Errc::bad_config, "cannot create " + schema +
                                      ".dex_lock, because another object has that name; rename "
                                      "that object"));
    return;
  }
  created_in_ = schema;
  const std::string block = std::string("BEGIN PERFORM ") + kPgCreationLock + "; IF " + condition +
                            " THEN " + creation_ + " END IF; END";
  // The connection reads committed data, so the condition sees the table of the previous client.
  pool_.call({"DO " + pg_literal(block)}, [this](const Result<PgOutcome>& done) {
    const auto error = creation_error(done);
    error ? finish(std::unexpected(*error)) : search();
  });
}

// Only the inner block is rolled back, so the commit still needs the disk and the standby.
void PgTable::try_creation(const Handler& handler) {
  if (creation_.empty()) {
    handler(no_usable_schema());
    return;
  }
  const std::string block =
      std::string("BEGIN PERFORM ") + kPgCreationLock +
      ", set_config('synchronous_commit', 'on', true), "
      "set_config('client_min_messages', 'warning', true); BEGIN " +
      creation_ + " RAISE SQLSTATE 'DXL01'; EXCEPTION WHEN SQLSTATE 'DXL01' THEN END; END";
  pool_.call({"DO " + pg_literal(block)}, [handler](const Result<PgOutcome>& done) {
    const auto error = done && !done->warning.empty() ? pg_unconfirmed_commit(done->warning)
                                                      : creation_error(done);
    handler(error ? Result<void>(std::unexpected(*error)) : Result<void>());
  });
}

void PgTable::use(const std::string& schema) {
  name_ = schema + ".dex_lock";
  finish({});
}

void PgTable::finish(const Result<void>& result) {
  for (const Handler& handler : std::exchange(waiting_, {})) {
    handler(result);
  }
}

}  // namespace dexlock
