// How an embedded acceptor reports for how long the holders of a lock have been silent.

#include <algorithm>
#include <chrono>

#include "base/fields.hpp"
#include "protocol/record/record.hpp"
#include "protocol/wire/beat_origins.hpp"
#include "store/embedded_acceptor.hpp"

namespace dexlock {
namespace {

// Returns when the current epoch was loaded. Version 0.2.0 wrote "1" instead of the time.
std::optional<std::chrono::milliseconds> time_of_load(Storage& store) {
  const auto mark = store.meta("loaded");
  const auto time = mark && *mark ? parse_number(**mark, std::uint64_t{1} << 60U) : std::nullopt;
  if (!time || *time <= 1) {
    return std::nullopt;
  }
  return std::chrono::milliseconds(static_cast<std::int64_t>(*time));
}

// A power cut can lose a grant's entry in the history. The grant is no newer than its record, but
// waiters rewrite that, so the first estimate is saved. The holder's next heartbeat replaces it.
std::optional<std::chrono::milliseconds> estimate_grant_time(Storage& store,
                                                             const std::string& name,
                                                             const Record& record,
                                                             FencingToken token) {
  if (const Moments saved = parse_moments(store.aside(name).value_or("")); saved.contains(token)) {
    return saved.at(token);
  }
  const auto written = store.write_times(std::span(&name, 1));
  if (!written || !written->front()) {
    return std::nullopt;
  }
  const auto estimate = std::min<std::chrono::milliseconds>(
      *written->front() + std::chrono::seconds(1), store.wall_now());
  const auto save = [&](std::string_view before) {
    Moments moments = parse_moments(before);
    std::erase_if(moments, [&](const auto& one) {
      return one.first < token && record.find(one.first) == nullptr;
    });
    moments.try_emplace(token, estimate);
    return moments_text(moments);
  };
  // If this fails, the next call makes a new estimate.
  static_cast<void>(
      store.transact(name, [&](const auto&, auto) { return Storage::Change{.aside = save}; }));
  return estimate;
}

}  // namespace

std::variant<Fault, Quiet> EmbeddedAcceptor::quiet(const Where& where, const std::string& name) {
  const Reply reply = serve(where, name, Read{});
  if (const auto* fault = std::get_if<Fault>(&reply)) {
    return *fault;
  }
  Moments granted;
  for (const PastHold& hold : holds_.holds_of(name)) {
    if (hold.from) {
      granted[hold.token] = *hold.from;
    }
  }
  const State& state = std::get<Answer>(reply).state;
  // Heartbeats do not survive a membership change, so a holder from an earlier epoch was last known
  // to be alive when this epoch was loaded.
  for (const Holder& holder : record_of(state).holders) {
    if (holder.token < make_token(where.epoch, 1)) {
      if (const auto loaded_at = time_of_load(*store_)) {
        granted[holder.token] = *loaded_at;
      }
    }
    if (!granted.contains(holder.token) && !state.beats.contains(holder.token)) {
      if (const auto estimate =
              estimate_grant_time(*store_, name, record_of(state), holder.token)) {
        granted[holder.token] = *estimate;
      }
    }
  }
  const auto latest = latest_sign(state, parse_moments(store_->aside(name).value_or("")), granted);
  if (!latest) {
    return Fault{FaultKind::refused,
                 "this server does not know when the holders of the lock last sent a heartbeat"};
  }
  return Quiet{std::max(store_->wall_now() - *latest, std::chrono::milliseconds(0))};
}

}  // namespace dexlock
