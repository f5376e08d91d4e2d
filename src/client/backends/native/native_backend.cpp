#include "client/backends/native/native_backend.hpp"

#include <fmt/format.h>

#include <utility>

#include "base/quoted_text.hpp"
#include "client/backends/native/socket_link.hpp"
#include "client/engine/link_setup.hpp"
#include "os/config_file.hpp"

namespace dexlock {
namespace {

constexpr Capabilities kNativeCapabilities{
    .notifies = true,
    .keeps_waiters = true,
    .batches_renewals = true,
    .reconnects_cheaply = true,
    .reports_exclusion = true,
    .runs_on_any_thread = true,
    .renewal_window = 1024,
    .ordinary_window = 256,  // The server commits this many changes with one sync.
};
// A balancer that picks one of three servers at random passes this test once in 43 million tries.
constexpr std::size_t kSocketProbes = 16;

class NativeBackend final : public Backend {
 public:
  AddressSyntax syntax() const override {
    return {.schemes = {"unix", "tcp", "tls"},
            .forms = "unix:/PATH, tcp://HOST:PORT, tls://HOST:PORT"};
  }

  StoreWording wording() const override {
    return {.full_access = "with a certificate that has access to all locks"};
  }

  Result<ServerEntry> parse(std::string_view text, std::string_view scheme) const override {
    auto address = parse_socket_address(text);
    if (!address) {
      return refuse_entry_part(text, address.error().text);
    }
    ServerEntry entry{.backend = this,
                      .capabilities = kNativeCapabilities,
                      .shown = std::string(text),
                      .socket = std::move(*address),
                      .uses_tls = scheme == "tls"};
    entry.capabilities.balancer_probes = scheme == "unix" ? 0 : kSocketProbes;
    return entry;
  }

  Result<void> check(const ServerEntry& entry, const Config& config,
                     const std::filesystem::path& dir) const override {
    const TlsFiles& files = config.tls;
    if (entry.uses_tls &&
        (files.certificate.empty() || files.key.empty() || files.authority.empty())) {
      return refuse_config(dir / "options",
                           fmt::format("lock server {} needs tls_certificate, tls_key and "
                                       "tls_authority to be set in this file",
                                       quoted_text(entry.shown)));
    }
    return {};
  }

  ServerPlace place(const ServerEntry& entry, const Config& /*config*/) const override {
    return {.key = entry.shown, .host = entry.shown};
  }

  std::unique_ptr<Link> make_link(LinkSetup setup) const override {
    std::function<Result<TlsContext>()> tls;
    if (setup.entry.uses_tls) {
      tls = [files = setup.config.tls] { return make_tls(TlsSide::client, files); };
    }
    return make_socket_link(setup.loop, setup.entry.socket, std::move(tls),
                            std::move(setup.handlers), setup.config.tls.certificate);
  }
};

}  // namespace

const Backend& native_backend() {
  static const NativeBackend backend;
  return backend;
}

}  // namespace dexlock
