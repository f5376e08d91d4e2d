// A link of any kind whose connection takes Network::time_to_connect longer.
//
// Threads: none.
#pragma once

#include <utility>

#include "sim/runtime/forwarding_link.hpp"
#include "sim/runtime/process.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {

class SlowOpeningLink final : public ForwardingLink {
 public:
  SlowOpeningLink(Process& process, const LinkFactory& make_inner, Handlers handlers)
      : ForwardingLink(make_inner, std::move(handlers)),
        process_(process),
        timer_(process, [this] { ForwardingLink::open(); }) {}

  void open() override {
    timer_.set(process_.steady_now() + process_.sim().network.time_to_connect);
  }
  void close() override {
    timer_.cancel();
    ForwardingLink::close();
  }
  void keep() override { close(); }

 private:
  Process& process_;
  Timer timer_;
};

}  // namespace dexlock::sim
