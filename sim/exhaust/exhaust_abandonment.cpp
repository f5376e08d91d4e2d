#include "sim/exhaust/exhaust_abandonment.hpp"

#include <array>
#include <bit>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "protocol/paxos/abandonment.hpp"
#include "protocol/record/quorum.hpp"

namespace dexlock::sim {
namespace {

// A state lists the change that each old member has entered, then the set of members that each
// client counts as sealed, then the members that were seen still voting, then the begun changes.
class AbandonmentSpace final : public StateSpace {
 public:
  AbandonmentSpace(std::size_t servers, Mistake mistake) : servers_(servers), mistake_(mistake) {
    Group& present = changes_[kPresent];
    present.id = "g";
    for (std::size_t server = 0; server < servers; ++server) {
      present.members.push_back("m" + std::to_string(server));
    }
    changes_[kAbandoned] = {
        .id = "g", .epoch = epoch_after_change(present.epoch), .members = {"x"}};
    changes_[kReplacement] = replacement_for(changes_[kAbandoned], present, present.members);
    if (mistake == Mistake::abandoned_on_sight) {
      changes_[kReplacement].epoch = epoch_after_change(changes_[kAbandoned].epoch);
    }
    changes_[kLater] = {
        .id = "g", .epoch = epoch_after_change(changes_[kReplacement].epoch), .members = {"y"}};
  }

  Packed initial() override { return Packed(begun_at() + 1, 0); }
  [[nodiscard]] Packed canonical(const Packed& state) const override { return state; }

  void expand(const Packed& state, bool /*texts*/, std::vector<Move>& moves) override {
    for (std::size_t server = 0; server < servers_; ++server) {
      if (state[server] == kPresent && !has(state[seen_at()], server)) {
        Packed next = state;
        next[seen_at()] |= 1U << server;
        moves.push_back({std::move(next), name(server) + " is seen not to have entered", ""});
      }
    }
    for (std::size_t client = 0; client < kClients.size(); ++client) {
      if (!is_running(state, kClients[client])) {
        continue;
      }
      for (std::size_t server = 0; server < servers_; ++server) {
        enter(state, client, server, moves);
      }
      begin(state, client, moves);
    }
  }

 private:
  enum ChangeIndex : std::uint32_t { kPresent, kAbandoned, kReplacement, kLater, kChanges };
  static constexpr std::array<const char*, kChanges> kNames{
      "the present epoch", "the abandoned change", "the replacement", "a later change"};
  static constexpr std::array kClients{kAbandoned, kReplacement, kReplacement, kLater};

  [[nodiscard]] std::size_t seen_at() const { return servers_ + kClients.size(); }
  [[nodiscard]] std::size_t begun_at() const { return seen_at() + 1; }
  static bool has(std::uint32_t set, std::size_t index) { return (set & (1U << index)) != 0; }
  static std::string name(std::size_t server) { return "server " + std::to_string(server + 1); }
  [[nodiscard]] bool is_majority(std::uint32_t set) const {
    return static_cast<std::size_t>(std::popcount(set)) >= majority(servers_);
  }

  [[nodiscard]] bool is_running(const Packed& state, ChangeIndex change) const {
    if (change == kReplacement) {
      return is_majority(state[seen_at()]);
    }
    return change == kAbandoned || has(state[begun_at()], kReplacement);
  }

  // The request arrives after any delay, and its reply arrives or is lost.
  void enter(const Packed& state, std::size_t client, std::size_t server,
             std::vector<Move>& moves) const {
    const ChangeIndex change = kClients[client];
    const Group& wanted = changes_[change];
    const Group& standing = changes_[state[server]];
    const bool overwrites =
        mistake_ == Mistake::entry_overwritten && standing.epoch == wanted.epoch;
    Packed next = state;
    if (may_enter(standing, wanted) || overwrites) {
      next[server] = change;
    }
    const std::string text = name(server) + " is asked to enter " + kNames[change] +
                             ", and is in " + kNames[next[server]];
    if (next != state) {
      moves.push_back({next, text + "; the reply is lost", ""});
    }
    if (same_change(changes_[next[server]], wanted) || mistake_ == Mistake::rival_counted) {
      next[servers_ + client] |= 1U << server;
    }
    if (next != state) {
      moves.push_back({std::move(next), text, ""});
    }
  }

  void begin(const Packed& state, std::size_t client, std::vector<Move>& moves) const {
    const ChangeIndex change = kClients[client];
    if (!is_majority(state[servers_ + client]) || has(state[begun_at()], change)) {
      return;
    }
    Packed next = state;
    const std::uint32_t begun = next[begun_at()] |= 1U << change;
    const bool both = has(begun, kAbandoned) && has(begun, kReplacement);
    moves.push_back({std::move(next), std::string(kNames[change]) + " begins",
                     both ? "the abandoned change and its replacement have both begun" : ""});
  }

  std::size_t servers_;
  Mistake mistake_;
  std::array<Group, kChanges> changes_;
};

}  // namespace

std::unique_ptr<StateSpace> abandonment_space(std::size_t servers, Mistake mistake) {
  return std::make_unique<AbandonmentSpace>(servers, mistake);
}

}  // namespace dexlock::sim
