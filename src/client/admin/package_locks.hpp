// Recognizes the locks of failover packages, which have to move together and in a certain order.
// failover/rules/package_records.hpp defines their names.
//
// Threads: any.
#pragma once

#include <string>
#include <string_view>

namespace dexlock {

// The roles are listed in the order in which `migrate --all` moves them. The reports and the
// settings come first, so that `failover stop` works on the new servers. The package's own lock
// comes last, because a running package holds it until someone stops the package.
enum class PackageRole { report, settings, none, package };

inline constexpr std::string_view kPackageLockPrefix = "failover/";
inline constexpr std::string_view kPackageSettingsSuffix = "/control";

[[nodiscard]] inline PackageRole package_role(std::string_view name) {
  if (!name.starts_with(kPackageLockPrefix)) {
    return PackageRole::none;
  }
  const auto slash = name.find('/', kPackageLockPrefix.size());
  if (slash == std::string_view::npos) {
    return PackageRole::package;
  }
  name.remove_prefix(slash);
  if (name == kPackageSettingsSuffix) {
    return PackageRole::settings;
  }
  return name.starts_with("/host/") ? PackageRole::report : PackageRole::none;
}

}  // namespace dexlock
