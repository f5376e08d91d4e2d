#include "client/backends/etcd/etcd_login.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/backoff.hpp"
#include "client/backends/etcd/etcd_calls.hpp"
#include "client/engine/timer.hpp"
#include "os/alive.hpp"

namespace dexlock {
namespace {

// A rebuilt cluster may leave calls with an earlier token unanswered instead of refusing them.
constexpr std::chrono::seconds kEtcdTokenShared{30};
// A proxy can lose a call on a connection that works. This limit doubles with each failure.
constexpr std::chrono::seconds kEtcdLoginLimit{60};
constexpr std::chrono::seconds kEtcdLoginPauseMax{10};
constexpr std::uint32_t kEtcdLoginDoublings = 3;
constexpr std::chrono::milliseconds kEtcdProbePeriodMax = 4 * kEtcdCallLimit;

}  // namespace

// One login, on a connection of its own. Status calls on that connection show that it is alive. It
// counts as dead if a later status call on another connection overtakes one of them by far.
class EtcdLogin::Attempt {
 public:
  Attempt(EtcdLogin& login, std::size_t endpoint, std::unique_ptr<EtcdService> service,
          SteadyTime::duration limit)
      : login_(login), runtime_(login.runtime_), endpoint_(endpoint), service_(std::move(service)) {
    limit_.set(started_ + limit);
    probe();
    service_->sign_in(endpoint_, login.access_.user, login.access_.password,
                      [this](Outcome outcome) { settle(std::move(outcome)); });
  }

  // An error of this second call is ignored, because the first call may still succeed.
  void repeat() {
    service_->sign_in(endpoint_, login_.access_.user, login_.access_.password,
                      [this](Outcome outcome) {
                        if (outcome) {
                          settle(std::move(outcome));
                        }
                      });
  }

  [[nodiscard]] SteadyTime::duration age() const { return runtime_.steady_now() - started_; }
  [[nodiscard]] bool answers_probes() const {
    return was_probe_answered_ &&
           (!is_probe_open_ || runtime_.steady_now() < probed_at_ + kEtcdCallLimit);
  }

 private:
  // The outcome is deferred, because it destroys the service that reports it.
  void settle(Outcome outcome) {
    if (!outcome_) {
      outcome_ = std::move(outcome);
    }
    limit_.set_after({});
  }

  void probe() {
    next_probe_.set_after(std::exchange(period_, std::min(2 * period_, kEtcdProbePeriodMax)));
    if (std::exchange(is_probe_open_, true)) {
      probe_other_connection();
      return;
    }
    probed_at_ = runtime_.steady_now();
    service_->status(endpoint_, [this](const auto& status) {
      was_probe_answered_ = status || status.error().kind != EtcdTrouble::Kind::unknown;
      is_probe_open_ = false;
      comparisons_.forget();
      overtaken_.cancel();
    });
  }

  void probe_other_connection() {
    if (!other_) {
      other_ = login_.make_service_(login_.access_.service).value_or(nullptr);
    }
    if (!other_) {
      return;
    }
    const auto on_status = [this, sent = runtime_.steady_now()](const auto& status) {
      if (status || status.error().kind != EtcdTrouble::Kind::unknown) {
        const SteadyTime now = runtime_.steady_now();
        overtaken_.set(
            std::min(overtaken_.expiry(), now + ReplyDelay(now - sent).limit(kEtcdCallLimit)));
      }
    };
    other_->replace_connection(endpoint_, EtcdService::Reason::silence);
    other_->status(endpoint_, comparisons_.only(on_status));
  }

  // This destroys the attempt.
  void finish(SteadyTime::duration took) {
    const Outcome outcome = std::move(outcome_);
    login_.on_outcome(endpoint_, outcome, took);
  }

  EtcdLogin& login_;
  Runtime& runtime_;
  std::size_t endpoint_;
  std::unique_ptr<EtcdService> service_;
  std::unique_ptr<EtcdService> other_;
  SteadyTime started_ = runtime_.steady_now();
  Outcome outcome_ = std::unexpected(EtcdTrouble{EtcdTrouble::Kind::unknown, "no answer in time"});
  std::chrono::milliseconds period_ = kEtcdCallLimit;
  SteadyTime probed_at_;
  bool is_probe_open_ = false;
  bool was_probe_answered_ = false;
  Timer next_probe_{runtime_, [this] { probe(); }};
  Timer limit_{runtime_, [this] { finish(age()); }};
  Timer overtaken_{runtime_, [this] { finish({}); }};  // The wait says nothing about etcd's load.
  Alive comparisons_;
};

EtcdLogin::Slot EtcdLogin::slot_in(std::any* shared) {
  if (const Slot* known = std::any_cast<Slot>(shared)) {
    return *known;
  }
  Slot slot = std::make_shared<Slot::element_type>();
  if (shared != nullptr) {
    *shared = slot;
  }
  return slot;
}

EtcdLogin::EtcdLogin(Runtime& runtime, EtcdAccess access, EtcdServiceMaker make_service)
    : runtime_(runtime),
      access_(std::move(access)),
      make_service_(std::move(make_service)),
      endpoints_(access_.service.endpoints.size()) {}

EtcdLogin::~EtcdLogin() = default;

void EtcdLogin::request_token(std::size_t endpoint, EtcdHandler<std::string> handler) {
  Endpoint& at = endpoints_.at(endpoint);
  if (const auto token = recent_token()) {
    handler(*token);
    return;
  }
  if (runtime_.steady_now() < at.paused_until) {
    handler(std::unexpected(at.error));
    return;
  }
  if (!at.open) {
    auto service = make_service_(access_.service);
    if (!service) {
      handler(std::unexpected(EtcdTrouble{EtcdTrouble::Kind::unknown, service.error().text}));
      return;
    }
    if (std::ranges::none_of(endpoints_,
                             [](const Endpoint& each) { return each.open != nullptr; })) {
      has_added_login_ = false;
    }
    at.open = std::make_unique<Attempt>(*this, endpoint, std::move(*service),
                                        doubled(kEtcdLoginLimit, at.failures, kEtcdLoginDoublings));
  }
  at.handlers.push_back(std::move(handler));
}

// A holder cannot know whether its login is slow or lost, so it adds one after half of its time.
bool EtcdLogin::on_overdue(std::size_t endpoint, SteadyTime::duration time_left) {
  Attempt* open = endpoints_.at(endpoint).open.get();
  if (open == nullptr || !open->answers_probes()) {
    return true;
  }
  if (open->age() < time_left || std::exchange(has_added_login_, true)) {
    return false;
  }
  if (endpoints_.size() > 1) {
    return true;
  }
  open->repeat();
  return false;
}

void EtcdLogin::on_outcome(std::size_t endpoint, const Outcome& outcome,
                           SteadyTime::duration took) {
  const auto answer = [&outcome](Endpoint& each) {
    each.open.reset();
    for (const auto& handler : std::exchange(each.handlers, {})) {
      handler(outcome);
    }
  };
  Endpoint& at = endpoints_[endpoint];
  answer(at);  // It comes first, so that the links continue with the endpoint that has replied.
  if (outcome) {
    token_ = *outcome;
    accepted_at_ = runtime_.steady_now();
    for (Endpoint& each : endpoints_) {
      answer(each);
      each = Endpoint();
    }
    return;
  }
  // A quick failure, such as a refused connection, has cost etcd little.
  const auto longest =
      std::min<SteadyTime::duration>(doubled(std::max<SteadyTime::duration>(kEtcdPause, took / 4),
                                             at.failures++, kEtcdLoginDoublings),
                                     kEtcdLoginPauseMax);
  const auto percent = static_cast<int>(50 + runtime_.random_number() % 50);
  at.paused_until = runtime_.steady_now() + longest * percent / 100;
  at.error = outcome.error();
}

std::optional<std::string> EtcdLogin::recent_token() const {
  return runtime_.steady_now() < accepted_at_ + kEtcdTokenShared ? token_ : std::nullopt;
}

void EtcdLogin::note_accepted(const std::string& token) {
  if (token_ == token) {
    accepted_at_ = runtime_.steady_now();
  }
}

void EtcdLogin::note_refused(const std::string& token) {
  if (token_ == token) {
    token_.reset();
  }
}

}  // namespace dexlock
