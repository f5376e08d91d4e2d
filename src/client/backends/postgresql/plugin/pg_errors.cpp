#include "client/backends/postgresql/plugin/pg_errors.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <initializer_list>
#include <vector>

namespace dexlock {
namespace {

struct PgErrorRule {
  std::string_view state;  // This is a SQLSTATE, or the two characters of its class.
  Errc code;
  const char* cause;  // This is added to a message that does not contain it.
  const char* remedy;
};

constexpr const char* kPgCheckPassword =
    "; check the user name and the password, which comes from the URL, or else from PGPASSWORD, or "
    "else from the password file (~/.pgpass by default)";
constexpr const char* kPgAllowLogin =
    "; check the user name, and ask the database's administrator to allow this login";
constexpr const char* kPgCorrectUrl = "; correct the URL or the PG* variables";
constexpr const char* kPgRaiseLimit = "; raise the connection limit, or connect through PgBouncer";
constexpr const char* kPgFreeSpace = "; free some space on the database's disk";
constexpr const char* kPgSeeRequirements = "; see the requirements in docs/postgresql.md";
constexpr const char* kPgCheckLog = "; check the database's log";

// libpq may try both with and without TLS, and pg_hba.conf often rejects one of the two. The first
// rule that matches either error applies, so that rejection comes last.
constexpr auto kPgLoginRules = std::to_array<PgErrorRule>({
    {"53300", Errc::no_quorum, "too many connections", kPgRaiseLimit},
    {"53100", Errc::no_quorum, "the disk is full", kPgFreeSpace},
    {"53", Errc::no_quorum, "the server is out of resources", kPgCheckLog},
    {"57", Errc::no_quorum, "not accepting connections", kPgCheckPrimary},
    {"55000", Errc::no_quorum, "not currently accepting connections", kPgCheckPrimary},
    {"28P01", Errc::not_permitted, "password authentication failed", kPgCheckPassword},
    {"3D000", Errc::bad_config, "no such database", kPgCorrectUrl},
    {"42501", Errc::not_permitted, "permission denied", kPgAllowLogin},
    {"42", Errc::bad_config, "invalid setting", kPgCorrectUrl},
    {"22", Errc::bad_config, "invalid value", kPgCorrectUrl},
    {"55P02", Errc::bad_config, "invalid setting", kPgCorrectUrl},
    {"28", Errc::not_permitted, "login denied", kPgAllowLogin},
});

constexpr auto kPgStatementRules = std::to_array<PgErrorRule>({
    {"42501", Errc::not_permitted, "permission denied",
     "; have an administrator grant access, and create the table if there is none, as in "
     "docs/postgresql.md"},
    {"53100", Errc::store_full, "the disk is full", kPgFreeSpace},
    {"53", Errc::no_quorum, "the server is out of resources", kPgCheckLog},
    {"25006", Errc::no_quorum, "read-only", kPgCheckPrimary},
    {"55000", Errc::no_quorum, "", kPgCheckPrimary},
    {"57014", Errc::no_quorum, "canceling statement",
     "; check the database's load and this user's statement_timeout"},
    {"42", Errc::bad_config, "", kPgSeeRequirements},
    {"3F", Errc::bad_config, "", kPgSeeRequirements},
    {"0A", Errc::bad_config, "", kPgSeeRequirements},
});

Error explained_by(const PgErrorRule& rule, const std::string& message) {
  const std::string cause =
      message.contains(rule.cause) ? "" : std::string(" (") + rule.cause + ")";
  return {rule.code, message + cause + rule.remedy};
}

struct PgLoginMessage {
  std::string text;
  std::vector<std::string> states;
};

// Each error of the server looks like "FATAL:  28P01: message\nLOCATION:  function, file:line\n".
PgLoginMessage parse_login_message(std::string_view rest) {
  constexpr std::string_view kSeparator = ":  ";
  constexpr std::size_t kStateBytes = 5;
  PgLoginMessage message;
  while (!rest.empty()) {
    std::string line(rest.substr(0, rest.find('\n')));
    rest.remove_prefix(std::min(line.size() + 1, rest.size()));
    // After a missing authority, libpq advises turning the verification off.
    if (line.starts_with("LOCATION:") || line.starts_with("Either provide the file")) {
      continue;
    }
    const std::size_t start = std::min(line.find(kSeparator), line.size()) + kSeparator.size();
    if (line.find(": ", start) == start + kStateBytes) {
      message.states.push_back(line.substr(start, kStateBytes));
      line.erase(start, kStateBytes + 1);
    }
    message.text += line + ' ';
  }
  message.text = pg_one_line(message.text.c_str());
  return message;
}

// libpq's own errors have no SQLSTATE, and PgBouncer uses the same one for all of its errors.
// Neither translates them here.
Error login_error_by_phrase(const std::string& why) {
  const auto says = [&why](std::initializer_list<std::string_view> phrases) {
    return std::ranges::any_of(phrases, [&why](std::string_view one) { return why.contains(one); });
  };
  if (says({"authentication failed"})) {
    return {Errc::not_permitted, why + kPgCheckPassword};
  }
  if (says({"pg_hba.conf", "permission denied for", "not permitted to log in", "login rejected"})) {
    return {Errc::not_permitted, why + kPgAllowLogin};
  }
  if (says({"root certificate file", "certificate verify failed"})) {
    return {Errc::bad_config,
            why +
                "; set sslrootcert to the file of the authority that has signed the server's "
                "certificate (without it, only sslmode=verify-full uses the system's authorities)"};
  }
  if (says({"does not exist", "no such database", "invalid ", "certificate", "not support SSL",
            "SSL required", "could not match", "definition of service", "service file",
            "channel binding"})) {
    return {Errc::bad_config, why + kPgCorrectUrl};
  }
  if (says({"unsupported startup parameter"})) {
    return {Errc::bad_config, why +
                                  "; the pooler refuses options and PGOPTIONS, so remove them, and "
                                  "put any search path into the parameter search_path instead"};
  }
  if (says({"too many", "connection slots", "no more connections"})) {
    return {Errc::no_quorum, why + kPgRaiseLimit};
  }
  return {Errc::no_quorum, why + kPgCheckPrimary};
}

}  // namespace

bool pg_is_connection_string(std::string_view setting) {
  return setting.contains("://") || setting.contains("assword=") || setting.contains(';');
}

Error pg_misplaced_connection_string() {
  return {Errc::bad_config,
          "cannot connect, and the name of the host, user or database looks like a whole "
          "connection string; correct the URL or the PG* variables"};
}

Error pg_login_error(const PGconn* connection) {
  for (const char* setting : {PQdb(connection), PQuser(connection)}) {
    if (pg_is_connection_string(pg_one_line(setting))) {
      return pg_misplaced_connection_string();
    }
  }
  const PgLoginMessage message = parse_login_message(PQerrorMessage(connection));
  if (PQconnectionNeedsPassword(connection) != 0) {
    return {Errc::not_permitted, message.text + kPgCheckPassword};
  }
  // An unknown user has the SQLSTATE of a denied login, but is a mistake in the URL.
  if (message.text.contains("role \"") && message.text.contains("\" does not exist")) {
    return {Errc::bad_config, message.text + kPgCorrectUrl};
  }
  for (const PgErrorRule& rule : kPgLoginRules) {
    if (std::ranges::any_of(message.states,
                            [&rule](const auto& state) { return state.starts_with(rule.state); })) {
      return explained_by(rule, message.text);
    }
  }
  return login_error_by_phrase(message.text);
}

Error pg_statement_error(std::string_view state, const std::string& message) {
  if (state == "42P01") {
    return {Errc::store_gone, "the table dex_lock was dropped or moved"};
  }
  if (state == kPgLockTimeout) {
    return {Errc::no_quorum,
            "another transaction keeps dex_lock or one of its rows locked; check the synchronous "
            "standby, and look for open transactions in pg_stat_activity"};
  }
  for (const PgErrorRule& rule : kPgStatementRules) {
    if (state.starts_with(rule.state)) {
      return explained_by(rule, message);
    }
  }
  return {Errc::no_quorum, message + " (SQLSTATE " + std::string(state) + ")" + kPgCheckLog};
}

Error pg_unconfirmed_commit(const std::string& warning) {
  return {Errc::no_quorum, "the commit may not be replicated (" + warning + "); check the standby"};
}

Error pg_lost_connection(const PGconn* connection) {
  return {Errc::no_quorum, "the connection was lost (" + pg_one_line(PQerrorMessage(connection)) +
                               "); check the server and the network"};
}

std::string pg_one_line(const char* message) {
  constexpr std::size_t kBytesMax = 600;
  std::string line;
  for (const char c : std::string_view(message == nullptr ? "" : message).substr(0, kBytesMax)) {
    if (c > ' ' && c <= '~') {
      line += c;
    } else if (!line.empty() && line.back() != ' ') {
      line += ' ';
    }
  }
  return line.substr(0, line.find_last_not_of(' ') + 1);
}

}  // namespace dexlock
