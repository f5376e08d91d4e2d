// Creates a link to an SSH server.
//
// Threads: as Link.
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "client/backends/ssh/ssh_command.hpp"
#include "client/engine/link.hpp"

namespace boost::asio {
class io_context;
}

namespace dexlock {

struct SshLinkOptions {
  SshTarget target;
  std::vector<std::string> ssh_options;
  std::string root;                  // the store's directory there
  std::string literal;               // see client/config/remote_path.hpp
  std::vector<std::string> misread;  // also there
  bool allow_unsynced = false;
  bool looks = false;              // makes no store where there is none
  bool must_exist = false;         // See ServerLinkUse.
  ConnectionPool* pool = nullptr;  // where one may be taken from and left
  bool may_share_login = false;
  std::filesystem::path state_dir{};  // See Config.
};

[[nodiscard]] std::unique_ptr<Link> make_ssh_link(boost::asio::io_context& loop,
                                                  SshLinkOptions options, Link::Handlers handlers);

}  // namespace dexlock
