// Follows the proposals for one register by the messages that clients send and receive. It shows
// the checkers which record each value is built on, and when a client knows that it is chosen.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "protocol/paxos/message.hpp"
#include "sim/judge/linearizable_judge.hpp"
#include "sim/judge/offer_judge.hpp"
#include "sim/judge/register_judge.hpp"

namespace dexlock::sim {

// The two ends of a link.
struct Peer {
  std::uint64_t process = 0;
  std::size_t member = 0;   // This is the position of the server among the members.
  std::size_t members = 1;  // The client counts a majority of this many.
};

// What is needed of a request to interpret its reply.
struct SentRequest {
  enum class Kind { other, prepare, accept, fast };
  Kind kind = Kind::other;
  Ballot ballot{};
  OpId op{};

  [[nodiscard]] static SentRequest of(const Request& request);
};

class ProposalWatch {
 public:
  // With `forgets`, a proposal that its process has given up may take effect more than once.
  ProposalWatch(bool forgets, RegisterJudge& registers, LinearizableJudge& linearizable,
                OfferJudge& offers)
      : forgets_(forgets), registers_(registers), linearizable_(linearizable), offers_(offers) {}

  // Returns true if this is the first message of a prepare or an accept.
  bool on_sent(const Peer& peer, const Request& request, Nanoseconds now);
  void on_received(const Peer& peer, const SentRequest& sent, const Answer& answer,
                   Nanoseconds now);

 private:
  struct Round {
    std::uint64_t process = 0;  // This process has prepared the ballot.
    // These have one bit for each member.
    std::uint32_t asked = 0;
    std::uint32_t promised = 0;
    std::uint32_t accepted = 0;
    std::vector<State> promises;
    bool is_proposed = false;
    std::optional<std::size_t> operation;  // This is set until a client knows the outcome.
  };

  bool on_prepare(const Peer& peer, const Ballot& ballot, Nanoseconds now);
  bool on_accept(const Peer& peer, const Accept& accept);
  [[nodiscard]] Record base_of(const Peer& peer, const Round& round, const Accept& accept) const;
  void on_known(const Peer& peer, Round& round, Nanoseconds now);

  bool forgets_;
  RegisterJudge& registers_;
  LinearizableJudge& linearizable_;
  OfferJudge& offers_;
  std::map<Ballot, Round> rounds_;
  std::map<std::uint64_t, Ballot> latest_of_process_;
  std::map<std::pair<Ballot, OpId>, std::uint32_t> fast_votes_;
  // This has the value that each member showed along with its promise for the ballot that follows
  // that value. Two values may lead to one ballot, but a majority shows at most one of them.
  std::map<Ballot, std::map<std::size_t, Value>> sticky_bases_;
};

}  // namespace dexlock::sim
