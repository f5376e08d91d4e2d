// reconfigure: gives the group other members, a step at a time.
#include "dexlock/reconfigure.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>

#include "base/try.hpp"
#include "client/admin/admin.hpp"
#include "client/admin/blocking_queries.hpp"
#include "client/admin/lock_survey.hpp"
#include "client/admin/lost_servers.hpp"
#include "client/admin/member_change.hpp"
#include "client/admin/present_group.hpp"
#include "client/admin/sealed_cleanup.hpp"
#include "client/config/client_context.hpp"
#include "client/config/named_group.hpp"
#include "client/config/remembered_servers.hpp"
#include "client/engine/engine_handle.hpp"
#include "client/ops/blocking_engine.hpp"
#include "client/ops/lock_editor.hpp"
#include "client/ops/membership_change.hpp"
#include "dexlock/error.hpp"
#include "protocol/paxos/abandonment.hpp"
#include "protocol/paxos/epoch_jump.hpp"
#include "protocol/paxos/group.hpp"
#include "protocol/paxos/successor.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/record/quorum.hpp"

namespace dexlock {
namespace {

Error changed_meanwhile() {
  return Error{
      Errc::bad_config,
      "another client has just changed the group of lock servers, or an earlier change had to be "
      "completed first; check the group with dex-lock status, then run the command again"};
}

// A group decides its next epoch in one record (protocol/paxos/successor.hpp).
using SuccessorRule = std::function<Change(const Record&, const Group&, Epoch, const OpId&)>;

// Returns the change that is decided: `next`, or one that another client decided earlier.
// `present` lists the current members.
Result<Group> change_successor(Runtime& runtime, const ClientContext& present, const Group& next,
                               const SuccessorRule& rule) {
  DrivenEngine handle(runtime, present, blocking_call_options(true, nullptr));
  LockEditor editor(handle.engine(), std::string(kSuccessorKey));
  const Alter alter{.change = [&next, &rule](const Record& base, const ReleaseSpec& spec) {
    return rule(base, next, spec.epoch, spec.op);
  }};
  TRY_ASSIGN(const auto outcome,
             handle.result_of<AmendOutcome>([&](auto done) { editor.amend(alter, done); }));
  if (const auto* declined = std::get_if<NotAmended>(&outcome);
      declined != nullptr && declined->declined == Declined::gate_closed) {
    return std::unexpected(changed_meanwhile());
  }
  const auto* amended = std::get_if<Amended>(&outcome);
  const auto decided = amended != nullptr ? parse_successor(amended->record.data) : std::nullopt;
  if (!decided) {
    return fail(Errc::bad_config,
                amended != nullptr
                    ? "cannot read the membership change that is recorded on the lock servers; "
                      "upgrade dex-lock on this host"
                    : "the addresses of the lock servers are too long; use shorter names");
  }
  return *decided;
}

// Returns a change that some server has recorded. It may not have been decided.
std::optional<Group> pending_successor(BlockingQueries& present) {
  std::optional<Group> pending;
  for (const std::size_t server : present.voters()) {
    present.read(server, std::string(kSuccessorKey), [&pending](const Reply& reply) {
      if (const auto* answer = std::get_if<Answer>(&reply); answer != nullptr && !pending) {
        pending = parse_successor(record_of(answer->state).data);
      }
    });
  }
  present.settle();
  return pending;
}

// A server that cannot read the successor record would lose its vote.
Result<void> check_all_support_epochs(BlockingQueries& members) {
  std::string failures;
  for (const std::size_t server : members.voters()) {
    members.read(server, std::string(kSuccessorKey), [&failures](const Reply& reply) {
      if (const auto* fault = std::get_if<Fault>(&reply);
          fault && fault->kind != FaultKind::corrupt) {
        failures += " | " + fault->text;
      }
    });
  }
  members.settle();
  return failures.empty()
             ? Result<void>()
             : fail(Errc::no_quorum, "every lock server must take part in raising the tokens" +
                                         failures + " | check that these servers work");
}

// Returns true if one of the servers has entered or begun an epoch since its handshake.
bool has_any_advanced(const BlockingQueries& servers) {
  const auto stage_of = [](const ServerIdentity& one) {
    return std::pair(one.proposed ? one.proposed->epoch : Epoch{0}, one.active.has_value());
  };
  Config config = servers.config();
  config.servers.clear();
  std::vector<ServerIdentity> before;
  for (std::size_t server = 0; server < servers.size(); ++server) {
    if (const auto& greeting = servers.server(server).greeting) {
      config.servers.push_back(servers.config().servers[server]);
      before.push_back(greeting->identity);
    }
  }
  if (before.empty()) {
    return false;
  }
  BlockingQueries now(servers.runtime(), config, std::nullopt, kPlanningLimits);
  now.connect();
  for (std::size_t server = 0; server < now.size(); ++server) {
    if (const auto& greeting = now.server(server).greeting;
        greeting && greeting->identity.incarnation == before[server].incarnation &&
        stage_of(greeting->identity) > stage_of(before[server])) {
      return true;
    }
  }
  return false;
}

using std::chrono::milliseconds;
using ChangeStage = ReconfigurationProgress::Stage;

constexpr milliseconds kCreationLimit{10'000};
constexpr milliseconds kPlanLifetime{5'000};

Reconfigured result_of(const ChangeReport& report) {
  return {.epoch = report.group.epoch.value,
          .locks = report.locks,
          .pause = report.pause,
          .troubles = report.troubles,
          .frozen = report.frozen,
          .lost = report.unnamed};
}

struct ChangeRequest {
  std::shared_ptr<void> resources;
  Runtime& runtime;
  ClientContext context;
  ReconfigurationOptions options = {};
  std::vector<std::string> usual_list = {};
  std::optional<Epoch> raise_to = {};  // The change keeps the members and approaches this epoch.
  bool follows_damage = false;  // An earlier change of this command could not copy some locks.
  bool is_dry_run = false;
};

bool has_damaged_locks(const Reconfigured& done) {
  return !done.frozen.empty() || !done.lost.empty();
}

class MemberChange;
Result<std::unique_ptr<MemberChange>> prepared(const ChangeRequest& request);

class MemberChange final : public Reconfiguration {
 public:
  explicit MemberChange(ChangeRequest request)
      : request_(std::move(request)),
        target_(runtime_, context_.config, std::nullopt, kPlanningLimits) {}

  // Returns false if planning must start over, because another change has finished or advanced.
  // `completed` lists the changes that earlier calls have completed.
  Result<bool> look(std::vector<ChangeReport>& completed) {
    if (context_.config.embedded_default) {
      return fail(Errc::bad_config,
                  "DEXLOCK_LOCAL selects local locks; unset it, list the servers that you want in "
                  "lock_servers, and run the command again");
    }
    const StoreWording store = store_wording(context_.config);
    if (!store.member_advice.empty()) {
      return fail(Errc::bad_config, fmt::format("reconfigure cannot change the members of {}; {} | "
                                                "to move locks there or away, run dex-lock migrate",
                                                store.description, store.member_advice));
    }
    if (!all_servers(context_.config, &Capabilities::changes_members)) {
      return fail(Errc::bad_config,
                  fmt::format("reconfigure cannot be used with {}, which is the only member of its "
                              "group; to move locks there or away, run dex-lock migrate",
                              store.product));
    }
    target_.connect();
    TRY(all_answer());
    // Locks may be unavailable right now, so this comes before any wait for other servers.
    const auto latest = group_of_new_list(target_);
    if (latest && *latest) {
      TRY(check_named_group(context_.config, (*latest)->id));
    }
    if (latest && *latest && !all_vote_in(target_, **latest) &&
        complete_earlier(**latest, completed)) {
      return false;
    }
    TRY_ASSIGN(auto present,
               find_present_group(context_, target_, options_.from, request_.usual_list));
    if (present.unfinished && complete_earlier(*present.unfinished, completed)) {
      return false;
    }
    // The members that have yet to begin the current epoch need not be in the new list.
    if (const auto& group = present.servers->assembly().group();
        group && votes(*present.servers, *group) < majority(group->members.size()) &&
        !all_vote_in(*present.servers, *group) && complete_earlier(*group, completed)) {
      return false;
    }
    if (const auto planned = make_plan(present); !planned) {
      // Servers refuse requests during another client's change, which looks like an outage.
      if (planned.error().code == Errc::no_quorum && has_any_advanced(*present.servers)) {
        return false;
      }
      return std::unexpected(planned.error());
    }
    if (!plan_.changes && !request_.raise_to) {
      TRY(conclude_without_change());
    }
    planned_at_ = runtime_.steady_now();
    for (const ChangeReport& earlier : completed) {
      if (earlier.pause.count() > 0) {
        plan_.completed.push_back(result_of(earlier));
      }
    }
    return true;
  }

  [[nodiscard]] const ReconfigurationPlan& plan() const override { return plan_; }
  // Returns why the change cannot skip epochs, or an empty string.
  [[nodiscard]] const std::string& jump_obstacle() const { return jump_obstacle_; }

  Result<Reconfigured> run() override {
    if (!plan_.changes) {
      return Reconfigured{.epoch = plan_.epoch, .locks = plan_.locks};
    }
    // Holders and free disk space may have changed while the operator was reading the plan.
    if (runtime_.steady_now() - planned_at_ > kPlanLifetime) {
      TRY(prepared(request_));
    }
    return begin_next_epoch();
  }

 private:
  Result<void> conclude_without_change() {
    if (auto note = options_.from ? std::nullopt : second_group_note(context_, group_)) {
      plan_.notes.push_back(std::move(*note));
    }
    // This finishes a recovery that was interrupted.
    return request_.is_dry_run ? Result<void>() : publish_lost_servers(runtime_, context_, group_);
  }

  Result<Reconfigured> begin_next_epoch() {
    TRY(create_stores());
    Group next = wanted();
    if (options_.from_minority) {
      next.before = survivors_;
      target_.pause(plan_.wait);
    }
    TRY(all_is_as_seen());
    if (options_.from_minority) {
      note_lost_servers(next);
    }
    // Those who are left cannot decide; who typed the group's id has.
    TRY_ASSIGN(const auto decided,
               options_.from_minority ? Result<Group>(next)
                                      : change_successor(runtime_, *before_, next, rule_for(next)));
    const bool is_ours = same_change(decided, next);
    if (cancels_only_ && decided.members != group_.members) {
      return abandon_and_restart(decided, std::nullopt);
    }
    const auto started = runtime_.steady_now();
    auto report = complete_change(decided, is_ours);
    if (!report && is_overtaken(decided)) {
      return std::unexpected(changed_meanwhile());
    }
    if (!report && !is_ours) {
      return abandon_and_restart(decided, report.error());
    }
    if (!report) {
      return fail(report.error().code,
                  report.error().text + " | fix the problem and run dex-lock reconfigure again");
    }
    if (!same_change(report->group, next)) {
      return was_announced(report->group) ? restart_after(*report)
                                          : std::unexpected(changed_meanwhile());
    }
    if (auto noted = context_.memory.remember_group(next); !noted) {
      report->troubles.push_back(noted.error().text);
    }
    if (const auto stored = publish_lost_servers(runtime_, context_, next); !stored) {
      report->troubles.push_back(stored.error().text);
    }
    const bool copied_by_another = report->locks == 0 && plan_.locks > 0;
    if (copied_by_another) {
      report->locks = plan_.locks;
      report->pause = std::chrono::ceil<milliseconds>(runtime_.steady_now() - started);
    }
    Reconfigured done = result_of(*report);
    // Only the client that copies the locks learns which of them are damaged.
    if (!copied_by_another && !needs_sealed_records(done)) {
      drop_sealed_records(runtime_, context_.config, next);
    }
    return done;
  }

  // The group cannot store anything yet, and the command may be interrupted before it can.
  void note_lost_servers(const Group& next) const {
    std::set<std::string> lost;
    for (const auto& addresses : {context_.memory.members().lost(next.id),
                                  shown_names(before_->config), group_.addresses}) {
      lost.insert(addresses.begin(), addresses.end());
    }
    for (const std::string& address : next.addresses) {
      lost.erase(address);
    }
    context_.memory.members().note_lost(next.id, {lost.begin(), lost.end()});
  }

  // Returns true if a server of the new list has moved past `change` since the plan was made.
  [[nodiscard]] bool is_overtaken(const Group& change) const {
    BlockingQueries now(runtime_, context_.config, std::nullopt, kPlanningLimits);
    now.connect();
    const auto latest = group_of_new_list(now).value_or(std::nullopt);
    return latest && latest->id == change.id && latest->epoch > change.epoch &&
           latest != group_of_new_list(target_).value_or(std::nullopt);
  }

  [[nodiscard]] SuccessorRule rule_for(const Group& change) const {
    if (!is_jump(change)) {
      return decide_successor;
    }
    return [planned = group_.epoch](const Record& base, const Group& next, Epoch epoch,
                                    const OpId& op) {
      return decide_jump(base, next, planned, epoch, op);
    };
  }

  // After damage or a loss, they may be the only record of a lock's holder, value and done keys.
  [[nodiscard]] bool needs_sealed_records(const Reconfigured& done) const {
    return !done.troubles.empty() || options_.from_minority || request_.follows_damage ||
           has_damaged_locks(done) || std::ranges::any_of(plan_.completed, has_damaged_locks);
  }

  [[nodiscard]] const ServerIdentity& identity(std::size_t server) const {
    return target_.server(server).greeting->identity;
  }

  Result<void> all_answer() const {
    std::string silent;
    for (std::size_t server = 0; server < target_.size(); ++server) {
      const ConnectionState& one = target_.server(server);
      if (!one.connected) {
        silent += " | " + (one.down ? one.down->text : one.shown + ": no answer");
      }
    }
    if (!silent.empty() && request_.raise_to) {
      return fail(Errc::no_quorum,
                  "every lock server must be reachable to raise the tokens" + silent +
                      " | start these servers, or replace them with dex-lock reconfigure");
    }
    return silent.empty() ? Result<void>()
                          : fail(Errc::no_quorum,
                                 "every server in the new list must be reachable" + silent +
                                     " | start these servers, or remove them from lock_servers");
  }

  // Returns false if one of the servers has entered this epoch without beginning it.
  [[nodiscard]] static bool all_vote_in(const BlockingQueries& servers, const Group& epoch) {
    for (std::size_t server = 0; server < servers.size(); ++server) {
      const auto& greeting = servers.server(server).greeting;
      if (greeting && greeting->identity.proposed &&
          same_change(*greeting->identity.proposed, epoch) && !greeting->identity.active) {
        return epoch.epoch.value == 1;
      }
    }
    return true;
  }

  void report_progress(ChangeStage stage, std::size_t done, std::size_t total) const {
    if (options_.on_progress) {
      options_.on_progress({.stage = stage, .done = done, .total = total});
    }
  }

  Result<ChangeReport> complete_change(const Group& change, bool decided_here) const {
    ChangeOptions options{.decided_here = decided_here, .on_copied = [this](std::size_t locks) {
                            report_progress(ChangeStage::copying, locks, plan_.locks);
                          }};
    std::optional<Result<ChangeReport>> result;
    const OperationHandle operation = start_membership_change(
        runtime_, context_.config, change, std::move(options),
        [&result](Result<ChangeReport> report) { result = std::move(report); });
    runtime_.run_until([&result] { return result.has_value(); });
    return result ? std::move(*result) : fail(Errc::outcome_unknown, "the call was interrupted");
  }

  // Returns true if it has just completed `change`. Each change is tried once.
  bool complete_earlier(const Group& change, std::vector<ChangeReport>& completed) {
    const auto is_same = [&change](const Group& other) { return same_change(other, change); };
    if (std::ranges::any_of(completed, is_same, &ChangeReport::group) ||
        (stuck_ && is_same(stuck_->first))) {
      return false;
    }
    const auto done =
        request_.is_dry_run
            ? fail(Errc::no_quorum,
                   "cannot show a plan, because an earlier change of servers is unfinished; to "
                   "finish it, run dex-lock reconfigure without --dry-run")
            : complete_change(change, false);
    if (done) {
      completed.emplace_back(*done).group = change;
    } else {
      stuck_.emplace(change, done.error());
    }
    return done.has_value();
  }

  // An earlier change was decided, and is unwanted or has failed with `why`. The group first moves
  // to that change's epoch with the members it has, which rules the change out. Then this change is
  // planned again.
  // See protocol/paxos/abandonment.hpp.
  Result<Reconfigured> abandon_and_restart(const Group& decided, const std::optional<Error>& why) {
    if (why && (decided.members == group_.members || addresses_.empty())) {
      return std::unexpected(cannot_complete(*why));
    }
    const auto replacement = change_successor(
        runtime_, *before_, replacement_for(decided, group_, addresses_), replace_successor);
    const auto done =
        replacement ? complete_change(*replacement, true) : std::unexpected(replacement.error());
    if (!done) {
      return std::unexpected(cannot_complete(why.value_or(done.error())));
    }
    if (!same_change(done->group, *replacement) && !was_announced(done->group)) {
      return std::unexpected(changed_meanwhile());
    }
    return restart_after(*done);
  }

  // Returns true if `change` is the earlier change that the plan mentions, or its cancellation.
  [[nodiscard]] bool was_announced(const Group& change) const {
    return announced_ && change.epoch == announced_->epoch &&
           (change.members == announced_->members || change.members == group_.members);
  }

  // Plans and runs this change again, starting from the epoch that `earlier` has begun.
  Result<Reconfigured> restart_after(const ChangeReport& earlier) {
    // This host may have its own names for the members that have stayed.
    std::vector<std::string> from = earlier.group.addresses;
    for (std::size_t member = 0; member < from.size(); ++member) {
      const auto at = static_cast<std::size_t>(
          std::ranges::find(group_.members, earlier.group.members[member]) -
          group_.members.begin());
      if (at < addresses_.size() && std::ranges::count(from, addresses_[at]) == 0) {
        from[member] = addresses_[at];
      }
    }
    ChangeRequest again = request_;
    again.follows_damage = request_.follows_damage || has_damaged_locks(result_of(earlier));
    again.options.from = fmt::format("{}", fmt::join(from, " "));
    TRY_ASSIGN(const auto change, prepared(again));
    change->announced_.reset();  // The operator does not see this plan.
    TRY_ASSIGN(auto changed, change->run());
    changed.pause += earlier.pause;
    std::ranges::copy(earlier.frozen, std::back_inserter(changed.frozen));
    std::ranges::copy(earlier.unnamed, std::back_inserter(changed.lost));
    return changed;
  }

  [[nodiscard]] Error cannot_complete(const Error& why) const {
    return request_.is_dry_run
               ? why
               : Error{
                     why.code,
                     "an earlier membership change cannot be completed: " + why.text +
                         " | if the required servers are permanently lost, pass --from-minority " +
                         (stuck_ ? stuck_->first.id : group_.id)};
  }

  // Sets group_. After the loss of a majority, it may connect to more servers.
  Result<void> choose_group(PresentGroup& present) {
    const auto& group = present.servers->assembly().group();
    const bool lacks_majority =
        !group || votes(*present.servers, *group) < majority(group->members.size());
    if (present.unfinished && options_.from_minority && lacks_majority) {
      group_ = *present.unfinished;  // nobody has begun it, and nobody will
      Config config = context_.config;
      TRY_ASSIGN(config.servers, servers_around(group_, context_.config.servers));
      present.servers =
          std::make_unique<BlockingQueries>(runtime_, config, std::nullopt, kPlanningLimits);
      present.servers->connect();
      return {};
    }
    if (stuck_ && !options_.from_minority && lacks_majority) {
      return std::unexpected(cannot_complete(stuck_->second));
    }
    if (const AssemblyProblem* problem = present.servers->assembly().fatal_problem()) {
      return fail(Errc::bad_config, problem->text);
    }
    if (!group) {
      return fail(Errc::no_quorum, "the current group of lock servers cannot be found: " +
                                       present.servers->assembly().waiting_for());
    }
    group_ = *group;
    return {};
  }

  Result<void> make_plan(PresentGroup& present) {
    TRY(choose_group(present));
    TRY(check_stores_can_join(target_, group_));
    BlockingQueries& servers = *present.servers;
    before_.emplace(context_);
    before_->config.servers = servers.config().servers;
    before_->memory = memory_of_servers(before_->paths.state(), before_->config);
    addresses_ = member_addresses(servers, group_);
    plan_ = {.group = group_.id, .epoch = group_.epoch.value};
    const std::vector<std::size_t> left = latest_voters(servers, group_);
    if (left.empty()) {
      return fail(Errc::no_quorum,
                  "none of the servers that store this group's locks can be reached; start them, "
                  "then run the command again");
    }
    survivors_ = shown(servers, left);
    if (request_.raise_to && group_.epoch >= *request_.raise_to) {
      plan_.changes = false;
      return {};
    }
    TRY(request_.raise_to ? plan_raise() : Result<void>());
    plan_members(servers);
    const std::size_t needed = majority(group_.members.size());
    TRY(may_go_on(votes(servers, group_), needed));
    if (options_.from_minority) {
      TRY(check_no_survivor_is_missed(servers, target_, group_));
    }
    plan_.may_fail_now = left.size() - std::min(needed, left.size());
    plan_.may_fail_after = target_.size() - majority(target_.size());
    if (!present.note.empty()) {
      plan_.notes.push_back(std::move(present.note));
    }
    return survey_with_earlier_change(present, left);
  }

  // An earlier change can still resume, so it needs a new epoch even if the members are right.
  Result<void> survey_with_earlier_change(PresentGroup& present,
                                          const std::vector<std::size_t>& voters) {
    const auto pending = pending_successor(*present.servers);
    const bool is_unchanged = !plan_.changes;
    plan_.changes = plan_.changes || pending;
    TRY(survey_locks(*present.servers, voters, group_, target_, options_, plan_));
    if (pending && is_unchanged) {
      announced_ = pending;
      cancels_only_ = pending->members != group_.members && !addresses_.empty();
      plan_.notes.push_back(fmt::format(
          "an earlier reconfigure did not finish moving the locks to {}; {}",
          fmt::join(pending->addresses, " "),
          cancels_only_ ? "that move will be canceled" : "that change will be completed"));
    } else if (pending && pending->members != wanted().members) {
      announced_ = pending;
      plan_.pause *= 2;
      plan_.notes.push_back(fmt::format(
          "an earlier reconfigure did not finish moving the locks to {}; that move will be "
          "completed first if those servers are available, and canceled otherwise",
          fmt::join(pending->addresses, " ")));
    } else if (request_.is_dry_run && present.unfinished) {
      plan_.notes.emplace_back(
          "an earlier change of servers is unfinished; without --dry-run, the command first tries "
          "to finish it, which can change this plan");
    }
    return {};
  }

  Result<void> plan_raise() {
    if (wanted().members != group_.members) {
      return fail(Errc::bad_config,
                  fmt::format("the tokens cannot be raised, because the listed servers are not "
                              "exactly the members of their group ({}) | correct lock_servers, or "
                              "run dex-lock reconfigure if a server has lost its store",
                              fmt::join(addresses_, " ")));
    }
    TRY(check_all_support_epochs(target_));
    for (std::size_t server = 0; server < target_.size(); ++server) {
      const ConnectionState& one = target_.server(server);
      // A recovery from a member that has missed two jumps would repeat tokens.
      if (!votes_in(identity(server), group_)) {
        jump_obstacle_ =
            one.shown + " keeps missing membership changes; check it with dex-lock doctor";
      }
      // If this server crashed while entering the jump, its old copy would pass for the latest.
      if (!one.greeting->store.enters_epochs_atomically && identity(server).sealed) {
        jump_obstacle_ =
            one.shown + " keeps an old copy of the locks; run dex-lock prune --old-copies";
      }
    }
    return {};
  }

  static std::vector<std::string> shown(const BlockingQueries& present,
                                        const std::vector<std::size_t>& servers) {
    std::vector<std::string> addresses;
    std::ranges::transform(servers, std::back_inserter(addresses),
                           [&present](std::size_t server) { return present.server(server).shown; });
    return addresses;
  }

  [[nodiscard]] static std::size_t votes(const BlockingQueries& present, const Group& group) {
    std::set<std::string> voters;  // A store may be listed by two names.
    for (std::size_t server = 0; server < present.size(); ++server) {
      const auto& greeting = present.server(server).greeting;
      if (present.server(server).connected && votes_in(greeting->identity, group)) {
        voters.insert(greeting->identity.incarnation);
      }
    }
    return voters.size();
  }

  [[nodiscard]] static bool votes_in(const ServerIdentity& identity, const Group& group) {
    return identity.active == group.id && identity.proposed &&
           same_change(*identity.proposed, group);
  }

  void plan_members(const BlockingQueries& present) {
    std::set<std::string> stay;
    bool was_away = false;  // and has to be loaded anew
    for (std::size_t server = 0; server < target_.size(); ++server) {
      const bool member = std::ranges::binary_search(group_.members, identity(server).incarnation);
      was_away = was_away || (member && !votes_in(identity(server), group_));
      if (member) {
        stay.insert(identity(server).incarnation);
      }
      plan_.members.push_back(
          {.address = target_.server(server).shown,
           .part = member ? PlannedMember::Part::stays : PlannedMember::Part::joins});
    }
    for (std::size_t server = 0; server < present.size(); ++server) {
      const ConnectionState& one = present.server(server);
      const bool joins_after_loss =
          options_.from_minority &&
          std::ranges::count(context_.config.servers, one.shown, &ServerEntry::shown) > 0;
      if (!joins_after_loss &&
          (!one.greeting || !stay.contains(one.greeting->identity.incarnation))) {
        plan_.members.push_back({.address = one.shown,
                                 .part = PlannedMember::Part::leaves,
                                 .trouble = one.down ? one.down->text : ""});
      }
    }
    plan_.changes = request_.raise_to || was_away || stay.size() != target_.size() ||
                    stay.size() != group_.members.size() || has_new_addresses();
  }

  // The first epoch records no addresses, so only this host's saved list can show a move.
  [[nodiscard]] bool has_new_addresses() const {
    if (group_.epoch.value > 1) {
      return wanted().addresses != group_.addresses;
    }
    const auto saved = context_.memory.members().of(group_.id);
    return saved && !std::ranges::is_permutation(*saved, shown_names(context_.config));
  }

  Result<void> may_go_on(std::size_t voters, std::size_t needed) const {
    if (options_.from_minority && voters >= needed) {
      return fail(Errc::bad_config,
                  "a majority of the current lock servers is reachable; run the command without "
                  "--from-minority");
    }
    if (options_.from_minority && *options_.from_minority != group_.id) {
      return fail(Errc::bad_config,
                  "the group ID that you gave does not match these lock servers, whose ID is " +
                      group_.id +
                      " | pass this ID to --from-minority to continue with the remaining servers; "
                      "any changes stored only on the lost servers will be discarded");
    }
    return voters >= needed || options_.from_minority
               ? Result<void>()
               : fail(Errc::no_quorum,
                      fmt::format(
                          "only {} of the {} current lock servers are usable ({} needed); if "
                          "the others are permanently lost, pass --from-minority {}",
                          voters, group_.members.size(), needed, group_.id));
  }

  Result<void> create_stores() {
    std::string trouble;
    for (std::size_t server = 0; server < target_.size(); ++server) {
      if (identity(server).incarnation.empty()) {
        target_.change_group(
            server, {.kind = GroupStep::Kind::create, .group = {}},
            [&trouble](const Result<Group>& made) { trouble += made ? "" : made.error().text; });
      }
    }
    target_.settle();
    const auto end = runtime_.steady_now() + target_.handshake_limit(kCreationLimit);
    for (std::size_t server = 0; server < target_.size() && trouble.empty(); ++server) {
      const auto has_store = [&] { return !identity(server).incarnation.empty(); };
      target_.run_until(
          [&] { return has_store() || target_.server(server).down || target_.has_reached(end); });
      if (!has_store()) {
        const ConnectionState& one = target_.server(server);
        trouble = one.down ? one.down->text : one.shown + ": cannot create a store on this server";
      }
    }
    return trouble.empty() ? Result<void>() : fail(Errc::io, trouble);
  }

  // Time has passed since: somebody may have used the new servers, or the lost ones are back.
  Result<void> all_is_as_seen() const {
    BlockingQueries now(runtime_, context_.config, std::nullopt, kPlanningLimits);
    now.connect();
    for (std::size_t server = 0; server < now.size(); ++server) {
      const auto& greeting = now.server(server).greeting;
      if (!greeting || greeting->identity.incarnation != identity(server).incarnation ||
          greeting->identity.proposed != identity(server).proposed) {
        return fail(Errc::bad_config,
                    now.server(server).shown +
                        ": its store changed after reconfigure started; run the command again");
      }
    }
    if (!options_.from_minority) {
      return {};
    }
    BlockingQueries before(runtime_, before_->config, std::nullopt, kPlanningLimits);
    before.connect();
    if (votes(before, group_) >= majority(group_.members.size())) {
      return fail(Errc::bad_config,
                  "a majority of the current lock servers is reachable again; run the command "
                  "without --from-minority");
    }
    return shown(before, latest_voters(before, group_)) == survivors_
               ? Result<void>()
               : fail(Errc::bad_config,
                      "the set of reachable lock servers changed after reconfigure started; run "
                      "the command again");
  }

  // The group with the members of the new list.
  [[nodiscard]] Group wanted() const {
    std::vector<std::pair<std::string, std::string>> members;
    for (std::size_t server = 0; server < target_.size(); ++server) {
      members.emplace_back(identity(server).incarnation, target_.server(server).shown);
    }
    std::ranges::sort(members);
    Group next{.id = group_.id,
               .epoch = options_.from_minority ? epoch_after_loss(group_.epoch)
                                               : epoch_after_change(group_.epoch),
               .before = shown_names(before_->config)};
    for (auto& [incarnation, address] : members) {
      next.members.push_back(std::move(incarnation));
      next.addresses.push_back(std::move(address));
    }
    if (request_.raise_to && jump_obstacle_.empty()) {
      next.epoch = epoch_toward(group_.epoch, *request_.raise_to);
      next.before = next.addresses;
    }
    return next;
  }

  const ChangeRequest request_;
  Runtime& runtime_ = request_.runtime;
  const ClientContext& context_ = request_.context;
  const ReconfigurationOptions& options_ = request_.options;
  BlockingQueries target_;
  std::optional<ClientContext> before_;
  Group group_;
  std::vector<std::string> addresses_;            // of its members, in their order
  std::optional<std::pair<Group, Error>> stuck_;  // An earlier change failed to complete.
  std::vector<std::string> survivors_;            // of its members, by their addresses
  std::optional<Group> announced_;                // The plan mentions this earlier change.
  bool cancels_only_ = false;  // The members are right, but that change would replace them.
  std::string jump_obstacle_;
  ReconfigurationPlan plan_;
  SteadyTime planned_at_;
};

Result<std::unique_ptr<MemberChange>> prepared(const ChangeRequest& request) {
  for (std::vector<ChangeReport> completed;;) {
    auto change = std::make_unique<MemberChange>(request);
    TRY_ASSIGN(const auto looked, change->look(completed));
    if (looked) {
      return change;
    }
  }
}

}  // namespace

Result<std::unique_ptr<Reconfiguration>> prepare_reconfiguration(
    Runtime& runtime, const ClientContext& context, const ReconfigurationOptions& options,
    const std::vector<std::string>& usual_list, std::shared_ptr<void> resources) {
  return prepared({std::move(resources), runtime, context, options, usual_list});
}

Result<ReconfigurationPlan> preview_reconfiguration(Runtime& runtime, const ClientContext& context,
                                                    const ReconfigurationOptions& options,
                                                    const std::vector<std::string>& usual_list) {
  ChangeRequest request{nullptr, runtime, context, options, usual_list};
  request.is_dry_run = true;
  TRY_ASSIGN(const auto change, prepared(request));
  return change->plan();
}

Result<void> change_to_epoch(Runtime& runtime, const ClientContext& context, Epoch least) {
  // An ordinary change removes the obstacles to a jump, unless another client completes it.
  constexpr int kRepairsMax = 2;
  for (int repairs = 0;;) {
    TRY_ASSIGN(
        const auto change,
        prepared({.resources = {}, .runtime = runtime, .context = context, .raise_to = least}));
    repairs = change->jump_obstacle().empty() ? 0 : repairs + 1;
    if (repairs > kRepairsMax) {
      return fail(Errc::no_quorum,
                  "the tokens cannot be raised, because " + change->jump_obstacle());
    }
    TRY_ASSIGN(const auto done, change->run());
    // In a small group, such an epoch would look like a recovery, after which no host is fenced.
    if (change->plan().changes && context.config.servers.size() < 3 && done.epoch >= least.value &&
        done.epoch > kEpochsLeftOut && is_after_loss(Epoch{done.epoch})) {
      least = Epoch{done.epoch + 1};
    }
    if (done.epoch >= least.value) {
      return {};
    }
  }
}

}  // namespace dexlock
