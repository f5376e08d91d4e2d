#include "client/backends/s3/s3_backend.hpp"

#include <utility>

#include "client/backends/cas/cas_adapter.hpp"
#include "client/backends/s3/plugin/s3_address.hpp"

namespace dexlock {

extern "C" void dexlock_s3_make(const CasStoreOptions&, const std::shared_ptr<PluginLoop>&,
                                std::unique_ptr<CasStore>&);

namespace {

// With its ticket refreshes and its reads of the root, a waiter makes one request a second.
constexpr std::chrono::milliseconds kS3Poll{1500};
// A waiter needs several polls' time to claim a handover.
constexpr std::chrono::milliseconds kS3Claim{10'000};

Result<CasMakeFunction> s3_adapter() {
#ifdef DEXLOCK_S3_INSIDE
  return dexlock_s3_make;
#else
  static constexpr Plugin kPlugin{
      .name = "s3", .purpose = "S3", .remedy = "install the package dex-lock-s3"};
  return load_adapter<CasMakeFunction>(kPlugin, "dexlock_s3_make");
#endif
}

class S3Backend final : public Backend {
 public:
  AddressSyntax syntax() const override {
    return {.schemes = {"s3"}, .forms = "s3://BUCKET/PREFIX"};
  }

  StoreWording wording() const override {
    return {.product = "S3",
            .unit = "bucket",
            .data_loss_advice =
                "stop every program that uses the locks, then follow \"Recover from lost objects\" "
                "in docs/s3.md, which uses dex-lock restored --above TOKEN",
            .blocked_after = "after a restore",
            .no_registry = "the prefix has no registry",
            .registry_shard = "the object registry/",
            .registry_advice =
                "exclude the prefix from lifecycle rules, stop all clients, and run dex-lock "
                "restored --above with the highest token that was granted"};
  }

  // An invalid address is not quoted, because any part of it could be a secret key.
  Result<ServerEntry> parse(std::string_view text, std::string_view /*scheme*/) const override {
    if (const auto address = parse_s3_address(text); !address) {
      return fail(Errc::bad_config, "lock server s3://...: " + address.error().text);
    }
    ServerEntry entry;
    entry.address = entry.shown = "s3" + std::string(text.substr(2));
    entry.backend = this;
    entry.capabilities = kCasCapabilities;
    entry.capabilities.revives_deleted_keys = true;
    entry.capabilities.min_claim = kS3Claim;
    entry.capabilities.min_poll = kS3Poll;
    entry.capabilities.restore = Restore::waits_out_known_leases;
    return entry;
  }

  ServerPlace place(const ServerEntry& entry, const Config& /*config*/) const override {
    const S3Address address = parse_s3_address(entry.shown).value_or(S3Address{});
    std::string key = "s3://" + address.bucket + '/' + address.prefix;
    key.pop_back();
    if (address.endpoint) {
      key += "?endpoint=" + address.endpoint->url;
    } else if (const std::string partition = s3_partition(address.region); !partition.empty()) {
      key += "?region=" + partition;
    }
    return {.key = key, .host = key};
  }

  std::unique_ptr<Link> make_link(LinkSetup setup) const override {
    return make_adapter_link(std::move(setup), "s3", s3_adapter);
  }
};

}  // namespace

const Backend& s3_backend() {
  static const S3Backend backend;
  return backend;
}

}  // namespace dexlock
