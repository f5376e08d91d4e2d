#include "failover/package_settings.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cstdint>
#include <functional>
#include <map>
#include <ranges>
#include <set>
#include <utility>

#include "base/quoted_text.hpp"
#include "base/text.hpp"
#include "os/duration_text.hpp"
#include "protocol/lease/timing.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

constexpr std::size_t kPackageNameBytesMax = 64;
constexpr std::size_t kResourcesMax = 64;
constexpr milliseconds kPaceMin{200};
constexpr milliseconds kTimeoutMin{1'000};
constexpr milliseconds kLimitMin{100};

// A # behind a blank begins a comment, but within double quotes.
std::string_view without_comment(std::string_view value) {
  bool quoted = false;
  for (std::size_t at = 0; at < value.size(); ++at) {
    quoted = quoted != (value[at] == '"');
    if (value[at] == '#' && !quoted && (at == 0 || value[at - 1] == ' ' || value[at - 1] == '\t')) {
      return trimmed(value.substr(0, at));
    }
  }
  return value;
}

Result<void> set_duration(milliseconds& to, std::string_view value, milliseconds min,
                          std::string_view key) {
  const auto parsed = parse_duration(value, {.min = min}, key);
  if (!parsed) {
    return std::unexpected(parsed.error());
  }
  to = *parsed;
  return {};
}

Result<void> set_names(std::vector<std::string>& to, std::string_view value) {
  const auto words = split_words(value, " \t");
  to.assign(words.begin(), words.end());
  for (const std::string& name : to) {
    if (const auto checked = check_package_name(name); !checked) {
      return checked;
    }
  }
  return {};
}

Result<void> set_path(std::string& to, std::string_view value) {
  if (!value.starts_with('/')) {
    return fail(Errc::bad_config, quoted_text(value) + " is not an absolute path");
  }
  to = value;
  return {};
}

Result<void> set_switch(bool& to, std::string_view value) {
  if (value != "yes" && value != "no") {
    return fail(Errc::bad_config, "expected yes or no, not " + quoted_text(value));
  }
  to = value == "yes";
  return {};
}

Result<void> set_count(int& to, std::string_view value) {
  const auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), to);
  if (error != std::errc() || end != value.data() + value.size() || to < 1 || to > 1000) {
    return fail(Errc::bad_config,
                "expected a whole number from 1 to 1000, not " + quoted_text(value));
  }
  return {};
}

Result<void> add_unit(PackageSettings& settings, std::string_view value) {
  const bool plain = std::ranges::all_of(value, [](unsigned char c) {
    return std::isalnum(c) != 0 ||
           std::string_view("@._:\\-").find(static_cast<char>(c)) != std::string_view::npos;
  });
  if (!plain || value.find('.') == std::string_view::npos) {
    return fail(Errc::bad_config,
                "expected a unit name such as nginx.service, not " + quoted_text(value));
  }
  if (const auto dot = value.rfind('.'); dot > 0 && value[dot - 1] == '@') {
    return fail(Errc::bad_config,
                fmt::format("{} is a template; specify an instance, such as {}main{}", value,
                            value.substr(0, dot), value.substr(dot)));
  }
  settings.resources.push_back({.kind = ResourceKind::unit, .name = std::string(value)});
  return {};
}

using Setter = std::function<Result<void>(PackageSettings&, std::string_view)>;

Setter duration(milliseconds PackageSettings::*member, milliseconds min, std::string_view key) {
  return [=](PackageSettings& settings, std::string_view value) {
    return set_duration(settings.*member, value, min, key);
  };
}

Setter text(std::string PackageSettings::*member) {
  return [=](PackageSettings& settings, std::string_view value) -> Result<void> {
    settings.*member = value;
    return {};
  };
}

Setter file_path(std::string PackageSettings::*member) {
  return [=](PackageSettings& settings, std::string_view value) {
    return set_path(settings.*member, value);
  };
}

Setter names(std::vector<std::string> PackageSettings::*member) {
  return [=](PackageSettings& settings, std::string_view value) {
    return set_names(settings.*member, value);
  };
}

Result<void> add_script(PackageSettings& settings, std::string_view value) {
  std::string script;
  if (const auto set = set_path(script, value); !set) {
    return set;
  }
  settings.resources.push_back({.kind = ResourceKind::script, .name = script});
  return {};
}

Result<void> add_agent(PackageSettings& settings, std::string_view value) {
  auto agent = parse_agent(value);
  if (!agent) {
    return std::unexpected(agent.error());
  }
  agent->nth +=
      static_cast<int>(std::ranges::count(settings.resources, agent->name, &Resource::name));
  settings.resources.push_back(*std::move(agent));
  return {};
}

const std::map<std::string_view, Setter>& setters() {
  using S = PackageSettings;
  static const std::map<std::string_view, Setter> all{
      {"script", add_script},
      {"agent", add_agent},
      {"unit", add_unit},
      {"pace", duration(&S::pace, kPaceMin, "pace")},
      {"timeout", duration(&S::timeout, kTimeoutMin, "timeout")},
      {"stop_timeout", duration(&S::stop_timeout, kTimeoutMin, "stop_timeout")},
      {"start_timeout", duration(&S::start_timeout, kLimitMin, "start_timeout")},
      {"status_timeout", duration(&S::status_timeout, kLimitMin, "status_timeout")},
      {"failure_timeout", duration(&S::failure_timeout, kTimeoutMin, "failure_timeout")},
      {"prefer", names(&S::prefer)},
      {"together", names(&S::together)},
      {"apart", names(&S::apart)},
      {"after", names(&S::after)},
      {"fence", text(&S::fence)},
      {"on_event", text(&S::on_event)},
      {"watchdog", file_path(&S::watchdog)},
      {"ocf_root", file_path(&S::ocf_root)},
      {"failback", [](S& s, std::string_view value) { return set_switch(s.failback, value); }},
      {"migration_threshold",
       [](S& s, std::string_view value) { return set_count(s.migration_threshold, value); }},
  };
  return all;
}

// The shell knows comments itself.
bool is_command(std::string_view key) { return key == "fence" || key == "on_event"; }
bool may_repeat(std::string_view key) { return key == "agent" || key == "unit" || key == "script"; }

Result<void> check_whole(const PackageSettings& settings) {
  if (settings.resources.size() > kResourcesMax) {
    return fail(Errc::bad_config,
                fmt::format("a package can have at most {} resources", kResourcesMax));
  }
  for (const auto* others : {&settings.together, &settings.apart, &settings.after}) {
    if (std::ranges::find(*others, settings.name) != others->end()) {
      return fail(Errc::bad_config, "a package cannot depend on itself");
    }
  }
  for (const std::string& other : settings.apart) {
    if (std::ranges::find(settings.together, other) != settings.together.end()) {
      return fail(Errc::bad_config,
                  other + " is listed in both 'together' and 'apart'; remove it from one of them");
    }
  }
  return {};
}

std::string seconds_text(Nanoseconds span) {
  return duration_text(std::chrono::ceil<milliseconds>(span));
}

// What is stopped from the end of the lease on must be gone when others may start: until it is
// killed there is this long for all stops together.
Result<void> check_stops(const PackageSettings& settings, const std::vector<OwnTimes>& own) {
  Nanoseconds sum{};
  for (const OwnTimes& times : own) {
    if (times.stop) {
      sum += *times.stop;
    }
  }
  const StopLadder ladder = stop_ladder({.lease = settings.timeout, .stop = settings.stop_timeout});
  const Nanoseconds room = ladder.kill_at - ladder.signal_at;
  if (settings.given.stop || sum <= room) {
    return {};
  }
  return fail(Errc::bad_config,
              fmt::format("stop_timeout is too short: the resource agents may need {} to stop, but "
                          "they would be killed after {}; increase stop_timeout",
                          seconds_text(sum), seconds_text(room)));
}

Result<void> check_times(const PackageSettings& settings) {
  if (settings.given.pace && settings.pace > settings.timeout) {
    return fail(Errc::bad_config,
                fmt::format("pace: {} is longer than the timeout of {}, so a service failure would "
                            "take longer to detect than a host failure; set pace to a lower value",
                            seconds_text(settings.pace), seconds_text(settings.timeout)));
  }
  constexpr int kStopsPerTimeout = 100;
  if (settings.stop_timeout > kStopsPerTimeout * settings.timeout) {
    return fail(Errc::bad_config, fmt::format("stop_timeout: {} is more than {} times the timeout "
                                              "of {}; lower stop_timeout or raise timeout",
                                              seconds_text(settings.stop_timeout), kStopsPerTimeout,
                                              seconds_text(settings.timeout)));
  }
  return {};
}

std::vector<Resource> stop_order(const PackageSettings& settings) {
  std::vector<Resource> order;
  std::set<std::string> units;
  for (const Resource& resource : std::views::reverse(settings.resources)) {
    if (resource.kind != ResourceKind::unit) {
      order.push_back(resource);
      continue;
    }
    const auto add = [&](const std::string& unit) {
      if (units.insert(unit).second) {
        order.push_back(resource);
        order.back().name = unit;
      }
    };
    const auto found = settings.units.attached.find(resource.name);
    const AttachedUnits attached =
        found == settings.units.attached.end() ? AttachedUnits{} : found->second;
    std::ranges::for_each(attached.triggers, add);
    add(resource.name);
    std::ranges::for_each(attached.parts, add);
  }
  return order;
}

std::string joined(const std::vector<std::string>& words) {
  return fmt::format("{}", fmt::join(words, " "));
}

}  // namespace

MachineSettings PackageSettings::machine() const {
  // The package's pace is that of whichever resource is looked at most often.
  Nanoseconds look_every = pace;
  Nanoseconds starts{};
  for (const Resource& resource : resources) {
    look_every = std::min(look_every, resource.times.interval);
    starts += resource.times.start + resource.times.status;
  }
  return {.pace = look_every,
          .start_timeout = given.start ? Nanoseconds(start_timeout)
                                       : std::max<Nanoseconds>(start_timeout, starts),
          .migration_threshold = migration_threshold,
          .failure_timeout = failure_timeout,
          .can_fence = !fence.empty()};
}

PlacementSettings PackageSettings::placement() const {
  return {.name = name,
          .together = together,
          .apart = apart,
          .after = after,
          .prefer = prefer,
          .failback = failback,
          .stop_timeout = stop_timeout};
}

Result<void> set_times(PackageSettings& settings, const std::vector<OwnTimes>& own) {
  for (std::size_t at = 0; at < settings.resources.size(); ++at) {
    const OwnTimes its = at < own.size() ? own[at] : OwnTimes{};
    const auto pick = [](bool given, Nanoseconds time, const std::optional<Nanoseconds>& other) {
      return given ? time : other.value_or(time);
    };
    settings.resources[at].times = {
        .start = pick(settings.given.start, settings.start_timeout, its.start),
        .stop = pick(settings.given.stop, settings.stop_timeout, its.stop),
        .status = pick(settings.given.status, settings.status_timeout, its.status),
        .interval = pick(settings.given.pace, settings.pace, its.interval)};
  }
  if (const auto checked = check_stops(settings, own); !checked) {
    return checked;
  }
  return check_times(settings);
}

Result<void> check_package_name(std::string_view name) {
  const bool plain = std::ranges::all_of(name, [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '_' || c == '-';
  });
  if (name.empty() || name.size() > kPackageNameBytesMax || !plain || name.front() == '.' ||
      name.front() == '-') {
    return fail(Errc::bad_argument, quoted_text(name) +
                                        " is not a valid name; use 1 to 64 characters from A-Z a-z "
                                        "0-9 . _ -, and do not start with . or -");
  }
  return {};
}

Result<PackageSettings> parse_package_settings(const std::string& name, std::string_view text,
                                               const std::string& script) {
  PackageSettings settings{.name = name};
  std::set<std::string_view> seen;
  int number = 0;
  for (const auto part : std::views::split(text, '\n')) {
    ++number;
    const std::string_view line = trimmed(std::string_view(part.begin(), part.end()));
    if (line.empty() || line.front() == '#') {
      continue;
    }
    const auto refuse = [&](const std::string& why) {
      return fail(Errc::bad_config, fmt::format("line {}: {}", number, why));
    };
    const auto equals = line.find('=');
    if (equals == std::string_view::npos) {
      return refuse("expected KEY = VALUE, not " + quoted_text(line));
    }
    const std::string_view key = trimmed(line.substr(0, equals));
    const std::string_view whole = trimmed(line.substr(equals + 1));
    const std::string_view value = is_command(key) ? whole : without_comment(whole);
    const auto setter = setters().find(key);
    if (setter == setters().end()) {
      return refuse("unknown setting " + quoted_text(key));
    }
    if (!seen.insert(setter->first).second && !may_repeat(key)) {
      return refuse(std::string(key) + " is set twice");
    }
    if (value.empty()) {
      return refuse(std::string(key) + " has no value");
    }
    if (const auto set = setter->second(settings, value); !set) {
      return refuse(set.error().text.starts_with(key) ? set.error().text
                                                      : std::string(key) + ": " + set.error().text);
    }
  }
  if (settings.resources.empty()) {
    settings.resources.push_back({.kind = ResourceKind::script, .name = script});
  }
  settings.given = {.pace = seen.contains("pace"),
                    .start = seen.contains("start_timeout"),
                    .stop = seen.contains("stop_timeout"),
                    .status = seen.contains("status_timeout")};
  if (const auto checked = check_whole(settings); !checked) {
    return std::unexpected(checked.error());
  }
  if (const auto set = set_times(settings, {}); !set) {
    return std::unexpected(set.error());
  }
  return settings;
}

// FNV-1a, 64 bits: two texts that are meant to be the same are compared, nobody forges one.
std::string digest_of(std::string_view text) {
  std::uint64_t hash = 14'695'981'039'346'656'037U;
  for (const char c : text) {
    hash = (hash ^ static_cast<unsigned char>(c)) * 1'099'511'628'211U;
  }
  return fmt::format("{:016x}", hash);
}

std::string digest_of(const PackageSettings& settings) {
  std::string all =
      fmt::format("{} {} {} {} {} {} {}\n", settings.pace.count(), settings.timeout.count(),
                  settings.stop_timeout.count(), settings.start_timeout.count(), settings.failback,
                  settings.migration_threshold, settings.failure_timeout.count());
  for (const auto* list :
       {&settings.prefer, &settings.together, &settings.apart, &settings.after}) {
    all += joined(*list) + '\n';
  }
  for (const Resource& resource : settings.resources) {
    all += fmt::format("{} {}", static_cast<int>(resource.kind), resource.name);
    for (const auto& [key, value] : resource.values) {
      all += fmt::format(" {}={}", key, value);
    }
    all += '\n';
  }
  return digest_of(all + settings.scripts);
}

bool has_same_resources(const PackageSettings& one, const PackageSettings& other) {
  const auto without_times = [](Resource resource) {
    resource.times = {};
    return resource;
  };
  return std::ranges::equal(one.resources, other.resources, {}, without_times, without_times);
}

PackageStep step_of(const PackageSettings& settings, const Resource& resource, Verb verb) {
  const Nanoseconds limit = verb == Verb::start  ? resource.times.start
                            : verb == Verb::stop ? resource.times.stop
                                                 : resource.times.status;
  return step_of(resource, verb, settings.name, settings.ocf_root, limit);
}

std::vector<PackageStep> steps_of(const PackageSettings& settings, Verb verb) {
  std::vector<PackageStep> steps;
  for (const Resource& resource : verb == Verb::stop ? stop_order(settings) : settings.resources) {
    steps.push_back(step_of(settings, resource, verb));
  }
  return steps;
}

}  // namespace dexlock
