// The link to a compare-and-swap store, which is the only member of its group.
//
// Threads: as Link.
#pragma once

#include <any>
#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "client/backends/cas/rules/store.hpp"
#include "client/engine/link.hpp"
#include "client/engine/runtime.hpp"

namespace dexlock {

struct CasLinkOptions {
  std::string shown;
  std::string format;                       // This is "postgresql", "kubernetes" or "s3".
  std::chrono::milliseconds max_timeout{};  // Zero means that there is no limit.
  Capabilities capabilities = {};
  StoreWording wording = {};
  bool looks = false;       // The link does not create a group.
  bool must_exist = false;  // See ServerLinkUse.
  std::function<Result<std::unique_ptr<CasStore>>()> make_store;
  std::any* shared = nullptr;  // This is ServerLinkUse::shared.
  std::function<void(const std::string&)> on_warning = {};
  StatePath link_state = {};  // See ServerLinkUse.
};

[[nodiscard]] std::unique_ptr<Link> make_cas_link(Runtime& runtime, CasLinkOptions options,
                                                  Link::Handlers handlers);

}  // namespace dexlock
