// Creates a link to an SSH server.
//
// Threads: as Link.
#pragma once

#include <filesystem>
#include <memory>

#include "client/backends/keeper_access.hpp"
#include "client/backends/ssh/ssh_call.hpp"
#include "client/engine/link.hpp"

namespace boost::asio {
class io_context;
}

namespace dexlock {

struct SshLinkOptions {
  SshCall call;                    // The link fills in all but the target, options and store.
  KeeperAccess* keeper = nullptr;  // If this is null, see keeper_of_process().
  bool may_share_login = false;
  std::filesystem::path state_dir{};  // See Config.
};

[[nodiscard]] std::unique_ptr<Link> make_ssh_link(boost::asio::io_context& loop,
                                                  SshLinkOptions options, Link::Handlers handlers);

}  // namespace dexlock
