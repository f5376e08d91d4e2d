#include "sim/users/membership_audit.hpp"

#include <chrono>
#include <utility>

#include "client/backends/ssh/rules/shell_acceptor.hpp"
#include "client/ops/owner_operations.hpp"
#include "sim/runtime/server.hpp"
#include "sim/users/reconfigurer.hpp"

namespace dexlock::sim {
namespace {

constexpr const char* kOrphanedLock = "orphaned";
constexpr std::chrono::seconds kAuditLease{10};
constexpr std::chrono::seconds kAuditWait{40};

}  // namespace

MembershipAudit::MembershipAudit(Host& host, Fleet& fleet, const IdleLocks& idle_locks,
                                 std::function<bool()> may_start)
    : User(host), fleet_(fleet), idle_locks_(idle_locks), may_start_(std::move(may_start)) {
  Host& other = sim_.add_host(addresses_of(fleet.first()));
  const std::uint64_t visit = sim_.random.below(4);
  if (visit == 0) {
    steps_.push_back({"taking a lock to die with", &MembershipAudit::leave_dead_holder, &other});
  }
  steps_.push_back({"running reconfigure again", &MembershipAudit::reconfigure, &other});
  if (visit == 0) {
    steps_.push_back({"taking over from a dead holder", &MembershipAudit::take_over, &host});
  } else if (visit == 1) {
    steps_.push_back({"acquiring a free lock while one server is away",
                      &MembershipAudit::acquire_without_one_server, &host});
  } else if (visit == 2) {
    steps_.push_back({"trying a free lock", &MembershipAudit::try_free_lock, &host});
  } else {
    steps_.push_back({"calling get-lock on a free lock", &MembershipAudit::get_free_lock, &host});
  }
}

std::optional<Nanoseconds> MembershipAudit::own_timer() const {
  return sim_.healed && !process_ && !steps_.empty() ? std::optional(next_step_) : std::nullopt;
}

void MembershipAudit::on_own_timer() {
  if (!may_start_()) {
    next_step_ = sim_.now() + sim_.scenario.lease / 2;
    return;
  }
  note("is " + state_text());
  const AuditStep step = steps_.front();
  adopt(step.host->spawn());
  process_->run([this, step, &process = *process_] { (this->*step.run)(process); });
}

void MembershipAudit::report(const Process& process, const std::string& why) {
  if (process.alive()) {
    sim_.findings.add(sim_.now(), "membership",
                      "after the faults stopped, " + state_text() + " failed: " + why);
  }
}

void MembershipAudit::expect_lease(Process& process, LeaseOptions options) {
  options.timeout = kAuditLease;
  const auto lease = process.lease_source().acquire(std::move(options), {}, process.ended());
  if (lease) {
    (*lease)->abandon();
  } else {
    report(process, lease.error().text);
  }
}

void MembershipAudit::leave_dead_holder(Process& process) {
  expect_lease(process, {.name = kOrphanedLock});
}

// A run that has to complete an earlier change first asks the operator to run it again.
void MembershipAudit::reconfigure(Process& process) {
  const Fleet::Servers list = fleet_.draw_list();
  auto result = run_reconfigure(process, fleet_.members(), list, true);
  if (!result && process.alive()) {
    process.sleep(sim_.scenario.slow_max);
    result = run_reconfigure(process, fleet_.members(), list, true);
  }
  if (!result) {
    report(process, result.error().text);
  } else if (const auto loss = idle_locks_.find_loss(list)) {
    report(process, *loss);
  }
}

void MembershipAudit::try_free_lock(Process& process) {
  LeaseOptions options{.name = "free"};
  options.try_once = true;
  expect_lease(process, std::move(options));
}

void MembershipAudit::get_free_lock(Process& process) {
  OneShotOptions options;
  options.name = "free";
  options.timeout = kAuditWait;
  const ClientContext& context = host_.context();
  OwnedLock lock{.name = options.name,
                 .owner = {.key = name_, .shown = name_, .command = {}, .began = host_.now().boot},
                 .who = name_,
                 .state = OwnerState(context.paths.state(), key_file_name(options.name), name_)};
  Remarks remarks;
  DrivenEngine engine(process, context, Process::call_options());
  const auto outcome = engine.run<GetOutcome>([&](Engine& on, auto done) {
    return start_get_lock(on, lock, options, remarks, std::move(done));
  });
  if (!outcome || !outcome->held) {
    report(process, outcome ? outcome->reason : outcome.error().text);
  }
}

void MembershipAudit::acquire_without_one_server(Process& process) {
  const Fleet::Servers members = fleet_.members();
  Server* server = members[sim_.random.below(members.size())];
  if (fleet_.can_spare(server)) {
    chance(500'000) ? server->stop() : server->set_hung(true);
  }
  LeaseOptions options{.name = "free"};
  options.wait = kAuditWait;
  expect_lease(process, std::move(options));
}

void MembershipAudit::take_over(Process& process) {
  process.sleep(2 * kAuditLease);
  LeaseOptions options{.name = kOrphanedLock};
  options.try_once = true;
  expect_lease(process, std::move(options));
}

}  // namespace dexlock::sim
