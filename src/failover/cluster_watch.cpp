#include "failover/cluster_watch.hpp"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "client/api/async_calls.hpp"
#include "client/api/availability_verdict.hpp"
#include "client/api/server_condition.hpp"
#include "dexlock/lease.hpp"
#include "failover/saying.hpp"
#include "os/platform/clock.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kLookGap{100};
constexpr milliseconds kLookAgain{500};  // servers that were too slow to greet have greeted by then
constexpr milliseconds kSilentOutage{10'000};  // a restart of a lock server is no news
constexpr milliseconds kPatience{2'000};
constexpr milliseconds kReportTimeout{5'000};  // so long a dead supervisor is shown as alive
constexpr milliseconds kLongestReportTimeout{60'000};
constexpr milliseconds kReportWait{1'000};
constexpr milliseconds kStoreLimit{2'000};
constexpr milliseconds kReportRelease{1'000};

}  // namespace

ClusterWatch::ClusterWatch(std::string package, std::string host, milliseconds period)
    : package_(std::move(package)),
      host_(std::move(host)),
      period_(period),
      thread_([this] { go(); }) {}

ClusterWatch::~ClusterWatch() {
  {
    const MutexLock lock(mutex_);
    over_ = true;
  }
  changed_.notify_all();
  stop_.request_stop();
  thread_.join();
}

void ClusterWatch::report(const HostReport& report) {
  const MutexLock lock(mutex_);
  hurry_ = hurry_ || report_ != report;
  report_ = report;
  changed_.notify_all();
}

void ClusterWatch::regard(std::set<std::string> packages) {
  const MutexLock lock(mutex_);
  hurry_ = hurry_ || regarded_ != packages;
  regarded_ = std::move(packages);
  changed_.notify_all();
}

void ClusterWatch::look_now() {
  const MutexLock lock(mutex_);
  hurry_ = true;
  changed_.notify_all();
}

std::optional<ClusterSight> ClusterWatch::take() {
  waker_.clear();
  const MutexLock lock(mutex_);
  return std::exchange(sight_, std::nullopt);
}

void ClusterWatch::go() {
  std::string why;
  auto seen_at = boot_time();
  bool told = false;
  do {
    publish();
    why = look();
    if (why.empty()) {
      seen_at = boot_time();
      if (std::exchange(told, false)) {
        say(package_ + ": the package's requested state can be read from the lock servers again");
      }
    } else if (!told && boot_time() - seen_at >= kSilentOutage) {
      told = true;
      say(package_ + ": " + why +
          "; this host will not start the package for now, but a running package continues unless "
          "its lock is lost");
    }
  } while (wait(why.empty() ? period_ : std::min(period_, kLookAgain)));
  news_.reset();
  publish();
  release_report();
}

void ClusterWatch::release_report() {
  if (lease_ != nullptr) {
    static_cast<void>(lease_->release(limit_for_servers(kReportRelease)));
  }
  lease_.reset();
  published_.reset();
}

bool ClusterWatch::wait(milliseconds length) {
  MutexLock lock(mutex_);
  // News that come in a stream are looked at together.
  changed_.wait_for(lock, kLookGap, [this]() REQUIRES(mutex_) { return over_; });
  changed_.wait_for(lock, length, [this]() REQUIRES(mutex_) { return over_ || hurry_; });
  hurry_ = false;
  return !over_;
}

// The report stays when the lease ends: of a dead supervisor the last word is known.
void ClusterWatch::publish() {
  std::optional<HostReport> report;
  {
    const MutexLock lock(mutex_);
    report = report_;
  }
  if (!report) {
    return;
  }
  const bool is_too_long =
      report_timeout_ > kReportTimeout && limit_for_servers(kReportTimeout) == kReportTimeout;
  if (lease_ != nullptr && (!lease_->holds() || is_too_long)) {
    lease_.reset();
    published_.reset();
  }
  if (lease_ == nullptr && !is_report_closed_) {
    acquire_report();
  }
  if (lease_ != nullptr && published_ != report &&
      lease_->set_value(text_of(*report), limit_for_servers(kStoreLimit))) {
    published_ = report;
  }
}

// A longer lease shows a dead supervisor as alive for longer, so the usual one is tried first.
void ClusterWatch::acquire_report() {
  LeaseOptions options{.name = report_of(package_, host_),
                       .timeout = kReportTimeout,
                       .command = "failover " + package_,
                       .wait = kReportWait};
  ignore_turns_on_plain_servers();
  auto lease = Lease::acquire(options);
  if (!lease && lease.error().code == Errc::no_quorum) {
    if (auto client = Client::connect()) {
      client_ = std::move(*client);
    }
    if (const milliseconds needed = limit_for_servers(kReportWait); needed > kReportWait) {
      options.wait = needed;
      options.timeout = std::clamp(needed / 2, kReportTimeout, kLongestReportTimeout);
      lease = Lease::acquire(options, stop_.get_token());
    }
  }
  if (lease) {
    lease_ = std::move(*lease);
    report_timeout_ = options.timeout;
  }
}

void ClusterWatch::follow_configuration() {
  if (has_seen_migration_ && has_configuration_changed_()) {
    inspector_.reset();
    news_.reset();
    client_.reset();
    may_report_elsewhere_ = true;
  }
}

// A lock can move only while it has no holder, so the report's lock is released for a migration.
void ClusterWatch::notice_migration(const std::vector<LockStatus>& locks) {
  bool shows_own_lease = false;
  is_report_closed_ = false;
  for (const LockStatus& lock : locks) {
    const bool is_migrating = migration_stage(lock.closed) != MigrationStage::none;
    if (lock.name == lock_of(package_) || lock.name.starts_with(lock_of(package_) + '/')) {
      has_seen_migration_ = has_seen_migration_ || is_migrating;
    }
    if (lock.name == report_of(package_, host_)) {
      is_report_closed_ = is_migrating;
      shows_own_lease = lease_ != nullptr &&
                        std::ranges::count(lock.holders, lease_->token(), &HolderStatus::token) > 0;
    }
  }
  may_report_elsewhere_ = may_report_elsewhere_ && !shows_own_lease;
  if (lease_ != nullptr && (is_report_closed_ || may_report_elsewhere_)) {
    release_report();
    news_.reset();
  }
}

std::string ClusterWatch::look() {
  // The time is read first, so a look that began after a grant never uses an older configuration.
  const auto begun = boot_time();
  follow_configuration();
  if (inspector_ == nullptr) {
    has_configuration_changed_ = watch_configuration();
    auto opened = open_patient_inspector({.patience = kPatience, .live = true});
    if (!opened) {
      return opened.error().text;
    }
    inspector_ = std::move(*opened);
  }
  const auto sights = inspector_->locks(lock_of("*"));
  if (!sights) {
    return sights.error().text;
  }
  if (!sights->servers.has_majority()) {
    // The operator may have corrected a refused list, or the ID of its group.
    if (!sights->servers.usable && has_configuration_changed_()) {
      inspector_.reset();
      news_.reset();
    }
    return availability_verdict(sights->servers) + server_errors(sights->servers, sights->troubles);
  }
  if (sights->servers.group.empty()) {  // the first report forms it, and greetings are from before
    inspector_.reset();
    return "the lock servers do not form a group yet";
  }
  notice_migration(sights->locks);
  if (std::string why = why_control_is_unknown(sights->locks, package_); !why.empty()) {
    return why;
  }
  auto views = package_views(sights->locks);
  listen(views);
  {
    const MutexLock lock(mutex_);
    sight_ = {.packages = std::move(views), .begun = begun};
  }
  waker_.wake();
  return {};
}

// A report that nobody has seen yet is found by looking.
void ClusterWatch::listen(const PackageViews& views) {
  if (news_ == nullptr) {
    auto opened = LockNews::open([this] { look_now(); });
    if (!opened) {
      return;
    }
    news_ = std::move(*opened);
  }
  std::set<std::string> packages{package_};
  {
    const MutexLock lock(mutex_);
    packages.insert(regarded_.begin(), regarded_.end());
  }
  std::set<std::string> names{control_of(package_)};
  for (const std::string& package : packages) {
    if (const auto view = views.find(package); view != views.end()) {
      for (const HostView& host : view->second.hosts) {
        names.insert(report_of(package, host.name));
      }
    }
  }
  names.erase(report_of(package_, host_));
  static_cast<void>(news_->listen(names));
}

}  // namespace dexlock
