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

#include "client/backends/postgresql/plugin/pg_connection.hpp"

namespace dexlock {

class PgTable {
 public:
  using Handler = std::function<void(const Result<void>&)>;

  PgTable(CallPool<PgConnection>& pool, PgAddress address, bool may_create);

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
  void use_requested(const Schemas& schemas);
  void use_path(const Schemas& schemas, bool may_add);
  void create(const std::string& schema, bool with_schema, bool may_add);
  void use(const std::string& schema);
  void finish(const Result<void>& result);

  CallPool<PgConnection>& pool_;
  const PgAddress address_;
  const bool may_create_;
  int creations_ = 0;
  std::string creation_;  // These statements create the table, if there is a schema for it.
  std::string name_;
  std::vector<Handler> waiting_;
};

}  // namespace dexlock
