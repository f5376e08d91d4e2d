// A backend needs these values to create a link to a real server.
//
// Threads: as Link.
#pragma once

#include "client/config/config.hpp"
#include "client/engine/link.hpp"
#include "client/engine/runtime.hpp"

namespace boost::asio {
class io_context;
}

namespace dexlock {

struct LinkSetup {
  Runtime& runtime;
  boost::asio::io_context& loop;  // This is the event loop of `runtime`.
  const Config& config;
  const ServerEntry& entry;
  Link::Handlers handlers;
  ServerLinkUse use;
};

}  // namespace dexlock
