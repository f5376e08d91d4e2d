#include "sim/world/world.hpp"

#include <algorithm>
#include <utility>

#include "lock/ticket_lists.hpp"
#include "sim/base/draw.hpp"
#include "sim/base/message_text.hpp"
#include "sim/world/etcd_scenario.hpp"
#include "sim/world/once_owner.hpp"
#include "sim/world/package_host.hpp"
#include "sim/world/runner.hpp"

namespace dexlock::sim {
namespace {

std::uint64_t fingerprint(const Packet& packet) {
  std::uint64_t print = (std::uint64_t{packet.actor} << 40U) ^ (packet.server << 32U) ^
                        (std::uint64_t{packet.process} << 8U) ^ packet.request.index();
  if (packet.is_reply) {
    if (const auto* answer = std::get_if<Answer>(&packet.reply)) {
      print ^= (static_cast<std::uint64_t>(answer->verdict) << 20U) ^
               (std::uint64_t{answer->state.promised.round} << 24U) ^ 1U;
    }
  }
  return print ^ packet.attempt;
}

// As native servers choose whom they tell: those next in line, whom the lock lists, who looks on
// without a ticket, and everybody once it is free.
bool concerns(const State& state, const Packet& watch) {
  constexpr std::ptrdiff_t kNextInLine = 3;
  const auto* post = std::get_if<Post>(&watch.request);
  const Record record = record_of(state);
  if (post == nullptr || record.is_free() || record.find(post->ticket.claim.client) != nullptr) {
    return true;
  }
  return std::ranges::count_if(state.tickets, [&](const Ticket& other) {
           return senior(other, post->ticket);
         }) < kNextInLine;
}

}  // namespace

World::World(const Scenario& scenario, std::uint64_t seed, Plant plant, bool tracing)
    : scenario_(scenario), context_(scenario_, plant, seed, tracing), network_(context_) {
  context_.network = &network_;
  if (scenario_.members != 0) {
    etcd_ = std::make_unique<EtcdCluster>(context_);
    context_.etcd = etcd_.get();
  }
  servers_.emplace_back();
  for (std::size_t i = 0; i < scenario_.servers && !etcd_; ++i) {
    servers_.front().push_back(std::make_unique<FakeServer>(
        i, context_, context_.epochs.front(),
        SealedRecord{.name = "lock", .durable = absent_record(Epoch{1}), .tickets = {}}));
  }
  for (std::size_t i = 0; i < scenario_.clients; ++i) {
    if (happens(context_.random, scenario_.package_share)) {
      actors_.push_back(std::make_unique<PackageHost>(i, context_));
    } else if (happens(context_.random, scenario_.once_share)) {
      actors_.push_back(std::make_unique<OnceOwner>(i, context_));
    } else {
      actors_.push_back(std::make_unique<Runner>(i, context_));
    }
    context_.actors.push_back(actors_.back().get());
  }
}

RunReport World::run() {
  for (Actor* actor : context_.actors) {
    actor->on_timer();
  }
  for (std::uint32_t kind = 0; kind < static_cast<std::uint32_t>(FaultKind::count); ++kind) {
    plan(static_cast<FaultKind>(kind));
  }
  context_.schedule.add(scenario_.faulty, EventKind::heal, 0);
  const Nanoseconds deadline = scenario_.faulty + progress_bound();
  RunReport report;
  while (!context_.findings.first() && !(context_.healed && all_satisfied())) {
    INVARIANT(!context_.schedule.empty());
    const SimEvent event = context_.schedule.take();
    if (context_.ends_at && event.at > *context_.ends_at) {
      break;
    }
    if (event.at > deadline) {
      context_.findings.add(event.at, "progress", stuck_text());
      break;
    }
    handle(event);
    check_standstill();
  }
  context_.counts.add(Seen::events, context_.schedule.done());
  context_.counts.add(Seen::chosen, context_.registers.chosen());
  context_.counts.add(Seen::evictions, context_.evictions.evictions());
  context_.counts.add(Seen::overlaps, context_.holds.overlaps());
  context_.counts.add(Seen::inherited, context_.queue.inherited());
  context_.counts.add(Seen::told_chosen, context_.linearizable.answers());
  if (!context_.ends_at) {
    context_.counts.add(Seen::check_gave_up, context_.linearizable.gave_up());
  }
  report.finding = context_.findings.first();
  report.counts = context_.counts;
  report.hash = context_.log.hash();
  report.last_draw = context_.random.next();
  report.simulated = context_.now();
  report.healed_in = context_.healed ? context_.now() - scenario_.faulty : Nanoseconds(0);
  report.bound = progress_bound();
  report.largest_record = context_.registers.largest_record();
  report.trace.assign(context_.log.lines().begin(), context_.log.lines().end());
  return report;
}

// Somebody who is woken again and again at one moment has nothing to do there.
void World::check_standstill() {
  constexpr std::uint32_t kMost = 20'000;
  at_this_moment_ = context_.now() == moment_ ? at_this_moment_ + 1 : 0;
  moment_ = context_.now();
  if (at_this_moment_ > kMost) {
    context_.findings.add(moment_, "progress",
                          "time stands still: somebody wakes without end; " + everybody_text());
  }
}

void World::handle(const SimEvent& event) {
  context_.log.mix(static_cast<std::uint64_t>(event.at.count()));
  switch (event.kind) {
    case EventKind::deliver:
      deliver(event.what);
      break;
    case EventKind::actor_timer:
      context_.actors[event.what]->on_timer();
      break;
    case EventKind::fault:
      if (!context_.healed) {
        strike(static_cast<FaultKind>(event.what));
        plan(static_cast<FaultKind>(event.what));
      }
      break;
    case EventKind::repair:
      if (auto repair = std::exchange(repairs_[event.what], nullptr)) {
        repair();
      }
      break;
    case EventKind::heal:
      heal();
      break;
    case EventKind::etcd:
      etcd_->on_event(event.what);
      break;
  }
}

void World::deliver(std::uint32_t slot) {
  const Packet& packet = network_.packet(slot);
  context_.log.mix(fingerprint(packet));
  if (packet.is_reply) {
    if (context_.log.tracing()) {
      context_.log.line(context_.now(), "c" + std::to_string(packet.actor) + "." +
                                            std::to_string(packet.process) + " <- s" +
                                            std::to_string(packet.server) + ' ' +
                                            reply_text(packet.reply));
    }
    context_.actors[packet.actor]->on_packet(packet);
  } else {
    serve(packet);
  }
  network_.arrived(slot);
}

void World::serve(const Packet& packet) {
  FakeServer* asked = servers_[packet.epoch.value - 1][packet.server].get();
  if (asked == nullptr) {
    network_.send_reply(packet, Fault{dexlock::FaultKind::not_member, "not begun"}, Nanoseconds(0));
    return;
  }
  FakeServer& server = *asked;
  const auto say = [&](const std::string& what) {
    if (context_.log.tracing()) {
      context_.log.line(context_.now(), "s" + std::to_string(packet.server) + " <- c" +
                                            std::to_string(packet.actor) + "." +
                                            std::to_string(packet.process) + ' ' +
                                            request_text(packet.request) + ": " + what);
    }
  };
  if (!server.up()) {
    say("down");
    if (happens(context_.random, scenario_.told_unreachable)) {
      network_.send_reply(packet, Fault{dexlock::FaultKind::unreachable, "down"}, Nanoseconds(0));
    }
    return;
  }
  auto reply = server.serve(packet.request);
  if (!reply) {
    say("crashes in the middle of it");
    context_.counts.add(Seen::machine_crashes);
    server.set_up(false);
    repair_later(scenario_.down_max, [&server] { server.set_up(true); });
    return;
  }
  if (auto* answer = std::get_if<Answer>(&*reply)) {
    plant_tickets(answer->state.tickets);
  }
  if (context_.log.tracing()) {
    say(reply_text(*reply));
  }
  constexpr Nanoseconds kSlowestSync = std::chrono::milliseconds(2);
  const bool writes = std::holds_alternative<Prepare>(packet.request) ||
                      std::holds_alternative<Accept>(packet.request) ||
                      std::holds_alternative<Fast>(packet.request);
  const Nanoseconds took =
      writes ? between(context_.random, Nanoseconds(1000), kSlowestSync) : Nanoseconds(1000);
  if (scenario_.pushes) {
    push(server, packet, *reply, took);
  }
  network_.send_reply(packet, std::move(*reply), took);
}

// Planted: each server shows the tickets that any of them lists, or those that all list.
void World::plant_tickets(std::vector<Ticket>& shown) const {
  const bool of_any = context_.planted(Plant::ticket_of_one_server);
  if (!of_any && !context_.planted(Plant::ticket_of_all_servers)) {
    return;
  }
  for (const auto& server : servers_.front()) {
    const auto record = server->read();
    if (!record) {
      continue;
    }
    const std::vector<Ticket>& listed = record->tickets;
    if (of_any) {
      shown.insert(shown.end(), listed.begin(), listed.end());
    } else {
      std::erase_if(shown, [&](const Ticket& ticket) { return !shows(listed, ticket); });
    }
  }
  shown = merge_tickets(std::move(shown));
}

// Who waits has looked or posted a ticket here; all of them hear of each value that is taken.
void World::push(const FakeServer& server, const Packet& packet, const Reply& reply,
                 Nanoseconds took) {
  if (std::holds_alternative<Read>(packet.request) ||
      std::holds_alternative<Post>(packet.request)) {
    Packet watch = packet;
    watch.attempt = kNews;
    auto& known = watches_[&server][packet.actor];
    if (known.process != packet.process || !std::holds_alternative<Post>(known.request)) {
      known = std::move(watch);
    }
  }
  const auto* answer = std::get_if<Answer>(&reply);
  if (answer == nullptr || answer->verdict != Verdict::accepted) {
    return;
  }
  for (const auto& [actor, watch] : watches_[&server]) {
    if (actor != packet.actor && (!scenario_.brief || concerns(answer->state, watch))) {
      context_.counts.add(Seen::pushes);
      network_.send_reply(watch, Answer{Verdict::state, answer->state}, took);
    }
  }
}

std::string World::everybody_text() const {
  std::string text;
  for (const Actor* actor : context_.actors) {
    text += (text.empty() ? "" : "; ") + actor->describe();
  }
  return text;
}

bool World::all_satisfied() const {
  return std::ranges::all_of(context_.actors, [](const Actor* a) { return a->satisfied(); });
}

// How long it may take from the end of the faults until everybody was served: a dead holder is
// waited out, a wrong belief runs out, then one after the other has it for a quarter of a lease.
Nanoseconds World::progress_bound() const {
  const Nanoseconds whole =
      Nanoseconds(scenario_.lease + scenario_.stop) * scenario_.lease_times_max;
  const Nanoseconds turn = Nanoseconds(scenario_.lease) * scenario_.lease_times_max +
                           scenario_.poll_max * 2 + scenario_.attempt_limit * 2 +
                           std::chrono::seconds(2);
  const bool odd = scenario_.clocks == ClockFaults::unbounded;
  // Calls that were lost just before, and a record that was removed under its holder.
  const Nanoseconds etcd =
      scenario_.call_limit * 10 +
      (scenario_.remove_every.count() > 0 ? record_gone_for(scenario_) : Nanoseconds(0));
  return (whole * 5 + turn * static_cast<std::int64_t>(scenario_.clients)) * (odd ? 4 : 1) + etcd;
}

std::string World::stuck_text() const {
  std::string text =
      "healed for " + std::to_string(progress_bound().count() / 1'000'000) + " ms, and not served:";
  for (const Actor* actor : context_.actors) {
    if (!actor->satisfied()) {
      text += ' ' + actor->describe() + ';';
    }
  }
  return text;
}

Actor& World::any_actor() {
  return *context_.actors[context_.random.below(context_.actors.size())];
}

}  // namespace dexlock::sim
