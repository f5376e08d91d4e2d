// The checkers of one run. They see only what crosses a boundary of the shipped client: messages on
// links, changes on servers, and the results of API calls.
//
// Threads: none.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "protocol/paxos/group.hpp"
#include "protocol/wire/where.hpp"
#include "sim/base/counts.hpp"
#include "sim/base/run_report.hpp"
#include "sim/base/scenario.hpp"
#include "sim/base/schedule.hpp"
#include "sim/judge/abandonment_judge.hpp"
#include "sim/judge/eviction_judge.hpp"
#include "sim/judge/forming_judge.hpp"
#include "sim/judge/hold_judge.hpp"
#include "sim/judge/idle_judge.hpp"
#include "sim/judge/job_judge.hpp"
#include "sim/judge/offer_judge.hpp"
#include "sim/judge/outcome_judge.hpp"
#include "sim/judge/proposal_watch.hpp"
#include "sim/judge/queue_judge.hpp"
#include "sim/judge/reservation_judge.hpp"
#include "sim/judge/transfer_log.hpp"

namespace dexlock::sim {

class Checkers;
class LockCheckers;

// These check the record of one lock in one group of servers.
class RegisterCheckers {
 public:
  RegisterCheckers(Checkers& all, LockCheckers& lock, std::size_t members);

  void on_sent(const Peer& peer, const Request& request);
  void on_received(const Peer& peer, const SentRequest& sent, const Answer& answer);
  // A member has applied `request`, and now has `durable`.
  void on_applied(std::size_t member, const Request& request, const Step& step,
                  const Durable& durable);
  void on_ticket_removed(const Peer& peer, Epoch epoch, const Ticket& ticket,
                         const Ballot& promised);
  // A member has pruned its record, which was `durable`.
  void on_removed(std::size_t member, const Durable& durable);
  // A member has accepted `value`. Returns true if that made it chosen.
  bool on_vote(std::size_t member, const Ballot& ballot, const Record& value);

  RegisterJudge registers;
  EvictionJudge evictions;
  OfferJudge offers;
  LinearizableJudge linearizable;
  QueueJudge queue;

 private:
  Checkers& all_;
  LockCheckers& lock_;
  ProposalWatch proposals_;
};

// These check what the users of one lock name experience, in whichever group the lock is.
class LockCheckers {
 public:
  explicit LockCheckers(Checkers& all);

  // Compares what `user` holds with what all other users hold.
  void check_hold(std::size_t user);
  // The API has reported a grant. Returns the client that has it, if it is the one named by `who`.
  std::optional<ClientId> on_granted(const std::string& who, FencingToken token);
  void on_granted(const ClientId& client, FencingToken token);
  void on_releasing(const ClientId& client);
  // The API has reported that the release is confirmed.
  void on_released(const ClientId& client);
  // Returns the latest chosen record of the group that is responsible for the lock.
  [[nodiscard]] const Record& newest() const;

  void on_vote(const Record& value);
  void on_chosen(const Record& value);
  // Checks the reservations and the outcome in the group that is responsible for the lock.
  void check_present_record();
  // Returns true if another run had superseded the holder `who` before it was granted `token`.
  [[nodiscard]] bool was_superseded(const std::string& who, FencingToken token) const;

  AbandonmentJudge abandoned;
  HoldJudge holds;
  IdleJudge idle;
  JobJudge jobs;
  ReservationJudge reservations;
  OutcomeJudge outcomes;
  TransferLog transfers;
  // Each of these returns what one user holds at the moment.
  std::map<std::size_t, std::function<std::optional<Hold>()>> users;
  std::vector<RegisterCheckers*> groups;

 private:
  Checkers& all_;
  std::map<std::pair<std::string, FencingToken>, bool> superseded_;
};

class Checkers {
 public:
  Checkers(const Scenario& the_scenario, const Schedule& schedule, Counts& the_counts,
           Findings& the_findings)
      : scenario(the_scenario),
        counts(the_counts),
        findings(the_findings),
        forming(the_findings),
        schedule_(schedule) {}

  [[nodiscard]] LockCheckers& lock(const std::string& name);
  [[nodiscard]] RegisterCheckers& register_of(const std::string& group, const std::string& name);

  // A member of `group` has begun to vote in its epoch.
  void on_epoch(const Group& group);
  // A group that on_epoch() has not announced has one member.
  [[nodiscard]] Peer peer_at(const Where& where) const;

  void on_ticket(const Ticket& ticket);
  // A `reserve` raises its timeout after slow replies, and blocks the queue for up to twice that
  // timeout if it dies. Returns the most that the tickets so far can add to the usual delay.
  [[nodiscard]] Nanoseconds reserve_delay() const { return reserve_delay_; }

  [[nodiscard]] Nanoseconds now() const { return schedule_.now(); }
  // Checks that no lock is still held for a request that was given up by the time `latest`.
  void check_abandoned(Nanoseconds latest);
  // Adds the checkers' statistics to the report.
  void summarize(RunReport& report) const;

  const Scenario& scenario;
  Counts& counts;
  Findings& findings;
  FormingJudge forming;

 private:
  const Schedule& schedule_;
  Nanoseconds reserve_delay_{};
  std::map<std::string, LockCheckers> locks_;
  std::map<std::pair<std::string, std::string>, RegisterCheckers> registers_;
  std::map<std::string, std::map<Epoch, std::vector<std::string>>> members_;
};

}  // namespace dexlock::sim
