#include "client/admin/external_store.hpp"

#include <fmt/format.h>

namespace dexlock {

std::unique_ptr<ExternalAdmin> ExternalStore::admin() {
  const auto& server = queries_.server(0);
  return server.connected && !timeout_
             ? server.link->admin([this](const auto& is_done) { wait(is_done); })
             : nullptr;
}

// Silence is counted in samples, so a long pause of this process counts as only one of them.
void ExternalStore::wait(const std::function<bool()>& is_done) {
  constexpr int kSamples = 8;
  const auto limit = queries_.reply_limit(0, queries_.limits().answer);
  const auto gap = std::max(limit / kSamples, std::chrono::milliseconds(1));
  const auto& server = queries_.server(0);
  std::uint64_t progress = server.link->progress();
  int silent = 0;
  Timer sample(queries_.runtime(), [&] {
    const std::uint64_t latest = server.link->progress();
    silent = std::exchange(progress, latest) < latest ? 0 : silent + 1;
    sample.set_after(gap);
  });
  sample.set_after(gap);
  queries_.runtime().run_until(
      [&] { return is_done() || !server.connected || queries_.stopped() || silent >= kSamples; });
  if (!is_done() && silent >= kSamples) {
    timeout_ = Error{Errc::no_quorum, fmt::format("{}: no answer within {:g} s{}", server.shown,
                                                  std::chrono::duration<double>(limit).count(),
                                                  server.link->instead_of_greeting())};
    server.link->close();
  }
}

}  // namespace dexlock
