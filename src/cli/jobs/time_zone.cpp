#include "cli/jobs/time_zone.hpp"

#include <absl/time/time.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/byte_set.hpp"
#include "base/quoted_text.hpp"
#include "os/platform/mounts.hpp"
#include "protocol/record/job_schedule.hpp"

namespace dexlock {
namespace {

using std::chrono::seconds;
using std::chrono::sys_seconds;

std::filesystem::path zone_database() {
  const char* const directory = std::getenv("TZDIR");
  return directory != nullptr && *directory != '\0' ? directory : "/usr/share/zoneinfo";
}

// A name may come from the lock servers, so it must not lead out of the database.
bool is_zone_name(std::string_view name) {
  static constexpr ByteSet kZoneAlphabet(kLettersAndDigits, "_+-/");
  return !name.empty() && name.size() <= kZoneNameBytesMax && kZoneAlphabet.has_all(name) &&
         name.front() != '/' && name != "localtime" && name != "posixrules";
}

std::string zone_file_contents(const std::filesystem::path& file) {
  std::error_code error;
  if (!std::filesystem::is_regular_file(file, error)) {
    return "";
  }
  std::ifstream in(file, std::ios::binary);
  return {std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>()};
}

// Returns the last line of a zone file, such as "JST-9", which has the zone's current rule.
std::string_view current_zone_rule(std::string_view contents) {
  contents.remove_suffix(contents.ends_with('\n') ? 1 : 0);
  const std::size_t start = contents.rfind('\n');
  return start == std::string_view::npos ? "" : contents.substr(start + 1);
}

// Returns the part of the path that follows the database's directory, or an empty string.
std::string zone_name_in_path(const std::string& path) {
  constexpr std::string_view kMarker = "/zoneinfo/";
  const std::size_t at = path.rfind(kMarker);
  return at == std::string::npos ? "" : path.substr(at + kMarker.size());
}

bool is_misnamed_utc_file(const std::filesystem::path& file) {
  if (file.filename() != "UTC" && file.filename() != "GMT") {
    return false;
  }
  const std::string contents = zone_file_contents(file);
  const std::string_view rule = current_zone_rule(contents);
  return !rule.empty() && rule != "UTC0" && rule != "GMT0";
}

// In a container image, /etc/localtime is a link into the database. Mounting or copying another
// zone to /etc/localtime then replaces the link's target, whose name no longer fits its contents.
bool is_replaced_zone_file(const std::filesystem::path& target) {
  return is_misnamed_utc_file(target) || mounted_at(target);
}

// Returns the zone of the database that has these contents, or else the same current rule, because
// the file may come from another release. The search ignores the file `except`.
std::string zone_with_contents(const std::string& contents, const std::filesystem::path& except) {
  const std::string_view rule = current_zone_rule(contents);
  std::error_code error;
  const std::filesystem::path database = std::filesystem::canonical(zone_database(), error);
  std::optional<std::pair<bool, std::string>> best;
  for (std::filesystem::recursive_directory_iterator one(database, error), end;
       !error && one != end; one.increment(error)) {
    std::error_code ignored;
    const std::string name = one->path().lexically_relative(database).string();
    if (one->is_symlink(ignored) || !one->is_regular_file(ignored) || one->path() == except ||
        !is_zone_name(name)) {
      continue;
    }
    const std::string other = zone_file_contents(one->path());
    const std::pair candidate(other != contents, name);
    if ((other == contents || (!rule.empty() && current_zone_rule(other) == rule)) &&
        (!best || candidate < *best)) {
      best = candidate;
    }
  }
  return best ? best->second : "";
}

// Returns the name of the zone that the C library reads from `file`, or an empty string.
std::string name_of_zone_file(const std::filesystem::path& file) {
  std::error_code error;
  const std::string target = std::filesystem::canonical(file, error).string();
  if (!std::filesystem::is_regular_file(target, error)) {
    return "";
  }
  std::string name = is_misnamed_utc_file(target) ? "" : zone_name_in_path(target);
  if (!name.empty() && !mounted_at(target)) {
    return name;
  }
  const std::string contents = zone_file_contents(target);
  const std::string_view rule = current_zone_rule(contents);
  if (rule == "UTC0") {
    return "UTC";
  }
  // A mounted file usually comes from the host's database, and its path there has its name.
  if (const std::string source = zone_name_in_path(mounted_at(target).value_or(""));
      is_zone_name(source) && !is_misnamed_utc_file(zone_database() / source) &&
      current_zone_rule(zone_file_contents(zone_database() / source)) == rule) {
    return source;
  }
  const std::string found = zone_with_contents(contents, target);
  return found.empty() ? name : found;
}

}  // namespace

struct TimeZone::Rules {
  absl::TimeZone zone;

  [[nodiscard]] absl::TimeZone::CivilInfo at(sys_seconds moment) const {
    return zone.At(absl::FromUnixSeconds(moment.time_since_epoch().count()));
  }
};

TimeZone::TimeZone(std::string name, std::shared_ptr<const Rules> rules)
    : name_(std::move(name)), rules_(std::move(rules)) {}

Result<TimeZone> TimeZone::load(const std::string& name) {
  constexpr auto kNamesOfUtc = std::to_array<std::string_view>({"Etc/UTC", "UTC0", "Etc/UCT"});
  const std::string usual_name = std::ranges::count(kNamesOfUtc, name) > 0 ? "UTC" : name;
  auto rules = std::make_shared<Rules>();
  if (!is_zone_name(name) || !absl::LoadTimeZone(usual_name, &rules->zone)) {
    return fail(Errc::bad_argument, "the time zone " + quoted_text(name) +
                                        " is unknown on this host; use a name such as "
                                        "Europe/Berlin, and install tzdata if it is missing");
  }
  return TimeZone(usual_name, std::move(rules));
}

seconds TimeZone::offset_at(sys_seconds moment) const { return seconds(rules_->at(moment).offset); }

std::string TimeZone::abbreviation_at(sys_seconds moment) const {
  return rules_->at(moment).zone_abbr;
}

TimeZone::Moments TimeZone::moments_of(std::chrono::local_seconds local) const {
  const auto found = rules_->zone.At(absl::CivilSecond(1970) + local.time_since_epoch().count());
  const auto moment = [](absl::Time when) {
    return sys_seconds(seconds(absl::ToUnixSeconds(when)));
  };
  if (found.kind == absl::TimeZone::TimeInfo::SKIPPED) {
    return {moment(found.trans), moment(found.trans), true};
  }
  return {moment(found.pre), moment(found.post)};
}

Result<std::string> host_zone_name(const std::string& etc) {
  const char* const variable = std::getenv("TZ");
  std::string name = variable != nullptr ? variable : etc + "/localtime";
  name.erase(0, name.starts_with(':') ? 1 : 0);
  std::error_code error;
  if (name.empty() || (name.starts_with('/') && !std::filesystem::exists(name, error))) {
    return "UTC";
  }
  if (!name.starts_with('/')) {
    const auto target = std::filesystem::canonical(zone_database() / name, error);
    if (error || !is_zone_name(name) || !is_replaced_zone_file(target)) {
      return name;
    }
    name = target.string();
  }
  if (std::string found = name_of_zone_file(name); !found.empty()) {
    return found;
  }
  return fail(Errc::bad_argument, "the name of this host's time zone is unknown, because " + name +
                                      " is not a file of the time zone database; start the "
                                      "schedule with a zone, such as CRON_TZ=Europe/Berlin");
}

}  // namespace dexlock
