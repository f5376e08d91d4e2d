// Checks that, soon after the faults have ended, no lock belongs to a client that has given it up
// ("abandoned"). That client must be alive, or have exited with every release confirmed.
//
// A client cannot prevent a grant that comes after its own release has been chosen, through a
// ticket that a server has kept or a fast request that was delayed. One such grant is excused.
// A waiter may also leave without a write, once another client's value has made its removal final.
//
// Threads: none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "base/instant.hpp"
#include "protocol/paxos/ballot.hpp"
#include "protocol/record/record.hpp"
#include "protocol/record/ticket.hpp"
#include "sim/base/finding.hpp"

namespace dexlock::sim {

class AbandonmentJudge {
 public:
  explicit AbandonmentJudge(Findings& findings) : findings_(findings) {}

  void on_request(const Ticket& asker);  // A client has sent a fast request.
  // A ticket is a new request only once, although a link may send it to a slow server much later.
  void on_ticket(const Ticket& ticket);
  // One of the epoch's `members` has removed the client's ticket, and had promised `promised` then.
  void on_ticket_removed(const ClientId& client, Epoch epoch, std::size_t member,
                         std::size_t members, const Ballot& promised);
  void on_chosen(const Ballot& ballot, const Record& value);
  void on_record_removed() { has_record_ = false; }  // The latest chosen value is gone.
  // The user has canceled the request `who`, has seen it fail, or has released its lease.
  void on_given_up(const std::string& who, std::function<bool()> is_responsible, Nanoseconds now);

  // Reports a holder in `record` that was given up by the time `latest`.
  void check(const Record& record, Nanoseconds latest, Nanoseconds now);

 private:
  struct GivenUp {
    std::function<bool()> is_responsible;
    Nanoseconds at;
  };

  struct Removal {
    std::map<Epoch, std::set<std::size_t>> members;
    Ballot promised{};  // This is the highest promise among the first majority of them.
    bool has_majority = false;
  };

  // Returns true if the latest chosen value decides whether the client has left.
  bool settle(const ClientId& client, const Removal& removal);
  [[nodiscard]] bool is_excused(const ClientId& client) const;

  Findings& findings_;
  std::map<ProposerId, ClientId> clients_;
  std::set<std::pair<ClientId, std::uint32_t>> tickets_;  // The number is the ticket's refresh.
  std::map<ClientId, Removal> removals_;
  Ballot chosen_at_{};
  std::set<ClientId> chosen_holders_;
  // These clients have withdrawn, and have received these grants since.
  std::map<ClientId, std::set<FencingToken>> withdrawn_;
  std::map<std::string, GivenUp> given_up_;
  bool has_record_ = false;
};

}  // namespace dexlock::sim
