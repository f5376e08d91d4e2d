#include "client/ops/quiet_holders.hpp"

#include <algorithm>
#include <utility>

#include "protocol/lease/timing.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/record/stand_in.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kQuietAnswerLimit{1'000};
// A server that is still connecting gets no question, so the question is repeated.
constexpr std::chrono::milliseconds kQuietRepeat{250};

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
    : cluster_(cluster),
      name_(name),
      timer_(cluster.runtime(), [this] { ask_remaining(); }),
      answer_(std::move(answer)) {
  for (const Holder& holder : record.holders) {
    if (!is_stand_in(holder)) {  // A stand-in never renews, however recently the lock was used.
      lease_ =
          std::max(lease_, observation_time(holder.terms, true, cluster.runtime().drift_ppm()));
    }
  }
  cluster_.enter(*this);
  start();
}

// Replies from the former members do not count after a membership change.
void QuietHolders::start() {
  alive_.forget();
  replies_.assign(cluster_.size(), std::nullopt);
  deadline_ = cluster_.runtime().steady_now() +
              std::max<Nanoseconds>(kQuietAnswerLimit,
                                    ReplyDelay::kTolerance * cluster_.load().reply_delay());
  ask_remaining();
}

void QuietHolders::ask_remaining() {
  if (cluster_.runtime().steady_now() >= deadline_) {
    decide(false);
    return;
  }
  timer_.set_after(std::max(
      kQuietRepeat, std::chrono::ceil<std::chrono::milliseconds>(cluster_.load().reply_delay())));
  for (std::size_t server = 0; server < replies_.size(); ++server) {
    if (!replies_[server]) {
      cluster_.ask_quiet(server, name_, alive_.only([this, server](const Told& told) {
        const auto* quiet = std::get_if<Quiet>(&told);
        count(server, quiet != nullptr && quiet->time >= lease_);
      }));
    }
  }
}

void QuietHolders::count(std::size_t server, bool quiet) {
  replies_[server] = quiet;
  const auto with = [this](bool reply) {
    return static_cast<std::size_t>(std::ranges::count(replies_, std::optional(reply)));
  };
  const std::size_t needed = majority(replies_.size());
  if (with(true) >= needed) {
    decide(true);
  } else if (replies_.size() - with(false) < needed) {
    decide(false);
  }
}

void QuietHolders::decide(bool quiet) {
  timer_.cancel();
  cluster_.leave(*this);
  cluster_.runtime().post(alive_.only([answer = std::exchange(answer_, nullptr), quiet] {
    if (answer) {
      answer(quiet);
    }
  }));
}

}  // namespace dexlock
