#include "stores/conformance/cas_ports.hpp"

#include <gtest/gtest.h>

#include <cstdio>
#include <cstdlib>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "net/program_output.hpp"
#include "stores/conformance/link_client.hpp"

namespace dexlock::testing {
namespace {

constexpr const char* kPostgresqlScript = DEXLOCK_SOURCES "/tests/servers/postgresql";
constexpr const char* kKubernetesScript = DEXLOCK_SOURCES "/tests/servers/kubernetes";
constexpr const char* kS3Script = DEXLOCK_SOURCES "/tests/servers/s3";

// Runs the script that controls a server, and returns the first line of its output. The script has
// its own time limits, which allow for a busy machine.
std::string control(const std::vector<std::string>& words) {
  std::string command;
  for (const std::string& word : words) {
    command += "'" + word + "' ";
  }
  FILE* const pipe = ::popen(command.c_str(), "r");
  std::string output;
  for (int byte = 0; pipe != nullptr && (byte = std::fgetc(pipe)) != EOF;) {
    output += static_cast<char>(byte);
  }
  EXPECT_TRUE(pipe != nullptr && ::pclose(pipe) == 0) << command << "has failed";
  return output.substr(0, output.find('\n'));
}

class CasServer {
 public:
  explicit CasServer(const char* script) : script_(script) { url_ = run("start", {"0"}); }
  CasServer(const CasServer&) = delete;
  CasServer& operator=(const CasServer&) = delete;
  ~CasServer() { run("stop"); }

  std::string run(const std::string& action, std::vector<std::string> words = {}) {
    words.insert(words.begin(), {script_, action, directory()});
    return control(words);
  }
  [[nodiscard]] std::string directory() const { return scratch_.path() / "server"; }
  [[nodiscard]] const std::string& url() const { return url_; }

 private:
  const char* script_;
  ScratchDirectory scratch_;
  std::string url_;
};

class CasPort final : public AcceptorPort {
 public:
  CasPort(std::shared_ptr<CasServer> server, const std::string& url)
      : server_(std::move(server)), config_{.servers = {parse_server_entry(url).value()}} {}

  Reply ask(const std::string& name, const Request& request) override {
    auto& client = clients_[client_];
    if (!client) {
      client =
          std::make_unique<LinkClient>([this](SystemRuntime& runtime, Link::Handlers handlers) {
            return runtime.make_link(config_, 0, std::move(handlers), {});
          });
    }
    return client->ask(name, request);
  }

  void reconnect() override { clients_.clear(); }
  void reboot() override {
    clients_.clear();
    server_->run("restart");
  }
  void turn_to(int client) override { client_ = client; }

  [[nodiscard]] bool keeps_beats_over_a_reboot() const override { return true; }
  [[nodiscard]] bool keeps_tickets_over_a_reboot() const override { return true; }
  [[nodiscard]] bool leaves_promises_unsynced() const override { return false; }
  [[nodiscard]] bool shows_tickets() const override { return true; }

 private:
  const std::shared_ptr<CasServer> server_;
  const Config config_;
  std::map<int, std::unique_ptr<LinkClient>> clients_;
  int client_ = 0;
};

}  // namespace

std::string why_no_postgresql() {
  return program_output({kPostgresqlScript, "available"}, {}) ? "" : "PostgreSQL is not installed";
}

std::string why_no_kubernetes() {
  return program_output({kKubernetesScript, "available"}, {}) ? ""
                                                              : "kube-apiserver is not installed";
}

std::string why_no_s3() {
  return program_output({kS3Script, "available"}, {}) ? "" : "the S3 server is not installed";
}

std::unique_ptr<AcceptorPort> make_postgresql_port() {
  const auto server = std::make_shared<CasServer>(kPostgresqlScript);
  return std::make_unique<CasPort>(server, server->url() + "?max_timeout=2147483647ms");
}

std::unique_ptr<AcceptorPort> make_kubernetes_port() {
  static const auto server = std::make_shared<CasServer>(kKubernetesScript);
  static int namespaces = 0;
  const std::string name = "conformance-" + std::to_string(++namespaces);
  server->run("namespace", {name});
  ::setenv("KUBECONFIG", (server->directory() + '/' + name + ".kubeconfig").c_str(), 1);
  return std::make_unique<CasPort>(server, "kubernetes://" + name);
}

std::unique_ptr<AcceptorPort> make_s3_port() {
  static const auto server = std::make_shared<CasServer>(kS3Script);
  static int prefixes = 0;
  ::unsetenv("AWS_SESSION_TOKEN");
  ::unsetenv("AWS_PROFILE");
  ::unsetenv("AWS_CA_BUNDLE");
  ::setenv("AWS_CONFIG_FILE", "/dev/null", 1);
  ::setenv("AWS_SHARED_CREDENTIALS_FILE", "/dev/null", 1);
  for (const char* name : {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_REGION",
                           "AWS_EC2_METADATA_DISABLED", "no_proxy", "NO_PROXY"}) {
    const std::string value =
        control({"/bin/sh", "-c", R"(. "$0/env" && printenv "$1")", server->directory(), name});
    ::setenv(name, value.c_str(), 1);
  }
  return std::make_unique<CasPort>(
      server, "s3://locks/" + std::to_string(++prefixes) + "?endpoint=" + server->url());
}

}  // namespace dexlock::testing
