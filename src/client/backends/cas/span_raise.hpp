// Raises the spans in use before a longer lease is granted. If a raise has to be announced, the
// host remembers when it first saw that, so that short calls such as get-lock add up their waits.
//
// Threads: the event loop's. It must not be destroyed before the store.
#pragma once

#include <chrono>
#include <string>

#include "client/backends/cas/cas_catalog.hpp"
#include "client/host/host_state.hpp"
#include "os/alive.hpp"

namespace dexlock {

class SpanRaise {
 public:
  // `file` may be empty.
  SpanRaise(Runtime& runtime, CasCatalog& catalog, RootWatch& watch, StatePath file)
      : runtime_(runtime), catalog_(catalog), watch_(watch), file_(std::move(file)) {}

  // Raises the spans to `span`, or announces that. `done` may be called from inside the call.
  void raise(std::chrono::milliseconds span, const CasStore::Handler<void>& done);
  // Returns the error for a lease that has to wait for the end of an announcement.
  [[nodiscard]] Error refusal() const;

 private:
  [[nodiscard]] bool has_to_wait(std::chrono::milliseconds span) const;
  void recall(const std::function<void()>& then);

  Runtime& runtime_;
  CasCatalog& catalog_;
  RootWatch& watch_;
  const StatePath file_;
  std::string recalled_;  // The file has been consulted for this announcement.
  Alive alive_;
};

}  // namespace dexlock
