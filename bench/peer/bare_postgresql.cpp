// The baselines for PostgreSQL. A cycle is two prepared statements, on a blocking connection that
// belongs to the client. They either update one small row conditionally, or acquire and release an
// advisory lock of the session. The server is given as a URL.
#include <libpq-fe.h>

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>

#include "bench/peer/lock_client.hpp"

namespace dexlock::bench {
namespace {

void expect(const PGconn& connection, std::string_view rows, PGresult* result) {
  const std::unique_ptr<PGresult, void (*)(PGresult*)> owned(result, PQclear);
  const ExecStatusType status = PQresultStatus(result);
  if ((status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK) || PQcmdTuples(result) != rows) {
    throw std::runtime_error(std::string("a statement failed: ") + PQerrorMessage(&connection));
  }
}

class BareRow final : public LockClient {
 public:
  explicit BareRow(const ClientSetup& setup)
      : connection_(PQconnectdb(setup.servers.at(0).c_str()), PQfinish), key_(setup.lock) {
    const char* key = key_.c_str();
    expect(*connection_, "1",
           PQexecParams(connection_.get(),
                        "INSERT INTO bare VALUES ($1, 0, '') "
                        "ON CONFLICT (key) DO UPDATE SET version = 0",
                        1, nullptr, &key, nullptr, nullptr, 0));
    expect(*connection_, "",
           PQprepare(connection_.get(), "write",
                     "UPDATE bare SET version = version + 1, holder = $3 "
                     "WHERE key = $1 AND version = $2",
                     0, nullptr));
  }

  void acquire() override { write("bench"); }
  void release() override { write(""); }
  bool renew() override { return false; }

 private:
  void write(const char* holder) {
    const std::string version = std::to_string(version_++);
    const std::array<const char*, 3> values{key_.c_str(), version.c_str(), holder};
    expect(*connection_, "1",
           PQexecPrepared(connection_.get(), "write", 3, values.data(), nullptr, nullptr, 0));
  }

  std::unique_ptr<PGconn, void (*)(PGconn*)> connection_;
  std::string key_;
  std::uint64_t version_ = 0;
};

class AdvisoryLock final : public LockClient {
 public:
  explicit AdvisoryLock(const ClientSetup& setup)
      : connection_(PQconnectdb(setup.servers.at(0).c_str()), PQfinish) {
    rename(setup.lock);
    prepare("lock", "SELECT pg_advisory_lock($1::bigint)");
    prepare("unlock", "SELECT WHERE pg_advisory_unlock($1::bigint)");
  }

  void acquire() override { execute("lock"); }
  void release() override { execute("unlock"); }
  bool renew() override { return false; }
  void rename(const std::string& lock) override {
    key_ = std::to_string(static_cast<std::int64_t>(std::hash<std::string>{}(lock)));
  }

 private:
  void prepare(const char* name, const char* statement) {
    expect(*connection_, "", PQprepare(connection_.get(), name, statement, 0, nullptr));
  }

  void execute(const char* name) {
    const char* key = key_.c_str();
    expect(*connection_, "1",
           PQexecPrepared(connection_.get(), name, 1, &key, nullptr, nullptr, 0));
  }

  std::unique_ptr<PGconn, void (*)(PGconn*)> connection_;
  std::string key_;
};

}  // namespace

Peer advisory_peer() {
  return {.name = "advisory", .connect = [](const ClientSetup& setup) {
            return std::make_unique<AdvisoryLock>(setup);
          }};
}

Peer bare_postgresql_peer() {
  return {.name = "bare-postgresql",
          .connect = [](const ClientSetup& setup) { return std::make_unique<BareRow>(setup); }};
}

}  // namespace dexlock::bench
