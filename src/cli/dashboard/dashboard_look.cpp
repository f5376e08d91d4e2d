#include "cli/dashboard/dashboard_look.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "cli/dashboard/job_runs.hpp"
#include "client/host/who_text.hpp"
#include "failover/rules/package_records.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kWatchedFiltersMax = 8;
constexpr std::chrono::minutes kWatchedFilterLifetime{1};
constexpr std::size_t kHistoriesMax = 500;  // locks that are looked up

bool has_history(const LockStatus& lock) {
  return !is_inner_lock(lock.name) && (lock.is_held() || lock.name.starts_with(lock_of("")));
}

}  // namespace

bool is_inner_lock(const std::string& name) {
  const std::string prefix = lock_of("");
  return name.starts_with(prefix) && name.find('/', prefix.size()) != std::string::npos;
}

std::string host_of_hold(const std::string& who) {
  constexpr std::string_view kOn = " on ";
  const WhoParts parts = parse_who(who).value_or(WhoParts{.host = who});
  const auto on = parts.command.rfind(kOn);
  const bool is_package = parts.command.starts_with("failover ") && on != std::string::npos;
  return is_package ? parts.command.substr(on + kOn.size()) : parts.host;
}

DashboardWatch::DashboardWatch(std::unique_ptr<JobInspector> inspector, Told told)
    : inspector_(std::move(inspector)), told_(std::move(told)), thread_([this] { go(); }) {}

DashboardWatch::~DashboardWatch() {
  {
    const MutexLock lock(mutex_);
    over_ = true;
  }
  inspector_->stop();
  changed_.notify_all();
  thread_.join();
}

void DashboardWatch::look() {
  const MutexLock lock(mutex_);
  wanted_ = true;
  changed_.notify_all();
}

void DashboardWatch::go() {
  inspector_->await_connections();
  while (wait()) {
    look_once();
  }
}

bool DashboardWatch::wait() {
  MutexLock lock(mutex_);
  changed_.wait(lock, [this]() REQUIRES(mutex_) { return wanted_ || over_; });
  wanted_ = false;
  return !over_;
}

void DashboardWatch::look_once() {
  auto look = std::make_shared<DashboardLook>();
  static_cast<SiteReading&>(*look) = *read_site(*inspector_, {.tests_servers = true});
  // Users who cannot read the store can open the dashboard, so no page may have a lock's value.
  for (LockStatus& lock : look->locks.locks) {
    lock.value.reset();
  }
  read_histories(*look);
  if (over_) {
    return;
  }
  look->when = std::chrono::steady_clock::now();
  before_ = look;
  told_(std::move(look));
}

void DashboardWatch::watch_jobs(const std::string& filter) {
  const MutexLock lock(mutex_);
  filters_[filter] = std::chrono::steady_clock::now();
  if (filters_.size() > kWatchedFiltersMax) {
    filters_.erase(
        std::ranges::min_element(filters_, {}, [](const auto& one) { return one.second; }));
  }
}

std::vector<std::string> DashboardWatch::recent_filters() {
  const MutexLock lock(mutex_);
  std::vector<std::string> recent;
  for (const auto& [filter, requested] : filters_) {
    if (std::chrono::steady_clock::now() - requested < kWatchedFilterLifetime) {
      recent.push_back(filter);
    }
  }
  return recent;
}

void DashboardWatch::read_histories(DashboardLook& look) {
  // During an outage no locks are visible, and the known histories stay.
  if (look.locks.locks.empty() && before_ != nullptr) {
    look.histories = before_->histories;
    return;
  }
  std::vector<const LockStatus*> wanted;
  for (const std::string& filter : recent_filters()) {
    const JobSelection jobs = select_jobs(look.locks.locks, DashboardFilter(filter), look.jobs);
    // The runs of a scheduled job are in its lock's record.
    std::ranges::copy_if(jobs.shown, std::back_inserter(wanted),
                         [&](const LockStatus* lock) { return !look.jobs.of(*lock).due; });
  }
  const std::size_t job_count = wanted.size();
  for (const LockStatus& lock : look.locks.locks) {
    if (has_history(lock) && wanted.size() < job_count + kHistoriesMax) {
      wanted.push_back(&lock);
    }
  }
  histories_.update(
      wanted, [this](const std::string& name) { return inspector_->history(name); },
      [] { return std::chrono::steady_clock::now(); });
  for (std::size_t at = 0; at < wanted.size(); ++at) {
    const std::string& name = wanted[at]->name;
    const HistoryStatus* history = histories_.find(name);
    if (history != nullptr && at < job_count) {
      look.job_holds[name] = history->holds;
    } else if (history != nullptr) {
      look.histories[name] = *history;
    }
  }
}

}  // namespace dexlock
