#include "sim/runtime/process.hpp"

#include <algorithm>
#include <atomic>

#include "client/ops/blocking_engine.hpp"
#include "sim/runtime/checked_link.hpp"
#include "sim/runtime/planted_link.hpp"
#include "sim/runtime/simulated_link.hpp"
#include "sim/runtime/simulation.hpp"
#include "sim/runtime/slow_opening_link.hpp"

namespace dexlock::sim {
namespace {

// After this many steps, run_until() fails in a process that has ended.
constexpr std::uint32_t kStepsAfterEndMax = 20'000;

std::uint64_t draw_process_seed(Simulation& sim) {
  constexpr std::uint64_t kImages = 8;  // The processes are clones of this many memory images.
  return sim.planted(Plant::session_cloned) ? sim.random.below(kImages) : sim.random.next();
}

}  // namespace

class Process::BackgroundEngine final : public EngineHandle {
 public:
  explicit BackgroundEngine(Process& process)
      : engine_(process, process.host().context(),
                {.complete_change = call_options().complete_change}) {}

  Engine& engine() override { return engine_; }

  void wait(const std::function<void(Runtime::Task done)>& start) override {
    const auto is_done = std::make_shared<bool>(false);
    start([is_done] { *is_done = true; });
    engine_.runtime().run_until([&] { return *is_done; });
  }

 private:
  Engine engine_;
};

Process::Process(Host& host)
    : host_(host),
      number_(sim().next_number()),
      name_(host.name() + '.' + std::to_string(number_)),
      random_(draw_process_seed(sim())),
      dispatch_(sim().schedule, [this] { run_ready(); }),
      timer_(sim().schedule,
             [this] {
               timers_are_due_ = true;
               run_ready();
             }),
      disk_(sim().schedule, [this] { deliver([this] { finish_file_task(); }); }),
      cleanup_(sim().schedule, [this] { clean_up(); }) {}

Process::~Process() = default;

EngineOptions Process::call_options(bool forms_group) {
  return blocking_call_options(forms_group, nullptr);
}

LeaseSource Process::lease_source() {
  if (!engine_) {
    engine_ = std::make_shared<BackgroundEngine>(*this);
    lease_context_ = std::make_shared<const LeaseContext>(host_.context(), name_);
    post([this] { engine_->engine().open(); });
  }
  return {engine_, lease_context_};
}

Instant Process::now() const {
  const Instant shown = false_reading ? *false_reading : host_.now();
  return {shown.boot + skipped_, shown.raw + skipped_};
}

std::uint32_t Process::drift_ppm() const {
  return sim().plant == Plant::wide_drift_not_declared ? kDriftPpm : host_.drift_ppm();
}

void Process::random_bytes(std::span<std::byte> bytes) {
  std::uint64_t bits = 0;
  for (std::size_t at = 0; at < bytes.size(); ++at, bits >>= 8U) {
    bits = at % sizeof bits == 0 ? random_.next() : bits;
    bytes[at] = static_cast<std::byte>(bits);
  }
}

ProposerId Process::new_proposer_id() {
  if (sim().planted(Plant::proposer_id_shared)) {
    return {7, 7};
  }
  const auto host = static_cast<std::uint32_t>(host_.index() + 1);
  return sim().planted(Plant::proposer_id_kept) ? ProposerId{host, host}
                                                : Runtime::new_proposer_id();
}

std::unique_ptr<Link> Process::make_link(const Config& config, std::size_t server,
                                         Link::Handlers handlers, const ServerLinkUse& use) {
  const LinkFactory plain = [&](Link::Handlers own) {
    const auto maker = sim().link_makers.find(config.servers[server].backend);
    return maker != sim().link_makers.end()
               ? maker->second(*this, config, server, std::move(own), use)
               : make_simulated_link(*this, config.servers[server], std::move(own));
  };
  const LinkFactory planted = [&](Link::Handlers own) {
    return make_planted_link(*this, config, plain, std::move(own));
  };
  const LinkFactory checked = [&](Link::Handlers own) {
    return make_checked_link(*this, sim().plant == Plant::none ? plain : planted, std::move(own));
  };
  return sim().network.time_to_connect.count() == 0 || config.servers[server].capabilities.is_local
             ? checked(std::move(handlers))
             : std::make_unique<SlowOpeningLink>(*this, checked, std::move(handlers));
}

void Process::post(Task task) {
  ready_.push_back(std::move(task));
  if (!is_dispatching_ && may_run()) {
    dispatch_.set(sim().now());
  }
}

void Process::deliver(Task task) {
  if (alive_) {
    ready_.push_back(std::move(task));
    run_ready();
  }
}

void Process::wake_at(SteadyTime time) {
  wake_time_ = time;
  if (alive_ && !host_.is_suspended()) {
    timer_.set(host_.when_steady_shows(time));
  }
}

void Process::on_host_changed() {
  timer_.cancel();
  if (wake_time_ != SteadyTime::max()) {
    wake_at(wake_time_);
  }
  if (may_run()) {
    dispatch_.set(sim().now());
  }
}

void Process::resume() {
  INVARIANT(pauses_ > 0);
  --pauses_;
  timers_come_first_ = happens(sim().random, 500'000);
  if (may_run()) {
    dispatch_.set(sim().now());
  }
}

void Process::run_ready() {
  INVARIANT(!is_dispatching_);
  is_dispatching_ = true;
  Process* const outer = std::exchange(host_.files.writer, this);
  while (may_run()) {
    if (body_ && (awaited_ == nullptr || (*awaited_)())) {
      resume_body();
    } else if (!run_one()) {
      break;
    }
    for (const Task& task : after_each_task) {
      task();
    }
    sim().count_activity();
    if (sim().findings.first() && !ready_.empty()) {
      dispatch_.set(sim().now());  // The caller can end the run even if this process never rests.
      break;
    }
    if (!ready_.empty() && sim().fault(sim().scenario.stall)) {
      sim().trace([&] { return name_ + " stalls"; });
      pause();
      sim().repair_later(sim().scenario.pause_max, [self = weak_from_this()] {
        if (const auto process = self.lock()) {
          process->resume();
        }
      });
    }
  }
  host_.files.writer = outer;
  is_dispatching_ = false;
}

bool Process::run_one() {
  const bool runs_timers = timers_are_due_ && (timers_come_first_ || ready_.empty());
  if (!runs_timers && ready_.empty()) {
    return false;
  }
  is_running_ = true;
  if (runs_timers) {
    timers_are_due_ = timers_come_first_ = false;
    wake_time_ = SteadyTime::max();
    run_due_timers();
  } else {
    const Task task = std::move(ready_.front());
    ready_.pop_front();
    task();
  }
  is_running_ = false;
  return true;
}

void Process::run(Task body) {
  INVARIANT(!body_);
  body_ = std::make_unique<Fiber>(std::move(body));
  dispatch_.set(sim().now());
}

void Process::resume_body() {
  is_in_body_ = true;
  body_->resume();
  is_in_body_ = false;
  if (body_->has_finished()) {
    body_.reset();
    exit();
  }
}

bool Process::run_until(const std::function<bool()>& done) {
  INVARIANT(!is_running_);
  const Nanoseconds limit = sim().now() + std::chrono::hours(1);
  while (!done()) {
    if (!alive_) {
      if (!run_one_after_end()) {
        return false;
      }
    } else if (is_in_body_) {
      awaited_ = &done;
      body_->yield();
      awaited_ = nullptr;
    } else if (!sim().step(limit)) {
      return false;
    }
  }
  return true;
}

void Process::sleep(Nanoseconds span) {
  bool is_over = false;
  Timer timer(*this, [&is_over] { is_over = true; });
  timer.set(steady_now() + span);
  run_until([&is_over] { return is_over; });
}

void Process::run_latest_file_task(const std::string& key, FileTask task) {
  const auto waiting =
      std::ranges::find(file_tasks_, key, [](const auto& one) { return one.first; });
  if (!key.empty() && waiting != file_tasks_.end()) {
    waiting->second = std::move(task);
    return;
  }
  file_tasks_.emplace_back(key, std::move(task));
  if (file_tasks_.size() == 1) {
    start_file_task();
  }
}

void Process::start_file_task() {
  if (alive_) {
    const bool is_slow = sim().fault(sim().scenario.slow_message);
    const Nanoseconds longest = is_slow ? sim().scenario.slow_max : std::chrono::milliseconds(1);
    disk_.set(sim().now() + between(sim().random, std::chrono::microseconds(10), longest));
  }
}

void Process::finish_file_task() {
  if (file_tasks_.empty()) {
    return;
  }
  const FileTask task = std::move(file_tasks_.front().second);
  file_tasks_.pop_front();
  if (!file_tasks_.empty()) {
    start_file_task();
  }
  if (Task next = task()) {
    post(std::move(next));
  }
}

bool Process::survives_output() {
  if (alive_ && sim().fault(sim().scenario.kill_in_output)) {
    kill();
  }
  return alive_;
}

void Process::kill() {
  if (alive_) {
    sim().trace([&] { return name_ + " is killed"; });
    sim().counts.add(Seen::kills);
    exit();
  }
}

void Process::exit() {
  if (std::exchange(alive_, false)) {
    dispatch_.cancel();
    timer_.cancel();
    disk_.cancel();
    cleanup_.set(sim().now());
  }
}

bool Process::run_one_after_end() {
  if (++steps_after_end_ > kStepsAfterEndMax) {
    return false;
  }
  ended_.request_stop();
  if (ready_.empty() && !file_tasks_.empty()) {
    ready_.emplace_back([this] { finish_file_task(); });
  } else if (ready_.empty() && wake_time_ != SteadyTime::max()) {
    skipped_ += std::max<Nanoseconds>(wake_time_ - steady_now(), {});
    timers_are_due_ = true;
  }
  Process* const outer = std::exchange(host_.files.writer, this);
  const bool ran = run_one();
  host_.files.writer = outer;
  return ran;
}

void Process::clean_up() {
  const auto self = shared_from_this();
  cleanup_.cancel();
  Process* const outer = std::exchange(host_.files.writer, this);
  after_each_task.clear();
  is_running_ = true;
  for (const Task& task : std::exchange(at_end, {})) {
    task();
  }
  is_running_ = false;
  if (body_ && body_->has_started()) {
    resume_body();
  }
  body_.reset();
  while (engine_.use_count() > 1 && run_one_after_end()) {
  }
  ready_.clear();
  file_tasks_.clear();
  engine_.reset();
  host_.files.writer = outer;
  host_.remove(*this);
}

}  // namespace dexlock::sim
