// The link to a store on this machine (`dir:`), in process. The store works on a thread of its own,
// because a disk may hang: the event loop, which stops work when a lease ends, must never wait for
// one.
//
// Threads: as Link; the store's thread touches nothing of the link but its mailbox.
#include "client/backends/local/local_link.hpp"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <cerrno>
#include <cstring>
#include <functional>
#include <iterator>
#include <span>
#include <system_error>
#include <utility>

#include "base/try.hpp"
#include "net/side_thread.hpp"
#include "os/alive.hpp"
#include "protocol/wire/sealed_text.hpp"
#include "store/embedded_acceptor.hpp"
#include "store/overflow_access.hpp"

namespace dexlock {
namespace {

using Answering = SideThread::Answer;
using Task = SideThread::Task;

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
    acceptor_ = std::make_shared<std::unique_ptr<EmbeddedAcceptor>>();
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
    acceptor_.reset();
  }

  void request(const Where& where, const std::string& name, const Request& request,
               ReplyHandler handler) override {
    run([acceptor = acceptor_, where, name, request, handler = std::move(handler),
         shown = options_.shown]() -> Answering {
      Reply reply = serve_with_overflow(**acceptor, where, name, request);
      if (auto* fault = std::get_if<Fault>(&reply)) {
        fault->text = shown + ": " + fault->text;
      }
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
    run([acceptor = acceptor_, step, handler = std::move(handler)]() -> Answering {
      auto stands = (*acceptor)->change_group(step);
      return [handler, stands = std::move(stands)] { handler(stands); };
    });
  }

  void ask(const Question& question, ToldHandler handler) override {
    run([acceptor = acceptor_, question, handler = std::move(handler), path = options_.path,
         shown = options_.shown]() -> Answering {
      Told told = std::visit(
          [&](const auto& asked) {
            return *acceptor ? answer(**acceptor, asked) : answer_without_store(path, asked);
          },
          question);
      if (auto* fault = std::get_if<Fault>(&told)) {
        fault->text = shown + ": " + fault->text;
      }
      return [handler, told = std::move(told)] { handler(told); };
    });
  }

 private:
  void greet(bool creates, std::function<void(const Result<LinkGreeting>&)> then) {
    run([creates, acceptor = acceptor_, options = options_, then = std::move(then)]() -> Answering {
      auto greeting = open_store(*acceptor, options, creates);
      if (!greeting) {
        // The store reports a missing permission as an I/O error, but waiting does not cure it.
        const Error& why = greeting.error();
        const bool is_denied = why.code == Errc::io && why.text.contains(std::strerror(EACCES));
        greeting =
            fail(is_denied ? Errc::not_permitted : why.code, options.shown + ": " + why.text);
      }
      return [then, greeting = std::move(greeting)] { then(greeting); };
    });
  }

  static Told answer_without_store(const std::filesystem::path&, const Ping&) { return Pong{}; }
  static Told answer_without_store(const std::filesystem::path& path, const AskFacts&) {
    return facts_at(path);
  }
  static Told answer_without_store(const std::filesystem::path& path, const TryCommit&) {
    const auto creatable = StoreDirectory::is_missing(path);
    return creatable ? Told(CommitTook{}) : failed(creatable.error());
  }
  template <class Asked>
  static Told answer_without_store(const std::filesystem::path&, const Asked&) {
    return Fault{FaultKind::refused, "the store does not exist"};
  }

  static Told cannot_tell() {
    return Fault{FaultKind::refused, "this server does not support the query"};
  }
  static Told failed(const Error& error) {
    return Fault{error.code == Errc::store_gone ? FaultKind::not_member : FaultKind::corrupt,
                 error.text};
  }

  static Told answer(EmbeddedAcceptor& acceptor, const Ping&) {
    const auto identity = acceptor.identity();
    return identity ? Told(Pong{}) : failed(identity.error());
  }
  static Told answer(EmbeddedAcceptor& acceptor, const ListKeys& asked) {
    auto names = acceptor.names(asked.where);
    return names ? Told(Keys{std::move(*names), false}) : failed(names.error());
  }
  static Told answer(EmbeddedAcceptor& acceptor, const CloseToNewNames& asked) {
    auto names = acceptor.close_to_new_names(asked);
    return names ? Told(Keys{std::move(*names), false}) : failed(names.error());
  }
  static Told answer(EmbeddedAcceptor& acceptor, const ListHolds& asked) {
    auto holds = acceptor.holds(asked.where, asked.key);
    return holds ? Told(PastHolds{std::move(*holds)}) : failed(holds.error());
  }
  static Told answer(EmbeddedAcceptor& acceptor, const AskFacts&) { return acceptor.facts(); }

  static Told answer(EmbeddedAcceptor& acceptor, const AskQuiet& asked) {
    return std::visit([](const auto& told) { return Told(told); },
                      acceptor.quiet(asked.where, asked.key));
  }
  static Told answer(EmbeddedAcceptor& acceptor, const PruneRequest& asked) {
    return std::visit([](const auto& reply) { return Told(reply); }, acceptor.prune(asked));
  }
  static Told answer(
      EmbeddedAcceptor&,
      const OneOf<BriefBeats, ExamineStore, DeclareRestored, ChangeDatabase, RaiseEpoch> auto&) {
    return cannot_tell();
  }

  static Told answer(EmbeddedAcceptor& acceptor, const ReadSealed& asked) {
    const auto found = acceptor.read_sealed(asked);
    if (!found) {
      return fault_of(found.error());
    }
    SealedRecords sealed{.more = found->more};
    for (const std::string& part : found->parts) {
      auto records = parse_sealed(part);
      if (!records) {
        return Fault{FaultKind::corrupt,
                     "the copy of the locks made for the change of servers is damaged; run "
                     "dex-lock reconfigure again"};
      }
      std::ranges::move(*records, std::back_inserter(sealed.records));
    }
    return sealed;
  }
  static Told answer(EmbeddedAcceptor& acceptor, const LoadRecords& asked) {
    const LoadRecords* load = &asked;
    const auto done = acceptor.load_records(std::span(&load, 1));
    return done ? Told(Pong{}) : fault_of(done.error());
  }
  static Told answer(EmbeddedAcceptor& acceptor, const TryCommit&) {
    const auto begun = std::chrono::steady_clock::now();
    const auto done = acceptor.try_commit();
    return done ? Told(CommitTook{std::chrono::steady_clock::now() - begun}) : failed(done.error());
  }

  static Result<LinkGreeting> open_store(std::unique_ptr<EmbeddedAcceptor>& acceptor,
                                         const LocalLinkOptions& options, bool creates) {
    LinkGreeting greeting{.format = "lmdb",
                          .sync = "commit",
                          .directory = options.path.string(),
                          .queue = true,
                          .store = {.compacts_by_copying = true}};
    if (!creates) {
      TRY_ASSIGN(const bool missing, StoreDirectory::is_missing(options.path));
      if (missing) {
        return greeting;
      }
    }
    TRY_ASSIGN(const auto store,
               EmbeddedStore::open({.path = options.path, .lock_wait = options.lock_wait}));
    acceptor = std::make_unique<EmbeddedAcceptor>(store, true);
    TRY_ASSIGN(greeting.identity, acceptor->identity());
    greeting.boot = store->boot();
    return greeting;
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
  Alive alive_;  // touched on the loop only
  std::shared_ptr<std::unique_ptr<EmbeddedAcceptor>>
      acceptor_;  // touched by the store's thread only
};

}  // namespace

std::unique_ptr<Link> make_local_link(boost::asio::io_context& loop, LocalLinkOptions options,
                                      Link::Handlers handlers) {
  return std::make_unique<LocalLink>(loop, std::move(options), std::move(handlers));
}

}  // namespace dexlock
