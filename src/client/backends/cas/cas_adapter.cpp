#include "client/backends/cas/cas_adapter.hpp"

#include <utility>

#include "base/digest.hpp"
#include "base/try.hpp"
#include "client/backends/cas/cas_client.hpp"
#include "client/backends/cas/cas_link.hpp"
#include "client/host/warn.hpp"
#include "net/plugin_loop.hpp"
#include "net/program_output.hpp"

namespace dexlock {

std::unique_ptr<Link> make_adapter_link(LinkSetup setup, std::string format,
                                        std::function<Result<CasMakeFunction>()> find_adapter) {
  const ServerEntry& entry = setup.entry;
  const auto warn = [shown = entry.shown](const std::string& text) {
    warn_once("warning: " + shown + ": " + text);
  };
  const CasStoreOptions options{.address = entry.address.empty() ? entry.shown : entry.address,
                                .may_create = !setup.use.looks && !setup.use.must_exist,
                                .warn = warn,
                                .digest = [](std::string_view text) { return sha256_hex(text); },
                                .run_program = program_output,
                                .with_loop = with_plugin_loop};
  auto make_store = [&loop = setup.loop, options, client = CasClient::of(setup.use.shared),
                     on_stalled = setup.handlers.on_stalled,
                     find = std::move(find_adapter)]() -> Result<std::unique_ptr<CasStore>> {
    TRY_ASSIGN(const auto make, find());
    std::unique_ptr<CasStore> store;
    CasStoreOptions now = options;
    now.may_create = now.may_create && !client->has_seen_group;
    make(now, make_plugin_loop(loop, on_stalled), store);
    return store;
  };
  return make_cas_link(setup.runtime,
                       {.shown = entry.shown,
                        .format = std::move(format),
                        .max_timeout = entry.max_timeout,
                        .capabilities = entry.capabilities,
                        .wording = entry.backend->wording(),
                        .looks = setup.use.looks,
                        .must_exist = setup.use.must_exist,
                        .make_store = std::move(make_store),
                        .shared = setup.use.shared,
                        .on_warning = warn_once,
                        .link_state = setup.use.link_state},
                       std::move(setup.handlers));
}

}  // namespace dexlock
