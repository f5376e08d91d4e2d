#include "client/admin/host_examination.hpp"

#include <fmt/format.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <future>
#include <iterator>
#include <memory>
#include <string_view>
#include <utility>

#include "base/fields.hpp"
#include "base/plural.hpp"
#include "base/try.hpp"
#include "client/admin/disk_room.hpp"
#include "os/platform/abilities.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/machine.hpp"
#include "os/platform/quiet_thread.hpp"
#include "os/small_file.hpp"
#include "protocol/lease/outage.hpp"
#include "protocol/lease/timing.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

// Reports a failed check and returns nothing if `access` fails or hangs. `what` names its object.
// After `limit`, the thread that makes the access is left behind.
template <class T>
std::optional<T> checked(const std::string& check, std::string_view what, milliseconds limit,
                         const TellDiagnosis& tell, std::function<Result<T>()> access) {
  auto promise = std::make_shared<std::promise<Result<T>>>();
  auto answer = promise->get_future();
  start_quiet_thread([promise, access = std::move(access)] {
    promise->set_value(access());
  }).detach();
  if (answer.wait_for(limit) != std::future_status::ready) {
    tell({.grade = Grade::fail,
          .check = check,
          .text = fmt::format("timed out while accessing {}", what),
          .remedy = "check the disk that it is stored on, and the kernel log"});
    return std::nullopt;
  }
  auto result = answer.get();
  if (!result) {
    tell({.grade = Grade::fail, .check = check, .text = result.error().text});
    return std::nullopt;
  }
  return std::move(*result);
}

struct Room {
  std::optional<std::uint64_t> free_bytes;
  std::optional<std::uint64_t> free_inodes;
};

Result<Room> try_to_write(const std::filesystem::path& directory) {
  Result<Room> room;
  std::string name = (directory / "doctor.XXXXXX").native();
  const int fd = ::mkstemp(name.data());
  const std::string_view text = "written by dex-lock doctor\n";
  if (fd < 0 || ::write(fd, text.data(), text.size()) != static_cast<ssize_t>(text.size())) {
    room = std::unexpected(os_error(directory, "cannot write a test file", errno));
  }
  if (fd >= 0) {
    ::close(fd);
    ::unlink(name.c_str());
  }
  struct statvfs facts {};
  if (room && ::statvfs(directory.c_str(), &facts) == 0) {
    room->free_bytes = std::uint64_t{facts.f_bavail} * facts.f_frsize;
    if (facts.f_files > 0) {
      room->free_inodes = facts.f_favail;
    }
  }
  return room;
}

std::string seconds(Nanoseconds time) {
  return fmt::format("{:.4g} s", std::chrono::duration<double>(time).count());
}

}  // namespace

std::optional<Config> examine_configuration(milliseconds limit, const TellDiagnosis& tell) {
  const std::string check = "configuration";
  const auto loaded =
      checked<Config>(check, "the configuration", limit, tell, []() -> Result<Config> {
        TRY_ASSIGN(Config found, load_config(standard_config_places()));
        choose_place(found);
        return found;
      });
  if (!loaded) {
    return std::nullopt;
  }
  const Config& config = *loaded;
  if (config.embedded_default) {
    tell({.check = check, .text = "none in use; lock scope: " + lock_scope_text(config)});
  } else {
    tell({.check = check,
          .text =
              fmt::format("{}, {}{}", config.source, plural(config.servers.size(), "lock server"),
                          config.origin() == config.source ? "" : " from " + config.origin())});
  }
  for (const std::string& warning : config.warnings) {
    tell({.grade = Grade::warn, .check = check, .text = warning});
  }
  return config;
}

std::optional<LocalPaths> examine_state(milliseconds limit, const TellDiagnosis& tell) {
  const std::string check = "state";
  auto paths = checked<LocalPaths>(check, "this user's state directory", limit, tell, local_paths);
  if (!paths) {
    return std::nullopt;
  }
  const std::filesystem::path directory = paths->state_dir;
  const auto room = checked<Room>(check, directory.native(), limit, tell,
                                  [directory] { return try_to_write(directory); });
  if (!room) {
    return std::nullopt;
  }
  Diagnosis found = judged_room(room->free_bytes, room->free_inodes);
  found.check = check;
  found.text = directory.native() + " is writable, " + found.text;
  tell(found);
  return paths;
}

void examine_backends(const Config& config, const TellDiagnosis& tell) {
  for (const Backend* backend : backends_of(config)) {
    std::ranges::for_each(backend->examine_host(), tell);
  }
}

void examine_clock_source(const TellDiagnosis& tell) {
  const auto text = clock_source();
  if (!text) {
    tell({.grade = Grade::warn,
          .check = "clock",
          .text = "this host's clock source is unknown, because it cannot be read from /sys"});
    return;
  }
  const std::string& source = *text;
  const bool coarse = source.contains("jiffies");
  tell({.grade = coarse ? Grade::warn : Grade::ok,
        .check = "clock",
        .text = "this host's clock source is " + source,
        .remedy = coarse ? "this source can lose time under load, so find out why the kernel does "
                           "not use a better one"
                         : ""});
}

void examine_platform(const TellDiagnosis& tell) {
  for (const std::string& limit : limits_of_stopping()) {
    tell({.grade = Grade::warn,
          .check = "platform",
          .text = limit,
          .remedy = "protect the resource with fencing tokens, or run such commands on Linux"});
  }
}

void tell_tolerance(const ExamineOptions& options, const TellDiagnosis& tell) {
  const Terms terms{.lease = options.timeout,
                    .stop = options.stop_timeout,
                    .claim = claim_lease(options.timeout),
                    .drift_ppm = clock_drift_ppm()};
  const StopLadder ladder = stop_ladder(terms);
  const Nanoseconds evicted = observation_time(terms, true, clock_drift_ppm());
  tell({.check = "tolerance",
        .text = fmt::format("with timeout {} and stop timeout {}: clocks may drift by {:g}%; a job "
                            "survives a pause or network outage of up to {}, including the time to "
                            "reconnect and renew; a dead holder's lock is taken over after {}",
                            seconds(terms.lease), seconds(terms.stop), clock_drift_ppm() / 1e4,
                            seconds(survivable_outage(terms)), seconds(evicted))});
  tell({.check = "tolerance",
        .text = fmt::format(
            "dex-lock run asks its command to stop {} after the last renewal, and kills it after "
            "{} at the latest; this leaves a safety margin of {} before the next holder can start",
            seconds(ladder.signal_at), seconds(ladder.kill_at),
            seconds(ladder.gone_by - ladder.kill_at))});
}

}  // namespace dexlock
