#include "client/backends/ssh/files_session.hpp"

#include <algorithm>
#include <chrono>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "base/escape.hpp"
#include "base/fields.hpp"
#include "base/quoted_text.hpp"
#include "client/backends/ssh/files_page.hpp"
#include "client/backends/ssh/files_pruning.hpp"
#include "client/backends/ssh/rules/content_checksum.hpp"
#include "client/backends/ssh/rules/refused_tools.hpp"
#include "client/backends/ssh/rules/shell_acceptor.hpp"
#include "client/backends/ssh/rules/shell_stream.hpp"
#include "client/backends/ssh/sealed_files_reader.hpp"
#include "client/backends/ssh/shell/store_text.hpp"
#include "net/printable_line.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/record/record.hpp"
#include "protocol/wire/durable_text.hpp"
#include "protocol/wire/group_text.hpp"
#include "protocol/wire/where.hpp"

namespace dexlock {
namespace {

constexpr std::uint32_t kNumberMax = 999'999'999;

// So much, and one record more, is loaded at once: few processes on the server for many locks. Some
// shells end at 64 KB.
constexpr std::size_t kLoadBytes = 40'000;

// Beyond this many locks, one that was only read or has been released is not cached.
constexpr std::size_t kLocksCachedMax = 4096;

std::string shell_failure_text(std::string_view result) {
  return std::string(result == "! write " ? "disk full, or no permission?" : result.substr(0, 100));
}

std::optional<std::string> rehearsal_problem(std::string_view result) {
  constexpr std::string_view kRefused = "! refused ";
  constexpr std::size_t kTextMax = 400;
  if (result == "! shared") {
    return "it would share its store with another lock server; list each server once in "
           "lock_servers, and if hosts share a home directory, set remote_path to a directory on "
           "their local disks";
  }
  return result.starts_with(kRefused)
             ? std::optional(printable_line(result.substr(kRefused.size()), kTextMax))
             : std::nullopt;
}

// Returns the last field of a write. After a promise or an exclusive grant, the next write can
// remove the old content. Any other value may let the first waiter in, if the waiters were listed.
std::string_view write_hint(const Request& request) {
  const auto* accept = std::get_if<Accept>(&request);
  if (accept == nullptr ||
      std::ranges::count(accept->value->holders, Mode::exclusive, &Holder::mode) > 0) {
    return " soon";
  }
  return accept->lists_tickets ? " wake" : "";
}

class FilesSession final : public Conversation {
 public:
  FilesSession(Write write, FilesSessionOptions options)
      : stream_(std::move(write)), options_(std::move(options)) {}

  void request(const Where& where, const std::string& name, const Request& request,
               Link::ReplyHandler handler) override {
    if (std::holds_alternative<Post>(request)) {
      post(place_of(where, name), request, std::move(handler));
      return;
    }
    const std::string id = where_text(where) + '|' + name;
    Lock& lock = locks_[id];
    if (!lock.acceptor) {
      lock.acceptor.emplace(place_of(where, name));
      recall(where, name, *lock.acceptor);
    }
    if (name != kSuccessorKey) {
      latest_ = id;
    }
    lock.only_read = lock.only_read && std::holds_alternative<Read>(request);
    lock.waiting.push_back({request, std::move(handler)});
    if (lock.waiting.size() == 1) {
      start_next(id, lock);
    }
  }

  void change_group(const GroupStep& step, Link::GroupHandler handler) override {
    teach();
    send(group_line(step), [this, step, handler = std::move(handler)](std::string_view result) {
      handler(group_result(step, result));
    });
  }

  void ask(const Question& question, Link::ToldHandler handler) override {
    std::visit([&](const auto& asked) { answer(asked, std::move(handler)); }, question);
  }

  [[nodiscard]] std::uint64_t progress() const override { return progress_; }

  // A notification comes only while the client has a ticket, so the server needs no request.
  void watch(const Where& where, const std::string& name, const ClientId& client,
             Link::AnswerHandler handler) override {
    watches_.insert_or_assign({client.text, name}, Watcher{where, std::move(handler)});
  }

  void unwatch(const std::string& name, const ClientId& client) override {
    watches_.erase({client.text, name});
  }

  bool on_line(std::string_view received) override {
    const std::string text = stream_.receive(received);
    const std::string_view line = text;
    if (line.starts_with(kWakeLine)) {
      wake(text.substr(kWakeLine.size()));
      return true;
    }
    const auto blank = line.find(' ');
    const auto number = parse_number(line.substr(0, blank), kNumberMax);
    const auto expected = std::ranges::find(expected_, number.value_or(0), &Expected::number);
    if (blank == std::string_view::npos || expected == expected_.end()) {
      return false;
    }
    const std::string_view result = line.substr(blank + 1);
    const Handler handler = expected->handler;
    const bool more = result.starts_with("k ") || result.starts_with("v ");
    if (more) {  // Another lock follows, or the end.
      ++progress_;
    } else {
      expected_.erase(expected);
    }
    if (handler) {
      handler(result);
    }
    return true;
  }

  [[nodiscard]] std::string seen() const override {
    const auto lock = locks_.find(latest_);
    const auto state = lock == locks_.end() ? std::nullopt : lock->second.acceptor->seen();
    return state ? where_text(lock->second.acceptor->where()) + '|' + *state : "";
  }

 private:
  using Handler = std::function<void(std::string_view result)>;
  using Lesson = std::string (*)();

  struct Waiting {
    Request request;
    Link::ReplyHandler handler;
  };
  struct Lock {
    std::optional<ShellAcceptor> acceptor;
    std::deque<Waiting> waiting;  // the first one is under way
    bool only_read = true;
  };
  struct Expected {
    std::uint32_t number = 0;
    Handler handler;
  };

  struct Watcher {
    Where where;
    Link::AnswerHandler handler;
  };

  void wake(const std::string& client) {
    for (auto at = watches_.lower_bound({client, ""});
         at != watches_.end() && at->first.first == client; ++at) {
      request(at->second.where, at->first.second, Read{}, [this, key = at->first](Reply&& reply) {
        const auto* answer = std::get_if<Answer>(&reply);
        if (const auto watcher = watches_.find(key);
            answer != nullptr && watcher != watches_.end()) {
          Link::AnswerHandler(watcher->second.handler)(*answer);  // It may end the watch.
        }
      });
    }
  }

  // The process before on this connection saw its state like that: what asks for a change by that
  // is refused by the server if it is another by now.
  void recall(const Where& where, const std::string& name, ShellAcceptor& acceptor) const {
    const std::string_view seen = options_.seen;
    const std::size_t end = seen.find('|');
    if (end != std::string_view::npos && seen.substr(0, end) == where_text(where)) {
      acceptor.recall(name, seen.substr(end + 1));
    }
  }

  void send(const std::string& line, Handler handler) {
    next_ = next_ == kNumberMax ? 1 : next_ + 1;
    expected_.push_back({next_, std::move(handler)});
    stream_.send(std::to_string(next_) + ' ' + line);
  }

  // What few connections need is sent when it is needed.
  void teach(Lesson lesson = group_lesson) {
    if (taught_.insert(lesson).second) {
      send(lesson(), {});
    }
  }

  // The refusal waits for the server, so that it arrives in order and outside this call.
  void answer(const OneOf<ListHolds, BriefBeats> auto& /*refused*/, Link::ToldHandler handler) {
    send("N", [this, handler = std::move(handler)](std::string_view) { handler(cannot_tell()); });
  }

  void answer(const Ping& /*asked*/, Link::ToldHandler handler) {
    send("N", [handler = std::move(handler)](std::string_view) { handler(Pong{}); });
  }

  void answer(const ListKeys& asked, Link::ToldHandler handler) {
    teach();
    list_keys("K " + where_text(asked.where), asked.where, std::move(handler));
  }

  // The store lists its keys in another order than that of the names, so the first page gets all
  // names, and the later pages reuse them.
  void answer(const ListLocks& asked, Link::ToldHandler handler) {
    if (!asked.after.empty() && !listed_.empty()) {
      read_page(asked, std::move(handler));
      return;
    }
    answer(ListKeys{asked.where}, [this, asked, handler = std::move(handler)](Told told) {
      if (auto* keys = std::get_if<Keys>(&told)) {
        listed_ = std::move(keys->names);
        listed_.erase(std::ranges::unique(listed_).begin(), listed_.end());
        read_page(asked, handler);
      } else {
        handler(std::move(told));
      }
    });
  }

  void read_page(const ListLocks& asked, Link::ToldHandler handler) {
    read_files_page(channel(), asked, boot_in(asked.where.epoch), listed_,
                    [this, handler = std::move(handler)](Told told) {
                      if (std::get<LockPage>(told).next.empty()) {
                        listed_ = std::vector<std::string>();
                      }
                      handler(std::move(told));
                    });
  }

  void answer(const CloseToNewNames& asked, Link::ToldHandler handler) {
    const std::string text = escape_text(asked.where_to);
    teach();
    list_keys("X " + where_text(asked.where) + ' ' + (text.empty() ? "-" : text), asked.where,
              std::move(handler));
  }

  void answer(const AskFacts& /*asked*/, Link::ToldHandler handler) {
    teach(inspect_lesson);
    send("S", [this, handler = std::move(handler)](std::string_view result) {
      const auto facts = facts_of(result);
      handler(facts ? Told(*facts) : cannot_tell());
    });
  }

  void answer(const AskQuiet& asked, Link::ToldHandler handler) {
    teach(inspect_lesson);
    send("Q " + where_text(asked.where) + ' ' + key_file_name(asked.key) +
             (options_.looks ? " 1" : ""),
         [this, handler = std::move(handler)](std::string_view result) {
           const auto seconds = result.starts_with("= ")
                                    ? parse_number(result.substr(2), kSmallNumberMax)
                                    : std::nullopt;
           handler(seconds ? Told(Quiet{std::chrono::seconds(*seconds)}) : cannot_tell());
         });
  }

  void answer(const PruneRequest& asked, Link::ToldHandler handler) {
    if (!std::holds_alternative<ReadFloor>(asked.step)) {
      teach();
      teach(create_lesson);
      teach(prune_lesson);
    }
    prune_files(channel(), asked, std::move(handler));
  }

  [[nodiscard]] FilesChannel channel() {
    return {[this](const std::string& line, Handler then) { send(line, std::move(then)); },
            options_.server};
  }

  // Heartbeats of one epoch say nothing of another, even where the machine has not started anew.
  [[nodiscard]] BootId boot_in(Epoch epoch) const {
    return epoch > Epoch{1} ? BootId{options_.boot.text + "-e" + std::to_string(epoch.value)}
                            : options_.boot;
  }

  [[nodiscard]] ShellAcceptor::Place place_of(const Where& where, const std::string& name) const {
    return {.where = where,
            .name = name,
            .key = key_file_name(name),
            .boot = boot_in(where.epoch),
            .writer = options_.writer,
            .server = options_.server,
            .writes = evicted_writes_};
  }

  // A post and the read for its answer are sent immediately. Otherwise, the removal of each dead
  // waiter would delay the lock's next request by two round trips.
  void post(const ShellAcceptor::Place& place, const Request& request, Link::ReplyHandler handler) {
    const auto acceptor = std::make_shared<ShellAcceptor>(place);
    const auto output = std::make_shared<ShellAcceptor::Output>(acceptor->start(request));
    const auto on_result = [acceptor, output](std::string_view result) {
      if (!output->reply) {
        *output = acceptor->on_result(result);
      }
    };
    teach(tickets_lesson);
    posted_on_ = place.key;
    // The next waiter may be able to share the lock with this one.
    const auto& [ticket, remove, connected] = std::get<Post>(request);
    const bool wakes = remove && ticket.claim.mode != Mode::exclusive;
    send(output->line.value_or("") + (wakes ? " wake" : ""), on_result);
    send("G " + where_text(place.where) + ' ' + place.key,
         [on_result, output, handler = std::move(handler)](std::string_view result) {
           on_result(result);
           handler(std::move(output->reply).value_or(Fault{}));
         });
  }

  // The request follows the listing without waiting for it, so a listing costs no round trip.
  void start_next(const std::string& id, Lock& lock) {
    const Request& request = lock.waiting.front().request;
    ShellAcceptor::Output output = lock.acceptor->start(request);
    if (output.line && asks_for_tickets(request)) {
      teach(tickets_lesson);
      send("L " + where_text(lock.acceptor->where()) + ' ' + lock.acceptor->key() +
               (lock.acceptor->key() == posted_on_ ? " 1" : ""),
           [this, id](std::string_view result) { locks_.at(id).acceptor->on_tickets(result); });
    }
    advance(id, lock, std::move(output));
  }

  void advance(const std::string& id, Lock& lock, ShellAcceptor::Output output) {
    if (output.line) {
      if (output.line->starts_with("C ")) {
        teach(create_lesson);
        *output.line += write_hint(lock.waiting.front().request);
      }
      send(*output.line, [this, id](std::string_view result) {
        Lock& same = locks_.at(id);
        advance(id, same, same.acceptor->on_result(result));
      });
      return;
    }
    if (!output.reply) {
      return;
    }
    const Link::ReplyHandler handler = std::move(lock.waiting.front().handler);
    const auto* accept = std::get_if<Accept>(&lock.waiting.front().request);
    const bool is_unused = lock.only_read || (accept != nullptr && accept->value->is_free());
    lock.waiting.pop_front();
    if (!lock.waiting.empty()) {
      start_next(id, lock);
    } else if (is_unused && locks_.size() > kLocksCachedMax) {
      evicted_writes_ = std::max(evicted_writes_, lock.acceptor->writes());
      locks_.erase(id);
    }
    handler(std::move(*output.reply));
  }

  // The time includes one round trip.
  void answer(const TryCommit& asked, Link::ToldHandler handler) {
    teach(inspect_lesson);
    if (!asked.rehearsal.empty()) {
      send("P rehearsal=" + asked.rehearsal, {});
    }
    send("W", [this, begun = std::chrono::steady_clock::now(),
               handler = std::move(handler)](std::string_view result) {
      if (result == "ok") {
        handler(CommitTook{std::chrono::steady_clock::now() - begun});
      } else if (const auto refusal = refusal_in_reply(result)) {
        // This kind of fault keeps reconfigure from making the server a member.
        handler(Fault{FaultKind::full, options_.server + ": " + *refusal});
      } else if (const auto problem = rehearsal_problem(result)) {
        handler(Fault{FaultKind::full, options_.server + ": " + *problem});
      } else if (result.starts_with("! write") && result.contains("Permission denied")) {
        handler(Fault{FaultKind::denied,
                      options_.server +
                          ": cannot write its store: permission denied; log in as the "
                          "user who owns the store, or give this user write permission"});
      } else if (result.starts_with("! write")) {
        handler(Fault{FaultKind::full, options_.server +
                                           ": cannot write its store, so this user cannot take "
                                           "locks there; check whether its disk is "
                                           "full or read-only, and the directory's permissions"});
      } else {
        handler(Fault{FaultKind::corrupt, options_.server + ": a test write failed with " +
                                              quoted_text(result) +
                                              "; check the store's directory on the server"});
      }
    });
  }

  Told cannot_tell() const {
    return Fault{FaultKind::refused, options_.server + ": this server does not support the query"};
  }

  // `= BLOCKS FREE INODES FREE UPTIME [CLOSED]`, in kilobytes and seconds; `-` if unknown.
  static std::optional<ServerFacts> facts_of(std::string_view result) {
    constexpr std::uint64_t kKilobytesMax = std::uint64_t{1} << 50U;
    constexpr std::uint64_t kSecondsMax = 9'000'000'000;
    const auto parts = split_fields(result, ' ', 7);
    if (!parts || parts->size() < 6 || (*parts)[0] != "=") {
      return std::nullopt;
    }
    const auto number = [&](std::size_t at, std::uint64_t unit) {
      const auto value = parse_number((*parts)[at], kKilobytesMax);
      return value ? std::optional(*value * unit) : std::nullopt;
    };
    ServerFacts facts{.free_bytes = number(2, 1024),
                      .bytes = number(1, 1024),
                      .free_inodes = number(4, 1),
                      .inodes = number(3, 1)};
    if (facts.inodes == 0U) {  // it has no such limit
      facts.inodes.reset();
      facts.free_inodes.reset();
    }
    const std::string_view up = (*parts)[5];
    const auto dot = up.find('.');
    const auto seconds = parse_number(up.substr(0, dot), kSecondsMax);
    const std::string_view rest = dot == std::string_view::npos ? "" : up.substr(dot + 1);
    const bool digits = std::ranges::all_of(rest, [](char c) { return c >= '0' && c <= '9'; });
    if (seconds && digits) {
      std::string nine(rest.substr(0, 9));
      nine.resize(9, '0');
      facts.uptime = std::chrono::seconds(*seconds) + std::chrono::nanoseconds(std::stol(nine));
    }
    if (parts->size() == 7) {
      facts.later.push_back("closed=" + std::string(parts->back()));
    }
    return facts;
  }

  // Names too long to be file names are looked up in the files of their locks.
  struct Listing {
    Keys keys;
    std::size_t awaited = 1;  // answers
    std::optional<Fault> fault;
    Link::ToldHandler handler;

    void answered() {
      if (--awaited == 0) {
        std::ranges::sort(keys.names);
        handler(fault ? Told(*fault) : Told(std::move(keys)));
      }
    }
  };

  void list_keys(const std::string& line, const Where& where, Link::ToldHandler handler) {
    auto listing = std::make_shared<Listing>();
    listing->handler = std::move(handler);
    send(line, [this, where, listing](std::string_view result) {
      if (result == ".") {
        listing->answered();
      } else if (const auto refusal = refusal_in_reply(result)) {
        listing->handler(Fault{FaultKind::denied, options_.server + ": " + *refusal});
      } else if (!result.starts_with("k ")) {
        listing->handler(result.starts_with("! write")
                             ? Fault{FaultKind::full, options_.server + ": cannot write its store"}
                             : Fault{FaultKind::not_member,
                                     options_.server + ": its store was removed or replaced"});
      } else if (listing->keys.names.size() + listing->awaited > kNamesToldMax) {
        listing->fault = too_many_names(options_.server);
      } else if (is_digest_key(result.substr(2))) {
        ++listing->awaited;
        look_up(where, std::string(result.substr(2)), listing);
      } else if (const auto name = name_of_key(result.substr(2))) {
        listing->keys.names.push_back(*name);
      }
    });
  }

  [[nodiscard]] Fault unnamed_lock(const std::string& key) const {
    return {FaultKind::corrupt,
            options_.server + ": the lock stored as " + key +
                " is damaged, so its name cannot be read. Run dex-lock reconfigure to restore it "
                "from the other servers. If too few of them respond, stop any job that holds the "
                "lock, then remove its directory and the matching m.* file from this store"};
  }

  void look_up(const Where& where, const std::string& key, std::shared_ptr<Listing> listing) {
    send("G " + where_text(where) + ' ' + key, [this, key, listing](std::string_view result) {
      ++progress_;
      const auto parts = split_fields(result, ' ', 4);
      if (parts && parts->size() == 4 && LockName::parse((*parts)[2]) &&
          key_file_name((*parts)[2]) == key) {
        listing->keys.names.emplace_back((*parts)[2]);
      } else if (result.starts_with("= ") || result.starts_with("! corrupt")) {
        listing->fault = unnamed_lock(key);
      }
      listing->answered();
    });
  }

  void answer(const ReadSealed& asked, Link::ToldHandler handler) {
    teach();
    send("R " + asked.group + ' ' + std::to_string(asked.epoch.value),
         [reader = std::make_shared<SealedFilesReader>(options_.server, asked.after),
          handler = std::move(handler)](std::string_view result) {
           if (auto complete = reader->on_result(result)) {
             handler(std::move(*complete));
           }
         });
  }

  struct Load {
    std::size_t unanswered = 0;
    std::string trouble;
    Link::ToldHandler handler;
  };

  void answer(const LoadRecords& asked, Link::ToldHandler handler) {
    const auto load = std::make_shared<Load>();
    load->handler = std::move(handler);
    teach();
    std::string keys;
    std::string values;
    for (const SealedRecord& record : asked.records) {
      keys += (keys.empty() ? "" : ",") + key_file_name(record.name);
      const std::string value = durable_text(record.durable);
      values += " ^" + content_checksum(record.name, value) + ' ' + record.name + ' ' + value;
      if (keys.size() + values.size() > kLoadBytes) {
        load_some(asked.where, std::exchange(keys, {}) + std::exchange(values, {}), false, load);
      }
    }
    load_some(asked.where, keys + values, asked.all, load);
  }

  void load_some(const Where& where, const std::string& text, bool all,
                 const std::shared_ptr<Load>& load) {
    ++load->unanswered;
    const std::size_t bytes = text.size() + 1;  // with the newline behind it
    send("O " + where.group + ' ' + std::to_string(where.epoch.value) + ' ' +
             std::to_string(bytes) + (all ? " all\n" : " more\n") + text,
         [this, load](std::string_view result) {
           if (result != "ok" && load->trouble.empty()) {
             load->trouble = result.substr(0, 200);
           }
           if (--load->unanswered > 0) {
             return;
           }
           load->handler(load->trouble.empty()
                             ? Told(Pong{})
                             : Fault{load->trouble.starts_with("! write") ? FaultKind::full
                                                                          : FaultKind::refused,
                                     options_.server + ": its store cannot be loaded (" +
                                         shell_failure_text(load->trouble) + ")"});
         });
  }

  static std::string group_line(const GroupStep& step) {
    const Group& group = step.group;
    const std::string epoch = group.id + ' ' + std::to_string(group.epoch.value);
    switch (step.kind) {
      case GroupStep::Kind::propose:
        return "F " + group_text(group);
      case GroupStep::Kind::enter:
        return "E " + group_text(group);
      case GroupStep::Kind::begin:
        return "B " + epoch;
      default:
        return "A " + epoch;
    }
  }

  // `= GROUP`, what stands there; or `ok`.
  Result<Group> group_result(const GroupStep& step, std::string_view result) const {
    const bool tells = step.kind == GroupStep::Kind::propose || step.kind == GroupStep::Kind::enter;
    if (!tells && result.starts_with("ok")) {
      return step.group;
    }
    if (const auto refusal = refusal_in_reply(result)) {
      return fail(Errc::bad_config, options_.server + ": " + *refusal);
    }
    std::string why = shell_failure_text(result);
    if (const auto stands =
            tells && result.starts_with("= ") ? parse_group(result.substr(2)) : std::nullopt) {
      if (step.kind == GroupStep::Kind::propose ||
          (stands->id == step.group.id && stands->epoch == step.group.epoch &&
           stands->members == step.group.members)) {
        return *stands;
      }
      why = "it is in epoch " + std::to_string(stands->epoch.value) + " of group " + stands->id +
            ", with the members " + members_text(stands->members);
    }
    return fail(result.starts_with("! write") ? Errc::store_full : Errc::store_damaged,
                options_.server + ": its store cannot join the group (" + why + ")");
  }

  ShellStream stream_;
  FilesSessionOptions options_;
  std::uint32_t next_ = 0;
  std::uint64_t progress_ = 0;
  std::deque<Expected> expected_;
  std::uint32_t evicted_writes_ = 0;  // No content file may ever get the name of an earlier one.
  std::set<Lesson> taught_;
  std::string posted_on_;  // This is the key of the latest ticket.
  std::map<std::pair<std::string, std::string>, Watcher> watches_;  // by client and lock name
  std::vector<std::string> listed_;    // This has all names while their pages are being read.
  std::map<std::string, Lock> locks_;  // WHERE|NAME
  std::string latest_;                 // of them
};

}  // namespace

std::unique_ptr<Conversation> make_files_session(Conversation::Write write,
                                                 FilesSessionOptions options) {
  return std::make_unique<FilesSession>(std::move(write), std::move(options));
}

}  // namespace dexlock
