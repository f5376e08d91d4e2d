#include "failover/guard_trace.hpp"

#include <signal.h>
#include <unistd.h>

#include <chrono>
#include <fstream>
#include <limits>
#include <system_error>

#include "base/fields.hpp"
#include "failover/rules/guard_message.hpp"
#include "os/platform/process_reads.hpp"
#include "os/platform/spare_descriptors.hpp"
#include "os/platform/system_queries.hpp"
#include "os/process/process_handle.hpp"
#include "os/process/process_tree.hpp"
#include "os/small_file.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kFile = "guard-trace";
constexpr std::string_view kNewFile = "guard-trace.new";
constexpr std::chrono::milliseconds kKilledGuardLimit{5'000};

std::string boot_id() {
  const std::string line = read_boot_id();
  return line.empty() ? "-\n" : line;
}

// NAME=PID.START
std::optional<ProcessStat> guard_of(const GuardTrace& trace) {
  const auto equals = trace.mark.find('=');
  const auto dot = trace.mark.find('.');
  if (equals == std::string::npos || dot == std::string::npos || dot < equals) {
    return std::nullopt;
  }
  const auto pid = parse_number(trace.mark.substr(equals + 1, dot - equals - 1),
                                std::numeric_limits<pid_t>::max());
  const auto start =
      parse_number(trace.mark.substr(dot + 1), std::numeric_limits<std::uint64_t>::max());
  const auto stat = pid ? read_process_stat(static_cast<pid_t>(*pid)) : std::nullopt;
  const bool is_it = stat && start && stat->start == *start && stat->state != 'Z';
  return is_it ? stat : std::nullopt;
}

}  // namespace

// Not synced: after a crash of the machine there is no guard.
Result<void> leave_trace(const std::filesystem::path& directory, const GuardTrace& trace) {
  const DescriptorLoan loan(1);
  const ReadFailures failures;
  const std::string text = boot_id() + trace.mark + '\n' + trace.group + '\n' +
                           text_of(words_of(Will{.stop = trace.stop, .fence = {}}));
  if (read_whole(directory / kFile) == text) {
    return {};
  }
  std::ofstream file(directory / kNewFile);
  file << text;
  file.close();
  std::error_code why;
  if (file && !failures.any()) {
    std::filesystem::rename(directory / kNewFile, directory / kFile, why);
  }
  if (!file || why || failures.any()) {
    return fail(Errc::io, (directory / kFile).native() +
                              " cannot be written; check whether the disk is full or read-only");
  }
  return {};
}

void forget_trace(const std::filesystem::path& directory, const std::string& mark) {
  const auto trace = read_trace(directory);
  if (trace && (mark.empty() || trace->mark == mark)) {
    std::error_code ignored;
    std::filesystem::remove(directory / kFile, ignored);
  }
}

std::optional<GuardTrace> read_trace(const std::filesystem::path& directory) {
  const auto text = read_process_file(directory / kFile);
  const std::string boot = boot_id();
  if (!text || !text->starts_with(boot)) {
    return std::nullopt;
  }
  const auto mark_end = text->find('\n', boot.size());
  const auto group_end = mark_end == std::string::npos ? mark_end : text->find('\n', mark_end + 1);
  if (group_end == std::string::npos) {
    return std::nullopt;
  }
  // Earlier versions say no more.
  const auto will = read_will(words_in(std::string_view(*text).substr(group_end + 1)));
  return GuardTrace{.mark = text->substr(boot.size(), mark_end - boot.size()),
                    .group = text->substr(mark_end + 1, group_end - mark_end - 1),
                    .stop = will.value_or(Will{}).stop};
}

std::vector<ProcessStat> processes_of(const GuardTrace& trace) {
  const auto guard = guard_of(trace);
  return guard ? processes_below(guard->pid, nullptr) : std::vector<ProcessStat>{};
}

bool kill_guard(const GuardTrace& trace) {
  const ReadFailures failures;
  const auto guard = guard_of(trace);
  if (!guard) {
    return !failures.any();
  }
  const ProcessHandle handle(*guard);
  handle.signal(SIGKILL);
  return handle.exits_within(kKilledGuardLimit);
}

}  // namespace dexlock
