// A link is a connection to one lock server of any kind. Its owner decides when to reconnect and
// how long to wait, so a link does not abandon a connection or a request only because it is slow.
//
// Threads:     all calls and all handlers on the thread that runs the event loop.
// Invariants:  every request gets exactly one reply, at the latest when the link goes down;
//              handlers are never called from inside a call of the same link.
#pragma once

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "client/backends/capabilities.hpp"
#include "client/backends/connection_purpose.hpp"
#include "client/engine/external_admin.hpp"
#include "client/engine/reply_delay.hpp"
#include "dexlock/error.hpp"
#include "protocol/paxos/assembly.hpp"
#include "protocol/paxos/message.hpp"
#include "protocol/wire/past_hold.hpp"
#include "protocol/wire/reply_line.hpp"
#include "protocol/wire/request_line.hpp"

namespace dexlock {

struct KeeperAccess;

struct LinkGreeting {
  ServerIdentity identity;
  std::string format;  // This names the kind of store for people. Decisions use `store`.
  std::string sync;    // how it makes things durable
  std::string boot;    // "-": it cannot name its boots; heartbeats are synced there
  std::string directory;
  StoreTraits store = {};
};

// Tests whether the store can be written. etcd only reports its alarms, and otherwise refuses.
struct TryCommit {
  // If this is set, an SSH server without a store creates one in a temporary directory with this
  // name. The directory stays until the next test, so that servers which share it find each other.
  // The name has only letters and digits.
  std::string rehearsal = {};
};
// Asks for the next page of the locks whose names match a shell pattern. The answer is a LockPage.
// A link without pages answers as it would answer ListKeys, with all names.
struct ListLocks {
  Where where;
  std::string pattern = "*";
  std::string after = {};  // This is empty at first, and then the `next` of the previous page.
};
// Each link visits this variant with one overload for each question, and names the questions that
// it refuses with OneOf. A new question therefore fails to compile until every link handles it.
using Question = std::variant<Ping, ListKeys, ListLocks, ListHolds, AskFacts, AskQuiet, TryCommit,
                              CloseToNewNames, ReadSealed, LoadRecords, BriefBeats, PruneRequest>;

template <class Asked, class... Listed>
concept OneOf = (std::same_as<Asked, Listed> || ...);

struct CommitTook {
  std::chrono::nanoseconds time{};
};
// A listed state is what a read with `long_queue` could have returned at some time since the first
// page was requested. It is not a vote, and the link does not cache it.
struct ListedLock {
  std::string name;
  std::shared_ptr<const State> state = {};  // If this is null, the lock has to be read by itself.
};
struct LockPage {
  std::vector<ListedLock> locks = {};  // The names increase, also from one page to the next.
  std::string next = {};               // This is empty on the last page.
  // If the link had to list all names at once, this is their number, which kNamesToldMax limits.
  std::size_t names_at_once = 0;
};
// This limit bounds the client's memory. A longer list of names is a fault, and is never cut short.
inline constexpr std::size_t kNamesToldMax = 4'000'000;
[[nodiscard]] inline Fault too_many_names(const std::string& server) {
  return {FaultKind::refused, server + ": has more than " + std::to_string(kNamesToldMax) +
                                  " lock names, which is more than a client can list"};
}
[[nodiscard]] inline Fault other_group_fault(const std::string& server) {
  return {FaultKind::not_member, server + ": belongs to another group"};
}
// Keys: all of them. A fault of the kind `refused`: this server cannot tell.
using Told = std::variant<Fault, Pong, Keys, LockPage, PastHolds, ServerFacts, Quiet, CommitTook,
                          SealedRecords, BeatsNoted, PruneReply>;

class Link {
 public:
  struct TimeLeft {
    std::chrono::nanoseconds of_holder = std::chrono::nanoseconds::max();
    std::chrono::nanoseconds of_waiter = std::chrono::nanoseconds::max();
  };
  struct Handlers {
    std::function<void(const LinkGreeting&)> on_greeting;
    std::function<void(Error)> on_down;
    // These two are for a link that makes several calls for one request. See CallWatch.
    std::function<void(Error)> on_silent = {};
    std::shared_ptr<ReplyDelay> call_delay = std::make_shared<ReplyDelay>();
    // A link whose transport needs a fixed limit asks how late a reply can still be of use.
    std::function<std::chrono::nanoseconds()> longest_wait = {};
    // The server has accepted a connection but sends nothing, and it has another address. A new
    // link would try that address first.
    std::function<void()> on_stalled = {};
    // A link that delays its logins asks how much time its callers have left.
    std::function<TimeLeft()> time_left = {};
    // It also asks whether the other servers fall short of a majority. An inspection leaves this
    // empty, because it wants an answer from every server.
    std::function<bool()> is_needed = {};
    std::function<bool()> is_second_attempt = {};  // An earlier attempt to connect is still open.
    std::function<ConnectionPurpose()> purpose = {};
  };
  using ReplyHandler = std::function<void(Reply&&)>;
  using AnswerHandler = std::function<void(const Answer&)>;
  using GroupHandler = std::function<void(Result<Group>)>;
  using ToldHandler = std::function<void(Told)>;

  Link() = default;
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;
  virtual ~Link() = default;  // no handler is called any more

  virtual void open() = 0;   // requires: new or down
  virtual void close() = 0;  // no handler is called any more
  // Closes the link after a blocking call. It may leave a hint for the next call with the keeper.
  virtual void keep() { close(); }
  // The owner has waited too long, and will use a new link. Returns false if this link has not
  // started anything that could still succeed.
  virtual bool on_overdue() { return true; }
  // Returns true if the latest handshake is an old one, which the keeper has repeated.
  [[nodiscard]] virtual bool is_reused() const { return false; }
  // Returns true if the link is known to be down because the other side closed the connection.
  [[nodiscard]] virtual bool was_reset() const { return false; }
  // For a message that says that nothing has greeted yet: what came instead, and where to look.
  [[nodiscard]] virtual std::string instead_of_greeting() const { return {}; }
  // Returns a line for the inspection commands if the server answers but is blocking all locks.
  [[nodiscard]] virtual std::string why_blocked() const { return {}; }
  // Returns an explanation if the server must announce a lease of this span before it grants one.
  // It then starts or completes that announcement.
  virtual std::string announce_span(std::chrono::milliseconds /*span*/) { return {}; }
  // Returns the settings that apply once this client has held a lock. They are empty unless a
  // failover of the server blocks all locks.
  [[nodiscard]] virtual FailoverSettings failover_settings() const { return {}; }
  virtual void request(const Where& where, const std::string& name, const Request& request,
                       ReplyHandler handler) = 0;
  // `look` and `create` are answered without a group; then the server greets again.
  virtual void change_group(const GroupStep& step, GroupHandler handler) = 0;
  virtual void ask(const Question& question, ToldHandler handler) = 0;
  // Returns null unless the server is an external store. Requires that the handshake is complete.
  [[nodiscard]] virtual std::unique_ptr<ExternalAdmin> admin(const AdminWait& /*wait*/) {
    return nullptr;
  }
  // The server has denied a request. A link whose credentials belong to the connection goes down
  // if their files have changed.
  virtual void on_denied() {}
  // This client is about to use a lease on this lock. The link may begin what has to precede the
  // first write. This can be called at any time, even before open().
  virtual void prepare_for_lease(const std::string& /*name*/) {}
  // This number changes while a long answer, such as a list of names, is still arriving.
  [[nodiscard]] virtual std::uint64_t progress() const { return 0; }

  // Tells when the lock has changed so that `client` may care, until the link goes down or
  // unwatch(); `handler` gets any number of answers. A hint: where servers cannot push it does
  // nothing.
  virtual void watch(const Where& /*where*/, const std::string& /*name*/,
                     const ClientId& /*client*/, AnswerHandler /*handler*/) {}
  virtual void unwatch(const std::string& /*name*/, const ClientId& /*client*/) {}
};

}  // namespace dexlock
