#include "sim/runtime/connection.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "net/line_process.hpp"
#include "net/line_socket.hpp"
#include "sim/runtime/process.hpp"
#include "sim/runtime/server.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {
namespace {

constexpr Nanoseconds kTimePerByte{10};  // A connection carries 100 MB per second.
constexpr std::chrono::seconds kConnectRetry{1};
constexpr std::uint32_t kLossesPerReset = 16;

// Estimates the length of the line, because writing it would take longer than serving the request.
std::size_t estimated_bytes(const ClientLine& line) {
  constexpr std::size_t kLineBytes = 150;
  constexpr std::size_t kHolderBytes = 100;
  const auto* asked = std::get_if<KeyRequest>(&line);
  const auto* accept = asked != nullptr ? std::get_if<Accept>(&asked->request) : nullptr;
  if (accept == nullptr) {
    return kLineBytes;
  }
  const Record& value = *accept->value;
  return kLineBytes + value.data.size() + kHolderBytes * (value.holders.size() + value.done.size());
}

}  // namespace

Connection::Connection(Process& process, Server& server, Client& client)
    : sim_(process.sim()),
      process_(process),
      server_(server),
      client_(&client),
      host_(process.host().index()),
      number_(sim_.next_number()),
      client_name_(process.name()) {}

void Connection::open(bool creates) {
  sim_.counts.add(Seen::connections);
  const Nanoseconds login = server_.kind() == ServerType::ssh
                                ? between(sim_.random, Nanoseconds(0), sim_.scenario.login_max)
                                : Nanoseconds(0);
  stream(Direction::to_server, 0, login,
         [self = shared_from_this(), creates] { self->connect(creates); });
}

void Connection::connect(bool creates) {
  if (client_ == nullptr) {
    return;
  }
  if (server_.is_up()) {
    server_.accept(shared_from_this(), creates);
  } else if (server_.refuses_connections()) {
    end("connection refused", {});
  } else {
    stream(Direction::to_server, 0, kConnectRetry,
           [self = shared_from_this(), creates] { self->connect(creates); });
  }
}

void Connection::close() {
  client_ = nullptr;
  server_.forget(number_);
}

bool Connection::has_room_for(std::size_t bytes) {
  const std::size_t limit = server_.kind() == ServerType::ssh ? kChildQueueMax : kSocketQueueMax;
  if (!has_overflowed_ && stream_of(Direction::to_server).bytes + bytes > limit) {
    has_overflowed_ = true;
    sim_.counts.add(Seen::queues_overflowed);
    process_.post([self = shared_from_this(), limit] {
      self->is_reset_ = true;
      if (self->client_ != nullptr) {
        self->client_->on_end("has stopped reading from the connection: more than " +
                              std::to_string(limit) + " bytes are queued");
      }
    });
  }
  return !has_overflowed_;
}

void Connection::write(const std::string& line) {
  if (!has_room_for(line.size() + 1)) {
    return;
  }
  sim_.counts.add(Seen::requests);
  sim_.counts.add(Seen::text_lines);
  stream(Direction::to_server, line.size() + 1, {}, [self = shared_from_this(), line] {
    if (const auto request = parse_request_line(line)) {
      self->serve(*request);
    } else {
      self->sim_.findings.add(self->sim_.now(), "wire", request.error().text + ": " + line);
    }
  });
}

void Connection::send(NumberedRequest request) {
  const std::size_t bytes = estimated_bytes(request.line);
  if (!has_room_for(bytes)) {
    return;
  }
  sim_.counts.add(Seen::requests);
  const std::uint32_t id = request.id;
  const bool is_about_watch = !std::holds_alternative<KeyRequest>(request.line);
  Action task = [self = shared_from_this(), request = std::move(request)] { self->serve(request); };
  if (is_about_watch) {
    stream(Direction::to_server, bytes, {}, std::move(task));
  } else {
    send_value(Direction::to_server, id, bytes, {}, std::move(task));
  }
}

void Connection::serve(const NumberedRequest& request) {
  if (!is_reset_) {
    server_.serve(*this, request);
  } else if (server_.is_up()) {
    end("connection reset by peer", {});
  }
}

void Connection::reply(std::uint32_t id, ServerReply reply, Nanoseconds took) {
  if (client_ == nullptr) {
    return;
  }
  if (id < kFirstValueId) {
    write_back(reply_line({id, std::move(reply)}) + '\n', took);
    return;
  }
  auto* answer = std::get_if<Answer>(&reply);
  auto* fault = std::get_if<Fault>(&reply);
  if (answer == nullptr && fault == nullptr) {
    return;
  }
  sim_.counts.add(Seen::replies);
  Reply value = answer != nullptr ? Reply(std::move(*answer)) : Reply(std::move(*fault));
  send_value(Direction::to_client, id, 0, took,
             [self = shared_from_this(), id, value = std::move(value)] {
               if (self->client_ != nullptr) {
                 self->client_->on_reply(id, value);
               }
             });
}

void Connection::write_back(std::string lines, Nanoseconds took) {
  sim_.counts.add(Seen::replies);
  const std::size_t bytes = lines.size();
  stream(Direction::to_client, bytes, took, [self = shared_from_this(), lines = std::move(lines)] {
    for (std::string_view rest = lines; !rest.empty() && self->client_ != nullptr;) {
      const std::size_t length = rest.find('\n');
      self->client_->on_line(rest.substr(0, length));
      rest.remove_prefix(length + 1);
    }
  });
}

void Connection::reset(const std::string& why, Nanoseconds delay) {
  if (!std::exchange(is_reset_, true)) {
    end(why, delay);
    server_.forget(number_);
  }
}

void Connection::end(const std::string& why, Nanoseconds delay) {
  if (client_ == nullptr) {
    return;
  }
  Action task = [self = shared_from_this(), why] {
    if (self->client_ != nullptr) {
      self->client_->on_end(why);
    }
  };
  if (delay.count() == 0) {
    stream(Direction::to_client, 0, {}, std::move(task));
    return;
  }
  sim_.after(delay, [self = shared_from_this(), task = std::move(task)] {
    self->arrive(Direction::to_client, task);
  });
}

void Connection::send_value(Direction direction, std::uint32_t id, std::size_t bytes,
                            Nanoseconds took, Action task) {
  const bool is_held_up = direction == Direction::to_server && server_.is_hung();
  if (sim_.scenario.ordered || is_held_up) {
    stream(direction, bytes, took, std::move(task));
    return;
  }
  const Fate fate = sim_.network.fate(host_, server_.index(), direction);
  if (fate == Fate::lost) {
    return;
  }
  if (fate == Fate::noticed) {
    direction = Direction::to_client;
    task = [self = shared_from_this(), id] {
      if (self->client_ != nullptr) {
        self->client_->on_reply(id, Fault{FaultKind::unreachable, "the message was lost"});
      }
    };
  }
  const auto launch = [&](Action copy) {
    sim_.after(took + sim_.network.delay(host_, server_.index()),
               [self = shared_from_this(), direction, copy = std::move(copy)]() mutable {
                 self->arrive(direction, std::move(copy));
               });
  };
  if (sim_.fault(sim_.scenario.repeat)) {
    if (direction == Direction::to_server && client_ != nullptr) {
      process_.host().duplicated_at = sim_.now();
    }
    launch(task);
  }
  launch(std::move(task));
}

void Connection::stream(Direction direction, std::size_t bytes, Nanoseconds took, Action task) {
  Stream& own = stream_of(direction);
  Nanoseconds arrives = sim_.now() + took + sim_.network.delay(host_, server_.index());
  if (!own.segments.empty()) {
    arrives = std::max(arrives, own.segments.back().arrives);
  }
  arrives += kTimePerByte * static_cast<std::int64_t>(bytes);
  own.segments.push_back({arrives, bytes, std::move(task)});
  own.bytes += bytes;
  if (own.segments.size() == 1) {
    sim_.schedule.add(arrives,
                      [self = shared_from_this(), direction] { self->advance(direction); });
  }
}

void Connection::advance(Direction direction) {
  const auto again = [&] {
    return [self = shared_from_this(), direction] { self->advance(direction); };
  };
  if (sim_.network.is_cut(host_, server_.index(), direction) ||
      (direction == Direction::to_server && server_.is_hung())) {
    sim_.network.when_unblocked(again());
    return;
  }
  Stream& own = stream_of(direction);
  Segment segment = std::move(own.segments.front());
  own.segments.pop_front();
  own.bytes -= segment.bytes;
  if (!own.segments.empty()) {
    sim_.schedule.add(std::max(own.segments.front().arrives, sim_.now()), again());
  }
  // A stream cannot lose one message, but it can break.
  if (direction == Direction::to_server && segment.bytes > 0 &&
      sim_.fault(sim_.scenario.lose_request / kLossesPerReset)) {
    sim_.counts.add(Seen::resets);
    reset("connection reset by peer");
    return;
  }
  arrive(direction, std::move(segment.task));
}

void Connection::arrive(Direction direction, Action task) {
  if (direction == Direction::to_server) {
    task();
  } else if (client_ != nullptr) {
    process_.deliver(std::move(task));
  }
}

}  // namespace dexlock::sim
