// Looks again and again at what is known of packages on all hosts, and keeps this host's own report
// of one of them. On a thread of its own: lock servers may be slow. Where they tell of changes it
// looks as soon as what operators want, or what another host says, has changed.
//
// An edit of the configuration alone does not make it reconnect, because other servers would not
// know that the package is stopped. Once it has seen a migration of the package, it follows edits.
//
// Threads: any; take() is called where fd() is watched.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "dexlock/client.hpp"
#include "dexlock/lease.hpp"
#include "dexlock/lock_news.hpp"
#include "failover/cluster_view.hpp"
#include "os/mutex.hpp"
#include "os/platform/events.hpp"

namespace dexlock {

struct ClusterSight {
  PackageViews packages;
  std::chrono::nanoseconds begun{};  // the look, on the clock that runs through suspend
};

class ClusterWatch {
 public:
  // `period`: it looks at least so often.
  ClusterWatch(std::string package, std::string host, std::chrono::milliseconds period);
  ~ClusterWatch();
  ClusterWatch(const ClusterWatch&) = delete;
  ClusterWatch& operator=(const ClusterWatch&) = delete;

  // What this host has to say; the latest counts.
  void report(const HostReport& report);
  // Other packages whose changes matter to this one.
  void regard(std::set<std::string> packages);
  void look_now();
  // Readable when there is a new sight.
  [[nodiscard]] int fd() const { return waker_.fd(); }
  // Nothing: it is as before.
  [[nodiscard]] std::optional<ClusterSight> take();

 private:
  void go();
  void publish();
  void acquire_report();
  // Empty, or why too little was told.
  std::string look();
  void follow_configuration();
  void notice_migration(const std::vector<LockStatus>& locks);
  void release_report();
  void listen(const PackageViews& views);
  // False: it is time to end.
  bool wait(std::chrono::milliseconds length);

  const std::string package_;
  const std::string host_;
  const std::chrono::milliseconds period_;
  Waker waker_;
  Mutex mutex_;
  std::condition_variable changed_;
  bool over_ GUARDED_BY(mutex_) = false;
  bool hurry_ GUARDED_BY(mutex_) = false;
  std::set<std::string> regarded_ GUARDED_BY(mutex_);
  std::optional<HostReport> report_ GUARDED_BY(mutex_);
  std::optional<ClusterSight> sight_ GUARDED_BY(mutex_);

  std::stop_source stop_;

  // Only of the thread:
  std::optional<Client> client_;  // Its connections measure the delay of the servers.
  std::chrono::milliseconds report_timeout_{};
  std::unique_ptr<Inspector> inspector_;
  std::unique_ptr<LockNews> news_;
  std::unique_ptr<Lease> lease_;
  std::optional<HostReport> published_;
  std::function<bool()> has_configuration_changed_;  // It compares with that of `inspector_`.
  bool has_seen_migration_ = false;
  bool is_report_closed_ = false;  // A migration keeps the report's lock from being granted.
  bool may_report_elsewhere_ =
      false;  // `lease_` may be on the servers of an earlier configuration.

  std::thread thread_;  // the last: it uses the others
};

}  // namespace dexlock
