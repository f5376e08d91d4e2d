// Checks that no work ever begins under a handover that is removed as unused, whether before or
// after that removal ("offers"). Such a removal leaves no previous holder in the record, so the
// next holder would neither fence that work nor wait for it to stop.
//
// Threads: none.
#pragma once

#include <map>
#include <set>

#include "protocol/paxos/message.hpp"
#include "protocol/record/record.hpp"
#include "sim/base/finding.hpp"

namespace dexlock::sim {

class OfferJudge {
 public:
  explicit OfferJudge(Findings& findings) : findings_(findings) {}

  void on_evict_sent(const Prepare& prepare) { victims_[prepare.ballot] = prepare.victim; }
  void on_proposed(const Ballot& ballot, const Record& base);
  // The value at `ballot` has taken effect, or another proposer could complete it.
  void on_stored(const Ballot& ballot, const Record& value, Nanoseconds now);
  // The API has reported this grant to its caller.
  void on_work(const Holder& holder, Nanoseconds now);

 private:
  void check(const GrantId& grant, Nanoseconds now);

  Findings& findings_;
  std::map<Ballot, FencingToken> victims_;
  std::map<Ballot, Record> bases_;
  std::set<GrantId> removed_;
  std::set<GrantId> used_;
};

}  // namespace dexlock::sim
