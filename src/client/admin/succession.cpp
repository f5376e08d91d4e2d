#include "client/admin/succession.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <variant>

#include "client/admin/inspection.hpp"
#include "client/admin/record_transfer.hpp"
#include "client/ops/change_completion.hpp"
#include "client/runtime/system_runtime.hpp"
#include "lock/quorum.hpp"
#include "register/abandonment.hpp"
#include "transport/side_thread.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;
using Clock = std::chrono::steady_clock;
using Participation = ChangeParticipant::State;

constexpr milliseconds kConnectLimit{15'000};  // for a login; nothing is sealed yet
constexpr milliseconds kEnterLimit{10'000};
// A plain-file store reads or syncs all its locks before it replies. These limits matter only when
// a majority hangs, because nothing waits for a minority.
constexpr milliseconds kNativeAnswerLimit{30'000};
constexpr milliseconds kFilesAnswerLimit{600'000};
// Once a majority has responded, the other servers get this much longer, plus the time that the
// majority took.
constexpr milliseconds kGraceWhileLocksWork{3'000};
constexpr milliseconds kGraceInOutage{500};
// After a majority has begun, a slower member may be unresponsive for this long.
constexpr milliseconds kStragglerLimit{10'000};
constexpr milliseconds kBusyPoll{250};
// Being busy is only a hint, so a client that has waited this long does the work itself.
constexpr milliseconds kDeferLimit{600'000};
// A client that has sealed the old members reconnects and tries again this often.
constexpr int kAttemptsAfterSealing = 3;

class Succession {
 public:
  Succession(Config config, const Group& next, const SuccessionOptions& options)
      : next_(next),
        options_(options),
        inspection_(std::move(config), std::nullopt,
                    {.answer = kNativeAnswerLimit, .connect = kConnectLimit}) {}

  void connect() {
    inspection_.start_connecting();
    const auto all_connected = [this] { return !any_server(&Inspection::Server::opening); };
    const auto enough = [this] {
      find_participants();
      return has_majorities() && !(options_.decided_here && awaits_new_member());
    };
    wait_for(all_connected, enough, kConnectLimit);
    find_participants();
    if (any_server([](const Inspection::Server& one) {
          return one.greeting && one.greeting->format == "files";
        })) {
      inspection_.set_limits({.answer = kFilesAnswerLimit, .connect = kConnectLimit});
    }
  }

  // Waits while another client is copying the locks. Returns true if it waited, in which case the
  // greetings are out of date.
  bool defer_to_other_client() {
    if (begun() >= majority(next_.members.size()) || !other_client_is_busy()) {
      return false;
    }
    const auto since = Clock::now();
    // A large transfer has longer gaps between its phases.
    for (auto busy = since;
         Clock::now() - busy < kBusyPoll + (busy - since) / 4 && busy - since < kDeferLimit;) {
      if (options_.on_deferred) {
        options_.on_deferred();
      }
      inspection_.pause(kBusyPoll);
      busy = other_client_is_busy() ? Clock::now() : busy;
    }
    return true;
  }

  Result<SuccessionReport> run() {
    // Where a majority has begun, what is left to do may wait for a server that is away now.
    const std::size_t needed = majority(next_.members.size());
    Result<void> done;
    if (begun() < next_.members.size()) {
      done = enter();
      done = done ? copy_locks() : done;
    }
    if (begun() < needed) {
      return done ? too_few(begun(), next_.members.size(), "new lock servers have been activated")
                  : std::unexpected(done.error());
    }
    report_.group = next_;
    report_.troubles = errors(&ChangeParticipant::is_new);
    return std::move(report_);
  }

  // Returns true if so many old members are sealed that locks are unavailable.
  [[nodiscard]] bool has_sealed() const { return sealed() >= majority(next_.before.size()); }

  // Returns another change with the same epoch number, if a server has entered one.
  [[nodiscard]] const std::optional<Group>& rival() const { return rival_; }

 private:
  template <class Which>
  [[nodiscard]] bool any_server(Which which) const {
    for (std::size_t server = 0; server < inspection_.size(); ++server) {
      if (std::invoke(which, inspection_.server(server))) {
        return true;
      }
    }
    return false;
  }

  template <class Which>
  [[nodiscard]] std::size_t count(Which which) const {
    return static_cast<std::size_t>(std::ranges::count_if(
        participants_, [&which](const auto& one) { return std::invoke(which, one.second); }));
  }

  [[nodiscard]] std::size_t begun() const { return count(&ChangeParticipant::begun); }
  [[nodiscard]] std::size_t sealed() const {
    return count([](const auto& one) { return one.is_old && one.state == Participation::entered; });
  }
  [[nodiscard]] std::size_t usable_old() const {
    return count([](const auto& one) { return one.is_old && one.state != Participation::failed; });
  }
  // An old member is sealed only after the joining servers have entered, so it counts in advance.
  [[nodiscard]] std::size_t ready_new() const {
    return count([](const ChangeParticipant& one) {
      return one.is_new && (one.state == Participation::entered ||
                            (one.is_old && one.state != Participation::failed));
    });
  }
  [[nodiscard]] bool has_majorities() const {
    const std::size_t needed = majority(next_.members.size());
    return count(&ChangeParticipant::is_new) >= needed &&
           (begun() >= needed || usable_old() >= majority(next_.before.size()));
  }
  [[nodiscard]] bool awaits_new_member() const {
    return any_server([this](const Inspection::Server& one) {
      return one.opening && std::ranges::count(next_.addresses, one.shown) > 0;
    });
  }

  // Runs the event loop until `all` holds, until a grace period after `enough` holds, or `limit`.
  void wait_for(const std::function<bool()>& all, const std::function<bool()>& enough,
                milliseconds limit) {
    const auto started = Clock::now();
    auto end = started + limit;
    bool had_enough = false;
    inspection_.run_until([&] {
      const auto now = Clock::now();
      if (!had_enough && enough()) {
        had_enough = true;
        const milliseconds grace = options_.decided_here ? kGraceWhileLocksWork : kGraceInOutage;
        end = std::min(end, now + grace + (now - started));
      }
      return now >= end || all();
    });
  }

  // Each store takes part once, by whatever name it is listed.
  void find_participants() {
    find_last_epoch();
    participants_.clear();
    std::set<std::string> known;
    for (std::size_t server = 0; server < inspection_.size(); ++server) {
      const Inspection::Server& one = inspection_.server(server);
      if (!one.connected || !known.insert(one.greeting->identity.incarnation).second) {
        continue;
      }
      const ServerIdentity& identity = one.greeting->identity;
      ChangeParticipant part{
          .is_old = identity.voted_before(next_) == last_,
          .is_new = std::ranges::binary_search(next_.members, identity.incarnation)};
      const auto& standing = identity.proposed;
      if (standing && same_change(*standing, next_)) {
        part.state = Participation::entered;
        part.begun = part.is_new && identity.active;
      } else if (standing && standing->id == next_.id && standing->epoch == next_.epoch) {
        rival_ = standing;
        part.state = Participation::failed;
        part.error = one.shown + ": this server is taking part in a different membership change";
      }
      if (part.is_new || part.is_old) {
        participants_[server] = std::move(part);
      }
    }
  }

  // After the loss of a majority: the latest one that is left.
  void find_last_epoch() {
    for (std::size_t server = 0; server < inspection_.size(); ++server) {
      const auto& greeting = inspection_.server(server).greeting;
      const auto voted = greeting ? greeting->identity.voted_before(next_) : std::nullopt;
      if (voted && (is_after_loss(next_.epoch) || epoch_after_change(*voted) == next_.epoch)) {
        last_ = std::max(last_, *voted);
      }
    }
  }

  // A server that is asked for the sealed records of the epoch being loaded replies `busy` while a
  // client is working on it.
  bool other_client_is_busy() {
    bool asked = false;
    for (const auto& [server, one] : participants_) {
      if (one.state != Participation::entered || inspection_.server(server).asked > 0) {
        continue;
      }
      asked = true;
      inspection_.ask(server, ReadSealed{next_.id, next_.epoch, ""}, [this](const Told& reply) {
        const auto* fault = std::get_if<Fault>(&reply);
        reported_busy_ = reported_busy_ || (fault != nullptr && fault->kind == FaultKind::busy);
      });
    }
    if (asked) {
      wait_for([this] { return reported_busy_ || !any_server(&Inspection::Server::asked); },
               [] { return true; }, kEnterLimit);
    }
    return std::exchange(reported_busy_, false);
  }

  // First those who only join: the old members are sealed when the new ones can take over.
  Result<void> enter() {
    const std::size_t old_size = next_.before.size();
    const auto none_entering = [this] { return !any_entering(); };
    resume_interrupted_entries();
    start_entering(false);
    wait_for(
        none_entering, [this] { return ready_new() >= majority(next_.members.size()); },
        kEnterLimit);
    if (ready_new() < majority(next_.members.size())) {
      return too_few(ready_new(), next_.members.size(), "new lock servers are ready to take over");
    }
    if (usable_old() < majority(old_size)) {
      return too_few(usable_old(), old_size, "old lock servers are reachable");
    }
    if (usable_old() > old_size) {
      return fail(Errc::store_damaged,
                  "more servers than expected claim to belong to this group; check whether a "
                  "server was cloned or its store directory was copied");
    }
    if (overtaken_) {
      return std::unexpected(*overtaken_);
    }
    sealed_at_ = Clock::now();
    start_entering(true);
    wait_for([&] { return has_sealed() || none_entering(); }, [] { return false; },
             kNativeAnswerLimit);
    if (has_sealed()) {
      return {};
    }
    return overtaken_
               ? std::unexpected(*overtaken_)
               : too_few(sealed(), old_size, "old lock servers could be paused for the change");
  }

  [[nodiscard]] bool any_entering() const {
    return std::ranges::any_of(participants_, [this](const auto& one) {
      return one.second.state == Participation::entering && inspection_.server(one.first).connected;
    });
  }

  // A plain-file store that crashed while entering has noted the change without sealing its locks.
  // It looks like a joining server. Entering again seals them, and the next attempt can read them.
  void resume_interrupted_entries() {
    for (const auto& [server, one] : participants_) {
      const LinkGreeting& greeting = *inspection_.server(server).greeting;
      if (one.state == Participation::entered && !one.is_old && !one.begun &&
          greeting.format == "files") {
        inspection_.change_group(
            server, {.kind = GroupStep::Kind::enter, .group = *greeting.identity.proposed},
            [](const Result<Group>&) {});
      }
    }
  }

  void start_entering(bool old_members) {
    for (auto& [server, one] : participants_) {
      if (one.state != Participation::outside || one.is_old != old_members) {
        continue;
      }
      if (one.is_new && begun() > 0) {
        // It was away; or it is a copy of one that has begun, and has forgotten its votes.
        one.error = inspection_.server(server).shown +
                    ": missed the membership change; run dex-lock reconfigure again to add it";
        continue;
      }
      one.state = Participation::entering;
      inspection_.change_group(
          server, {.kind = GroupStep::Kind::enter, .group = next_},
          [this, index = server](const Result<Group>& stands) { on_entered(index, stands); });
    }
  }

  void on_entered(std::size_t server, const Result<Group>& stands) {
    ChangeParticipant& one = participants_.at(server);
    if (stands && same_change(*stands, next_)) {
      one.state = Participation::entered;
      return;
    }
    one.state = Participation::failed;
    if (!stands) {
      one.error = stands.error().text;
      return;
    }
    one.error = fmt::format(
        "another client changed the group of lock servers in the meantime (now epoch {}); check "
        "the group with dex-lock status",
        stands->epoch.value);
    overtaken_ = Error{Errc::bad_config, one.error};
  }

  Result<void> copy_locks() {
    RecordTransfer& transfer = transfer_.emplace(inspection_, next_, last_, participants_);
    std::optional<Clock::time_point> available_at;
    inspection_.run_until([&] {
      transfer.advance();
      if (options_.on_copied) {
        options_.on_copied(transfer.locks_stored());
      }
      const auto now = Clock::now();
      if (!available_at && begun() >= majority(next_.members.size())) {
        available_at = now;
      }
      const bool gave_up = available_at && now - std::max(transfer.last_reply(), *available_at) >
                                               kStragglerLimit + 2 * (*available_at - sealed_at_);
      return gave_up || !transfer.in_progress();
    });
    // A retired member that has been sealed can direct clients to the new members.
    wait_for([this] { return !any_entering(); }, [] { return true; }, kEnterLimit);
    const SealedMerge& merge = transfer.merge();
    report_.locks = merge.finished() ? transfer.locks() : 0;
    report_.pause =
        std::chrono::ceil<milliseconds>(available_at.value_or(Clock::now()) - sealed_at_);
    report_.frozen = merge.frozen();
    report_.unnamed = merge.unnamed();
    return merge.usable_sources() >= majority(next_.before.size())
               ? Result<void>()
               : too_few(merge.usable_sources(), next_.before.size(),
                         "old lock servers could be read");
  }

  // Returns one line for each such server that has not done its part, and for each missing member.
  template <class Which>
  [[nodiscard]] std::vector<std::string> errors(Which which) const {
    std::vector<std::string> lines;
    std::set<std::string> present;
    for (const auto& [server, one] : participants_) {
      const Inspection::Server& link = inspection_.server(server);
      present.insert(link.greeting->identity.incarnation);
      if (one.begun || !std::invoke(which, one)) {
        continue;
      }
      if (!one.error.empty() || link.down) {
        lines.push_back(one.error.empty() ? link.down->text : one.error);
      } else if (link.asked > 0) {
        lines.push_back(link.shown + ": no answer yet");
      }
    }
    for (std::size_t member = 0; member < next_.addresses.size(); ++member) {
      if (!present.contains(next_.members[member])) {
        lines.push_back(why_missing(next_.addresses[member]));
      }
    }
    return lines;
  }

  [[nodiscard]] std::string why_missing(const std::string& address) const {
    for (std::size_t server = 0; server < inspection_.size(); ++server) {
      const Inspection::Server& one = inspection_.server(server);
      if (one.shown == address && one.down) {
        return one.down->text;
      }
      if (one.shown == address && one.greeting &&
          std::ranges::count(next_.members, one.greeting->identity.incarnation) == 0) {
        return address + ": its store was emptied or replaced";
      }
    }
    return address + ": no answer yet";
  }

  [[nodiscard]] std::unexpected<Error> too_few(std::size_t done, std::size_t of,
                                               const std::string& what) const {
    std::vector<std::string> lines = errors([](const ChangeParticipant&) { return true; });
    if (transfer_) {
      lines.insert(lines.end(), transfer_->read_errors().begin(), transfer_->read_errors().end());
    }
    return fail(Errc::no_quorum,
                fmt::format("only {} of {} {} ({} needed){}{}", done, of, what, majority(of),
                            lines.empty() ? "" : " | ", fmt::join(lines, " | ")));
  }

  const Group& next_;
  const SuccessionOptions& options_;
  Epoch last_{0};  // in which the locks were until now
  Inspection inspection_;
  ChangeParticipants participants_;
  std::optional<RecordTransfer> transfer_;
  std::optional<Group> rival_;
  std::optional<Error> overtaken_;
  bool reported_busy_ = false;
  Clock::time_point sealed_at_;
  SuccessionReport report_;
};

// Sets `rival` if a server has entered another change with the same epoch number.
Result<SuccessionReport> complete_one_change(Config config, const Group& next,
                                             SuccessionOptions options,
                                             std::optional<Group>& rival) {
  auto entries = servers_around(next, config.servers);
  if (!entries) {
    return std::unexpected(entries.error());
  }
  config.servers = std::move(*entries);
  const auto defer_until = Clock::now() + kDeferLimit;
  for (int attempts = 0;; options.decided_here = false) {
    Succession succession(config, next, options);
    succession.connect();
    if (!options.decided_here && Clock::now() < defer_until && succession.defer_to_other_client()) {
      continue;
    }
    auto report = succession.run();
    rival = succession.rival();
    if (report || !succession.has_sealed() || report.error().code != Errc::no_quorum ||
        ++attempts == kAttemptsAfterSealing) {
      return report;
    }
  }
}

}  // namespace

OperationHandle start_change_completion(Runtime& runtime, const Config& config, const Group& next,
                                        Runtime::Task done) {
  struct OnThread final : AsyncOperation {
    explicit OnThread(boost::asio::io_context& loop) : thread(loop) {}
    SideThread thread;
  };
  auto operation = std::make_unique<OnThread>(dynamic_cast<SystemRuntime&>(runtime).loop());
  operation->thread.put([config, next, done = std::move(done)] {
    static_cast<void>(complete_succession(config, next));
    return done;
  });
  return operation;
}

Result<std::vector<ServerEntry>> servers_around(const Group& group,
                                                const std::vector<ServerEntry>& listed) {
  std::set<std::string> addresses(group.before.begin(), group.before.end());
  addresses.insert(group.addresses.begin(), group.addresses.end());
  for (const ServerEntry& entry : listed) {
    addresses.insert(entry.shown);
  }
  return parse_server_entries({addresses.begin(), addresses.end()});
}

std::vector<std::size_t> latest_voters(const Inspection& inspection, const Group& group) {
  const Group later{.id = group.id, .epoch = epoch_after_loss(group.epoch)};
  std::map<Epoch, std::vector<std::size_t>> by_epoch;
  std::set<std::string> known;  // one may be listed by two names
  for (std::size_t server = 0; server < inspection.size(); ++server) {
    const Inspection::Server& one = inspection.server(server);
    const auto voted = one.connected ? one.greeting->identity.voted_before(later) : std::nullopt;
    if (voted && known.insert(one.greeting->identity.incarnation).second) {
      by_epoch[*voted].push_back(server);
    }
  }
  return by_epoch.empty() ? std::vector<std::size_t>() : by_epoch.rbegin()->second;
}

Result<SuccessionReport> complete_succession(Config config, const Group& next,
                                             const SuccessionOptions& options) {
  std::optional<Group> rival;
  auto report = complete_one_change(config, next, options, rival);
  if (report || !rival) {
    return report;
  }
  const Group other = *rival;
  auto instead = complete_one_change(std::move(config), other, {}, rival);
  return instead ? instead : report;
}

}  // namespace dexlock
