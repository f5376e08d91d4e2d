#include "client/ops/membership_change.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <variant>

#include "client/ops/record_transfer.hpp"
#include "client/ops/server_queries.hpp"
#include "os/alive.hpp"
#include "protocol/paxos/abandonment.hpp"
#include "protocol/paxos/epoch_jump.hpp"
#include "protocol/record/quorum.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;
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

// One attempt at a change, over one set of connections. Its steps are connect, defer (while another
// client is busy), admit, seal, copy and finish. Each step ends in a wait that starts the next.
class ChangeAttempt {
 public:
  // This receives nothing if the attempt has waited for another client, because the handshakes are
  // out of date then. It may destroy the attempt.
  using Done = std::function<void(std::optional<Result<ChangeReport>>)>;

  ChangeAttempt(Runtime& runtime, Config config, Group next, ChangeOptions options,
                SteadyTime defer_until, Done done)
      : next_(std::move(next)),
        options_(std::move(options)),
        defer_until_(defer_until),
        done_(std::move(done)),
        queries_(runtime, {.config = std::move(config), .remembered_group = {}},
                 {.answer = kNativeAnswerLimit, .connect = kConnectLimit}) {}

  void connect() {
    queries_.start_connecting(false);
    const auto all_connected = [this] { return !any_server(&ConnectionState::opening); };
    const auto enough = [this] {
      find_participants();
      return has_majorities() && !(options_.decided_here && awaits_new_member());
    };
    wait_for(all_connected, enough, queries_.handshake_limit(kConnectLimit),
             [this] { on_connected(); });
  }

  // Returns true if so many old members are sealed that locks are unavailable.
  [[nodiscard]] bool has_sealed() const { return sealed() >= majority(next_.before.size()); }

  // Returns another change with the same epoch number, if a server has entered one.
  [[nodiscard]] const std::optional<Group>& rival() const { return rival_; }

 private:
  void on_connected() {
    find_participants();
    if (any_server([](const ConnectionState& one) {
          return one.greeting && one.greeting->store.has_file_per_lock;
        })) {
      queries_.set_limits({.answer = kFilesAnswerLimit, .connect = kConnectLimit});
    }
    if (!options_.may_defer || now() >= defer_until_ || has_begun()) {
      admit();
      return;
    }
    check_for_busy_client([this](bool busy) { busy ? defer(now(), now()) : admit(); });
  }

  // Waits while another client is copying the locks. It was last seen doing so at `busy_at`.
  void defer(SteadyTime since, SteadyTime busy_at) {
    // A large transfer has longer gaps between its phases.
    if (now() - busy_at >= kBusyPoll + (busy_at - since) / 4 || busy_at - since >= kDeferLimit) {
      std::exchange(done_, nullptr)(std::nullopt);
      return;
    }
    queries_.wait([this, end = now() + kBusyPoll] { return queries_.has_reached(end); },
                  [this, since, busy_at] {
                    check_for_busy_client([this, since, busy_at](bool busy) {
                      defer(since, busy ? now() : busy_at);
                    });
                  });
  }

  // The joining servers enter first, so that the old members are sealed only when the new ones can
  // take over.
  void admit() {
    if (begun() >= next_.members.size()) {
      finish({});
      return;
    }
    resume_interrupted_entries();
    start_entering(false);
    wait_for([this] { return !any_entering(); },
             [this] { return ready_new() >= majority(next_.members.size()); }, kEnterLimit,
             [this] { seal(); });
  }

  void seal() {
    if (const auto allowed = may_seal(); !allowed) {
      finish(allowed);
      return;
    }
    sealed_at_ = now();
    start_entering(true);
    wait_for([this] { return (has_sealed() && may_begin()) || !any_entering(); },
             [] { return false; }, kNativeAnswerLimit, [this] { copy_locks(); });
  }

  void copy_locks() {
    if (!has_sealed()) {
      finish(overtaken_ ? std::unexpected(*overtaken_)
                        : too_few(sealed(), next_.before.size(),
                                  "old lock servers could be paused for the change"));
      return;
    }
    if (!may_begin()) {
      finish(
          too_few(entered_new(), next_.members.size(), "new lock servers are ready to take over"));
      return;
    }
    transfer_.emplace(queries_, next_, last_, participants_);
    queries_.wait([this] { return advance_transfer(); },
                  [this] {
                    // A retired member that has been sealed can direct clients to the new members.
                    wait_for([this] { return !any_entering(); }, [] { return true; }, kEnterLimit,
                             [this] { finish(report_transfer()); });
                  });
  }

  // Once a majority has begun, the rest may wait for a server that is unavailable now.
  void finish(const Result<void>& steps) {
    Result<ChangeReport> result;
    if (has_begun()) {
      report_.group = next_;
      report_.troubles = errors(&ChangeParticipant::is_new);
      result = std::move(report_);
    } else {
      result = steps
                   ? too_few(begun(), next_.members.size(), "new lock servers have been activated")
                   : std::unexpected(steps.error());
    }
    std::exchange(done_, nullptr)(std::move(result));
  }

  [[nodiscard]] SteadyTime now() const { return queries_.steady_now(); }

  template <class Which>
  [[nodiscard]] bool any_server(Which which) const {
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      if (std::invoke(which, queries_.server(server))) {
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
  [[nodiscard]] bool has_begun() const { return begun() >= majority(next_.members.size()); }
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
  [[nodiscard]] std::size_t entered_new() const {
    return count([](const auto& one) { return one.is_new && one.state == Participation::entered; });
  }
  // No member may enter once another has begun, so a majority has to enter first.
  [[nodiscard]] bool may_begin() const { return entered_new() >= majority(next_.members.size()); }
  [[nodiscard]] bool has_majorities() const {
    const std::size_t needed = majority(next_.members.size());
    return count(&ChangeParticipant::is_new) >= needed &&
           (begun() >= needed || usable_old() >= majority(next_.before.size()));
  }
  [[nodiscard]] bool awaits_new_member() const {
    return any_server([this](const ConnectionState& one) {
      return one.opening && std::ranges::count(next_.addresses, one.shown) > 0;
    });
  }

  // Calls `then` when `all` holds, a grace period after `enough` holds, or after `limit`.
  void wait_for(ServerQueries::Condition all, ServerQueries::Condition enough, milliseconds limit,
                Runtime::Task then) {
    const SteadyTime started = now();
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      limit = queries_.reply_limit(server, limit);
    }
    auto is_over = [this, all = std::move(all), enough = std::move(enough), started,
                    end = started + limit, had_enough = false]() mutable {
      if (!had_enough && enough()) {
        had_enough = true;
        const milliseconds grace = options_.decided_here ? kGraceWhileLocksWork : kGraceInOutage;
        end = std::min(end, now() + grace + (now() - started));
      }
      return queries_.has_reached(end) || all();
    };
    queries_.wait(std::move(is_over), std::move(then));
  }

  // Each store takes part once, by whatever name it is listed.
  void find_participants() {
    find_last_epoch();
    participants_.clear();
    std::set<std::string> known;
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      const ConnectionState& one = queries_.server(server);
      if (!one.connected || !known.insert(one.greeting->identity.incarnation).second) {
        continue;
      }
      const ServerIdentity& identity = one.greeting->identity;
      ChangeParticipant part{
          .is_old = source_epoch(identity) == last_,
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

  // Returns the epoch whose locks this server could supply. The number of a jump or a recovery does
  // not tell which epoch preceded it, and a former member may still have much older locks.
  [[nodiscard]] std::optional<Epoch> source_epoch(const ServerIdentity& identity) const {
    return !is_after_loss(next_.epoch) || is_named_source(identity.incarnation)
               ? identity.voted_before(next_)
               : std::nullopt;
  }

  [[nodiscard]] bool is_named_source(const std::string& incarnation) const {
    const auto is_named = [this](const std::string& address) {
      return std::ranges::count(next_.before, address) > 0;
    };
    for (std::size_t member = 0; member < next_.addresses.size(); ++member) {
      if (next_.members[member] == incarnation && is_named(next_.addresses[member])) {
        return true;
      }
    }
    return !is_jump(next_) && any_server([&](const ConnectionState& one) {
      return one.greeting && one.greeting->identity.incarnation == incarnation &&
             is_named(one.shown);
    });
  }

  // After a jump or the loss of a majority, this is the latest epoch that any server reports.
  void find_last_epoch() {
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      const auto& greeting = queries_.server(server).greeting;
      const auto voted = greeting ? source_epoch(greeting->identity) : std::nullopt;
      if (voted && (is_after_loss(next_.epoch) || epoch_after_change(*voted) == next_.epoch)) {
        last_ = std::max(last_, *voted);
      }
    }
  }

  // A server that is asked for the sealed records of the epoch being loaded replies `busy` while a
  // client is working on it.
  void check_for_busy_client(const std::function<void(bool busy)>& then) {
    bool asked = false;
    for (const auto& [server, one] : participants_) {
      if (one.state != Participation::entered || queries_.awaits_answer(server)) {
        continue;
      }
      asked = true;
      queries_.ask(server, ReadSealed{next_.id, next_.epoch, ""}, [this](const Told& reply) {
        const auto* fault = std::get_if<Fault>(&reply);
        reported_busy_ = reported_busy_ || (fault != nullptr && fault->kind == FaultKind::busy);
      });
    }
    const auto has_result = [this, asked] {
      return !asked || reported_busy_ ||
             std::ranges::none_of(participants_, [this](const auto& one) {
               return queries_.awaits_answer(one.first);
             });
    };
    wait_for(
        has_result, [] { return true; }, kEnterLimit,
        [this, then] { then(std::exchange(reported_busy_, false)); });
  }

  [[nodiscard]] Result<void> may_seal() const {
    const std::size_t old_size = next_.before.size();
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
    return overtaken_ ? std::unexpected(*overtaken_) : Result<void>();
  }

  [[nodiscard]] bool any_entering() const {
    return std::ranges::any_of(participants_, [this](const auto& one) {
      return one.second.state == Participation::entering && queries_.server(one.first).connected;
    });
  }

  // A plain-file store that crashed while entering has noted the change without sealing its locks.
  // It looks like a joining server. Entering again seals them, and the next attempt can read them.
  void resume_interrupted_entries() {
    for (const auto& [server, one] : participants_) {
      const LinkGreeting& greeting = *queries_.server(server).greeting;
      if (one.state == Participation::entered && !one.is_old && !one.begun &&
          !greeting.store.enters_epochs_atomically) {
        queries_.change_group(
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
        one.error = queries_.server(server).shown +
                    ": missed the membership change; run dex-lock reconfigure again to add it";
        continue;
      }
      one.state = Participation::entering;
      queries_.change_group(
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

  // Returns true when the transfer is over.
  bool advance_transfer() {
    transfer_->advance();
    if (options_.on_copied) {
      options_.on_copied(transfer_->locks_stored());
    }
    if (!available_at_ && has_begun()) {
      available_at_ = now();
    }
    return !transfer_->in_progress() ||
           (available_at_ &&
            queries_.has_reached(std::max(transfer_->last_reply(), *available_at_) +
                                 kStragglerLimit + 2 * (*available_at_ - sealed_at_)));
  }

  Result<void> report_transfer() {
    const SealedMerge& merge = transfer_->merge();
    report_.locks = merge.finished() ? transfer_->locks() : 0;
    report_.pause = std::chrono::ceil<milliseconds>(available_at_.value_or(now()) - sealed_at_);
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
      const ConnectionState& link = queries_.server(server);
      present.insert(link.greeting->identity.incarnation);
      if (one.begun || !std::invoke(which, one)) {
        continue;
      }
      if (!one.error.empty() || link.down) {
        lines.push_back(one.error.empty() ? link.down->text : one.error);
      } else if (queries_.awaits_answer(server)) {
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
    for (std::size_t server = 0; server < queries_.size(); ++server) {
      const ConnectionState& one = queries_.server(server);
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

  const Group next_;
  const ChangeOptions options_;
  const SteadyTime defer_until_;
  Done done_;
  Epoch last_{0};  // in which the locks were until now
  ServerQueries queries_;
  ChangeParticipants participants_;
  std::optional<RecordTransfer> transfer_;
  std::optional<Group> rival_;
  std::optional<Error> overtaken_;
  bool reported_busy_ = false;
  SteadyTime sealed_at_;
  std::optional<SteadyTime> available_at_;
  ChangeReport report_;
};

// Repeats the attempts. If they fail because a server has entered a rival change with the same
// epoch number, it completes that change instead.
class MembershipChange final : public AsyncOperation {
 public:
  MembershipChange(Runtime& runtime, Config config, Group next, ChangeOptions options,
                   Completion<ChangeReport> done)
      : runtime_(runtime),
        config_(std::move(config)),
        next_(std::move(next)),
        options_(std::move(options)),
        done_(std::move(done)) {}

  void start() {
    defer_until_ = runtime_.steady_now() + kDeferLimit;
    failures_ = 0;
    attempt();
  }

 private:
  void attempt() {
    attempt_.reset();
    auto entries = servers_around(next_, config_.servers);
    if (!entries) {
      runtime_.post(alive_.only([this, error = entries.error()] { fail_with(error); }));
      return;
    }
    Config config = config_;
    config.servers = std::move(*entries);
    attempt_.emplace(
        runtime_, std::move(config), next_, options_, defer_until_,
        [this](std::optional<Result<ChangeReport>> result) { on_result(std::move(result)); });
    options_.decided_here = false;
    attempt_->connect();
  }

  void on_result(std::optional<Result<ChangeReport>> result) {
    if (result && *result) {
      attempt_.reset();
      complete(done_, std::move(*result));
    } else if (!result || (attempt_->has_sealed() && result->error().code == Errc::no_quorum &&
                           ++failures_ < kAttemptsAfterSealing)) {
      attempt();
    } else if (attempt_->rival() && !first_error_) {
      first_error_ = result->error();
      next_ = *attempt_->rival();
      options_ = {.may_defer = options_.may_defer};
      start();
    } else {
      fail_with(result->error());
    }
  }

  void fail_with(const Error& error) {
    attempt_.reset();
    complete(done_, std::unexpected(first_error_.value_or(error)));
  }

  Runtime& runtime_;
  const Config config_;
  Group next_;
  ChangeOptions options_;
  Completion<ChangeReport> done_;
  SteadyTime defer_until_;
  int failures_ = 0;
  std::optional<Error> first_error_;  // This is set while the rival change is being completed.
  std::optional<ChangeAttempt> attempt_;
  Alive alive_;
};

}  // namespace

OperationHandle start_membership_change(Runtime& runtime, Config config, Group next,
                                        ChangeOptions options, Completion<ChangeReport> done) {
  return start_operation<MembershipChange>(runtime, std::move(config), std::move(next),
                                           std::move(options), std::move(done));
}

OperationHandle start_change_completion(Runtime& runtime, const Config& config, const Group& next,
                                        Runtime::Task done) {
  return start_membership_change(runtime, config, next, {.may_defer = true},
                                 [done = std::move(done)](const Result<ChangeReport>&) { done(); });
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

}  // namespace dexlock
