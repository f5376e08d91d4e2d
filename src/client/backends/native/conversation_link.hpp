// What links that talk in lines have in common, whatever carries the lines.
//
// Threads: as Link.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "client/backends/native/conversation.hpp"
#include "client/engine/link.hpp"
#include "net/side_thread.hpp"
#include "os/alive.hpp"

namespace dexlock {

class ConversationLink : public Link {
 public:
  ConversationLink(boost::asio::io_context& loop, Handlers handlers)
      : loop_(loop), handlers_(std::move(handlers)) {}
  ~ConversationLink() override { forget(); }

  void request(const Where& where, const std::string& name, const Request& request,
               ReplyHandler handler) override {
    if (conversation_) {
      conversation_->request(where, name, request, std::move(handler));
    }
  }

  void change_group(const GroupStep& step, GroupHandler handler) override {
    const bool creates = step.kind == GroupStep::Kind::create;
    if (creates || step.kind == GroupStep::Kind::look) {
      later([this, creates, handler = std::move(handler)] {
        handler(Group());
        greet_again(creates);
      });
    } else if (conversation_) {
      conversation_->change_group(step, std::move(handler));
    }
  }

  void ask(const Question& question, ToldHandler handler) override {
    if (conversation_) {
      conversation_->ask(question, std::move(handler));
    }
  }

  [[nodiscard]] std::uint64_t progress() const override {
    return conversation_ ? conversation_->progress() : 0;
  }

  void watch(const Where& where, const std::string& name, const ClientId& client,
             AnswerHandler handler) final {
    if (conversation_) {
      conversation_->watch(where, name, client, std::move(handler));
    }
  }

  void unwatch(const std::string& name, const ClientId& client) final {
    if (conversation_) {
      conversation_->unwatch(name, client);
    }
  }

 protected:
  // As before. `creates`: makes a store if there is none.
  virtual void greet_again(bool /*creates*/) {}

  // Tells it later, from the loop: never from inside a call of this link.
  void report_down(Error why) {
    later([this, why = std::move(why)] { handlers_.on_down(why); });
  }

  // From the loop, unless it is closed before.
  void later(std::function<void()> what) {
    boost::asio::post(loop_, [alive = alive_.watch(), what = std::move(what)] {
      if (*alive) {
        what();
      }
    });
  }

  // `task` reads files, and may hang. What it returns is done on the loop, unless this is closed
  // before.
  void beside(const SideThread::Task& task) {
    on_file_thread(loop_, [alive = alive_.watch(), task]() -> SideThread::Answer {
      return [alive, answer = task()] {
        if (*alive) {
          answer();
        }
      };
    });
  }

  // No handler is called any more.
  void forget() {
    alive_.forget();
    conversation_.reset();
  }

  boost::asio::io_context& loop_;
  Handlers handlers_;
  std::unique_ptr<Conversation> conversation_;

 private:
  Alive alive_;
};

}  // namespace dexlock
