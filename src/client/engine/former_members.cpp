#include "client/engine/former_members.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace dexlock {
namespace {

using VisitStage = FormerMembers::Stage;

constexpr std::chrono::seconds kVisitLimit{15};  // An SSH login can take this long.

bool is_open_visit(const FormerMembers::Visit& visit) {
  return visit.stage == VisitStage::connecting || visit.stage == VisitStage::retiring;
}

void end_visit(FormerMembers::Visit& visit, VisitStage stage) {
  visit.stage = stage;
  visit.link->close();
}

void fail_visit(FormerMembers::Visit& visit, const std::string& why) {
  if (is_open_visit(visit)) {
    visit.error = why;
    end_visit(visit, visit.stage == VisitStage::connecting ? VisitStage::unreachable
                                                           : VisitStage::not_retired);
  }
}

void retire_if_needed(FormerMembers::Visit& visit, const ServerIdentity& store) {
  if (!needs_retiring(store, visit.witness)) {
    const Group& group = *visit.witness.proposed;
    const bool is_rival =
        store.active == group.id && !std::ranges::binary_search(group.members, store.incarnation);
    end_visit(visit, is_rival ? VisitStage::rival : VisitStage::harmless);
    return;
  }
  if (visit.purpose == FormerMembers::Purpose::report) {
    end_visit(visit, VisitStage::returned);
    return;
  }
  visit.stage = VisitStage::retiring;
  visit.link->change_group({.kind = GroupStep::Kind::enter, .group = *visit.witness.proposed},
                           [&visit](const Result<Group>& entered) {
                             entered ? end_visit(visit, VisitStage::retired)
                                     : fail_visit(visit, entered.error().text);
                           });
}

}  // namespace

bool needs_retiring(const ServerIdentity& store, const ServerIdentity& witness) {
  if (!store.proposed || !witness.proposed) {
    return false;
  }
  const Group& own = *store.proposed;
  const Group& later = *witness.proposed;
  const bool has_begun = witness.active == later.id;
  const bool is_behind = own.id == later.id && own.epoch < later.epoch;
  const bool was_member = std::ranges::binary_search(own.members, store.incarnation);
  const bool is_member = std::ranges::binary_search(later.members, store.incarnation);
  return has_begun && is_behind && was_member && !is_member;
}

FormerMembers::FormerMembers(Runtime& runtime, Config config)
    : runtime_(runtime), config_(std::move(config)), timer_(runtime, [this] { expire(); }) {}

void FormerMembers::visit(const ServerEntry& entry, const ServerIdentity& witness,
                          Purpose purpose) {
  Visit& one = visits_[entry.shown];
  const SteadyTime now = runtime_.steady_now();
  if (one.link && now < one.deadline) {
    return;
  }
  config_.servers = {entry};
  Link::Handlers handlers{
      .on_greeting = [&one](const LinkGreeting& said) { retire_if_needed(one, said.identity); },
      .on_down = [&one](const Error& why) { fail_visit(one, why.text); }};
  one = {.error = {},
         .purpose = purpose,
         .witness = witness,
         .deadline = now + kVisitLimit,
         .link = runtime_.make_link(config_, 0, std::move(handlers), {.looks = true})};
  one.link->open();
  timer_.set(std::min(timer_.expiry(), one.deadline));
}

bool FormerMembers::is_busy() const {
  return std::ranges::any_of(visits_, [](const auto& one) { return is_open_visit(one.second); });
}

void FormerMembers::expire() {
  for (auto& [address, one] : visits_) {
    if (one.deadline <= runtime_.steady_now()) {
      fail_visit(one, address + ": no answer");
    } else {
      timer_.set(std::min(timer_.expiry(), one.deadline));
    }
  }
}

void FormerMembers::wait_while(Stage stage, SteadyTime end) {
  const auto is_over = [&] {
    return runtime_.steady_now() >= end || std::ranges::none_of(visits_, [&](const auto& one) {
             return one.second.stage == stage;
           });
  };
  if (!is_over()) {
    Timer wakeup(runtime_, [] {});
    wakeup.set(end);
    runtime_.run_until(is_over);
  }
}

}  // namespace dexlock
