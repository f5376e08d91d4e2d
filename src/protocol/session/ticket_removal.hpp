// Follows the removal of a client's own ticket, and decides when the lock can no longer be handed
// to that client. A proposer that has already seen the ticket has a ballot that one of the replying
// servers has promised. Its handover cannot be chosen after a value with a ballot at least as high.
//
// Threads: a plain value.
#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>

#include "protocol/lease/poll.hpp"
#include "protocol/paxos/message.hpp"

namespace dexlock {

class TicketRemoval {
 public:
  // Every request with an ID from `first_attempt` on carries `post`.
  TicketRemoval(Post post, AttemptId first_attempt, std::size_t servers)
      : post_(std::move(post)), replies_(first_attempt, servers) {}

  [[nodiscard]] const Post& post() const { return post_; }

  void on_answer(std::size_t server, AttemptId attempt, const State& state) {
    if (attempt >= replies_.attempt && !replies_.has_majority()) {
      replies_.answered.set(server);
      promised_ = std::max(promised_, state.promised);
    }
  }

  // Returns true if no handover by this ticket can follow a value that was chosen at `ballot`.
  [[nodiscard]] bool is_final_at(const Ballot& ballot) const {
    return replies_.has_majority() && ballot >= promised_;
  }
  // Returns true if a proposal has begun since the removal. Its value would make the removal final.
  [[nodiscard]] bool is_overtaken_in(const State& state) const {
    return state.promised > promised_;
  }

 private:
  Post post_;
  Poll replies_;
  Ballot promised_{};  // This is the highest promise in the first majority of replies.
};

}  // namespace dexlock
