// The parts of a kubernetes:// address.
//
// A user's address can leave the cluster and the namespace open. A *pinned* address has the result
// of that choice, so it means the same locks in every environment. It contains no secret:
//
//   kubernetes://NAMESPACE?server=URL&context=NAME&kubeconfig=FILE...
//   kubernetes://NAMESPACE?server=URL&account=DIRECTORY
//
// Threads: functions without state.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "net/http/http_url.hpp"
#include "net/http/login_settings.hpp"

namespace dexlock {

struct KubeAddress {
  std::string name_space;
  std::string context;
  bool wants_service_account = false;
  // Only a pinned address has the remaining fields.
  std::string server;
  std::vector<std::filesystem::path> kubeconfigs;
  std::filesystem::path account;
};

// The configuration has already checked the syntax.
[[nodiscard]] KubeAddress split_kube_address(std::string_view text);
[[nodiscard]] std::string pinned_address_text(const KubeAddress& address);

[[nodiscard]] bool is_namespace_name(std::string_view name);

}  // namespace dexlock
