#include "sim/world/network.hpp"

#include <algorithm>
#include <utility>

#include "sim/base/draw.hpp"

namespace dexlock::sim {

Network::Network(SimContext& context)
    : context_(context), links_(context.scenario.clients * context.scenario.places()) {
  for (Link& link : links_) {
    link.delay = between(context.random, context.scenario.delay_min, context.scenario.delay_max);
  }
}

Nanoseconds Network::delay(const Link& link) {
  const Nanoseconds usual = link.delay + between(context_.random, Nanoseconds(0), link.delay);
  if (!context_.healed && happens(context_.random, context_.scenario.slow_message)) {
    return usual + between(context_.random, Nanoseconds(0), context_.scenario.slow_max);
  }
  return usual;
}

void Network::send_request(Packet packet) {
  context_.counts.add(Seen::requests);
  const Link& the_link = link(packet.actor, packet.server);
  if (the_link.cuts_there > 0) {
    return;
  }
  post(std::move(packet), Nanoseconds(0), context_.scenario.lose_request);
}

void Network::send_reply(const Packet& request, Reply reply, Nanoseconds took) {
  context_.counts.add(Seen::replies);
  const Link& the_link = link(request.actor, request.server);
  if (the_link.cuts_back > 0) {
    return;
  }
  Packet packet{.actor = request.actor,
                .process = request.process,
                .epoch = request.epoch,
                .server = request.server,
                .listed_as = request.listed_as,
                .attempt = request.attempt,
                .sent = request.sent,
                .is_reply = true,
                .request = Read{},
                .reply = std::move(reply)};
  post(std::move(packet), took, context_.scenario.lose_reply);
}

// On a connection nothing overtakes.
Nanoseconds Network::arrival(Link& link, bool back, Nanoseconds after) {
  const Nanoseconds at = context_.now() + after + delay(link);
  if (!context_.scenario.brief) {
    return at;
  }
  Nanoseconds& latest = back ? link.latest_back : link.latest_there;
  latest = std::max(latest, at);
  return latest;
}

void Network::post(Packet packet, Nanoseconds after, std::uint32_t lost) {
  Link& the_link = link(packet.actor, packet.server);
  std::uint32_t copies = 1;
  if (!context_.healed) {
    copies += happens(context_.random, context_.scenario.repeat) ? 1U : 0U;
    if (happens(context_.random, lost)) {
      const bool noticed = happens(context_.random, context_.scenario.told_unreachable);
      if (!noticed) {
        return;
      }
      packet.is_reply = true;
      packet.reply = Fault{FaultKind::unreachable, "lost"};
    }
  }
  std::uint32_t slot = 0;
  if (free_.empty()) {
    slot = static_cast<std::uint32_t>(packets_.size());
    packets_.emplace_back();
  } else {
    slot = free_.back();
    free_.pop_back();
  }
  packet.copies = copies;
  const bool back = packet.is_reply;
  packets_[slot] = std::move(packet);
  for (std::uint32_t copy = 0; copy < copies; ++copy) {
    context_.schedule.add(arrival(the_link, back, after), EventKind::deliver, slot);
  }
}

Passage Network::passage(const Link& link, bool cut, std::uint32_t lost) {
  const Nanoseconds takes = delay(link);
  if (cut) {
    return {Fate::lost, takes};
  }
  if (context_.healed || !happens(context_.random, lost)) {
    return {Fate::arrives, takes};
  }
  const bool noticed = happens(context_.random, context_.scenario.told_unreachable);
  return {noticed ? Fate::noticed : Fate::lost, takes};
}

Passage Network::there(std::size_t actor, std::size_t server) {
  const Link& way = link(actor, server);
  return passage(way, way.cuts_there > 0, context_.scenario.lose_request);
}

Passage Network::back(std::size_t actor, std::size_t server) {
  const Link& way = link(actor, server);
  return passage(way, way.cuts_back > 0, context_.scenario.lose_reply);
}

void Network::arrived(std::uint32_t slot) {
  if (--packets_[slot].copies == 0) {
    free_.push_back(slot);
  }
}

void Network::cut(std::size_t actor, std::size_t server, bool towards_server, bool is_cut) {
  Link& the_link = link(actor, server);
  std::uint32_t& cuts = towards_server ? the_link.cuts_there : the_link.cuts_back;
  if (is_cut) {
    ++cuts;
  } else if (cuts > 0) {
    --cuts;
  }
}

void Network::heal() {
  for (Link& each : links_) {
    each.cuts_there = 0;
    each.cuts_back = 0;
  }
}

}  // namespace dexlock::sim
