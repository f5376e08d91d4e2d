#include "client/backends/ssh/files_pruning.hpp"

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <variant>

#include "base/escape.hpp"
#include "base/fields.hpp"
#include "client/backends/ssh/rules/files_floor.hpp"
#include "client/backends/ssh/rules/refused_tools.hpp"
#include "client/backends/ssh/rules/shell_acceptor.hpp"
#include "protocol/wire/closed_store.hpp"

namespace dexlock {
namespace {

// Raising the floor fails only if another prune has just renamed it.
constexpr int kFloorAttemptsMax = 20;

class FilesPruneStep : public std::enable_shared_from_this<FilesPruneStep> {
 public:
  FilesPruneStep(FilesChannel channel, const Where& where, Link::ToldHandler handler)
      : channel_(std::move(channel)), where_(where), handler_(std::move(handler)) {}

  void start(const ReadFloor&) {
    read_floor("V " + where_text(where_), [this] { handler_(reply_); });
  }

  void start(const RaiseFloor& step) {
    read_floor("V " + where_text(where_), [this, step] { raise(step.floor, kFloorAttemptsMax); });
  }

  void start(const ReadIdleTimes& step) {
    std::string keys;
    for (const std::string& name : step.names) {
      add_item(keys, add_key(name));
    }
    send(line("idle " + (keys.empty() ? "-" : keys)), [this](std::string_view result) {
      const auto parts = split_fields(result, ' ', 3);
      if (!result.starts_with("v ")) {
        finish_idle_times(result);
      } else if (parts && parts->size() == 3 && parts->back().starts_with("./")) {
        times_.emplace(parts->back().substr(2), (*parts)[1]);
      }
    });
  }

  void start(const RemoveRecords& step) {
    read_floor("V " + where_text(where_), [this, step] {
      for (const RemoveRecords::Lock& lock : step.locks) {
        check(lock);
      }
      send("N", [this](std::string_view) { remove(); });  // The store replies in order.
    });
  }

  void start(const CompactStore&) {
    send("N", [this](std::string_view) { handler_(reply_); });
  }

  void start(const DropSealed&) {
    send(line("drop"), [this](std::string_view result) { finish(result); });
  }

 private:
  static void add_item(std::string& list, const std::string& item) {
    list += (list.empty() ? "" : ",") + item;
  }

  [[nodiscard]] std::string line(const std::string& step) const {
    return "U " + where_text(where_) + ' ' + step;
  }

  void send(const std::string& text, FilesChannel::Handler then) {
    channel_.send(text, [self = shared_from_this(),
                         then = std::move(then)](std::string_view result) { then(result); });
  }

  // Gives the lock its place in the reply, and returns its file name.
  std::string add_key(const std::string& name) {
    std::string key = key_file_name(name);
    places_[key] = reply_.numbers.size();
    reply_.numbers.push_back(0);
    return key;
  }

  void read_floor(const std::string& request, std::function<void()> then) {
    send(request, [this, then = std::move(then)](std::string_view result) {
      const auto floor = result.starts_with("= ")
                             ? parse_files_floor(result.substr(2), where_.epoch)
                             : std::nullopt;
      if (!floor) {
        handler_(fault_in(result));
        return;
      }
      floor_text_ = result.substr(2);
      reply_.floor = *floor;
      then();
    });
  }

  // The request is sent even if the floor is high enough, because it also syncs the store.
  void raise(const TokenFloor& least, int attempts) {
    const std::string next = files_floor_name(highest_of(reply_.floor, least), where_.epoch);
    read_floor(line("raise " + floor_text_ + ' ' + next), [this, least, attempts] {
      if (highest_of(reply_.floor, least) == reply_.floor) {
        handler_(reply_);
      } else if (attempts > 1) {
        raise(least, attempts - 1);
      } else {
        handler_(fault_in("! write"));
      }
    });
  }

  void finish_idle_times(std::string_view result) {
    if (!result.starts_with("= ")) {
      handler_(fault_in(result));
      return;
    }
    const auto now = parse_number(result.substr(2), kMomentMax);
    for (const auto& [key, place] : places_) {
      const std::string& time = times_[key];
      const auto changed = parse_number(time, kMomentMax);
      if (time == "-") {
        reply_.numbers[place] = kIdleSecondsMax;
      } else if (now && changed && *now > *changed) {
        reply_.numbers[place] =
            static_cast<std::uint32_t>(std::min<std::uint64_t>(*now - *changed, kIdleSecondsMax));
      }
    }
    handler_(reply_);
  }

  void check(const RemoveRecords::Lock& lock) {
    const std::string key = add_key(lock.name);
    const auto reader = std::make_shared<ShellAcceptor>(ShellAcceptor::Place{
        .where = where_, .name = lock.name, .key = key, .boot = {}, .writer = {}, .server = {}});
    send(reader->start(Read{}).line.value_or("N"),
         [this, reader, key, accepted = lock.accepted](std::string_view result) {
           const std::optional<Reply> reply = reader->on_result(result).reply;
           const auto* answer = reply ? std::get_if<Answer>(&*reply) : nullptr;
           if (answer != nullptr && may_remove(answer->state, reply_.floor, accepted)) {
             add_item(removals_, key + ':' + reader->pointer());
           }
         });
  }

  void remove() {
    if (removals_.empty()) {
      handler_(reply_);
      return;
    }
    send(line("remove " + removals_), [this](std::string_view result) {
      if (!result.starts_with("v ")) {
        finish(result);
      } else if (const auto at = places_.find(std::string(result.substr(2))); at != places_.end()) {
        reply_.numbers[at->second] = 1;
      }
    });
  }

  void finish(std::string_view result) {
    handler_(result == "ok" ? Told(reply_) : Told(fault_in(result)));
  }

  [[nodiscard]] Fault fault_in(std::string_view result) const {
    constexpr std::string_view kClosed = "! closed ";
    Fault fault{FaultKind::corrupt,
                "the token floor in its store cannot be read; check its disk, "
                "then replace this server with dex-lock reconfigure"};
    if (result.starts_with(kClosed)) {
      fault = cannot_prune_closed(unescape_text(result.substr(kClosed.size())).value_or("away"));
    } else if (const auto refusal = refusal_in_reply(result)) {
      fault = {FaultKind::denied, *refusal};
    } else if (result.starts_with("! write") || result.starts_with("! sync")) {
      fault = {FaultKind::full,
               "cannot write its store; check the disk and the directory's permissions"};
    } else if (result.starts_with("! sealed") || result.starts_with("! gone")) {
      fault = {FaultKind::not_member, "its store was reconfigured, removed or replaced"};
    }
    return {fault.kind, channel_.server + ": " + fault.text};
  }

  FilesChannel channel_;
  Where where_;
  Link::ToldHandler handler_;
  PruneReply reply_;
  std::string floor_text_;
  std::map<std::string, std::size_t> places_;  // This maps a file name to its number in the reply.
  std::map<std::string, std::string> times_;   // This maps it to the time of its last change.
  std::string removals_;
};

}  // namespace

void prune_files(FilesChannel channel, const PruneRequest& asked, Link::ToldHandler handler) {
  const auto step =
      std::make_shared<FilesPruneStep>(std::move(channel), asked.where, std::move(handler));
  std::visit([&step](const auto& what) { step->start(what); }, asked.step);
}

}  // namespace dexlock
