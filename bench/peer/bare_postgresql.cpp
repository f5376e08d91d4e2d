// The baseline for PostgreSQL. A cycle is two prepared conditional updates of one small row, on a
// blocking connection that belongs to the client. The server is given as a URL.
#include <libpq-fe.h>

#include <array>
#include <cstdint>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>

#include "bench/peer/lock_client.hpp"

namespace dexlock::bench {
namespace {

class BareRow final : public LockClient {
 public:
  explicit BareRow(const ClientSetup& setup)
      : connection_(PQconnectdb(setup.servers.at(0).c_str()), PQfinish), key_(setup.lock) {
    const char* key = key_.c_str();
    expect("1", PQexecParams(connection_.get(),
                             "INSERT INTO bare VALUES ($1, 0, '') "
                             "ON CONFLICT (key) DO UPDATE SET version = 0",
                             1, nullptr, &key, nullptr, nullptr, 0));
    expect("", PQprepare(connection_.get(), "write",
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
    expect("1", PQexecPrepared(connection_.get(), "write", 3, values.data(), nullptr, nullptr, 0));
  }

  void expect(std::string_view rows, PGresult* result) const {
    const std::unique_ptr<PGresult, void (*)(PGresult*)> owned(result, PQclear);
    if (PQresultStatus(result) != PGRES_COMMAND_OK || PQcmdTuples(result) != rows) {
      throw std::runtime_error(std::string("a write failed: ") + PQerrorMessage(connection_.get()));
    }
  }

  std::unique_ptr<PGconn, void (*)(PGconn*)> connection_;
  std::string key_;
  std::uint64_t version_ = 0;
};

}  // namespace

Peer bare_postgresql_peer() {
  return {.name = "bare-postgresql",
          .connect = [](const ClientSetup& setup) { return std::make_unique<BareRow>(setup); }};
}

}  // namespace dexlock::bench
