// Creates a link to a store on this machine.
//
// Threads: as Link.
#pragma once

#include <chrono>
#include <filesystem>
#include <memory>
#include <string>

#include "client/engine/link.hpp"

namespace boost::asio {
class io_context;
}

namespace dexlock {

struct LocalLinkOptions {
  std::filesystem::path path;
  std::string shown;
  std::chrono::milliseconds lock_wait{3000};  // below what calls wait: so they can tell who writes
};

[[nodiscard]] std::unique_ptr<Link> make_local_link(boost::asio::io_context& loop,
                                                    LocalLinkOptions options,
                                                    Link::Handlers handlers);

}  // namespace dexlock
