// A simulated store with compare-and-swap, which is a PostgreSQL database, a Kubernetes API
// server or a bucket. All calls take effect in a single order.
//
// Threads: none.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/backends/cas/rules/store.hpp"
#include "sim/cas/cas_effects.hpp"
#include "sim/cas/simulated_bucket.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {

class CasServer {
 public:
  struct Mailbox {
    std::string name;  // All links of one client use the same name.
    std::size_t host = 0;
    CasStore::Listener listener;
    bool is_listening = false;
  };

  explicit CasServer(Simulation& sim)
      : bucket(sim),
        sim_(sim),
        effects_(sim),
        lineage_(sim.scenario.cas == CasFlavor::postgresql ? CasLineage{1, "7412", 5, 16384}
                                                           : CasLineage{}) {}

  [[nodiscard]] CasRead read(const std::string& key) const;
  [[nodiscard]] CasWritten write(const CasWrite& change);
  // Writes to the bucket. The rows mirror its texts, for the checkers and for listings.
  [[nodiscard]] Result<BucketWrite> put_object(const std::string& key, const std::string& if_match,
                                               const std::string& body);
  [[nodiscard]] CasStore::Page list(const CasRange& range) const;
  [[nodiscard]] bool takes_batches() const { return sim_.scenario.cas == CasFlavor::postgresql; }
  [[nodiscard]] std::uint64_t listen(Mailbox mailbox);
  void stop_listening(std::uint64_t id) { mailboxes_.erase(id); }

  // Calls fail during an outage, and wait while the server hangs.
  void begin_outage();
  void go_down_for(Nanoseconds span);
  void hang();
  [[nodiscard]] bool is_down() const { return outages_ > 0; }
  [[nodiscard]] bool is_hung() const { return hangs_ > 0; }
  // The listeners miss notifications until they have reconnected.
  void disconnect_listeners();

  // An operator deletes the key of a lock.
  void delete_lock(const std::string& name);
  // A standby that lacks the latest writes becomes the primary, on a new timeline. It lacks none
  // if the root declares that, or if the failover is clean.
  enum class Failover { lossy, clean };
  void fail_over(Failover kind = Failover::lossy);
  // The table is replaced by a dump of the current generation, and nobody runs `dex-lock restored`.
  void restore_dump(Failover kind = Failover::lossy);
  // The clients now reach a copy on another server, or one that was made from a template.
  void move_to_other_system();
  void copy_from_template();
  // Creates the root of an active group, in the format that `root` implies.
  void form_group(CasRoot root);
  // A backup is restored on the same timeline, and the operator runs `dex-lock restored`.
  void restore_backup();
  // The operator runs `dex-lock restored`, whether or not any write was lost.
  void declare_restored();
  // The operator changes the root of an active group, and waits for the standbys.
  void change_root(const std::function<CasRoot(CasRoot)>& change);
  // The standbys catch up, unless `replication` says otherwise.
  [[nodiscard]] CasStore::Replication await_standbys();
  // The standbys reach `position` and no more, unless `replication` or `standbys` says otherwise.
  [[nodiscard]] CasStore::StandbySurvey survey_standbys(const std::string& position);
  // The standbys receive nothing for a random time.
  void delay_standbys();
  // A restore ends all calls that were sent before it.
  [[nodiscard]] std::uint64_t restores() const { return restores_; }

  SimulatedBucket bucket;
  // This is called after each write of a client.
  std::function<void()> after_write;
  CasStore::Replication replication = CasStore::Replication::complete;
  std::uint32_t standbys = 1;  // This many are connected.
  // Writes take effect but end with an error, as they do while the synchronous standby is missing.
  bool cancels_commits = false;
  // A call that is sent now takes this much longer to take effect.
  Nanoseconds read_delay{};
  Nanoseconds write_delay{};

 private:
  struct Row {
    std::string version;
    std::string text;
  };

  void put(const std::string& key, const std::optional<std::string>& text);
  void lose_writes(std::size_t most);
  [[nodiscard]] std::optional<CasRoot> current_root() const;
  [[nodiscard]] std::chrono::milliseconds longest_renewed_span() const;
  [[nodiscard]] std::chrono::milliseconds failover_wait() const;
  void notify(const CasWrite& change);
  void set_listening(std::uint64_t id, bool is_listening);

  Simulation& sim_;
  CasEffects effects_;
  std::map<std::string, Row> rows_;
  // These are the keys of the writes that may still be lost, and their earlier rows.
  std::vector<std::pair<std::string, Row>> undo_;
  std::size_t log_size_ = 0;  // The last writes of the log are those in undo_.
  // These writes to the bucket are delayed until their key has its next placeholder.
  std::map<std::string, BucketObject> held_back_;
  std::map<std::uint64_t, Mailbox> mailboxes_;
  std::uint64_t listeners_ = 0;
  CasLineage lineage_;
  bool is_template_copy_ = false;
  std::uint32_t outages_ = 0;
  std::uint32_t hangs_ = 0;
  std::uint32_t standby_delays_ = 0;
  std::uint64_t restores_ = 0;
};

}  // namespace dexlock::sim
