// Finds the table that a URL refers to, creates it on first use, and moves it out of public.
//
// The choice depends only on the URL, the PG* variables and the configuration of the database. It
// never depends on what another client has set in a pooled session. A client creates a table only
// if the database has none.
//
// Threads: the event loop's.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "client/backends/postgresql/plugin/pg_connection.hpp"

namespace dexlock {

inline constexpr const char* kPgPublicTable = "public.dex_lock";
// Web gateways such as PostgREST use these roles for their visitors.
inline constexpr const char* kPgWebRoles = "('anon', 'anonymous', 'authenticated', 'web_anon')";

// This column spares PgTable its search in the usual cases, and makes the same choice. It is null
// in all other cases.
[[nodiscard]] std::string pg_table_schema_column();

// Returns the statement that gives a table the collation in which its keys are listed.
[[nodiscard]] std::string pg_collation_repair(const std::string& table);

class PgTable {
 public:
  using Handler = std::function<void(const Result<void>&)>;

  PgTable(CallPool<PgConnection>& pool, PgAddress address, bool may_create);

  // The name stays empty if there is no table and this client may not create one. If the name is
  // set already, this looks for the table's new place. It then creates nothing, and keeps the name
  // if it finds no table.
  void find(Handler handler);
  // After `find` has found no table, this creates one and rolls that back.
  void try_creation(const Handler& handler);
  // Returns what a new connection needs, which looks for the table while its name is unknown.
  [[nodiscard]] PgLogin login() const;
  void on_login(const std::string& schema);
  // Returns the quoted name with its schema.
  [[nodiscard]] const std::string& name() const { return name_; }
  // Returns how often the name has changed since it was first set.
  [[nodiscard]] int moves() const { return moves_; }

  // This statement moves public.dex_lock to the default schema, and grants its users that schema.
  [[nodiscard]] static PgStatement move_statement();
  [[nodiscard]] static std::optional<Error> move_error(const Result<PgOutcome>& done);

 private:
  // All names are quoted.
  struct Schemas {
    std::vector<std::string> path;  // These are in the search path, and the user may use them.
    std::vector<std::string> with_table;
    std::vector<std::string> inexact;  // Their tables treat some different keys as equal.
    std::string moved;                 // The table in this schema was moved out of public.
    std::string requested;             // This is lock_schema.
    std::string user;
    std::string beside_path;  // A URL with its own search path may also use this schema.
    bool is_path_from_options = false;
  };

  void search(const std::optional<std::string>& path);
  void choose(const Schemas& schemas, bool has_own_path);
  void create(const std::string& schema, const std::string& user);
  [[nodiscard]] std::optional<Error> creation_error(const Result<PgOutcome>& done) const;
  void finish(const Result<void>& result);

  CallPool<PgConnection>& pool_;
  const PgAddress address_;
  const bool may_create_;
  int creations_ = 0;
  std::string creation_;  // These statements create the table.
  std::string grant_;     // These statements allow the user to do that.
  std::string name_;
  bool is_found_ = false;  // This is false during a search, until a login has found the table.
  int moves_ = 0;
  std::vector<Handler> waiting_;
};

}  // namespace dexlock
