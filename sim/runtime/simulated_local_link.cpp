#include "sim/runtime/simulated_local_link.hpp"

#include <deque>
#include <utility>

#include "client/backends/local/local_session.hpp"
#include "os/alive.hpp"
#include "sim/base/message_text.hpp"
#include "sim/runtime/process.hpp"
#include "sim/runtime/server.hpp"

namespace dexlock::sim {
namespace {

class SimulatedLocalLink final : public Link {
 public:
  SimulatedLocalLink(Process& process, const std::string& address, Handlers handlers)
      : process_(process),
        sim_(process.sim()),
        server_(*sim_.network.addresses.at(address).front()),
        address_(address),
        handlers_(std::move(handlers)),
        thread_(sim_.schedule, [this] { run_next(); }) {}

  void open() override {
    close();
    session_.emplace(
        LocalPlace{.directory = "/store",
                   .shown = address_,
                   .is_missing = [this] { return server_.identity().incarnation.empty(); },
                   .open =
                       [this] {
                         server_.create_store();
                         return storage_ = server_.disk().open(/*forms_batches=*/false);
                       },
                   .facts = [this] { return server_.disk().facts(); }});
    greet(/*creates=*/false, [](const Result<Group>&) {});
  }

  void close() override {
    alive_.forget();
    thread_.cancel();
    calls_.clear();
    session_.reset();
    storage_.reset();
  }

  void request(const Where& where, const std::string& name, const Request& request,
               ReplyHandler handler) override {
    add([this, asked = KeyRequest{where, name, request}, handler = std::move(handler)]() -> Action {
      const Reply reply = session_->request(asked.where, asked.key, asked.request);
      observe(asked, reply);
      return [handler, reply] { handler(Reply(reply)); };
    });
  }

  void change_group(const GroupStep& step, GroupHandler handler) override {
    if (step.kind == GroupStep::Kind::create || step.kind == GroupStep::Kind::look) {
      greet(step.kind == GroupStep::Kind::create, std::move(handler));
      return;
    }
    add([this, step, handler = std::move(handler)]() -> Action {
      return std::bind_front(handler, session_->change_group(step));
    });
  }

  void ask(const Question& question, ToldHandler handler) override {
    add([this, question, handler = std::move(handler)]() -> Action {
      return [handler, told = session_->ask(question)] { handler(told); };
    });
  }

 private:
  // A call runs on the store's thread, and returns a task for the event loop.
  using Call = std::function<Action()>;

  void greet(bool creates, GroupHandler handler) {
    add([this, creates, handler = std::move(handler)]() -> Action {
      return [this, handler, greeting = session_->greet(creates).value()] {
        handler(Group());
        handlers_.on_greeting(greeting);
      };
    });
  }

  void observe(const KeyRequest& asked, const Reply& reply) {
    sim_.counts.add(Seen::local_requests);
    sim_.trace([&] {
      return server_.name() + " <- " + process_.name() + ' ' + asked.key + ' ' +
             request_text(asked.request) + ": " + reply_text(reply);
    });
    // The only member of a group does not store a promise, so the checkers must not hold it to one.
    const auto* answer = std::get_if<Answer>(&reply);
    if (answer != nullptr && answer->verdict != Verdict::promise &&
        answer->verdict != Verdict::low) {
      server_.observer().on_reply(asked, *answer);
    }
  }

  void add(Call call) {
    if (session_) {
      calls_.push_back(std::move(call));
      if (!thread_.is_set()) {
        schedule({});
      }
    }
  }

  void schedule(Nanoseconds busy) {
    const Nanoseconds longest =
        sim_.fault(sim_.scenario.slow_message) ? sim_.scenario.slow_max : sim_.scenario.delay_max;
    thread_.set(sim_.now() + busy + between(sim_.random, Nanoseconds(1), longest));
  }

  void run_next() {
    if (calls_.empty() || !process_.alive()) {
      return;
    }
    if (server_.is_hung()) {
      schedule(std::chrono::milliseconds(100));
      return;
    }
    Action then;
    const bool is_usable = server_.is_up() && !(storage_ && storage_->has_failed());
    const auto took =
        is_usable ? server_.run_turn([&] { then = calls_.front()(); }, [] {}) : std::nullopt;
    if (took) {
      calls_.pop_front();
      schedule(*took);
    } else {
      close();
      then = [this] { handlers_.on_down({Errc::io, address_ + ": the disk has failed"}); };
    }
    sim_.after(took.value_or(Nanoseconds(0)),
               alive_.only([this, then] { process_.deliver(alive_.only(then)); }));
  }

  Process& process_;
  Simulation& sim_;
  Server& server_;
  std::string address_;
  Handlers handlers_;
  std::shared_ptr<Storage> storage_;
  std::optional<LocalSession> session_;
  std::deque<Call> calls_;
  Wakeup thread_;
  Alive alive_;
};

}  // namespace

std::unique_ptr<Link> make_simulated_local_link(Process& process, const ServerEntry& entry,
                                                Link::Handlers handlers) {
  return std::make_unique<SimulatedLocalLink>(process, entry.shown, std::move(handlers));
}

}  // namespace dexlock::sim
