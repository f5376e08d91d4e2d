#include "client/engine/single_address_check.hpp"

#include <algorithm>
#include <utility>

namespace dexlock {

SingleAddressCheck::SingleAddressCheck(Runtime& runtime, const Config& config,
                                       std::string incarnation, std::chrono::milliseconds limit,
                                       Done done)
    : address_(config.servers.front().shown),
      incarnation_(std::move(incarnation)),
      done_(std::move(done)),
      answered_(config.servers.front().capabilities.balancer_probes),
      timer_(runtime, [this] { finish({}); }) {
  for (std::size_t index = 0; index < answered_.size(); ++index) {
    const auto on_greeting = [this, index](const LinkGreeting& greeting) {
      on_answer(index, greeting.identity.incarnation == incarnation_);
    };
    const auto on_down = [this, index](const Error&) { on_answer(index, true); };
    links_.push_back(runtime.make_link(config, 0, {.on_greeting = on_greeting, .on_down = on_down},
                                       {.looks = true}));
    links_.back()->open();
  }
  timer_.set_after(limit);
}

void SingleAddressCheck::on_answer(std::size_t index, bool same) {
  answered_[index] = true;
  if (!same) {
    finish(fail(
        Errc::bad_config,
        address_ +
            " reaches more than one lock server, so it is probably a load balancer or a Kubernetes "
            "Service. Each server could grant the same lock to a different client, so no group was "
            "formed. Give each server its own address, and list all of the addresses"));
  } else if (std::ranges::find(answered_, false) == answered_.end()) {
    finish({});
  }
}

void SingleAddressCheck::finish(const Result<void>& result) {
  timer_.cancel();
  for (const auto& link : links_) {
    link->close();
  }
  if (const Done done = std::exchange(done_, nullptr)) {
    done(result);
  }
}

}  // namespace dexlock
