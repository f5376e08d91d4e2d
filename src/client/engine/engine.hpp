// The client engine: the connections to one group of servers, which all operations on that group
// share. The same class runs on the library's background thread, on the thread of a blocking call,
// and in the simulator.
//
// Invariants:  the host has saved the group before any user hears that it is known;
//              a user is not called after leave().
// Threads:     the event loop's, except where noted. The constructor reads host state, so it runs
//              on the thread that creates the engine.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>

#include "client/config/client_context.hpp"
#include "client/engine/admission.hpp"
#include "client/engine/cluster.hpp"
#include "client/engine/local_queues.hpp"
#include "client/engine/pending_releases.hpp"
#include "client/engine/record_reader.hpp"
#include "client/engine/renewal_schedule.hpp"
#include "client/engine/runtime.hpp"
#include "client/engine/subscribers.hpp"
#include "client/engine/wait_warnings.hpp"
#include "client/host/seen_locks.hpp"

namespace dexlock {

struct EngineOptions {
  // An engine without this option leaves nothing behind, on the servers or on this host.
  bool forms_group = true;
  bool retires_servers = true;  // See ClusterOptions.
  // The engine serves one blocking call, so it may access files on its own thread.
  bool may_block = false;
  KeeperAccess* keeper = nullptr;  // It must outlive the engine.
  ChangeCompleter complete_change = {};
  // Receives warnings about the group. It is called on the thread that accesses files.
  std::function<void(const std::string&)> on_warning = {};
  // The warnings also say, once, that the configured list is outdated.
  bool reports_changes = false;
  std::function<void(PendingReleases::State)> on_pending_releases = {};
  // A command shows why it is waiting, and has exit statuses to keep. An application receives
  // these warnings instead, and an error if waiting cannot help. See LockWait.
  bool (*serves_application)() = [] { return false; };
  std::function<void(const std::string&)> on_wait_warning = {};
};

class Engine final : private GroupFollower {
 public:
  class User : public Subscriber {
   public:
    virtual void on_ready() = 0;  // The group is known.
    virtual void on_fatal(const Error& /*error*/) {}
    virtual void on_change(std::size_t /*server*/) {}
  };

  Engine(Runtime& runtime, ClientContext context, EngineOptions options);
  ~Engine() override { cluster_.leave(*this); }

  // Connects to the servers. The first enter() does this too.
  void open();
  // `user` immediately hears what is already known.
  void enter(User& user);
  void leave(User& user) { users_.remove(user); }

  // Runs `task` where it may access host state, and then its continuation on the event loop.
  void with_files(Runtime::FileTask task);

  [[nodiscard]] Cluster& cluster() { return cluster_; }
  [[nodiscard]] LocalQueues& local_queues() { return local_queues_; }
  [[nodiscard]] RenewalSchedule& renewals() { return renewals_; }
  [[nodiscard]] Admission& admission() { return admission_; }
  [[nodiscard]] PendingReleases& pending_releases() { return pending_releases_; }
  [[nodiscard]] WaitWarnings& wait_warnings() { return wait_warnings_; }
  [[nodiscard]] bool serves_application() const { return options_.serves_application(); }
  [[nodiscard]] std::size_t users() const { return users_.size(); }

  // Any thread may call these.
  [[nodiscard]] Runtime& runtime() const { return runtime_; }
  [[nodiscard]] const ClientContext& context() const { return context_; }
  [[nodiscard]] SeenLocks& seen() { return seen_; }
  // Returns true once the list of servers has turned out to be unusable.
  [[nodiscard]] bool has_failed() const { return failed_; }

 private:
  void on_group_known();
  void on_notice_of_move(const std::optional<Record>& record);
  void on_group_accepted();
  void on_group_saved(const Result<void>& saved);
  void on_fatal(const Error& error);
  void on_new_members() override { on_new_address(); }
  void on_new_address() override;

  Runtime& runtime_;
  const ClientContext context_;
  const EngineOptions options_;
  const std::optional<FormerGroup> former_ = context_.former_group();
  std::optional<std::string> saved_group_;  // This group does not need to be saved again.
  Subscribers<User> users_;
  SeenLocks seen_;
  Cluster cluster_;
  RenewalSchedule renewals_{cluster_};
  Admission admission_{cluster_};
  LocalQueues local_queues_;
  PendingReleases pending_releases_{cluster_, options_.on_pending_releases, options_.on_warning};
  WaitWarnings wait_warnings_{options_.on_wait_warning};
  std::optional<RecordReader> notice_reader_;
  bool is_accepted_ = false;
  bool opened_ = false;
  bool ready_ = false;
  std::optional<Error> fatal_;
  std::atomic<bool> failed_ = false;
  Alive alive_;
};

}  // namespace dexlock
