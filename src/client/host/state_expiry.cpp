#include "client/host/state_expiry.hpp"

#include <dirent.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdio>
#include <cstring>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "client/host/file_quota.hpp"
#include "client/host/host_memory.hpp"
#include "client/host/host_state.hpp"
#include "client/host/owner_turn.hpp"
#include "client/host/state_file.hpp"
#include "client/host/try_flock.hpp"
#include "os/platform/machine.hpp"

namespace dexlock {
namespace {

namespace fs = std::filesystem;

// A step visits 16 entries per directory and is due after three new names or 96 other writes, so
// expiry outpaces the creation of files.
constexpr std::size_t kEntriesPerStep = 16;
constexpr std::uint32_t kCreditPerStep = 96;
constexpr std::uint32_t kCreditPerNewName = 32;
// Writes continue while another process runs a step. Later calls make up for this many steps.
constexpr std::uint32_t kCreditMax = 1'000 * kCreditPerStep;
constexpr std::chrono::minutes kStepPeriod{1};  // On a quiet host, every call runs a step.

constexpr std::chrono::days kIdleKept{30};
constexpr std::chrono::days kObservationKept{60};  // The longest timeout and stop timeout fit in.
constexpr std::chrono::days kHolderMarkKept{1};
constexpr std::chrono::hours kLeftoverKept{1};
// A file that is dated further ahead was written before the clock was set back.
constexpr std::chrono::minutes kFutureTolerance{1};
constexpr std::chrono::days kUnknownAge{1'000};

// The schedule is updated by every write and without a lock. A lost update only delays a step.
struct ExpirySchedule {
  std::uint32_t credit = 0;
  std::uint32_t has_backlog = 0;
  std::int64_t stepped_at = 0;  // This is in seconds on the boot clock.
};

// This is the progress of the current pass over one directory.
struct ExpiryPass {
  long position = 0;  // This comes from telldir().
  FileMoment began;
  FileMoment previous_began;
  FileQuota idle;
  FileQuota observed;
};

using ExpiryPasses = std::array<ExpiryPass, 3>;

// The file `expiry` has the schedule, followed by the passes. Each part ends with a checksum.
constexpr std::uint64_t kScheduleOffset = 0;
constexpr std::uint64_t kPassesOffset = 64;

std::size_t expiry_checksum(std::string_view bytes) { return std::hash<std::string_view>{}(bytes); }

template <class Part>
Part expiry_part_from(const std::optional<std::string>& bytes) {
  static_assert(std::is_trivially_copyable_v<Part>);
  Part part{};
  std::size_t checksum = 0;
  if (bytes) {
    std::memcpy(&checksum, bytes->data() + sizeof part, sizeof checksum);
    if (checksum == expiry_checksum({bytes->data(), sizeof part})) {
      std::memcpy(static_cast<void*>(&part), bytes->data(), sizeof part);
    }
  }
  return part;
}

template <class Part, class Edit>
void edit_expiry_part(const fs::path& file, std::uint64_t offset, Edit edit) {
  constexpr std::size_t kBytes = sizeof(Part) + sizeof(std::size_t);
  system_host_state().edit_part(file, offset, kBytes, [&](const auto& before) {
    Part part = expiry_part_from<Part>(before);
    edit(part);
    std::string bytes(kBytes, '\0');
    std::memcpy(bytes.data(), &part, sizeof part);
    const std::size_t checksum = expiry_checksum({bytes.data(), sizeof part});
    std::memcpy(bytes.data() + sizeof part, &checksum, sizeof checksum);
    return std::optional(std::move(bytes));
  });
}

// Returns the next entries and advances `position`. Fewer than kEntriesPerStep end the pass.
std::vector<fs::path> next_directory_entries(const fs::path& directory, long& position) {
  std::vector<fs::path> entries;
  const auto close = [](DIR* opened) { ::closedir(opened); };
  const std::unique_ptr<DIR, decltype(close)> stream(::opendir(directory.c_str()), close);
  if (!stream) {
    return entries;
  }
  ::seekdir(stream.get(), position);
  while (entries.size() < kEntriesPerStep) {
    const dirent* entry = ::readdir(stream.get());  // NOLINT(concurrency-mt-unsafe)
    if (entry == nullptr) {
      break;
    }
    if (const std::string_view name = entry->d_name; name != "." && name != "..") {
      entries.push_back(directory / name);
    }
  }
  position = ::telldir(stream.get());
  return entries;
}

// Returns the start of the most recent observation of a holder or waiter, on the boot clock.
std::optional<Nanoseconds> latest_observation(const SeenLock& seen) {
  std::optional<Nanoseconds> latest;
  for (const auto& sight : seen.sights) {
    latest = std::max(latest.value_or(Nanoseconds{}), sight.sighting.since.boot);
  }
  for (const auto& ticket : seen.tickets) {
    latest = std::max(latest.value_or(Nanoseconds{}), ticket.since.boot);
  }
  return latest;
}

// Writers take no lock, so the file is moved aside first, and put back if it has just changed.
bool remove_seen_if_unchanged(const fs::path& file, const std::optional<InspectedState>& judged) {
  const fs::path aside = file.native() + ".tmp" + random_hex(6);
  if (::rename(file.c_str(), aside.c_str()) != 0) {
    return false;
  }
  const bool is_restored =
      inspect_state_file(aside) != judged && ::link(aside.c_str(), file.c_str()) == 0;
  ::unlink(aside.c_str());
  return !is_restored;
}

class ExpiryStep {
 public:
  ExpiryStep(fs::path state_dir, const FileMoment& now, const ExpiryLimits& limits)
      : state_dir_(std::move(state_dir)), now_(now), limits_(limits) {}

  // Returns true if the next step should follow soon. That is the case if many entries had expired,
  // and during the first pass, because an older version may have filled the directory.
  bool run(ExpiryPasses& passes) {
    expire_calls();
    const std::size_t most = std::max({advance(passes[0], "seen", &ExpiryStep::expire_seen),
                                       advance(passes[1], "owners", &ExpiryStep::expire_owners),
                                       advance(passes[2], "holders", &ExpiryStep::expire_mark)});
    return most >= kEntriesPerStep / 2 || passes[0].began.boot == passes[0].previous_began.boot;
  }

 private:
  using Expire = bool (ExpiryStep::*)(const fs::path&, ExpiryPass&);

  struct LastUse {
    fs::file_time_type written;
    std::optional<Nanoseconds> observed = std::nullopt;
  };

  std::size_t advance(ExpiryPass& pass, std::string_view directory, Expire expire) {
    if (pass.began.boot == Nanoseconds{} || pass.began.boot > now_.boot ||
        pass.began.wall > now_.wall + kFutureTolerance) {
      // The counts by age mean nothing after a reboot, or after the clock was set back.
      pass = {.position = pass.position, .began = now_, .previous_began = now_};
    }
    const auto entries = next_directory_entries(state_dir_ / directory, pass.position);
    std::size_t removed = 0;
    for (const fs::path& entry : entries) {
      removed += (this->*expire)(entry, pass) ? 1U : 0U;
    }
    if (entries.size() < kEntriesPerStep) {
      pass.position = 0;
      pass.previous_began = std::exchange(pass.began, now_);
      pass.idle.finish_pass(limits_.idle);
      pass.observed.finish_pass(limits_.observed);
    }
    return removed;
  }

  // An observation is old only if both clocks agree, so setting the date does not expire it.
  [[nodiscard]] std::chrono::milliseconds age_at(const FileMoment& moment,
                                                 const LastUse& use) const {
    Nanoseconds age = kUnknownAge;
    if (use.written <= now_.wall + kFutureTolerance) {
      age = moment.wall - use.written;
    }
    if (use.observed) {
      age = std::min(age, moment.boot - *use.observed);
    }
    return std::chrono::duration_cast<std::chrono::milliseconds>(age);
  }

  [[nodiscard]] FileQuota::Ages ages_in(const ExpiryPass& pass, const LastUse& use) const {
    return {age_at(pass.began, use), age_at(pass.previous_began, use)};
  }

  bool keeps_idle(ExpiryPass& pass, fs::file_time_type written) const {
    return age_at(now_, {written}) <= kIdleKept &&
           pass.idle.keeps(ages_in(pass, {written}), limits_.idle);
  }

  bool keeps_observed(ExpiryPass& pass, const LastUse& use, std::chrono::days kept) const {
    return age_at(now_, use) <= kept && pass.observed.keeps(ages_in(pass, use), limits_.observed);
  }

  // A process that was killed while it replaced a file leaves a temporary file behind.
  [[nodiscard]] bool remove_leftover(const fs::path& file) const {
    const auto written = host_.written_at(file);
    return written && age_at(now_, {*written}) > kLeftoverKept && ::unlink(file.c_str()) == 0;
  }

  // Only running and killed calls have a file here, so one step can examine all of them.
  void expire_calls() const {
    for (const fs::path& file : host_.list(state_dir_ / "calls")) {
      const auto written = host_.written_at(file);
      if (written && age_at(now_, {*written}) > kStepPeriod) {
        OwnerTurn::remove_if_unused(file);
      }
    }
  }

  bool expire_seen(const fs::path& file, ExpiryPass& pass) {
    if (file.has_extension()) {
      return remove_leftover(file);
    }
    const auto state = inspect_state_file(file);
    const auto written = host_.written_at(file);
    if (!written) {
      return false;
    }
    const auto seen = state ? parse_seen(state->content) : std::nullopt;
    const auto observed = seen && state->is_of_this_boot ? latest_observation(*seen) : std::nullopt;
    if (observed ? keeps_observed(pass, {*written, observed}, kObservationKept)
                 : keeps_idle(pass, *written)) {
      return false;
    }
    return remove_seen_if_unchanged(file, state);
  }

  bool expire_owners(const fs::path& directory, ExpiryPass& pass) {
    if (!view_) {
      view_ = view_of_processes();
    }
    const auto changed = host_.written_at(directory);
    const int removed = remove_expired_owners(
        directory, now_, *view_, [&](auto written) { return keeps_idle(pass, written); });
    // A new, empty directory belongs to a call that is about to create its file there.
    if (removed != 0 || (changed && age_at(now_, {*changed}) > kLeftoverKept)) {
      ::rmdir(directory.c_str());
    }
    return removed != 0;
  }

  bool expire_mark(const fs::path& file, ExpiryPass& pass) {
    const auto written = host_.written_at(file);
    return written && !keeps_observed(pass, {*written}, kHolderMarkKept) &&
           ::unlink(file.c_str()) == 0;
  }

  HostState& host_ = system_host_state();
  fs::path state_dir_;
  FileMoment now_;
  ExpiryLimits limits_;
  std::optional<ProcessView> view_;
};

}  // namespace

void expire_after_write(const fs::path& state_dir, bool is_new_name, const FileMoment& now,
                        const ExpiryLimits& limits) {
  const fs::path file = state_dir / "expiry";
  const std::int64_t second = std::chrono::duration_cast<std::chrono::seconds>(now.boot).count();
  bool is_due = false;
  edit_expiry_part<ExpirySchedule>(file, kScheduleOffset, [&](ExpirySchedule& schedule) {
    schedule.credit = std::min(schedule.credit + (is_new_name ? kCreditPerNewName : 1), kCreditMax);
    is_due = schedule.credit >= kCreditPerStep || schedule.has_backlog != 0 ||
             std::chrono::abs(std::chrono::seconds(second - schedule.stepped_at)) >= kStepPeriod;
  });
  if (!is_due) {
    return;
  }
  const TryFlock only_step(file);
  if (!only_step) {
    return;
  }
  bool has_backlog = false;
  edit_expiry_part<ExpiryPasses>(file, kPassesOffset, [&](ExpiryPasses& passes) {
    has_backlog = ExpiryStep(state_dir, now, limits).run(passes);
  });
  edit_expiry_part<ExpirySchedule>(file, kScheduleOffset, [&](ExpirySchedule& schedule) {
    schedule = {.credit = schedule.credit - std::min(schedule.credit, kCreditPerStep),
                .has_backlog = has_backlog ? 1U : 0U,
                .stepped_at = second};
  });
}

}  // namespace dexlock
