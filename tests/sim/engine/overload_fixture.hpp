// A fixture whose servers handle a limited number of requests per second, in order of arrival.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "engine_fixture.hpp"
#include "sim/runtime/forwarding_link.hpp"
#include "sim/runtime/simulated_link.hpp"

namespace dexlock::sim {

struct LinkTraffic {
  Nanoseconds per_request = 1ms;
  std::size_t connections = 0;
  std::size_t longest_queue = 0;
  std::size_t watches = 0;
  std::vector<Request> requests;  // These went to the first server.
};

class SerialLink final : public ForwardingLink {
 public:
  SerialLink(Runtime& runtime, const LinkFactory& make_inner, Handlers handlers,
             LinkTraffic& traffic, bool is_first)
      : ForwardingLink(make_inner, std::move(handlers)),
        runtime_(runtime),
        traffic_(traffic),
        is_first_(is_first),
        timer_(runtime, [this] { serve_next(); }) {}

  void open() override {
    ++traffic_.connections;
    ForwardingLink::open();
  }
  void close() override {
    queue_.clear();
    timer_.cancel();
    ForwardingLink::close();
  }
  void request(const Where& where, const std::string& name, const Request& request,
               ReplyHandler handler) override {
    if (is_first_) {
      traffic_.requests.push_back(request);
    }
    put([=, this] { ForwardingLink::request(where, name, request, handler); });
  }
  void ask(const Question& question, ToldHandler handler) override {
    put([=, this] { ForwardingLink::ask(question, handler); });
  }
  void watch(const Where& where, const std::string& name, const ClientId& client,
             AnswerHandler handler) override {
    ++traffic_.watches;
    put([=, this] { ForwardingLink::watch(where, name, client, handler); });
  }
  void unwatch(const std::string& name, const ClientId& client) override {
    put([=, this] { ForwardingLink::unwatch(name, client); });
  }

 private:
  void put(std::function<void()> call) {
    queue_.push_back(std::move(call));
    traffic_.longest_queue = std::max(traffic_.longest_queue, queue_.size());
    if (queue_.size() == 1) {
      timer_.set(runtime_.steady_now() + traffic_.per_request);
    }
  }
  void serve_next() {
    queue_.front()();
    queue_.pop_front();
    if (!queue_.empty()) {
      timer_.set(runtime_.steady_now() + traffic_.per_request);
    }
  }

  Runtime& runtime_;
  LinkTraffic& traffic_;
  bool is_first_;
  std::deque<std::function<void()>> queue_;
  Timer timer_;
};

class OverloadTest : public EngineTest {
 protected:
  // Starts a client. It and all later clients reach the servers through a SerialLink.
  Process& slow_client() {
    Process& process = new_client();
    sim.link_makers[process.host().context().config.servers[0].backend] =
        [this](Process& owner, const Config& config, std::size_t server, Link::Handlers handlers,
               const ServerLinkUse&) {
          return std::make_unique<SerialLink>(
              owner,
              [&](Link::Handlers own) {
                return make_simulated_link(owner, config.servers[server], std::move(own));
              },
              std::move(handlers), traffic, server == 0);
        };
    return process;
  }

  LinkTraffic traffic;
};

}  // namespace dexlock::sim
