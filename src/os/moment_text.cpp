#include "os/moment_text.hpp"

#include <algorithm>
#include <array>
#include <ctime>

namespace dexlock {
namespace {

struct LocalMoment {
  std::string time;
  std::string zone;
};

std::optional<LocalMoment> local_moment(std::chrono::milliseconds since_1970) {
  const std::time_t seconds = std::chrono::duration_cast<std::chrono::seconds>(since_1970).count();
  std::tm parts{};
  std::array<char, 32> text{};
  if (::localtime_r(&seconds, &parts) == nullptr ||
      std::strftime(text.data(), text.size(), "%Y-%m-%d %H:%M:%S", &parts) == 0) {
    return std::nullopt;
  }
  return LocalMoment{
      .time = text.data(),
      .zone = parts.tm_zone != nullptr && *parts.tm_zone != '\0' ? parts.tm_zone : "UTC"};
}

}  // namespace

std::string moment_text(std::chrono::milliseconds since_1970) {
  const auto local = local_moment(since_1970);
  return local ? local->time + ' ' + local->zone : "-";
}

std::string TableTimes::cell(std::optional<std::chrono::milliseconds> since_1970) {
  const auto local = since_1970.and_then(local_moment);
  if (!local) {
    return "-";
  }
  zones_.insert(local->zone);
  return local->time;
}

std::string TableTimes::with_zone(std::string table) const {
  std::string names;
  for (const std::string& zone : zones_) {
    names += (names.empty() ? "" : "/") + zone;
  }
  if (!names.empty()) {
    table.insert(std::min(table.find('\n'), table.size()), "  (times in " + names + ')');
  }
  return table;
}

}  // namespace dexlock
