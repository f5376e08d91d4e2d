#include "client/api/admission.hpp"

#include <fmt/format.h>

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/try.hpp"
#include "client/admin/blocking_queries.hpp"
#include "client/api/call_engine.hpp"
#include "client/api/server_condition.hpp"
#include "client/host/warn.hpp"
#include "client/ops/read_record.hpp"
#include "client/runtime/system_runtime.hpp"
#include "os/mutex.hpp"
#include "os/of_this_process.hpp"
#include "protocol/lease/lease_deadline.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kGroupQueryLimit{5'000};
// A program that keeps trying spends at most a tenth of its time on waiting for such servers.
constexpr int kRefusalReuseFactor = 9;

struct RecentRefusals {
  struct Refusal {
    std::chrono::steady_clock::time_point until;
    Error error;
  };
  Mutex mutex;
  // A call that may form the group can succeed where another has just failed.
  std::map<std::pair<std::string, bool>, Refusal> by_problem GUARDED_BY(mutex);
};

// Returns nothing if the servers have no group or do not respond.
std::optional<ReachedGroup> query_group_of(const ClientContext& context) {
  SystemRuntime runtime;
  BlockingQueries queries(runtime, context.present_config(), std::nullopt,
                          {.answer = kGroupQueryLimit,
                           .connect = kGroupQueryLimit,
                           .grace = std::chrono::milliseconds(0)});
  queries.connect();
  const auto moved_to = queries.assembly().moved_to();
  const auto group = moved_to ? moved_to : queries.assembly().group();
  return group ? std::optional(ReachedGroup{.group = *group, .moved = moved_to.has_value()})
               : std::nullopt;
}

std::optional<std::string> known_group_id(const ClientContext& context,
                                          const std::optional<ReachedGroup>& reached = {}) {
  return reached ? reached->group.id : context.config.expected_group(context.memory.group());
}

// Reading any lock forms the group, as the request itself would.
void form_group_of(const ClientContext& context) {
  const std::string name = "default";
  static_cast<void>(CallEngine(context, name, {}).run<Record>([&](Engine& engine, auto done) {
    return start_read(engine, name, TimeLimit::at_least(kGroupQueryLimit), std::move(done));
  }));
}

Error ignored_config_error(const IgnoredConfig& ignored, const std::string& finding) {
  return {Errc::bad_config,
          fmt::format("{}, and {} | {}", ignored.problem, finding, ignored.remedy)};
}

// A match is saved, so that later calls need not ask the servers.
Result<void> compare_group_ids(const ClientContext& context, const IgnoredConfig& ignored,
                               bool may_form) {
  const auto other = ClientContext::load(ignored.places);
  if (!other) {
    return std::unexpected(
        ignored_config_error(ignored, "the two cannot be compared | " + other.error().text));
  }
  if (const auto saved = known_group_id(context); saved && saved == known_group_id(*other)) {
    return {};
  }
  auto ours = known_group_id(context, query_group_of(context));
  auto reached = query_group_of(*other);
  // Servers that have never been used have no ID yet, under either spelling.
  if (may_form && !ours && !known_group_id(*other, reached)) {
    form_group_of(context);
    ours = known_group_id(context);
    reached = ours ? query_group_of(*other) : std::nullopt;
  }
  const auto theirs = known_group_id(*other, reached);
  if (ours && ours == theirs) {
    if (reached && !other->memory.group()) {
      static_cast<void>(other->memory.remember_group(reached->group, reached->moved));
    }
    return {};
  }
  return std::unexpected(ignored_config_error(
      ignored, ours && theirs
                   ? "the two select different locks"
                   : fmt::format("the two may select different locks | the servers of {} "
                                 "have no locks yet, or do not respond",
                                 ours ? other->config.source : context.config.source)));
}

Result<void> compare_all_group_ids(const ClientContext& context, bool may_form) {
  for (const IgnoredConfig& ignored : context.ignored) {
    auto& recent = of_this_process<RecentRefusals>();
    const MutexLock lock(recent.mutex);
    const auto began = std::chrono::steady_clock::now();
    const auto known = recent.by_problem.find({ignored.problem, may_form});
    if (known != recent.by_problem.end() && began < known->second.until) {
      return std::unexpected(known->second.error);
    }
    if (auto same = compare_group_ids(context, ignored, may_form); !same) {
      const auto now = std::chrono::steady_clock::now();
      recent.by_problem.insert_or_assign(
          {ignored.problem, may_form},
          RecentRefusals::Refusal{now + kRefusalReuseFactor * (now - began), same.error()});
      return same;
    }
  }
  return {};
}

// Returns the group in which the owner holds its lock at this moment.
std::optional<std::string> group_of_current_hold(const OwnerState& owner) {
  const Saved saved = owner.load().value_or(Saved{});
  const bool holds = saved.token.value != 0 &&
                     LeaseDeadline(saved.start, saved.lease).holds(SystemRuntime().now());
  return holds ? std::optional(saved.group) : std::nullopt;
}

}  // namespace

void set_library_user(LibraryUser user) noexcept {
  set_is_cpp_application(user == LibraryUser::application);
  set_serves_application(user != LibraryUser::command);
}

Result<void> admit_request(const ClientContext& context) {
  return compare_all_group_ids(context, /*may_form=*/true);
}

Result<void> admit_owner(const ClientContext& context, const OwnerState& owner) {
  const auto group = context.ignored.empty() ? std::nullopt : group_of_current_hold(owner);
  return group && group == context.memory.group() ? Result<void>() : admit_request(context);
}

ClientContext context_of_holder(ClientContext context, const OwnerState& owner) {
  const auto group = context.ignored.empty() ? std::nullopt : group_of_current_hold(owner);
  if (group && group != context.memory.group()) {
    for (const IgnoredConfig& ignored : context.ignored) {
      if (auto other = ClientContext::load(ignored.places);
          other && other->memory.group() == group) {
        return std::move(*other);
      }
    }
  }
  return context;
}

Result<void> check_ignored_configs() {
  const auto context = ClientContext::load();
  return context ? compare_all_group_ids(*context, /*may_form=*/false) : Result<void>();
}

void warn_of_ignored_configs(const ClientContext& context) {
  if (const auto same = compare_all_group_ids(context, /*may_form=*/false); !same) {
    warn_once("warning: " + same.error().text);
  }
}

void examine_ignored_configs(const std::function<void(const Diagnosis&)>& tell) {
  const auto context = ClientContext::load();
  if (!context) {  // Other checks report this.
    return;
  }
  for (const IgnoredConfig& ignored : context->ignored) {
    if (const auto same = compare_group_ids(*context, ignored, /*may_form=*/false); !same) {
      tell({.grade = Grade::fail, .check = "configuration", .text = same.error().text});
    }
  }
}

}  // namespace dexlock
