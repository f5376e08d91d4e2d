// Serves the requests for one lock in a compare-and-swap store. It takes all waiting requests
// together, applies them in order to the state that it last saw, and writes the result. If the
// write loses a race, it reads the key and starts over.
//
// Threads: the event loop's. It must not be destroyed before the store, unless it is idle.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "client/backends/cas/cas_catalog.hpp"
#include "client/backends/cas/cas_client.hpp"
#include "client/backends/cas/rules/cas_acceptor.hpp"
#include "client/backends/cas/rules/replication_proof.hpp"
#include "client/backends/cas/span_raise.hpp"
#include "client/backends/cas/ticket_backoff.hpp"
#include "client/backends/cas/wait_confirmation.hpp"
#include "client/engine/link.hpp"

namespace dexlock {

// What all locks of one link share.
struct CasPlace {
  Runtime& runtime;
  CasStore& store;
  CasCatalog& catalog;
  WaitConfirmation& confirmation;
  SpanRaise& spans;
  CasClient& client;
  std::string shown;
  std::chrono::milliseconds max_timeout{};
  Capabilities capabilities;
  StoreWording wording;
  Epoch epoch{1};  // The link serves only the epoch that it has reported to its owner.

  [[nodiscard]] std::chrono::milliseconds wall_time() const { return stored_wall_time(runtime); }
  [[nodiscard]] Fault fault_of(const Error& error) const;
  // Returns true if the latest root that was read has this group, and the link serves this epoch.
  [[nodiscard]] bool is_member(const Where& where) const;
  // Returns for how long the holders have been silent. A stand-in has never sent anything.
  [[nodiscard]] std::chrono::milliseconds quiet_time(const StoredLock& lock) const;
};

class CasLock {
 public:
  // `on_served` is called after the replies to each batch of requests, and after a lost race.
  CasLock(const CasPlace& place, const std::string& name, std::function<void()> on_served);

  void ask(Request request, Link::ReplyHandler handler);

  // This read precedes all requests, so like any cached state, it counts only after a write.
  void note_early_read(CasRead seen) { early_read_ = std::move(seen); }

  [[nodiscard]] bool is_idle() const { return batch_.empty() && waiting_.empty(); }
  // Returns the state that the latest replies were based on, or null after a failure.
  [[nodiscard]] const StoredLock* known() const { return known_ ? &known_->lock : nullptr; }
  [[nodiscard]] bool defers_tickets() const { return tickets_.is_paused() || skips_tickets_; }
  // Returns how long the store took for the latest attempt.
  [[nodiscard]] std::chrono::nanoseconds delay() const { return delay_; }

 private:
  struct Asked {
    Request request;
    Link::ReplyHandler handler;
    SteadyTime as_of;  // The root must have been recent at this time.

    [[nodiscard]] bool renews() const { return std::holds_alternative<Heartbeat>(request); }
  };
  struct Known {
    std::string version;  // This is empty if the key is absent.
    StoredLock lock;
    bool is_stored = false;  // Otherwise the key is absent or a placeholder.
  };
  // A write that has lost a race does not register again, because that would make it lose again.
  struct Registration {
    LockBounds replaces;
    LockBounds entry;
  };
  struct Plan {
    StoredLock next;
    std::vector<Reply> replies;
    CasAcceptor::Effects effects;
    std::vector<FencingToken> held;        // The replies grant or renew these tokens.
    bool exceeds_safe_wait = false;        // A request was refused for that reason.
    std::chrono::milliseconds new_span{};  // A request was refused because this span is not in use.
    bool is_unchecked_lease = false;       // CasClient::unchecked_leases counts this plan's write.
  };

  [[nodiscard]] SteadyTime root_time_of(const Request& request);
  void spare_slow_store(Request& request);
  void write_deferred(Post post);
  void attempt();
  void start_from_cache();
  void load();
  void use_stored(const std::string& version, StoredLock lock);
  void resolve(const std::string& version);
  void evaluate_unregistered();
  [[nodiscard]] bool needs_proof() const;
  [[nodiscard]] bool exceeds_safe_wait(const StoredLock& lock, const Asked& asked) const;
  [[nodiscard]] Plan plan_batch();
  [[nodiscard]] bool awaits_safe_wait();
  [[nodiscard]] bool raises_spans(std::chrono::milliseconds span);
  void evaluate(bool is_fresh);
  [[nodiscard]] bool wants_lease() const;
  void create_placeholder();
  [[nodiscard]] bool registers_with_first_write() const;
  void establish();
  void interrupt_pruning();
  void register_bounds(Plan plan, const LockBounds& bounds);
  void write(Plan&& plan, std::optional<CasCreation> entry = {});
  void on_written(const std::string& version, Plan&& plan);
  [[nodiscard]] std::chrono::milliseconds unchecked_span() const;
  [[nodiscard]] bool is_covered(std::chrono::milliseconds span) const;
  void cover(Plan&& plan);
  void conclude(Plan&& plan);
  void retry();
  void finish(std::vector<Reply> replies);
  void give_up(const Error& error);
  // Returns true if the call succeeded. Otherwise it has given up or started over.
  template <class T>
  bool proceeds(const Result<std::optional<T>>& result);

  const CasPlace& place_;
  const std::string key_;
  const RegistryPlace registry_;
  std::function<void()> on_served_;
  CasAcceptor acceptor_;
  ReplicationProof proof_;
  std::vector<Asked> waiting_;
  std::vector<Asked> batch_;
  CasCatalog::Use use_ = CasCatalog::Use::read;  // The batch needs the root for this.
  CasRoot root_;                                 // The current attempt uses this root.
  std::chrono::milliseconds safe_wait_{};        // This was read with root_.
  bool has_awaited_standbys_ = false;            // A batch waits for them only once.
  bool has_raised_spans_ = false;                // It also tries this only once.
  std::optional<Known> known_;
  std::optional<CasRead> early_read_;
  std::optional<CasCatalog::Shard> shard_;  // The current attempt has read this without an entry.
  std::optional<Registration> registration_;
  std::uint32_t conflicts_ = 0;
  bool has_priority_ = false;  // If the current write loses a race, it is retried without a pause.
  std::optional<std::pair<Ballot, SteadyTime>> prepared_;  // This is the latest Prepare.
  SteadyTime batch_began_;
  SteadyTime attempt_began_;
  std::chrono::nanoseconds used_at_{};  // This is on the boot clock, which counts a suspension.
  std::chrono::nanoseconds delay_{};
  TicketBackoff tickets_;
  bool skips_tickets_ = false;
  bool last_write_failed_ = false;
  Fault denial_;
  SteadyTime denied_until_;
  Timer next_attempt_;
};

}  // namespace dexlock
