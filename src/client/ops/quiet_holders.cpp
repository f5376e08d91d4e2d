#include "client/ops/quiet_holders.hpp"

#include <algorithm>
#include <utility>

#include "lease/timing.hpp"
#include "lock/quorum.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kQuietAnswerLimit{1'000};

bool is_semaphore(const Record& record) {
  return !record.is_free() && record.holders.front().mode == Mode::semaphore;
}

}  // namespace

bool show_life(const Record& record, const std::vector<std::optional<State>>& before,
               const std::vector<std::optional<State>>& after) {
  const auto is_alive = [&](const Holder& holder) {
    for (std::size_t server = 0; server < std::min(before.size(), after.size()); ++server) {
      if (!before[server] || !after[server]) {
        continue;
      }
      const auto& known = before[server]->beats;
      const auto beat = after[server]->beats.find(holder.token);
      const auto earlier = known.find(holder.token);
      if (beat != after[server]->beats.end() &&
          (earlier == known.end() || earlier->second < beat->second)) {
        return true;
      }
    }
    return false;
  };
  return is_semaphore(record) ? std::ranges::all_of(record.holders, is_alive)
                              : std::ranges::any_of(record.holders, is_alive);
}

QuietHolders::QuietHolders(Cluster& cluster, const std::string& name, const Record& record,
                           std::function<void(bool)> answer)
    : runtime_(cluster.runtime()),
      servers_(cluster.size()),
      timer_(runtime_, [this] { decide(false); }),
      answer_(std::move(answer)) {
  Nanoseconds lease{};
  for (const Holder& holder : record.holders) {
    lease = std::max(lease, observation_time(holder.terms, true, kDriftPpm));
  }
  timer_.set_after(kQuietAnswerLimit);
  for (std::size_t server = 0; server < servers_; ++server) {
    cluster.ask_quiet(server, name, alive_.only([this, lease](const Told& told) {
      const auto* quiet = std::get_if<Quiet>(&told);
      count(quiet != nullptr && quiet->time >= lease);
    }));
  }
}

void QuietHolders::count(bool quiet) {
  ++(quiet ? quiet_ : others_);
  if (quiet_ >= majority(servers_)) {
    decide(true);
  } else if (servers_ - others_ < majority(servers_)) {
    decide(false);
  }
}

void QuietHolders::decide(bool quiet) {
  timer_.cancel();
  runtime_.post(alive_.only([answer = std::exchange(answer_, nullptr), quiet] {
    if (answer) {
      answer(quiet);
    }
  }));
}

}  // namespace dexlock
