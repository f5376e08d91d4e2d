#include "client/backends/ssh/rules/multiplexer.hpp"

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "base/fields.hpp"

namespace dexlock {
namespace {

// A request counts once, and once more for each kilobyte. A client's own windows are smaller.
constexpr std::size_t kSharedWindow = 64;
constexpr std::size_t kSharedWindowForHeartbeats = 512;
constexpr std::size_t kClientBacklogMax = 4096;
constexpr std::uint32_t kSharedNumberMax = 999'999'999;

// Returns what follows the number of a line, including the space.
std::string_view behind_number(std::string_view line) {
  return line.substr(std::min(line.find(' '), line.size()));
}

bool starts_with_any(std::string_view text, std::initializer_list<std::string_view> starts) {
  return std::ranges::any_of(starts, [text](auto start) { return text.starts_with(start); });
}

}  // namespace

std::shared_ptr<Multiplexer::Client> Multiplexer::join(Write to_client) {
  return *clients_.insert(std::make_shared<Client>(Client{std::move(to_client)})).first;
}

void Multiplexer::leave(const std::shared_ptr<Client>& client) {
  client->write = nullptr;
  clients_.erase(client);
  while (!client->watches.empty()) {
    send(client, "0 unwatch " + client->watches.begin()->first);
  }
}

bool Multiplexer::on_request(const std::shared_ptr<Client>& client, std::string_view line) {
  if (client->requests.size() >= kClientBacklogMax) {
    return false;
  }
  if (client->requests.empty()) {
    turns_.push_back(client);
  }
  client->requests.emplace_back(line);
  fill_window();
  return true;
}

void Multiplexer::fill_window() {
  for (std::size_t skipped = 0; skipped < turns_.size();) {
    auto client = std::move(turns_.front());
    turns_.pop_front();
    const bool is_heartbeat = starts_with_any(behind_number(client->requests.front()),
                                              {" H ", " brief beat ", " beats "});
    if (load_ < (is_heartbeat ? kSharedWindowForHeartbeats : kSharedWindow)) {
      send(client, client->requests.front());
      client->requests.pop_front();
      skipped = 0;
    } else {
      ++skipped;
    }
    if (!client->requests.empty()) {
      turns_.push_back(std::move(client));
    }
  }
}

void Multiplexer::send(const std::shared_ptr<Client>& client, std::string_view line) {
  constexpr std::string_view kUnwatch = " unwatch ";
  std::string request(behind_number(line));
  Route route{.client = client,
              .number = std::string(line.substr(0, line.size() - request.size())),
              .load = 1 + line.size() / 1024,
              .is_watch = request.starts_with(" brief watch ")};
  do {
    last_number_ = last_number_ % kSharedNumberMax + 1;
  } while (routes_.contains(last_number_));
  if (route.is_watch) {
    if (!client->write) {
      return;
    }
    client->watches[route.number] = last_number_;
  } else if (request.starts_with(kUnwatch)) {
    // The client's own number could mean another client's watch, so an unknown one is not sent.
    const auto watch = client->watches.extract(request.substr(kUnwatch.size()));
    route.ended_watch = watch ? watch.mapped() : 0;
    request = watch ? std::string(kUnwatch) + std::to_string(watch.mapped()) : " ping";
  } else if (request.starts_with(" P ") && !lessons_.insert(request).second) {
    request = " N";  // The shell has this part of its program already.
  }
  load_ += route.load;
  routes_.emplace(last_number_, std::move(route));
  to_server_(std::to_string(last_number_) + request);
}

bool Multiplexer::on_reply(std::string_view line) {
  if (is_shell_ && line.starts_with("0 ")) {  // This is a notification.
    for (const auto& client : clients_) {
      client->write(std::string(line));
    }
    return true;
  }
  const auto number = take_number(line, kSharedNumberMax);
  const auto found = routes_.find(static_cast<std::uint32_t>(number.value_or(0)));
  if (found == routes_.end()) {
    return false;
  }
  Route& route = found->second;
  if (route.client->write) {
    route.client->write(route.number + std::string(line));
  }
  load_ -= std::exchange(route.load, 0);
  if (!route.is_watch && !starts_with_any(line, {" k ", " v ", " keys more ", " sealed part "})) {
    if (const auto watch = routes_.extract(route.ended_watch)) {
      load_ -= watch.mapped().load;
    }
    routes_.erase(found);
  }
  fill_window();
  return true;
}

}  // namespace dexlock
