// That others want the lock, on its way from the library's thread to the one that watches the
// command.
//
// Threads: the listener any; the rest one.
#pragma once

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "dexlock/job.hpp"
#include "os/call_inbox.hpp"

namespace dexlock {

class WantedNews {
 public:
  // For the library, which may outlive this.
  [[nodiscard]] std::function<void(const Wanted&)> listener() const {
    return [inbox = inbox_, come = come_](const Wanted& wanted) {
      inbox->put([come, wanted] { come->push_back(wanted); });
    };
  }

  // Readable when there is something to take.
  [[nodiscard]] int fd() const { return inbox_->fd(); }
  // All that have come: one that replaces must not be hidden by who only asks.
  [[nodiscard]] std::vector<Wanted> take() const {
    inbox_->run();
    return std::exchange(*come_, {});
  }

 private:
  std::shared_ptr<CallInbox> inbox_ = std::make_shared<CallInbox>();
  std::shared_ptr<std::vector<Wanted>> come_ = std::make_shared<std::vector<Wanted>>();
};

}  // namespace dexlock
