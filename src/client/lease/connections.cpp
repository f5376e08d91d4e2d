#include "client/lease/connections.hpp"

#include <algorithm>
#include <atomic>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <condition_variable>
#include <future>
#include <set>
#include <utility>
#include <vector>

#include "client/host/quiet_thread.hpp"
#include "client/host/side_thread.hpp"
#include "client/inspect/succession.hpp"
#include "client/warn.hpp"
#include "system/longest_wait.hpp"
#include "system/mutex.hpp"
#include "system/of_this_process.hpp"

namespace dexlock {

class Connections::Core final : private Cluster::Follower {
 public:
  explicit Core(const ClientContext& context) : Core(context, options_for(context)) {}
  Core(const ClientContext& context, ClusterOptions options)
      : context_(context),
        known_group_(context.memory.knows_place() ? options.remembered_group : std::nullopt),
        loop(1),
        files(file_thread(loop)),
        cluster(loop, std::move(options),
                Cluster::Handlers{
                    .on_ready = [this] { on_ready(); },
                    .on_fatal = [this](const Error& error) { on_fatal(error); },
                    .on_change =
                        [this](std::size_t server) {
                          tell([server](User& user) { user.on_change(server); });
                        },
                }) {}

  static ClusterOptions options_for(const ClientContext& context) {
    ClusterOptions options = context.cluster_options();
    options.complete_change = complete_quietly;
    return options;
  }

  void run() {
    cluster.enter(*this);
    cluster.open();
    const auto guard = boost::asio::make_work_guard(loop);
    loop.run();
  }

  [[nodiscard]] bool serves(const ClientContext& context) const {
    return context_.config == context.config && context_.paths == context.paths && !failed_;
  }

  void enter(User& user) {
    users_.insert(&user);
    if (fatal_) {
      user.on_fatal(*fatal_);
    } else if (ready_) {
      user.on_ready();
    }
    cluster.reconnect_now();
  }

  void leave(User& user) { users_.erase(&user); }

 private:
  ClientContext context_;
  std::optional<std::string> known_group_;

 public:
  boost::asio::io_context loop;
  SideThread& files;
  Cluster cluster;
  RenewalSchedule renewals{loop, cluster};

 private:
  void on_ready() {
    const Group& group = *cluster.group();
    if (known_group_ == group.id && !cluster.has_moved()) {
      on_noted({});
      return;
    }
    files.put([this, context = context_, reached = cluster.reached()] {
      return [this, noted = remember(context, reached)] { on_noted(noted); };
    });
  }

  void on_new_members() override { on_new_address(); }

  void on_new_address() override {
    if (cluster.group()) {
      files.put([context = context_, reached = cluster.reached()] {
        static_cast<void>(remember(context, reached));
        return SideThread::Answer();
      });
    }
  }

  static Result<void> remember(const ClientContext& context, const ReachedGroup& reached) {
    const auto warnings = context.remember(reached);
    if (!warnings) {
      return std::unexpected(warnings.error());
    }
    std::ranges::for_each(*warnings, warn_once);
    return {};
  }

  void on_noted(const Result<void>& noted) {
    if (!noted) {
      on_fatal(noted.error());
      return;
    }
    ready_ = true;
    tell([](User& user) { user.on_ready(); });
  }

  void on_fatal(const Error& error) {
    failed_ = true;
    fatal_ = error;
    tell([&](User& user) { user.on_fatal(error); });
  }

  template <class Tell>
  void tell(const Tell& what) {
    const std::vector<User*> all(users_.begin(), users_.end());
    for (User* user : all) {
      if (users_.contains(user)) {  // none of those before it has made it leave
        what(*user);
      }
    }
  }

  std::set<User*> users_;
  bool ready_ = false;
  std::optional<Error> fatal_;
  std::atomic<bool> failed_ = false;
};

// The loops of this process that have not ended with all they had.
class Connections::Loops {
 public:
  void begin() {
    const MutexLock lock(mutex_);
    ++running_;
  }
  void end() {
    const MutexLock lock(mutex_);
    --running_;
    changed_.notify_all();
  }
  bool wait_for_none(std::chrono::milliseconds limit) {
    MutexLock lock(mutex_);
    return changed_.wait_for(lock, countable(limit),
                             [this]() REQUIRES(mutex_) { return running_ == 0; });
  }

 private:
  Mutex mutex_;
  std::condition_variable changed_;
  std::size_t running_ GUARDED_BY(mutex_) = 0;
};

bool Connections::wait_for_none(std::chrono::milliseconds limit) {
  return of_this_process<Loops>().wait_for_none(limit);
}

std::shared_ptr<Connections> Connections::of(const ClientContext& context) {
  struct All {
    Mutex mutex;
    std::vector<std::weak_ptr<Connections>> connections GUARDED_BY(mutex);
  };
  All& all = of_this_process<All>();
  std::vector<std::shared_ptr<Connections>> seen;  // may be the last to let go: without the mutex
  const MutexLock lock(all.mutex);
  std::erase_if(all.connections, [](const auto& one) { return one.expired(); });
  for (const auto& one : all.connections) {
    if (auto connections = one.lock()) {
      seen.push_back(connections);
      if (connections->core_->serves(context)) {
        return connections;
      }
    }
  }
  std::shared_ptr<Connections> made(new Connections(context));
  all.connections.push_back(made);
  return made;
}

Connections::Connections(const ClientContext& context)
    : core_(std::make_shared<Core>(context)), thread_(start_quiet_thread([core = core_]() mutable {
        of_this_process<Loops>().begin();
        core->run();
        core.reset();
        of_this_process<Loops>().end();
      })) {}

Connections::~Connections() {
  if (on_its_thread()) {
    core_->loop.stop();
    thread_.detach();
  } else {
    boost::asio::post(core_->loop, [core = core_.get()] { core->loop.stop(); });
    thread_.join();
  }
}

boost::asio::io_context& Connections::loop() { return core_->loop; }

bool Connections::on_its_thread() const { return std::this_thread::get_id() == thread_.get_id(); }

void Connections::call(std::function<void()> what) {
  if (on_its_thread()) {
    what();
    return;
  }
  const auto done = std::make_shared<std::promise<void>>();
  boost::asio::post(core_->loop, [what = std::move(what), done] {
    what();
    done->set_value();
  });
  done->get_future().wait();
}

void Connections::enter(User& user) { core_->enter(user); }

void Connections::leave(User& user) { core_->leave(user); }

Cluster& Connections::cluster() { return core_->cluster; }

RenewalSchedule& Connections::renewals() { return core_->renewals; }

SideThread& Connections::files() { return core_->files; }

}  // namespace dexlock
