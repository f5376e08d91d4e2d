// The link to a store on this machine (`dir:`), in process. The store works on a thread of its own,
// because a disk may hang: the event loop, which stops work when a lease ends, must never wait for
// one.
//
// Threads: as Link; the store's thread touches nothing of the link but its mailbox.
#include "client/backends/local/local_link.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <functional>
#include <system_error>
#include <utility>

#include "client/backends/local/local_session.hpp"
#include "net/side_thread.hpp"
#include "os/alive.hpp"
#include "store/embedded_store.hpp"
#include "store/machine_facts.hpp"

namespace dexlock {
namespace {

using Answering = SideThread::Answer;
using Task = SideThread::Task;

LocalPlace place_on_disk(const LocalLinkOptions& options) {
  const EmbeddedStore::Options store{.path = options.path, .lock_wait = options.lock_wait};
  return {.directory = options.path.string(),
          .shown = options.shown,
          .is_missing = [store] { return StoreDirectory::is_missing(store.path); },
          .open = [store] { return EmbeddedStore::open(store); },
          .facts = [store] { return facts_at(store.path); }};
}

class LocalLink final : public Link {
 public:
  LocalLink(boost::asio::io_context& loop, LocalLinkOptions options, Handlers handlers)
      : loop_(loop), options_(std::move(options)), handlers_(std::move(handlers)) {}
  ~LocalLink() override { close(); }

  void open() override {
    close();
    try {
      thread_ = std::make_unique<SideThread>(loop_);
    } catch (const std::system_error& error) {
      const std::string why =
          options_.shown + ": cannot start a thread for its store: " + error.what();
      boost::asio::post(loop_, alive_.only([this, why] {
        handlers_.on_down(Error{Errc::io, why});
      }));
      return;
    }
    session_ = std::make_shared<LocalSession>(place_on_disk(options_));
    greet(/*creates=*/false, [this](const Result<LinkGreeting>& greeting) {
      if (greeting) {
        handlers_.on_greeting(*greeting);
      } else {
        handlers_.on_down(greeting.error());
      }
    });
  }

  void close() override {
    alive_.forget();
    thread_.reset();
    session_.reset();
  }

  void request(const Where& where, const std::string& name, const Request& request,
               ReplyHandler handler) override {
    run([session = session_, where, name, request, handler = std::move(handler)]() -> Answering {
      Reply reply = session->request(where, name, request);
      return [handler, reply = std::move(reply)]() mutable { handler(std::move(reply)); };
    });
  }

  void change_group(const GroupStep& step, GroupHandler handler) override {
    const bool creates = step.kind == GroupStep::Kind::create;
    if (creates || step.kind == GroupStep::Kind::look) {
      greet(creates, [this, handler = std::move(handler)](const Result<LinkGreeting>& greeting) {
        handler(greeting ? Result<Group>() : std::unexpected(greeting.error()));
        if (greeting) {
          handlers_.on_greeting(*greeting);
        }
      });
      return;
    }
    run([session = session_, step, handler = std::move(handler)]() -> Answering {
      auto stands = session->change_group(step);
      return [handler, stands = std::move(stands)] { handler(stands); };
    });
  }

  void ask(const Question& question, ToldHandler handler) override {
    run([session = session_, question, handler = std::move(handler)]() -> Answering {
      Told told = session->ask(question);
      return [handler, told = std::move(told)] { handler(told); };
    });
  }

 private:
  void greet(bool creates, std::function<void(const Result<LinkGreeting>&)> then) {
    run([creates, session = session_, then = std::move(then)]() -> Answering {
      auto greeting = session->greet(creates);
      return [then, greeting = std::move(greeting)] { then(greeting); };
    });
  }

  // Runs `task` on the store's thread, and what it returns on the loop if this link is still open
  // then.
  void run(Task task) {
    if (!thread_) {
      return;
    }
    thread_->put([task = std::move(task), alive = alive_.watch()]() -> Answering {
      Answering answering = task();
      return [alive, answering = std::move(answering)] {
        if (*alive) {
          answering();
        }
      };
    });
  }

  boost::asio::io_context& loop_;
  LocalLinkOptions options_;
  Handlers handlers_;
  std::unique_ptr<SideThread> thread_;
  Alive alive_;                            // touched on the loop only
  std::shared_ptr<LocalSession> session_;  // touched by the store's thread only
};

}  // namespace

std::unique_ptr<Link> make_local_link(boost::asio::io_context& loop, LocalLinkOptions options,
                                      Link::Handlers handlers) {
  return std::make_unique<LocalLink>(loop, std::move(options), std::move(handlers));
}

}  // namespace dexlock
