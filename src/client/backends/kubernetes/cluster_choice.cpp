#include "client/backends/kubernetes/cluster_choice.hpp"

#include <fmt/format.h>

#include <atomic>
#include <cstddef>
#include <cstdlib>
#include <memory>
#include <string_view>

#include "base/digest.hpp"
#include "client/backends/kubernetes/kubernetes_adapter.hpp"
#include "client/config/url_parts.hpp"

namespace dexlock {
namespace {

// Its value is a list of KEY=PINNED_ADDRESS, each followed by a space.
constexpr const char* kChoicesVariable = "DEXLOCK_KUBERNETES_CHOICE";

struct OwnChoices {
  std::string list;
  const OwnChoices* earlier = nullptr;  // Other threads may still read it, so it is never freed.
};

// This needs no mutex, so a child process can keep using it after fork().
std::atomic<const OwnChoices*>& own_choices() {
  static std::atomic<const OwnChoices*> choices = nullptr;
  return choices;
}

std::string choice_variable(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

// A script that sets one of these variables asks for a new choice.
std::string choice_key(const ServerEntry& entry) {
  std::string inputs = entry.shown;
  for (const char* name :
       {choice_variable("KUBECONFIG").empty() ? "HOME" : "KUBECONFIG", "KUBERNETES_SERVICE_HOST",
        "KUBERNETES_SERVICE_PORT", "DEXLOCK_SERVICE_ACCOUNT_DIR"}) {
    inputs += '\n' + choice_variable(name);
  }
  return sha256_hex(inputs).substr(0, 16) + '=';
}

// Returns the pinned address, or an empty text.
std::string find_choice(const std::string& list, const std::string& key) {
  const std::size_t at = list.find(key + "kubernetes://");
  return at == std::string::npos ? "" : list.substr(0, list.find(' ', at)).substr(at + key.size());
}

}  // namespace

bool choose_cluster(ServerEntry& entry) {
  const std::string key = choice_key(entry);
  while (true) {
    const OwnChoices* own = own_choices().load();
    const std::string list = own != nullptr ? own->list : "";
    entry.address = find_choice(list + choice_variable(kChoicesVariable), key);
    if (!entry.address.empty()) {
      return false;
    }
    const auto pinned = pin_kubernetes_address(entry.shown);
    if (!pinned) {
      return false;
    }
    auto next = std::make_unique<OwnChoices>(OwnChoices{list + key + *pinned + ' ', own});
    if (own_choices().compare_exchange_strong(own, next.get())) {
      static_cast<void>(next.release());
      entry.address = *pinned;
      return true;
    }
  }
}

std::string chosen_cluster(const ServerEntry& entry) {
  constexpr std::string_view kServer = "server=";
  if (!entry.address.empty()) {
    const UrlParts parts = split_url(entry.address);
    for (const std::string_view parameter : parts.parameters) {
      if (parameter.starts_with(kServer)) {
        return fmt::format("the namespace {} at {}", parts.place, parameter.substr(kServer.size()));
      }
    }
  }
  return {};
}

bool has_inherited_cluster(const ServerEntry& entry) {
  return !find_choice(choice_variable(kChoicesVariable), choice_key(entry)).empty();
}

void add_cluster_choices(std::vector<std::string>& settings) {
  if (const OwnChoices* own = own_choices().load()) {
    settings.push_back(
        fmt::format("{}={}{}", kChoicesVariable, own->list, choice_variable(kChoicesVariable)));
  }
}

}  // namespace dexlock
