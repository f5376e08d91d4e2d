#include "client/backends/etcd/etcd_backend.hpp"

#include <fmt/format.h>

#include <functional>
#include <utility>

#include "base/fields.hpp"
#include "base/quoted_text.hpp"
#include "client/backends/etcd/etcd_library.hpp"
#include "client/backends/etcd/etcd_link.hpp"
#include "client/config/data_loss_advice.hpp"
#include "client/engine/link_setup.hpp"
#include "net/host_port.hpp"
#include "os/config_file.hpp"

namespace dexlock {
namespace {

constexpr Capabilities kEtcdCapabilities{
    .changes_members = false,
    .closes_to_new_names = false,
    .reports_facts = false,
    .times_its_calls = true,
    .notifies = true,
    .detects_rollback = true,  // Its revision goes back, and the tokens of new locks start there.
    .restore = Restore::raises_epoch,
    .renewal_window = 1024,  // One transaction carries 60 heartbeats.
    .ordinary_window = 128,
};

class EtcdBackend final : public Backend {
 public:
  AddressSyntax syntax() const override {
    return {.schemes = {"etcd", "etcds"}, .forms = "etcd://HOST:PORT,HOST:PORT,HOST:PORT"};
  }

  StoreWording wording() const override {
    return {.product = "etcd",
            .unit = "cluster",
            .description = "an etcd cluster",
            .data_loss_advice =
                "stop every program that uses the locks, then follow \"After restoring a "
                "snapshot\" in docs/etcd.md, which uses dex-lock restored",
            .member_advice =
                "run etcdctl member remove ID, then etcdctl member add NAME --peer-urls=URL",
            .clock = "etcd's clocks; etcd uses them only to expire queue entries and unused data"};
  }

  Result<ServerEntry> parse(std::string_view text, std::string_view scheme) const override {
    ServerEntry entry{.backend = this,
                      .capabilities = kEtcdCapabilities,
                      .shown = std::string(text),
                      .uses_tls = scheme == "etcds"};
    const auto endpoints = split_fields(text.substr(text.find("://") + 3), ',', SIZE_MAX);
    for (const std::string_view endpoint : *endpoints) {
      const auto split = split_host_port(endpoint);
      const auto port = split && split->port ? parse_port(*split->port) : std::nullopt;
      if (!port || !host_fault(split->host, split->bracketed).empty()) {
        return refuse_entry(text,
                            "specify an etcd cluster as etcd://HOST:PORT,HOST:PORT,HOST:PORT");
      }
      entry.endpoints.emplace_back(endpoint);
    }
    entry.capabilities.is_redundant = entry.endpoints.size() >= 3;
    return entry;
  }

  Result<void> check(const ServerEntry& entry, const Config& config,
                     const std::filesystem::path& dir) const override {
    if (config.servers.size() > 1) {
      return refuse_config(dir / "lock_servers",
                           fmt::format("{} is an etcd cluster and cannot be combined with other "
                                       "servers; list all of its endpoints in one entry",
                                       quoted_text(entry.shown)));
    }
    if (entry.uses_tls && (config.tls.authority.empty() ||
                           config.tls.certificate.empty() != config.tls.key.empty())) {
      return refuse_config(
          dir / "options",
          fmt::format("lock server {} needs tls_authority to be set in this file; if it requires a "
                      "client certificate, set both tls_certificate and tls_key as well",
                      quoted_text(entry.shown)));
    }
    return {};
  }

  ServerPlace place(const ServerEntry& entry, const Config& config) const override {
    // Each prefix of a cluster has a group of its own.
    return {.key = entry.shown + ' ' + config.etcd_prefix,
            .host = entry.shown,
            .directory = config.etcd_prefix};
  }

  std::unique_ptr<Link> make_link(LinkSetup setup) const override {
    const Config& config = setup.config;
    const auto access = [endpoints = setup.entry.endpoints,
                         tls = setup.entry.uses_tls ? std::optional(config.tls) : std::nullopt,
                         user_file = config.etcd_user_file] {
      return read_etcd_access(endpoints, tls ? &*tls : nullptr, user_file);
    };
    return make_etcd_link(setup.runtime,
                          {.access = access,
                           .prefix = config.etcd_prefix,
                           .shown = setup.entry.shown,
                           .idle = config.etcd_idle,
                           .remembered_file = setup.use.link_state,
                           .make_service = std::bind_front(make_etcd_service, std::ref(setup.loop)),
                           .looks = setup.use.looks,
                           .must_exist = setup.use.must_exist,
                           .login = EtcdLogin::slot_in(setup.use.shared),
                           .new_group_command = new_group_command(config)},
                          std::move(setup.handlers));
  }
};

}  // namespace

const Backend& etcd_backend() {
  static const EtcdBackend backend;
  return backend;
}

}  // namespace dexlock
