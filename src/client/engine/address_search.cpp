#include "client/engine/address_search.hpp"

#include <algorithm>
#include <utility>

#include "base/backoff.hpp"

namespace dexlock {
namespace {

// The pause between two probes doubles from the first value. Most probed addresses belong to
// retired servers, so it grows to about a minute.
constexpr std::chrono::milliseconds kFirstProbePause{500};
constexpr unsigned kProbeDoublings = 7;
constexpr std::chrono::seconds kProbeLimit{15};   // An SSH login can take this long.
constexpr std::chrono::seconds kProbeAwaited{3};  // Errors are reported after this at the latest.

}  // namespace

AddressSearch::AddressSearch(Runtime& runtime, Config config, Handlers handlers)
    : runtime_(runtime),
      config_(std::move(config)),
      handlers_(std::move(handlers)),
      timer_(runtime, [this] { on_timer(); }) {}

AddressSearch::Probe& AddressSearch::probe_of(const ServerEntry& entry) {
  Probe& known = probes_[entry.shown];
  if (!known.link) {
    known.entry = entry;
    config_.servers = {entry};
    const auto on_greeting = [this, &known](const LinkGreeting& greeting) {
      const ServerIdentity identity = greeting.identity;  // Closing the link may destroy it.
      end(known);
      schedule();
      handlers_.on_found(known.entry, identity, runtime_.steady_now() - known.started);
      handlers_.on_settled();
    };
    const auto on_down = [this, &known](const Error&) {
      end(known);
      schedule();
      handlers_.on_settled();
    };
    known.link = runtime_.make_link(config_, 0, {.on_greeting = on_greeting, .on_down = on_down},
                                    {.looks = true});
  }
  return known;
}

void AddressSearch::probe(const std::vector<ServerEntry>& entries) {
  for (const ServerEntry& entry : entries) {
    if (Probe& one = probe_of(entry); !std::exchange(one.wanted, true)) {
      one.tries = 0;
      one.awaited = true;
      one.due = std::max(runtime_.steady_now(), one.started + kFirstProbePause);
    }
  }
  for (auto& [_, one] : probes_) {
    if (one.wanted && std::ranges::find(entries, one.entry) == entries.end()) {
      one.wanted = false;
      end(one);
    }
  }
  schedule();
}

bool AddressSearch::is_under_way() const {
  return std::ranges::any_of(probes_, [](const auto& one) { return one.second.awaited; });
}

void AddressSearch::end(Probe& probe) {
  if (std::exchange(probe.running, false)) {
    probe.link->close();
  }
  probe.awaited = false;
  probe.due = runtime_.steady_now() + doubled(kFirstProbePause, probe.tries++, kProbeDoublings);
}

void AddressSearch::schedule() {
  auto soonest = Clock::time_point::max();
  for (const auto& [_, one] : probes_) {
    if (one.wanted) {
      soonest =
          std::min(soonest, one.running && one.awaited ? one.started + kProbeAwaited : one.due);
    }
  }
  timer_.set(soonest);
}

void AddressSearch::on_timer() {
  const bool was_under_way = is_under_way();
  const auto now = runtime_.steady_now();
  for (auto& [_, one] : probes_) {
    if (one.running && one.due <= now) {
      end(one);
    } else if (one.running && one.started + kProbeAwaited <= now) {
      one.awaited = false;
    } else if (one.wanted && !one.running && one.due <= now) {
      one.running = true;
      one.started = now;
      one.due = now + kProbeLimit + doubled(kFirstProbePause, one.tries, kProbeDoublings);
      one.link->open();
    }
  }
  schedule();
  if (was_under_way && !is_under_way()) {
    handlers_.on_settled();
  }
}

}  // namespace dexlock
