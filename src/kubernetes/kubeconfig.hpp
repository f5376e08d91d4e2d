// Reads one context from kubeconfig files, or the equivalent from a pod's service account. No error
// quotes a token or a key.
//
// Threads: any. The functions read files, so they may block.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "dexlock/error.hpp"

namespace dexlock {

// A program that prints credentials.
struct KubeExec {
  std::vector<std::string> command;  // This is empty if the context has no such program.
  std::vector<std::string> settings;
  std::string api_version;
  std::string install_hint;
  bool wants_cluster = false;
};

struct KubeContext {
  std::string name;  // This is empty for a service account.
  std::string name_space;
  std::string server;
  std::string server_name;  // The certificate must have this name instead of the server's.
  std::string authority;    // This and the next two are in PEM.
  std::string certificate;
  std::string key;
  std::string token;
  KubeExec exec;
};

// As in kubectl, the first definition of a name wins. An empty name selects the current context.
[[nodiscard]] Result<KubeContext> read_kubeconfig(const std::vector<std::filesystem::path>& files,
                                                  std::string name);
[[nodiscard]] Result<KubeContext> read_service_account(const std::filesystem::path& directory,
                                                       std::string server);

}  // namespace dexlock
