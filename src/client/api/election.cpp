#include "dexlock/election.hpp"

#include <utility>

#include "base/try.hpp"
#include "client/api/async_calls.hpp"
#include "client/api/call_engine.hpp"
#include "client/api/server_condition.hpp"
#include "client/api/shared_engine.hpp"
#include "client/api/shared_source.hpp"
#include "client/config/client_context.hpp"
#include "client/engine/quorum_status.hpp"
#include "client/engine/record_reader.hpp"
#include "client/ops/permanent_refusal.hpp"
#include "client/ops/stored_value.hpp"
#include "os/mutex.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

// How often it looks: where servers push only in case a word of them was lost.
constexpr milliseconds kLocalLook{100};
constexpr milliseconds kRemoteLook{1'000};
constexpr milliseconds kPushedLook{5'000};
// Credentials that have worked may be refused for this long, while they are being replaced.
constexpr milliseconds kObserverRotation{30'000};

// Works on the loop of its connections; what others ask is told from what it noted last.
class Observation final : public Election, private Engine::User {
 public:
  Observation(const ClientContext& context, std::string name, OnChange on_change,
              std::function<void(const Error&)> on_refusal = {})
      : name_(std::move(name)),
        on_change_(std::move(on_change)),
        on_refusal_(std::move(on_refusal)),
        shared_(SharedEngine::of(context)),
        timer_(shared_->engine().runtime(), [this] { reader_->read(); }) {
    shared_->call([this] {
      permanent_.emplace(shared_->engine());
      tolerated_until_ = shared_->engine().runtime().steady_now();
      shared_->engine().enter(*this);
    });
  }

  ~Observation() override {
    shared_->call([this] {
      shared_->engine().leave(*this);
      cluster_.unwatch(name_, client_);
      reader_.reset();
      permanent_.reset();
      timer_.cancel();
    });
  }

  std::optional<Leader> leader() const override {
    const MutexLock lock(mutex_);
    return leader_;
  }
  std::string trouble() const override {
    const MutexLock lock(mutex_);
    return trouble_;
  }

 private:
  void on_fatal(const Error& error) override {
    note_trouble(error.text);
    refuse(error);
  }

  void on_change(std::size_t) override {
    if (!cluster_.group()) {
      note_trouble(explain_no_group(cluster_));
      check_refusals();
    }
  }

  void check_refusals() {
    if (const auto error = permanent_->find(reader_ ? &name_ : nullptr)) {
      refuse(*error);
    } else if (const Error failure = explain_no_quorum(cluster_, name_);
               must_correct(failure.code) &&
               is_quorum_hopeless(cluster_, name_, tolerated_until_)) {
      refuse(failure);
    }
  }

  void refuse(const Error& error) {
    if (const auto report = std::exchange(on_refusal_, nullptr)) {
      report(error);
    }
  }

  void on_ready() override {
    reader_.emplace(cluster_, name_,
                    [this](const std::optional<Record>& record) { on_read(record); });
    cluster_.watch(name_, client_, [this](std::size_t, const Answer&) { reader_->read(); });
    reader_->read();
  }

  void on_read(const std::optional<Record>& record) {
    if (!record) {
      note_trouble(explain_no_quorum(cluster_, name_).text);
      check_refusals();
      return;
    }
    tolerated_until_ = shared_->engine().runtime().steady_now() + kObserverRotation;
    note_trouble({});
    std::optional<Leader> leader;
    if (const auto value = stored_value(*record); value && value->by_holder) {
      leader = Leader{value->text, value->token};
    }
    bool changed = false;
    {
      const MutexLock lock(mutex_);
      changed = !told_ || leader_ != leader;
      told_ = true;
      leader_ = leader;
    }
    if (changed && on_change_) {
      on_change_(leader);
    }
    timer_.set_after(cluster_.servers().is_local() ? kLocalLook
                     : cluster_.servers().pushes() ? kPushedLook
                                                   : kRemoteLook);
  }

  void note_trouble(std::string why) {
    const MutexLock lock(mutex_);
    trouble_ = std::move(why);
  }

  std::string name_;
  OnChange on_change_;
  std::function<void(const Error&)> on_refusal_;
  std::shared_ptr<SharedEngine> shared_;
  Cluster& cluster_ = shared_->engine().cluster();
  const ClientId client_ = shared_->engine().runtime().new_client_id();
  Timer timer_;
  std::optional<RecordReader> reader_;
  std::optional<PermanentRefusal> permanent_;
  SteadyTime tolerated_until_;  // Earlier failures of servers are no reason to give up.

  mutable Mutex mutex_;
  std::optional<Leader> leader_ GUARDED_BY(mutex_);
  bool told_ GUARDED_BY(mutex_) = false;
  std::string trouble_ GUARDED_BY(mutex_) = "not connected yet";
};

}  // namespace

Result<std::unique_ptr<Lease>> Client::campaign(LeaseOptions options, std::string value,
                                                std::stop_token stop) const {
  TRY(check_value(value));
  const milliseconds limit = options.timeout;  // then it is lost anyway
  options.sharing = {};
  TRY_ASSIGN(auto lease, acquire(std::move(options), {}, std::move(stop)));
  TRY(lease->set_value(std::move(value), limit));
  return lease;
}

Result<std::unique_ptr<Election>> Client::observe(std::string name,
                                                  Election::OnChange on_change) const {
  TRY_ASSIGN(const auto context, context_for_lock(name, *this));
  return std::make_unique<Observation>(context, std::move(name), std::move(on_change));
}

Result<std::unique_ptr<Election>> observe_leader(std::string name, Election::OnChange on_change,
                                                 std::function<void(const Error&)> on_refusal) {
  TRY_ASSIGN(const auto context, context_for_lock(name, default_client()));
  return std::make_unique<Observation>(context, std::move(name), std::move(on_change),
                                       std::move(on_refusal));
}

void Client::async_campaign(LeaseOptions options, std::string value, Executor executor,
                            Lease::Acquired done, std::stop_token stop) const {
  using Leadership = std::unique_ptr<Lease>;
  const auto report = through<Leadership>(std::move(executor), std::move(done));
  if (const auto fits = check_value(value); !fits) {
    report(std::unexpected(fits.error()));
    return;
  }
  const Executor directly = [](const std::function<void()>& call) { call(); };
  auto publish = [report, directly, value = std::move(value),
                  limit = options.timeout](Result<Leadership> acquired) {
    if (!acquired) {
      report(std::move(acquired));
      return;
    }
    const auto lease = std::make_shared<Leadership>(std::move(*acquired));
    async_set_value(**lease, value, limit, directly, [lease, report](const Result<void>& stored) {
      Leadership held = std::move(*lease);
      report(stored ? Result<Leadership>(std::move(held)) : std::unexpected(stored.error()));
    });
  };
  options.sharing = {};
  async_acquire(std::move(options), directly, std::move(publish), std::move(stop));
}

}  // namespace dexlock
