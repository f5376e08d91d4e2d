// Copies all locks from the sealed members of one epoch to the members of the next, and lets each
// new member begin as soon as it has everything.
//
// Invariants:  the data in flight to one server is bounded, whatever the number of locks;
//              a minority of slow or hung servers, old or new, does not delay the majority.
// Threads:     the event loop's.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "client/ops/sealed_merge.hpp"
#include "client/ops/server_queries.hpp"
#include "protocol/paxos/group.hpp"

namespace dexlock {

// Describes one server's part in a membership change.
struct ChangeParticipant {
  enum class State { outside, entering, entered, failed };
  bool is_old = false;  // It voted in the epoch that ends.
  bool is_new = false;  // It is a member of the next epoch.
  State state = State::outside;
  bool begun = false;  // It votes in the next epoch.
  std::string error;   // Says why it could not do its part.
};
using ChangeParticipants = std::map<std::size_t, ChangeParticipant>;  // by server index

class RecordTransfer {
 public:
  static constexpr std::size_t kBatchBytes = std::size_t{256} * 1024;
  static constexpr std::size_t kBatchesInFlight = 2;

  // The arguments must outlive the transfer, and `queries` must be destroyed together with it.
  // Participants that are still entering join when they have entered.
  RecordTransfer(ServerQueries& queries, const Group& next, Epoch last,
                 ChangeParticipants& participants);

  // Sends whatever can be sent now. Call this from the condition of a wait.
  void advance();

  // Returns true while a new member that has not begun may still do so.
  [[nodiscard]] bool in_progress() const;
  [[nodiscard]] const SealedMerge& merge() const { return merge_; }
  [[nodiscard]] const std::vector<std::string>& read_errors() const { return read_errors_; }
  [[nodiscard]] std::size_t locks() const { return locks_; }
  // Returns the number of locks that a majority of the new members has stored.
  [[nodiscard]] std::size_t locks_stored() const;
  // Returns when a new member last replied.
  [[nodiscard]] SteadyTime last_reply() const { return last_reply_; }

 private:
  struct Target {
    std::size_t sent = 0;    // batches
    std::size_t stored = 0;  // batches
    std::size_t locks = 0;   // stored
    bool finishing = false;
  };

  [[nodiscard]] bool is_loadable(std::size_t server) const;
  void read_sources();
  [[nodiscard]] bool stop_awaiting_hung_sources();
  void fill_batches();
  [[nodiscard]] bool wants_batch() const;
  void send_batches(std::size_t server, Target& target);
  void finish(std::size_t server);
  void discard_sent_batches();
  void fail_target(std::size_t server, std::string why);
  [[nodiscard]] Where place(std::size_t server) const;

  ServerQueries& queries_;
  const Group& next_;
  Epoch last_;
  ChangeParticipants& participants_;
  SealedMerge merge_;
  std::map<std::size_t, bool> reading_;  // Says for each source whether a request is in flight.
  std::set<std::size_t> hung_sources_;
  std::vector<std::string> read_errors_;
  std::map<std::size_t, Target> targets_;
  std::deque<std::vector<SealedRecord>> batches_;
  std::size_t discarded_ = 0;  // Counts the batches that came before batches_.front().
  std::size_t locks_ = 0;
  SteadyTime last_reply_ = queries_.steady_now();
};

}  // namespace dexlock
