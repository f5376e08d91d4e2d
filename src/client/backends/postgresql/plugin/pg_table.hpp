// Finds the table that a URL refers to, and creates it on first use.
//
// The choice depends only on the URL, the PG* variables and the configuration of the database. It
// never depends on what another client has set in a pooled session. A database gets a second table
// only if the URL asks for its schema.
//
// Threads: the event loop's.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "client/backends/cas/rules/store.hpp"
#include "client/backends/postgresql/plugin/pg_connection.hpp"

namespace dexlock {

inline constexpr const char* kPgMoveAdvice =
    "follow \"Move the table to another schema\" in docs/postgresql.md";

// This column spares PgTable its search in the usual case, and makes the same choice. It is null if
// the search path leads to another table than lock_schema does.
[[nodiscard]] std::string pg_table_schema_column();

class PgTable {
 public:
  using Handler = std::function<void(const Result<void>&)>;

  PgTable(CallPool<PgConnection>& pool, PgAddress address, CasStoreOptions options);

  // The name stays empty if there is no table and this client may not create one.
  void find(Handler handler);
  // After `find` has found no table, this creates one and rolls that back.
  void try_creation(const Handler& handler);
  // Returns what a new connection needs, which looks for the table while its name is unknown.
  [[nodiscard]] PgLogin login() const;
  void on_login(const std::string& schema);
  // Returns the quoted name with its schema. Once it is set, it never changes.
  [[nodiscard]] const std::string& name() const { return name_; }

 private:
  // All names are quoted names of schemas.
  struct Schemas {
    std::vector<std::string> path;  // These are in the search path, and the user may use them.
    std::vector<std::string> with_table;
    std::string requested;  // This is lock_schema.
    bool has_requested = false;
    std::vector<std::string> users;  // These have the name of a user who can log in.

    [[nodiscard]] bool hides_public(const std::string& schema) const;
    [[nodiscard]] bool has_table(const std::string& schema) const;
    [[nodiscard]] std::string first_with_table() const;
  };

  void read_schemas(const std::optional<std::string>& path,
                    std::function<void(const Schemas&, const PgOutcome&)> then);
  void search();
  // `other` has the table that this client would use without lock_schema, or is empty.
  void use_requested(const Schemas& schemas, const std::string& other);
  void use_path(const Schemas& schemas, bool may_add);
  // The table is created only if `condition` holds once it is this client's turn.
  void create(const std::string& schema, bool with_schema, const std::string& condition);
  void use(const std::string& schema);
  void finish(const Result<void>& result);

  CallPool<PgConnection>& pool_;
  const PgAddress address_;
  const CasStoreOptions options_;
  int creations_ = 0;
  std::string creation_;    // These statements create the table, if there is a schema for it.
  std::string created_in_;  // This client has tried to create the table in this schema.
  std::string name_;
  std::vector<Handler> waiting_;
};

}  // namespace dexlock
