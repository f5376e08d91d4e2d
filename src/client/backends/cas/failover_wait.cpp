#include "client/backends/cas/failover_wait.hpp"

#include "base/server_message.hpp"
#include "client/backends/cas/rules/wait_start.hpp"
#include "os/duration_text.hpp"

namespace dexlock {
namespace {

constexpr const char* kFailoverWaitKey = "wait";

}  // namespace

bool FailoverWait::is_blocked() const {
  return place_.catalog.root() && !place_.catalog.root()->settled;
}

std::chrono::milliseconds FailoverWait::remaining() const {
  return remaining_failover_wait(*place_.catalog.root(), seen_.text, place_.wall_time());
}

void FailoverWait::read(const std::function<void()>& then) {
  if (!is_blocked()) {
    then();
    return;
  }
  place_.store.read(kFailoverWaitKey, [this, then](const Result<CasRead>& seen) {
    seen_ = seen.value_or(seen_);
    then();
  });
}

void FailoverWait::join() {
  if (!is_blocked() || joined_ == place_.catalog.root()->generation) {
    return;
  }
  joined_ = place_.catalog.root()->generation;
  read([this] {
    if (remaining().count() == 0) {
      place_.store.write({kFailoverWaitKey, seen_.version, seen_.timeline,
                          wait_start_text(*place_.catalog.root(), place_.wall_time())},
                         [](const Result<CasWritten>&) {});
    }
  });
}

std::string FailoverWait::text() const {
  if (!is_blocked()) {
    return {};
  }
  const auto left = std::chrono::ceil<std::chrono::seconds>(remaining());
  return std::string(place_.wording.blocked_after) + ", " + kAllLocksBlocked +
         " until one client has waited " + duration_text(place_.catalog.root()->longest) +
         (left.count() > 0 ? "; the first client has about " + duration_text(left) + " left"
                           : "; that wait starts when a client requests a lock");
}

}  // namespace dexlock
