// What the dashboard shows, looked at once for all who ask.
//
// A look first reads servers, locks and packages; the histories of some locks follow as long as
// that takes no longer than a moment, the others in the next looks.
//
// Threads: look() any; told() is called on the thread of the watch.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>

#include "cli/dashboard/dashboard_histories.hpp"
#include "cli/inspect/problems.hpp"
#include "os/mutex.hpp"

namespace dexlock {

struct DashboardLook : SiteReading {
  std::chrono::steady_clock::time_point when;
  std::map<std::string, HistoryStatus> histories;  // by lock: those of packages, and held ones
  std::map<std::string, std::vector<HoldStatus>> job_holds;  // These jobs are on an open page.
};

class DashboardWatch {
 public:
  using Told = std::function<void(std::shared_ptr<const DashboardLook>)>;

  DashboardWatch(std::unique_ptr<JobInspector> inspector, Told told);
  ~DashboardWatch();  // told() is not called any more
  DashboardWatch(const DashboardWatch&) = delete;
  DashboardWatch& operator=(const DashboardWatch&) = delete;

  // One more look, begun after this call.
  void look();
  // Makes the next looks read the histories of the jobs that a page with this filter shows.
  void watch_jobs(const std::string& filter);

 private:
  void go();
  bool wait();
  void look_once();
  std::vector<std::string> recent_filters();
  void read_histories(DashboardLook& look);

  std::unique_ptr<JobInspector> inspector_;
  Told told_;
  DashboardHistories histories_;
  std::shared_ptr<const DashboardLook> before_;
  Mutex mutex_;
  std::condition_variable changed_;
  bool wanted_ GUARDED_BY(mutex_) = false;
  // This holds the time of the latest request for each filter.
  std::map<std::string, std::chrono::steady_clock::time_point> filters_ GUARDED_BY(mutex_);
  std::atomic<bool> over_ = false;
  std::thread thread_;  // the last: it uses the others
};

// failover/PACKAGE/host/HOST and the like: what is known by them is shown with the package.
[[nodiscard]] bool is_inner_lock(const std::string& name);

// Returns the holder's host. The command "failover PACKAGE on HOST" overrides the machine's name.
[[nodiscard]] std::string host_of_hold(const std::string& who);

}  // namespace dexlock
