#include "sim/runtime/simulated_link.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "client/backends/native/native_session.hpp"
#include "client/backends/ssh/ssh_handshake.hpp"
#include "os/alive.hpp"
#include "protocol/wire/greeting_line.hpp"
#include "sim/runtime/connection.hpp"
#include "sim/runtime/process.hpp"
#include "sim/runtime/simulated_local_link.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {
namespace {

class SimulatedLink final : public Link, private Connection::Client {
 public:
  SimulatedLink(Process& process, const ServerEntry& entry, Handlers handlers)
      : process_(process),
        address_(entry.shown),
        pushes_(entry.capabilities.notifies),
        uses_text_(process.sim().scenario.text),
        handlers_(std::move(handlers)) {}
  ~SimulatedLink() override { disconnect(); }

  void open() override { connect(false); }
  void close() override { disconnect(); }

  void request(const Where& where, const std::string& name, const Request& request,
               ReplyHandler handler) override {
    if (const auto* post = std::get_if<Post>(&request);
        post != nullptr && post->connected && process_.sim().planted(Plant::ticket_of_one_server)) {
      // The injected bug needs stale tickets, and only stored tickets survive a server's restart.
      Post stored = *post;
      stored.connected = false;
      this->request(where, name, stored, std::move(handler));
    } else if (session_ && uses_text_) {
      session_->request(where, name, request, std::move(handler));
    } else if (session_) {
      requests_.emplace_back(++last_id_, std::move(handler));
      connection_->send({last_id_, KeyRequest{where, name, request, /*brief=*/true}});
    }
  }

  void change_group(const GroupStep& step, GroupHandler handler) override {
    const bool creates = step.kind == GroupStep::Kind::create;
    if (creates || step.kind == GroupStep::Kind::look) {
      process_.post(alive_.only([this, creates, handler = std::move(handler)] {
        handler(Group());
        connect(creates);
      }));
    } else if (session_) {
      session_->change_group(step, std::move(handler));
    }
  }

  void ask(const Question& question, ToldHandler handler) override {
    if (session_) {
      session_->ask(question, std::move(handler));
    }
  }

  std::uint64_t progress() const override { return session_ ? session_->progress() : 0; }

  void watch(const Where& where, const std::string& name, const ClientId& client,
             AnswerHandler handler) override {
    if (session_ && pushes_ && uses_text_) {
      session_->watch(where, name, client, std::move(handler));
    } else if (session_ && pushes_) {
      unwatch(name, client);
      watches_.push_back({++last_id_, name, client, std::move(handler)});
      connection_->send({last_id_, Watch{where, name, client, /*brief=*/true}});
    }
  }

  void unwatch(const std::string& name, const ClientId& client) override {
    const auto at = std::ranges::find_if(
        watches_, [&](const Watched& one) { return one.name == name && one.client == client; });
    if (at != watches_.end()) {
      connection_->send({++last_id_, Unwatch{at->id}});
      watches_.erase(at);
    } else if (session_) {
      session_->unwatch(name, client);
    }
  }

 private:
  struct Watched {
    std::uint32_t id = 0;
    std::string name;
    ClientId client;
    AnswerHandler handler;
  };
  using Requested = std::pair<std::uint32_t, ReplyHandler>;

  void connect(bool creates) {
    disconnect();
    if (!process_.alive()) {
      return;
    }
    Server* server = process_.sim().network.resolve(process_.host(), address_);
    if (server == nullptr) {
      process_.post(alive_.only([this] { on_end("no route to host"); }));
      return;
    }
    connection_ =
        std::make_shared<Connection>(process_, *server, static_cast<Connection::Client&>(*this));
    connection_->open(creates);
  }

  void disconnect() {
    alive_.forget();
    if (connection_) {
      std::exchange(connection_, nullptr)->close();
    }
    session_.reset();
    requests_.clear();
    watches_.clear();
  }

  void on_line(std::string_view line) override {
    if (const auto session = session_) {  // A handler may close this link.
      if (!session->on_line(line)) {
        process_.sim().findings.add(process_.sim().now(), "wire",
                                    "the client rejects the line " + std::string(line));
      }
      return;
    }
    const auto greeting = parse_greeting_line(line);
    INVARIANT(greeting.has_value());
    session_ = make_native_session(
        [connection = connection_](const std::string& text) { connection->write(text); }, address_);
    handlers_.on_greeting(ssh_handshake(*greeting));
  }

  void on_reply(std::uint32_t id, const Reply& reply) override {
    const auto request = std::ranges::lower_bound(requests_, id, {}, &Requested::first);
    if (request != requests_.end() && request->first == id) {
      const ReplyHandler handler = std::move(request->second);
      requests_.erase(request);
      handler(Reply(reply));
      return;
    }
    const auto watched = std::ranges::find(watches_, id, &Watched::id);
    if (const auto* answer = std::get_if<Answer>(&reply);
        answer != nullptr && watched != watches_.end()) {
      const AnswerHandler handler = watched->handler;  // It may end the watch.
      handler(*answer);
    }
  }

  void on_end(const std::string& why) override {
    const Error error{Errc::io, address_ + ": " + why};
    disconnect();
    handlers_.on_down(error);
  }

  Process& process_;
  std::string address_;
  bool pushes_;
  bool uses_text_;
  Handlers handlers_;
  std::shared_ptr<Connection> connection_;
  std::shared_ptr<Conversation> session_;
  std::uint32_t last_id_ = kFirstValueId;
  std::vector<Requested> requests_;
  std::vector<Watched> watches_;
  Alive alive_;
};

}  // namespace

std::unique_ptr<Link> make_simulated_link(Process& process, const ServerEntry& entry,
                                          Link::Handlers handlers) {
  if (entry.capabilities.is_local) {
    return make_simulated_local_link(process, entry, std::move(handlers));
  }
  return std::make_unique<SimulatedLink>(process, entry, std::move(handlers));
}

}  // namespace dexlock::sim
