// Judges the register: keeps every vote that any server ever gave, and checks after each that
//
//   ballots:   one ballot carries one value and is asked for by one process (a fast one carries
//              one of each server), and no server's promise, fence or vote ever goes down;
//   chain:     what is chosen descends from everything chosen below it, and so does every vote
//              above a chosen ballot: no holder comes back, no token is given twice or to two;
//   releases:  an acknowledged grant is in the chain, an acknowledged release is never undone.
//
// Descent is read off the records themselves: a descendant's count is no smaller, and whatever it
// lists with a token its ancestor had already given must stand in the ancestor just so.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <string>
#include <vector>

#include "protocol/paxos/acceptor.hpp"
#include "protocol/record/record.hpp"
#include "sim/base/finding.hpp"

namespace dexlock::sim {

class RegisterJudge {
 public:
  RegisterJudge(std::size_t servers, Findings& findings);

  // In `epoch`, and until a later one is told, the group has so many members.
  void on_epoch(Epoch epoch, std::size_t servers) { members_[epoch.value] = servers; }

  // `process` asks for promises of `ballot`, for the first time.
  void on_prepared(const Ballot& ballot, const std::string& process, Nanoseconds now);

  // Server `server` now has this on its disk, or says so.
  void on_durable(std::size_t server, const Durable& durable, Nanoseconds now);

  // The record of the only server, which was removed or never there, begins anew, with `first`:
  // counting from above all tokens that were ever given. A stand-in there that has the token of an
  // earlier grant is its suspended holder, which only the client of that grant may resume.
  void on_made(const Record& first, Nanoseconds now, Epoch epoch = Epoch{1});

  // `server` has pruned the record. Its vote and its fence are gone, but its promise must stay.
  void on_removed(std::size_t server, Epoch epoch);

  // `server` accepted `value` at `ballot`: on its disk, or so it answered. True if that made the
  // ballot chosen.
  bool on_vote(std::size_t server, const Ballot& ballot, const Record& value, Nanoseconds now);

  // What was voted for at a classic ballot; FREE if nothing was.
  [[nodiscard]] Record value_at(const Ballot& classic) const;
  // The newest record that was chosen.
  [[nodiscard]] const Record& newest() const {
    return chosen_.empty() ? first_ : *chosen_.rbegin()->second;
  }

  void on_granted(const ClientId& client, FencingToken token, Nanoseconds now);
  // Returns the grant with this token that a chosen value lists, or null.
  [[nodiscard]] const Holder* grant_of(FencingToken token) const {
    const auto at = granted_.find(token);
    return at == granted_.end() ? nullptr : &at->second;
  }
  void on_releasing(const ClientId& client, Nanoseconds now);
  void on_released(const ClientId& client, Nanoseconds now);

  [[nodiscard]] std::uint64_t chosen() const { return chosen_count_; }
  [[nodiscard]] std::uint64_t grants() const { return granted_.size(); }
  [[nodiscard]] std::size_t largest_record() const { return largest_record_; }

 private:
  struct Vote {
    Record value;
    std::uint32_t servers = 0;  // one bit each
    bool chosen = false;
  };
  struct Floor {
    Ballot promised;
    Ballot fence;
    Ballot accepted;
  };

  void on_chosen(const Ballot& ballot, Vote& vote, Nanoseconds now);
  [[nodiscard]] Vote* vote_for(const Ballot& ballot, const Record& value, Nanoseconds now);
  void check_descent(const Ballot& low, const Record& ancestor, const Ballot& high,
                     const Record& value, Nanoseconds now);
  void check_size(const Record& value, Nanoseconds now);
  [[nodiscard]] Holder as_resumed(Holder holder) const;
  [[nodiscard]] bool came_late(const Holder& listed) const;

  [[nodiscard]] bool is_chosen(const Ballot& ballot, const Vote& vote) const;

  std::map<std::uint64_t, std::size_t> members_;  // how many, by epoch
  Findings& findings_;
  std::map<std::uint32_t, std::vector<Floor>> floors_;  // by epoch, then by server
  Record first_;                                        // of a record that was made anew
  std::map<Ballot, std::string> prepared_;              // by which process
  std::map<Ballot, std::list<Vote>> votes_;             // of a classic ballot all for one value
  std::map<Ballot, const Record*> chosen_;
  std::map<FencingToken, Nanoseconds> fast_since_;  // of grants on fast ballots: when chosen
  std::map<ClientId, Nanoseconds> releasing_;       // since when, the latest time
  std::map<FencingToken, Holder> granted_;          // by chosen values
  std::uint64_t pruned_in_ = 0;  // This is the latest epoch in which the record was pruned.
  std::uint64_t chosen_count_ = 0;
  std::size_t largest_record_ = 0;
};

}  // namespace dexlock::sim
