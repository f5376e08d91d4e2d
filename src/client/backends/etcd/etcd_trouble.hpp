// What is told of a call to etcd that failed: one line, and the code by which programs know it.
//
// Threads: pure functions.
#pragma once

#include <string>

#include "client/backends/etcd/rules/service.hpp"
#include "dexlock/error.hpp"
#include "protocol/paxos/message.hpp"

namespace dexlock {

inline constexpr const char* kEtcdRestoreAdvice =
    "stop all clients, then follow \"After restoring a snapshot\" in docs/etcd.md";

// Of whom it is said.
struct EtcdSaid {
  std::string shown;
  std::string prefix;
  bool tls = false;
  std::string new_group_command = {};
};

// What etcd says, for a line of ours.
[[nodiscard]] std::string printable(const std::string& text);

[[nodiscard]] Fault fault_of(const EtcdTrouble& trouble, const EtcdSaid& of);
[[nodiscard]] Error error_of(const EtcdTrouble& trouble, const EtcdSaid& of);

}  // namespace dexlock
