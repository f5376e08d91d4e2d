// The link to an etcd cluster: every decision is EtcdAcceptor's, every call goes by EtcdCalls. Here
// is what concerns the cluster as a whole: its group, and what is asked by who looks on.
//
// Threads: as Link.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "client/backends/etcd/etcd_files.hpp"
#include "client/backends/etcd/etcd_login.hpp"
#include "client/backends/etcd/rules/service.hpp"
#include "client/engine/link.hpp"
#include "client/engine/runtime.hpp"
#include "client/host/host_state.hpp"

namespace dexlock {

inline constexpr std::chrono::seconds kEtcdIdle = std::chrono::hours(24 * 30);

struct EtcdLinkOptions {
  // Read whenever it connects, and looked at again when it is not served: files may be renewed.
  std::function<Result<EtcdAccess>()> access;
  std::string prefix;
  std::string shown;
  std::chrono::seconds idle = kEtcdIdle;  // a record that nobody has used for so long is removed
  StatePath remembered_file = {};         // empty: nothing is remembered
  EtcdServiceMaker make_service;
  bool looks = false;       // makes no group where there is none
  bool must_exist = false;  // See ServerLinkUse.
  EtcdLogin::Slot login = EtcdLogin::slot_in(nullptr);
  std::string new_group_command = {};  // Errors recommend this for a cluster that was reset.
};

[[nodiscard]] std::unique_ptr<Link> make_etcd_link(Runtime& runtime, EtcdLinkOptions options,
                                                   Link::Handlers handlers);

}  // namespace dexlock
