// The base of a link that wraps another one and forwards every call to it.
//
// Threads: none.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "client/engine/link.hpp"

namespace dexlock::sim {

using LinkFactory = std::function<std::unique_ptr<Link>(Link::Handlers)>;

class ForwardingLink : public Link {
 public:
  ForwardingLink(const LinkFactory& make_inner, Handlers handlers)
      : handlers_(std::move(handlers)),
        inner_(make_inner(
            {.on_greeting = [this](const LinkGreeting& greeting) { on_greeting(greeting); },
             .on_down = [this](Error why) { on_down(std::move(why)); },
             .on_silent = handlers_.on_silent,
             .call_delay = handlers_.call_delay,
             .longest_wait = handlers_.longest_wait})) {}

  void open() override { inner_->open(); }
  void close() override { inner_->close(); }
  void keep() override { inner_->keep(); }
  std::string instead_of_greeting() const override { return inner_->instead_of_greeting(); }
  std::string why_blocked() const override { return inner_->why_blocked(); }
  std::string announce_span(std::chrono::milliseconds span) override {
    return inner_->announce_span(span);
  }
  void request(const Where& where, const std::string& name, const Request& request,
               ReplyHandler handler) override {
    inner_->request(where, name, request, std::move(handler));
  }
  void change_group(const GroupStep& step, GroupHandler handler) override {
    inner_->change_group(step, std::move(handler));
  }
  void ask(const Question& question, ToldHandler handler) override {
    inner_->ask(question, std::move(handler));
  }
  std::unique_ptr<ExternalAdmin> admin(const AdminWait& wait) override {
    return inner_->admin(wait);
  }
  void prepare_for_lease(const std::string& name) override { inner_->prepare_for_lease(name); }
  std::uint64_t progress() const override { return inner_->progress(); }
  void watch(const Where& where, const std::string& name, const ClientId& client,
             AnswerHandler handler) override {
    inner_->watch(where, name, client, std::move(handler));
  }
  void unwatch(const std::string& name, const ClientId& client) override {
    inner_->unwatch(name, client);
  }

 protected:
  virtual void on_greeting(const LinkGreeting& greeting) { handlers_.on_greeting(greeting); }
  virtual void on_down(Error why) { handlers_.on_down(std::move(why)); }

 private:
  Handlers handlers_;
  std::unique_ptr<Link> inner_;
};

}  // namespace dexlock::sim
