#include "client/backends/etcd/rules/etcd_version.hpp"

#include <array>
#include <cstdint>
#include <optional>

#include "base/fields.hpp"

namespace dexlock {
namespace {

using EtcdRelease = std::array<std::uint64_t, 3>;

// A suffix such as "-rc.1" is ignored.
std::optional<EtcdRelease> parse_etcd_release(std::string_view version) {
  constexpr std::uint64_t kNumberMax = 1000;
  const auto parts = split_fields(version.substr(0, version.find_first_of("-+")), '.', 3);
  if (!parts || parts->size() != 3) {
    return std::nullopt;
  }
  const auto major = parse_number((*parts)[0], kNumberMax);
  const auto minor = parse_number((*parts)[1], kNumberMax);
  const auto patch = parse_number((*parts)[2], kNumberMax);
  return major && minor && patch ? std::optional(EtcdRelease{*major, *minor, *patch})
                                 : std::nullopt;
}

}  // namespace

bool is_too_old(std::string_view version) {
  const auto release = parse_etcd_release(version);
  return release && *release < EtcdRelease{3, 4, 0};
}

bool is_unsafe_after_crash(std::string_view version) {
  const auto release = parse_etcd_release(version);
  return release && (*release < EtcdRelease{3, 4, 21} ||
                     (*release >= EtcdRelease{3, 5, 0} && *release < EtcdRelease{3, 5, 6}));
}

}  // namespace dexlock
