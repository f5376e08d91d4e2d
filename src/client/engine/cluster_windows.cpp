// How a cluster limits what is in flight to each server, and lets renewals go ahead of the rest.
//
// Requests of one kind of traffic leave in the order in which they were made. A renewal may pass
// ordinary requests, but a change never passes a ticket of the same client.
#include <algorithm>
#include <utility>

#include "client/engine/cluster.hpp"
#include "protocol/record/quorum.hpp"

namespace dexlock {
namespace {

// A request with the heartbeats of many locks is a line of up to 16 KB.
constexpr std::size_t kManyBeatsCost = 16;

}  // namespace

void Cluster::size_windows(std::size_t index) {
  servers_[index].lane(Traffic::renewal).window = capabilities(index).renewal_window;
  servers_[index].lane(Traffic::ordinary).window = capabilities(index).ordinary_window;
}

bool Cluster::has_room() const {
  const auto with_room = std::ranges::count_if(
      servers_, [](const Server& server) { return server.lane(Traffic::ordinary).has_room(); });
  return static_cast<std::size_t>(with_room) >= majority(servers_.size());
}

bool Cluster::keeps_up_with_renewals() const {
  const auto keeping_up = std::ranges::count_if(
      servers_, [](const Server& server) { return server.lane(Traffic::renewal).backlog.empty(); });
  return static_cast<std::size_t>(keeping_up) >= majority(servers_.size());
}

// A holder whose heartbeat was refused has to write its record again before it can renew.
Cluster::Traffic Cluster::traffic_of(const Asker& asker, const Send& send) const {
  if (std::holds_alternative<Heartbeat>(send.request)) {
    return Traffic::renewal;
  }
  const bool changes =
      std::holds_alternative<Prepare>(send.request) || std::holds_alternative<Accept>(send.request);
  if (!asker.renewal_refused || !changes) {
    return Traffic::ordinary;
  }
  const auto& backlog = servers_.at(send.server).lane(Traffic::ordinary).backlog;
  const bool passes_post =
      !backlog.empty() && backlog.front().id / kServersMax <= asker.latest_post;
  return passes_post ? Traffic::ordinary : Traffic::renewal;
}

void Cluster::request(std::shared_ptr<const Asker> asker, const Send& send) {
  if (std::holds_alternative<Heartbeat>(send.request)) {
    asker->renewal_refused = false;
  } else if (std::holds_alternative<Post>(send.request)) {
    asker->latest_post = next_id_;
  }
  expect_lease(asker->lease);
  const Traffic traffic = traffic_of(*asker, send);
  enqueue(send.server,
          {.asker = std::move(asker),
           .attempt = send.attempt,
           .reads = std::holds_alternative<Read>(send.request),
           .kind = send.request.index(),
           .traffic = traffic},
          &send.request);
}

void Cluster::request(std::shared_ptr<const Asker> asker, std::size_t index,
                      std::shared_ptr<const ManyBeats> beats) {
  enqueue(index,
          {.asker = std::move(asker),
           .beats = std::move(beats),
           .traffic = Traffic::renewal,
           .cost = kManyBeatsCost},
          nullptr);
}

void Cluster::enqueue(std::size_t index, Pending&& asked, const Request* request) {
  Server& server = servers_.at(index);
  Lane& lane = server.lane(asked.traffic);
  // Nobody retries the removal of a ticket, and a connected ticket does not expire.
  const auto* post = std::get_if<Post>(request);
  const bool may_refuse = !asked.watch && (post == nullptr || !post->remove);
  if (post != nullptr && post->remove && !server.connected && server.overdue_connection.link) {
    server.overdue_connection.link->request(place(index), asked.asker->name, *request,
                                            [](const Reply&) {});
  }
  if (may_refuse && lane.used + lane.backlog.size() >= options_.pending_max) {
    fail_later(index, asked,
               {FaultKind::busy, server.shown + ": too many requests are pending for this server"});
  } else if (lane.has_room()) {
    enter_window(index, std::move(asked), request);
  } else {
    asked.id = next_id_++ * kServersMax + index;
    asked.since = runtime_.steady_now();
    asked.request = request != nullptr ? std::make_unique<Request>(*request) : nullptr;
    lane.backlog.push_back(std::move(asked));
  }
}

void Cluster::enter_window(std::size_t index, Pending&& asked, const Request* request) {
  Server& server = servers_[index];
  if (asked.watch) {
    // A link reports no reply to a change of a watch, so the reply to the next request stands for
    // it. After many changes in a row, a ping is that request.
    send(index, *asked.watch);
    if (++server.watch_changes < server.lane(Traffic::ordinary).window / 2) {
      return;
    }
    asked = {.asker =
                 std::make_shared<const Asker>("", [](std::size_t, AttemptId, const Reply&) {})};
  }
  if (asked.traffic == Traffic::ordinary) {
    asked.cost += std::exchange(server.watch_changes, 0);
  }
  server.lane(asked.traffic).used += asked.cost;
  // The id tells the server too: then the handler for the link needs no memory of its own.
  asked.id = next_id_++ * kServersMax + index;
  asked.since = runtime_.steady_now();
  Pending& pending = server.pending.emplace_back(std::move(asked));
  if (takes_requests(index)) {
    send(index, pending, request);
  } else if (request != nullptr && !pending.request) {
    pending.request = std::make_unique<Request>(*request);
  }
  if (const auto due = deadline(server, pending); due < timer_.expiry()) {
    timer_.set(due);
  }
}

void Cluster::change_watch(std::size_t index, WatchChange change) {
  enqueue(index, {.watch = std::make_unique<WatchChange>(std::move(change))}, nullptr);
}

void Cluster::send(std::size_t index, const WatchChange& change) {
  const auto& [name, client] = change.key;
  if (!change.starts) {
    servers_[index].link->unwatch(name, client);
    return;
  }
  const auto watched = watched_.find(change.key);
  if (watched == watched_.end()) {
    return;
  }
  watched->second.asked[index] = takes_requests(index);
  if (!takes_requests(index)) {
    return;
  }
  servers_[index].link->watch(
      place(index), name, client,
      [this, index, weak = std::weak_ptr(watched->second.handler)](const Answer& answer) {
        const auto handler = weak.lock();
        if (handler && answer.state.promised.epoch == group()->epoch.value) {
          (*handler)(index, answer);
        }
      });
}

// A session has given up a request that has waited for its whole time limit, so sending it would
// only delay the retry. Tickets are the exception, because no session waits for their replies.
void Cluster::fill_windows(std::size_t index) {
  Server& server = servers_[index];
  for (Lane& lane : server.lanes) {
    while (!lane.backlog.empty() && lane.used < lane.window) {
      Pending next = std::move(lane.backlog.front());
      lane.backlog.pop_front();
      const Request* request = next.request.get();
      if (next.watch || (request != nullptr && std::holds_alternative<Post>(*request)) ||
          runtime_.steady_now() < deadline(server, next)) {
        enter_window(index, std::move(next), request);
      } else {
        fail_later(index, next,
                   {FaultKind::busy,
                    server.shown + ": too slow for the number of requests from this process"});
      }
    }
  }
  if (on_progress_) {
    on_progress_();
  }
}

void Cluster::fail_backlog(std::size_t index, bool only_expired, const std::string& why) {
  const auto now = runtime_.steady_now();
  for (Lane& lane : servers_[index].lanes) {
    std::erase_if(lane.backlog, [&](const Pending& waiting) {
      const bool fails =
          !waiting.watch && (!only_expired || deadline(servers_[index], waiting) <= now);
      if (fails) {
        fail_later(index, waiting, {FaultKind::unreachable, why});
      }
      return fails;
    });
  }
  fill_windows(index);
}

// A single server remembers a promise only for its connection. On a later connection, an accept
// could match the same ballot that a handover has promised since, and overwrite the newer record.
void Cluster::fail_unsent_accepts() {
  Server& server = servers_.front();
  const Fault fault{FaultKind::unreachable, server.shown + ": the connection was closed"};
  for (Lane& lane : server.lanes) {
    std::erase_if(lane.backlog, [&](const Pending& waiting) {
      const bool fails = std::get_if<Accept>(waiting.request.get()) != nullptr;
      if (fails) {
        fail_later(0, waiting, fault);
      }
      return fails;
    });
  }
}

// The requests get no reply. Changes of watches are kept.
void Cluster::drop_requests(std::size_t index) {
  Server& server = servers_[index];
  server.pending.clear();
  server.late.clear();
  close_overdue(server);
  for (Lane& lane : server.lanes) {
    lane.used = 0;
    std::erase_if(lane.backlog, [](const Pending& waiting) { return !waiting.watch; });
  }
  fill_windows(index);
}

}  // namespace dexlock
