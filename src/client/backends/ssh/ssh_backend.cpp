#include "client/backends/ssh/ssh_backend.hpp"

#include <utility>

#include "base/try.hpp"
#include "client/backends/ssh/rules/shell_acceptor.hpp"
#include "client/backends/ssh/ssh_address.hpp"
#include "client/backends/ssh/ssh_examination.hpp"
#include "client/backends/ssh/ssh_link.hpp"
#include "client/engine/link_setup.hpp"

namespace dexlock {
namespace {

constexpr Capabilities kSshCapabilities{
    .logs_in_slowly = true,
    .balancer_probes = 4,  // By default, sshd starts to drop logins when 10 are in progress.
    .holders_max = kFilesHoldersMax,  // The server may turn out to store plain files.
};

// For people: the directory of an ssh server, relative to the login directory of whom it names.
std::string directory_on(const ServerEntry& entry, const std::string& remote_path) {
  const std::filesystem::path path = entry.path.empty() ? remote_path : entry.path;
  const auto at = entry.user_host.find('@');
  const std::filesystem::path normal = path.lexically_normal();
  const std::string text = normal.has_filename() ? normal : normal.parent_path();  // without a /
  return path.is_absolute() || at == std::string::npos
             ? text
             : '~' + entry.user_host.substr(0, at) + '/' + text;
}

class SshBackend final : public Backend {
 public:
  AddressSyntax syntax() const override {
    return {.schemes = {"", "ssh"},
            .forms = "HOST, USER@HOST, HOST:PORT, [V6ADDRESS]:PORT, ssh://USER@HOST:PORT/PATH"};
  }

  Result<ServerEntry> parse(std::string_view text, std::string_view scheme) const override {
    TRY_ASSIGN(ServerEntry entry, scheme.empty() ? parse_ssh(text, text, {}) : parse_ssh_url(text));
    entry.backend = this;
    entry.capabilities = kSshCapabilities;
    return entry;
  }

  ServerPlace place(const ServerEntry& entry, const Config& config) const override {
    const std::string host = entry.user_host.substr(entry.user_host.find('@') + 1);
    return {.key = entry.shown,
            .host = host + ':' + std::to_string(entry.port.value_or(22)),
            .directory = directory_on(entry, config.remote_path.path)};
  }

  std::vector<Diagnosis> examine_host() const override { return {examine_ssh()}; }

  std::unique_ptr<Link> make_link(LinkSetup setup) const override {
    const ServerEntry& entry = setup.entry;
    const RemotePath& remote = setup.config.remote_path;
    const bool own_path = !entry.path.empty();
    return make_ssh_link(setup.loop,
                         {.call = {.target = {.user_host = entry.user_host,
                                              .port = entry.port,
                                              .shown = entry.shown},
                                   .options = setup.config.ssh_options,
                                   .store = {.root = own_path ? entry.path : remote.path,
                                             .unique = {},
                                             .unsynced = setup.config.allow_unsynced,
                                             .literal = own_path ? "" : remote.literal,
                                             .misread = own_path ? std::vector<std::string>()
                                                                 : misread_paths(remote.path),
                                             .looks = setup.use.looks,
                                             .must_exist = setup.use.must_exist}},
                          .keeper = setup.use.keeper,
                          .may_share_login = setup.use.may_share_login,
                          .state_dir = setup.config.state_dir},
                         std::move(setup.handlers));
  }
};

}  // namespace

const Backend& ssh_backend() {
  static const SshBackend backend;
  return backend;
}

}  // namespace dexlock
