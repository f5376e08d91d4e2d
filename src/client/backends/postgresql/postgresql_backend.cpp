#include "client/backends/postgresql/postgresql_backend.hpp"

#include <fmt/format.h>

#include <cstdlib>
#include <utility>

#include "base/try.hpp"
#include "client/backends/cas/cas_adapter.hpp"
#include "client/backends/postgresql/store_url.hpp"
#include "client/engine/link_setup.hpp"

namespace dexlock {

extern "C" void dexlock_postgresql_make(const CasStoreOptions&, const std::shared_ptr<PluginLoop>&,
                                        std::unique_ptr<CasStore>&);

namespace {

Result<CasMakeFunction> postgresql_adapter() {
#ifdef DEXLOCK_POSTGRESQL_INSIDE
  return dexlock_postgresql_make;
#else
  return load_adapter<CasMakeFunction>(
      {.name = "postgresql",
       .purpose = "PostgreSQL",
       .remedy = "install the package dex-lock-postgresql, or install libpq-dev and build again"},
      "dexlock_postgresql_make");
#endif
}

// These variables complete a URL, so they can make it lead to another table.
std::string postgresql_variables() {
  std::string text;
  for (const char* name :
       {"PGHOST", "PGHOSTADDR", "PGPORT", "PGDATABASE", "PGUSER", "PGSERVICE", "PGOPTIONS"}) {
    if (const char* value = std::getenv(name)) {
      text += fmt::format(" {}={}", name, value);
    }
  }
  return text;
}

class PostgresqlBackend final : public Backend {
 public:
  AddressSyntax syntax() const override {
    return {.schemes = {"postgresql", "postgres"},
            .forms = "postgresql://USER@HOST/DATABASE",
            .bytes_max = 16384,  // The password may be a signed token.
            .may_have_password = true};
  }

  StoreWording wording() const override {
    return {.product = "PostgreSQL",
            .unit = "database",
            .data_loss_advice =
                "run dex-lock restored --above TOKEN with the highest fencing token that any of "
                "your resources has seen",
            .slow_write_hint = " and its synchronous standby",
            .registry_shard = "the row registry/",
            .registry_advice =
                "run dex-lock restored --above with the highest token that was granted; each lock "
                "registers again when it is next used"};
  }

  Result<ServerEntry> parse(std::string_view text, std::string_view /*scheme*/) const override {
    TRY_ASSIGN(ServerEntry entry, parse_postgresql_url(text));
    entry.backend = this;
    entry.capabilities = kCasCapabilities;
    entry.capabilities.restore = Restore::waits_out_leases;
    entry.capabilities.shows_unconfirmed_writes = true;
    return entry;
  }

  ServerPlace place(const ServerEntry& entry, const Config& /*config*/) const override {
    const std::string url = postgresql_destination(entry);
    const std::string variables = postgresql_variables();
    return {.key = url + variables,
            .host = url,
            .ambiguous_key = url == entry.shown ? "" : entry.shown + variables};
  }

  std::optional<PublicAddress> public_address(const ServerEntry& entry) const override {
    return postgresql_public_address(entry);
  }

  std::unique_ptr<Link> make_link(LinkSetup setup) const override {
    return make_adapter_link(std::move(setup), "postgresql", postgresql_adapter);
  }
};

}  // namespace

const Backend& postgresql_backend() {
  static const PostgresqlBackend backend;
  return backend;
}

}  // namespace dexlock
