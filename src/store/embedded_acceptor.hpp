// The acceptor over a Storage: apply() inside one write transaction. Serves `dir:` in
// process and the native acceptor over stdio.
//
// In a group of one, an acceptor inside the client stores no promises (single_acceptor.hpp).
//
// An epoch ends by sealing the records: a blank store follows under the same incarnation, is loaded
// with what the locks begin with, and votes after that.
//
// Other acceptors leave promises unsynced, up to the ceiling (promise_ceiling.hpp). The volatile
// table has them; the store's generation tells when such a table was lost.
//
// Threads: one at a time.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "dexlock/error.hpp"
#include "protocol/paxos/assembly.hpp"
#include "protocol/paxos/single_acceptor.hpp"
#include "protocol/wire/past_hold.hpp"
#include "protocol/wire/reply_line.hpp"
#include "protocol/wire/request_line.hpp"
#include "protocol/wire/server_facts.hpp"
#include "store/hold_file.hpp"
#include "store/storage.hpp"

namespace dexlock {

// One reply to ReadSealed has at most this many lines.
inline constexpr std::size_t kSealedPartsMax = 32;

class EmbeddedAcceptor {
 public:
  // A value that was accepted and is durable now, after the one that was there.
  struct Accepted {
    std::string name;
    Value before;
    State after;
  };
  // What became of one transaction of serve().
  struct Transaction {
    std::size_t changes = 0;          // of durable records
    std::chrono::nanoseconds took{};  // from waiting for the write lock until it was durable
    std::optional<Error> failed;
    std::vector<Accepted> accepted;
  };
  using OnTransaction = std::function<void(Transaction)>;

  // If `sole` is set and the group has no other member, promises are only remembered.
  EmbeddedAcceptor(std::shared_ptr<Storage> store, bool sole, OnTransaction on_transaction = {})
      : store_(std::move(store)),
        sole_(sole),
        on_transaction_(std::move(on_transaction)),
        holds_(store_->open_history()) {}

  struct Asked {
    const Where& where;
    const std::string& name;
    const Request& request;
    // Where its texts are at hand, an answer comes only as a line of the wire with this number, and
    // the reply says nothing. Else the line stays empty.
    std::string* line = nullptr;
    std::uint32_t number = 0;
  };

  [[nodiscard]] Reply serve(const Where& where, const std::string& name, const Request& request);
  // Several at once, in one commit: a reply for each, in order.
  [[nodiscard]] std::vector<Reply> serve(std::span<const Asked> asked);
  // Notes those that need no answer but that.
  [[nodiscard]] std::variant<Fault, BeatsNoted> note(const BriefBeats& asked);

  // The set-once group of this store; `active` tells whether it votes.
  [[nodiscard]] Result<ServerIdentity> identity();
  [[nodiscard]] Result<Group> change_group(const GroupStep& step);

  // Some of what it had when the epoch ended, in parts for sealed_lines(): few enough to answer at
  // once.
  struct Sealed {
    std::vector<std::string> parts;
    bool more = false;
  };
  [[nodiscard]] Result<Sealed> read_sealed(const ReadSealed& asked);
  // Several at once, all for one place: durable when this returns. After an error a part of them
  // may be there. Where it has begun already nothing is changed: somebody else has loaded it.
  [[nodiscard]] Result<void> load_records(std::span<const LoadRecords* const> loads);

  // The names of all locks ever used here, sorted.
  [[nodiscard]] Result<std::vector<std::string>> names(const Where& where);
  // Returns the first `most` of them after `after`. The list may include kSuccessorKey.
  [[nodiscard]] Result<std::vector<std::string>> names_after(const Where& where,
                                                             std::string_view after,
                                                             std::size_t most);

  // From now on this store takes part in nothing about a lock that it has never heard of: the
  // answer is `where_to`. An empty `where_to` reopens the store. Returns all its lock names.
  [[nodiscard]] Result<std::vector<std::string>> close_to_new_names(const CloseToNewNames& asked);
  [[nodiscard]] std::variant<Fault, PruneReply> prune(const PruneRequest& asked);

  // Who had the lock, the newest first, as far as that is kept here.
  [[nodiscard]] Result<std::vector<PastHold>> holds(const Where& where, const std::string& name);
  // How long its holders have shown no life, by this machine's clock, or why that is not known.
  [[nodiscard]] std::variant<Fault, Quiet> quiet(const Where& where, const std::string& name);
  // Of this machine, and of the file system that the store is on.
  [[nodiscard]] ServerFacts facts() const;

  // What is in the first `most` records behind the name `after`, and where to go on.
  struct Tally {
    std::size_t records = 0;
    std::size_t held = 0;     // of them, by anybody
    std::size_t tickets = 0;  // of all that wait for them
    std::optional<std::string> next;
  };
  [[nodiscard]] Result<Tally> tally(std::string_view after, std::size_t most);
  // Before a clean end: syncs all promises, of whatever process that uses the store. Then even the
  // loss of its volatile table lowers nothing.
  [[nodiscard]] Result<void> sync_promises();
  [[nodiscard]] Result<void> try_commit() { return store_->try_commit(); }
  // Works like Storage::rest(). It also writes a server's history, so that no reply waits for it.
  bool rest();

  // Where it votes; store_gone while it belongs to no group.
  [[nodiscard]] Result<Where> place();

  // Returns where all locks are moving to. The result is empty if the store accepts new names.
  [[nodiscard]] std::string migration_target();
  [[nodiscard]] const Storage& store() const { return *store_; }
  [[nodiscard]] Storage& store() { return *store_; }

 private:
  // Returns nothing if the cell is damaged.
  [[nodiscard]] static std::optional<State> state_in(const Storage::Cell& cell, Epoch epoch);
  [[nodiscard]] std::vector<Reply> serve_once(std::span<const Asked> asked);
  // These are in embedded_pruning.cpp.
  Result<PruneReply> take_step(const Where& where, const ReadFloor& step);
  Result<PruneReply> take_step(const Where& where, const RaiseFloor& step);
  Result<PruneReply> take_step(const Where& where, const ReadIdleTimes& step);
  Result<PruneReply> take_step(const Where& where, const RemoveRecords& step);
  Result<PruneReply> take_step(const Where& where, const CompactStore& step);
  Result<PruneReply> take_step(const Where& where, const DropSealed& step);
  [[nodiscard]] Storage::Change change_of(const Asked& asked, const Storage::Cell& cell,
                                          std::string_view boot_text, Reply& reply,
                                          Transaction& transaction);
  [[nodiscard]] Reply look(const std::string& name, Epoch epoch, const Request& request);
  [[nodiscard]] Result<ServerIdentity> read_identity();
  [[nodiscard]] Result<void> check_place(const Where& where);
  [[nodiscard]] bool follow();
  [[nodiscard]] Result<Group> enter(const Group& group);
  [[nodiscard]] Result<Group> begin(const Group& group);
  [[nodiscard]] Result<SealedStorage*> sealed_store();

  std::shared_ptr<Storage> store_;
  bool sole_;
  OnTransaction on_transaction_;
  HoldFile holds_;
  std::optional<Where> place_;
  bool alone_ = false;  // This store is the only member, and `sole_` is set.
  std::unique_ptr<SealedStorage> sealed_;
  std::map<std::string, SingleAcceptor> single_acceptors_;  // The key is the lock's name.
};

[[nodiscard]] Fault fault_of(const Error& error);

}  // namespace dexlock
