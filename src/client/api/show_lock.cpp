// What is known of locks and stores, as text for people.
#include "client/api/show_lock.hpp"

#include <fmt/format.h>

#include <filesystem>
#include <fstream>
#include <utility>

#include "base/quoted_text.hpp"
#include "base/server_message.hpp"
#include "base/text.hpp"
#include "base/try.hpp"
#include "client/admin/job_inspector.hpp"
#include "client/api/command_support.hpp"
#include "client/backends/ssh/files_store_check.hpp"
#include "client/config/client_context.hpp"
#include "client/config/config.hpp"
#include "client/host/home_directory.hpp"
#include "client/ops/record_description.hpp"
#include "dexlock/inspection.hpp"
#include "dexlock/one_shot.hpp"
#include "os/duration_text.hpp"
#include "os/moment_text.hpp"
#include "os/wall_time.hpp"
#include "protocol/record/lock_name.hpp"
#include "protocol/record/migration.hpp"
#include "store/embedded_store.hpp"

namespace dexlock {
namespace {

std::string holder_line(const HolderStatus& holder) {
  return fmt::format("    token {}, {}, {}, timeout {} ms + {} ms, heartbeat {}\n", holder.token,
                     one_line(holder.who), sharing_text(holder.sharing), holder.timeout.count(),
                     holder.stop_timeout.count(),
                     holder.heartbeat ? std::to_string(*holder.heartbeat) : "none yet");
}

std::string lock_text(const LockStatus& lock) {
  const char* state = lock.is_held() ? "held" : lock.is_reserved() ? "reserved" : "free";
  std::string text = fmt::format("{}, last token {}\n", state, lock.last_token);
  for (const HolderStatus& holder : lock.holders) {
    text += holder_line(holder);
  }
  for (const LockReservation& reservation : lock.reservations) {
    text += "    " + one_line(reservation_text(reservation)) + '\n';
  }
  if (!lock.closed.empty()) {
    text += "    " + one_line(explained_gate(lock.closed)) + '\n';
  }
  if (!lock.waiters.empty()) {
    text += fmt::format("    waiting: {}\n", lock.waiter_count());
  }
  for (const WaiterStatus& waiter : lock.waiters) {
    text += fmt::format("      {} {}\n", waiter.number, one_line(waiter.who));
  }
  if (lock.value) {
    text += fmt::format("    value of token {}: {}\n", lock.value_token, quoted_text(*lock.value));
  }
  if (lock.last) {
    text +=
        fmt::format("    before: token {}, {}, {}\n", lock.last->token, one_line(lock.last->who),
                    lock.last->how == "expired" ? "taken over" : lock.last->how);
  }
  return text;
}

// What the newest record says; nothing without a majority.
std::string summary(const OneLockStatus& seen) {
  if (!is_confirmed(seen)) {
    return "";
  }
  std::string holders;
  for (const HolderStatus& holder : seen.lock.holders) {
    holders += (holders.empty() ? " is held by " : " and ") + one_line(holder.who);
  }
  if (!holders.empty()) {
    return holders;
  }
  const auto& reservations = seen.lock.reservations;
  if (reservations.empty()) {
    return seen.lock.closed.empty() ? " is free" : " is closed";
  }
  return (seen.lock.closed.empty() ? " is " : " is closed and ") +
         (reservations.size() == 1 ? one_line(reservation_text(reservations.front()))
                                   : fmt::format("reserved under {} keys", reservations.size()));
}

std::string last_run_lines(const LockStatus& lock, const JobFacts& facts) {
  if (!lock.last_run) {
    return "";
  }
  const LastJob& run = *lock.last_run;
  std::string text = "  last run: ";
  if (const EndedRun ended = latest_ended_run(lock, facts); ended.is_lost()) {
    text += fmt::format(
        "token {} was lost, because {}; its outcome is unknown\n  earlier run: ", ended.token,
        ended.result == RunResult::broken ? "the lock was broken" : "its lease expired");
  }
  return text +
         fmt::format("token {} {} on {}; started {}, took {}\n  last success: {}\n", run.token,
                     outcome_result(run.outcome), one_line(run.outcome.host),
                     moment_text(unix_time_of(run.outcome.started)),
                     duration_text(run.outcome.duration),
                     run.last_success ? moment_text(unix_time_of(*run.last_success)) : "never");
}

std::string own_text(const OwnHoldStatus& own) {
  if (own.token != 0) {
    return fmt::format("held with token {}, {} ms left\n", own.token, own.left.count());
  }
  return own.unconfirmed ? "not held (a release is not confirmed yet)\n" : "not held\n";
}

}  // namespace

Result<LockDescription> describe_lock(const OneShotOptions& options,
                                      const InspectorOptions& inspecting, bool limits_grow) {
  TRY(LockName::parse(options.name));
  const auto own = own_hold(options.name, options.owner);
  TRY_ASSIGN(const auto inspector, JobInspector::open(inspecting, options.keeper, limits_grow));
  inspector->use_server_clocks();
  TRY_ASSIGN(const auto seen, inspector->lock(options.name));
  const ServersStatus& servers = seen.servers;
  if (!servers.usable) {
    return fail(Errc::bad_config, servers.problems.front());
  }
  std::string text = "lock " + options.name + summary(seen) + '\n';
  if (own && *own) {
    text += "  " + one_line((*own)->owner) + ": " + own_text(**own);
  }
  for (std::size_t server = 0; server < servers.servers.size(); ++server) {
    const std::string& name = servers.servers[server].name;
    const LockOnServer& shown = seen.on_server[server];
    text += "  " + name + ": " +
            (shown.lock ? lock_text(*shown.lock)
                        : one_line(without_server_name(shown.trouble, name)) + '\n');
  }
  const JobFacts facts = inspector->facts_of(options.name);
  if (const auto& schedule = facts.schedule; schedule && !facts.is_moved) {
    text += "  schedule: " + one_line(schedule->text()) +
            (schedule->grace ? ", grace period " + duration_text(*schedule->grace) : "") + '\n';
    if (const auto& snooze = schedule->snooze; snooze && wall_time() < snooze->until) {
      text +=
          "  snoozed by " + one_line(snooze->who) + " until " + moment_text(snooze->until) + '\n';
    }
  }
  text += last_run_lines(seen.lock, facts);
  for (const HolderStatus& holder : seen.lock.holders) {
    if (holder.lapsed) {
      text += fmt::format("  token {}: {}\n", holder.token, holder.lapse());
    }
  }
  for (const std::string& problem : servers.problems) {
    text += "  note: " + one_line(problem) + '\n';
  }
  return LockDescription{std::move(text), is_confirmed(seen)};
}

Result<std::string> show_lock(const OneShotOptions& options) {
  TRY_ASSIGN(auto shown, describe_lock(options, {.majority_is_enough = true}, true));
  return std::move(shown.text);
}

Result<std::string> show_lock(const OneShotOptions& options, const InspectorOptions& inspecting) {
  TRY_ASSIGN(auto shown, describe_lock(options, inspecting));
  return std::move(shown.text);
}

Result<std::string> lock_scope() {
  TRY_ASSIGN(const auto config, load_config(standard_config_places()));
  return lock_scope_text(config);
}

std::optional<std::string> change_of_locks() {
  const auto context = ClientContext::load();
  return context ? context->memory.news() : std::nullopt;
}

Result<std::string> own_state_directory() {
  TRY_ASSIGN(const auto paths, local_paths());
  return paths.state_dir.string();
}

namespace {

// A server needs no configuration, and its clients then use the default remote_path.
Result<std::filesystem::path> configured_store_path() {
  if (lacks_config(standard_config_places())) {
    return RemotePath().path;
  }
  TRY_ASSIGN(const auto context, ClientContext::load());
  return context.config.embedded_default ? context.paths.store_dir
                                         : std::filesystem::path(context.config.remote_path.path);
}

Result<std::string> check_named_or_configured_store(const std::string& path) {
  std::filesystem::path place = path;
  if (place.empty()) {
    TRY_ASSIGN(place, configured_store_path());
    if (place.is_relative()) {
      const auto home = home_directory();
      place = home ? *home / place : place;
      // A login script may have put the store elsewhere, so opening this one must not create it.
      if (std::error_code ignored; std::filesystem::is_empty(place, ignored)) {
        return place.string() + ": no store yet; it is created on first use";
      }
    }
  }
  std::error_code ignored;
  // See leave_installation in locate.sh.
  if (const auto beside = (place / "").parent_path().concat(".locks") / "dex-lock-store";
      std::filesystem::exists(beside, ignored)
          ? !std::filesystem::exists(place / "proposed", ignored) &&
                !std::filesystem::exists(place / "history", ignored)
          : std::filesystem::exists(place / "bin/get-lock", ignored) &&
                !std::filesystem::exists(place / "format", ignored)) {
    place = beside;
  }
  if (!std::filesystem::exists(place, ignored)) {
    return place.string() + ": no store yet; it is created on first use";
  }
  if (is_files_store(place)) {
    return check_files_store(place);
  }
  TRY_ASSIGN(auto store, EmbeddedStore::open({.path = place}));
  TRY(store->check());
  return place.string() + ": native store, sound";
}

}  // namespace

// A server needs no configuration, so any client's remote_path may name this installation.
Result<std::string> check_lock_store(const std::string& path) {
  TRY_ASSIGN(auto found, check_named_or_configured_store(path));
  const auto installation = standard_config_places().program_dir.parent_path();
  // Only the shell client can check a store of its direct mode.
  const auto has_store = [](const std::filesystem::path& place) {
    std::string format;
    std::getline(std::ifstream(place / "format"), format);
    return format.starts_with("dex-lock ") && !format.contains("direct") &&
           !format.contains("moved");
  };
  if (!path.empty() || installation.empty() ||
      !(has_store(installation.string() + ".locks/dex-lock-store") || has_store(installation))) {
    return found;
  }
  TRY_ASSIGN(const auto own, check_named_or_configured_store(installation.string()));
  return own == found ? own : own + "; " + found;
}

}  // namespace dexlock
