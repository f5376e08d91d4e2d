// The acceptor whose durable state lies in etcd: it runs here, between reading the keys of a lock
// (client/backends/etcd/rules/etcd_sight.hpp) and changing them by one transaction that compares
// their revisions. The cluster as a whole is a single acceptor (single_acceptor.hpp).
//
// Invariants:  a change is written only over the very state that apply() saw: the record's
//              revision, and of the soft state what the decision rests on;
//              a record that is not there is made first, so that its tokens count from a revision
//              that no other record of this lock has;
//              a refusal, and the promise to a prepare, come from a state read within the request;
//              a call whose outcome is unknown is followed by reading, never by a guess: a value
//              that may have been accepted, and overwritten, is never told to be refused.
// Threads: none; one object for one request.      Never does: I/O, clock reads.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "client/backends/etcd/rules/etcd_memory.hpp"
#include "client/backends/etcd/rules/etcd_txns.hpp"
#include "client/backends/etcd/rules/service.hpp"

namespace dexlock {

// The client whose requests for one lock are carried out in the order in which it makes them: its
// tickets, and the value by which it gives the lock up. Else the next holder could find the ticket
// of a client that has gone, and hand the lock to it.
[[nodiscard]] std::optional<ClientId> client_in_order(const Request& request);

class EtcdAcceptor {
 public:
  // Either a transaction to run or the reply.
  struct Output {
    std::optional<EtcdTxn> txn;
    std::optional<std::int64_t> lease_seconds;  // of a ticket: at least so long
    std::optional<Reply> reply;
    bool crowded = false;  // others write all the time: some pause before that transaction
    // The transaction only reads a long queue. The caller may drop it, and call start() again after
    // another request has read the lock.
    bool can_share = false;
  };

  EtcdAcceptor(EtcdPlace place, std::shared_ptr<EtcdMemory> memory, Request request);

  [[nodiscard]] Output start();
  [[nodiscard]] Output on_outcome(const EtcdOutcome& outcome);
  // What was asked may or may not have happened. `or_else`: the reply if it has not, instead of
  // another try.
  [[nodiscard]] Output on_unknown(std::optional<Fault> or_else = std::nullopt);

  // Nothing more comes: what was asked may have happened, or may happen yet.
  void give_up();

  // For a transaction of several heartbeats (etcd_requests.cpp): start() if that is one
  // change without a look before. Its outcome comes by on_beaten(), or start() follows.
  [[nodiscard]] std::optional<EtcdTxn> beat();
  // It has been written, and `tickets` are the lock's.
  [[nodiscard]] Reply on_beaten(std::int64_t revision, const std::vector<EtcdKeyValue>& tickets);

  [[nodiscard]] const EtcdKeys& keys() const { return place_.keys; }

 private:
  [[nodiscard]] Output counted(Output output);
  void remember(const EtcdSight& seen);
  [[nodiscard]] Output begin();
  [[nodiscard]] Output conclude(const EtcdOutcome& outcome);
  [[nodiscard]] Output evaluate(const EtcdSight& seen, bool fresh);
  [[nodiscard]] std::optional<Ballot> fast_proposers_promise() const;
  [[nodiscard]] bool removes_unseen(const EtcdSight& seen) const;
  [[nodiscard]] Output settle(Verdict verdict, const EtcdSight& seen, bool fresh) const;
  [[nodiscard]] Output without_record(const EtcdSight& seen, bool fresh) const;
  [[nodiscard]] Output look() const;
  [[nodiscard]] Output answer(Verdict verdict, const EtcdSight& seen) const;
  [[nodiscard]] Output fault(FaultKind kind, const std::string& text) const;
  [[nodiscard]] EtcdTxn writing(const EtcdSight& seen, const Durable& next);
  [[nodiscard]] Output on_written(const EtcdOutcome& outcome);
  [[nodiscard]] Output on_posted(std::int64_t revision);

  EtcdPlace place_;
  std::shared_ptr<EtcdMemory> memory_;
  Request request_;
  std::optional<Ballot> promised_at_start_;  // This is fast_proposers_promise() on arrival.
  std::optional<Verdict> verdict_;           // of the change under way
  std::optional<EtcdSight> next_;  // This is the state after the write, except for its revisions.
  bool changes_ = false;           // something under way
  bool maybe_done_ = false;        // a change had no answer
  std::optional<Fault> or_else_;
  std::optional<EtcdSight> beaten_over_;  // by beat()
  std::uint64_t asked_after_ = 0;         // that call
  std::uint64_t call_ = 0;                // under way
  std::uint64_t shared_call_ = 0;         // This call is a read that other requests may share.
  std::uint32_t lost_ = 0;
};

}  // namespace dexlock
