// The acceptor over a real etcd, as a client has it: a member of its own on loopback, and links of
// several clients. For tests only.
//
// Threads: a client belongs to one thread. Every wait ends after kPatience, with a failed test.
#pragma once

#include <netinet/in.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <fstream>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/backends/etcd/etcd_library.hpp"
#include "client/backends/etcd/etcd_link.hpp"
#include "client/runtime/system_runtime.hpp"
#include "stores/conformance/link_client.hpp"
#include "unit/source_tree.hpp"

namespace dexlock::testing {

inline std::string etcd_plugin() { return plugin_path("etcd"); }

// This socket is bound but does not listen, so the kernel gives its port to no other process while
// the server is down. The server can still bind the port, because both set SO_REUSEADDR.
class ReservedPort {
 public:
  ReservedPort() {
    const int on = 1;
    sockaddr_in at{};
    at.sin_family = AF_INET;
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(at);
    EXPECT_EQ(::bind(socket_, reinterpret_cast<sockaddr*>(&at), size), 0);
    EXPECT_EQ(::setsockopt(socket_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)), 0);
    EXPECT_EQ(::getsockname(socket_, reinterpret_cast<sockaddr*>(&at), &size), 0);
    address_ = "127.0.0.1:" + std::to_string(ntohs(at.sin_port));
  }
  ReservedPort(const ReservedPort&) = delete;
  ReservedPort& operator=(const ReservedPort&) = delete;
  ~ReservedPort() { ::close(socket_); }

  [[nodiscard]] const std::string& address() const { return address_; }

 private:
  int socket_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  std::string address_;
};

class EtcdMember {
 public:
  // The only one of its cluster.
  EtcdMember() : EtcdMember("m") {
    cluster_ = in_cluster();
    start();
  }
  // Of several: starts when it is told who they are.
  explicit EtcdMember(std::string name) : name_(std::move(name)) {}
  EtcdMember(const EtcdMember&) = delete;
  EtcdMember& operator=(const EtcdMember&) = delete;
  ~EtcdMember() { kill(); }

  void start(std::string cluster) {
    cluster_ = std::move(cluster);
    start();
  }

  void start() {
    const std::string log = (scratch_.path() / "log").string();
    std::vector<std::string> words{server_fixture("etcd"), "member", scratch_.path().string(),
                                   "http://" + endpoint(), name_,    cluster_};
    words.insert(words.end(), {"--logger=zap", "--log-outputs=" + log});
    std::vector<char*> argv;
    for (std::string& word : words) {
      argv.push_back(word.data());
    }
    argv.push_back(nullptr);
    pid_ = ::fork();
    ASSERT_GE(pid_, 0);
    if (pid_ == 0) {
      ::prctl(PR_SET_PDEATHSIG, SIGKILL);
      ::execv(argv[0], argv.data());
      ::_exit(127);
    }
  }

  void kill() {
    if (pid_ > 0) {
      ::kill(pid_, SIGKILL);
      ::waitpid(pid_, nullptr, 0);
      pid_ = -1;
    }
  }

  // Returns true when the member serves clients, and false if it does not in time.
  [[nodiscard]] bool joins() const {
    return std::system((server_fixture("etcd") + " wait http://" + endpoint()).c_str()) == 0;
  }

  [[nodiscard]] std::string log() const {
    std::ifstream file(scratch_.path() / "log");
    return {std::istreambuf_iterator<char>(file), {}};
  }

  [[nodiscard]] std::string endpoint() const { return client_port_.address(); }
  [[nodiscard]] std::string in_cluster() const { return name_ + "=http://" + peer_port_.address(); }

 private:
  std::string name_;
  std::string cluster_;
  ScratchDirectory scratch_;
  ReservedPort client_port_;
  ReservedPort peer_port_;
  pid_t pid_ = -1;
};

// By a connection of its own; nothing: it could not be run.
inline std::optional<EtcdOutcome> transact(const std::string& endpoint, const EtcdTxn& txn) {
  boost::asio::io_context loop;
  std::optional<EtcdOutcome> done;
  const auto service = make_etcd_service(loop, {.endpoints = {endpoint}}).value();
  bool over = false;
  service->transact(0, txn, [&](const auto& outcome) {
    done = outcome ? std::optional(*outcome) : std::nullopt;
    over = true;
  });
  while (!over && loop.run_one_for(std::chrono::seconds(5)) != 0) {
  }
  return done;
}

class EtcdClient : public LinkClient {
 public:
  explicit EtcdClient(const EtcdMember& member, std::chrono::seconds idle = kEtcdIdle)
      : EtcdClient(std::vector{member.endpoint()}, idle) {}
  explicit EtcdClient(const std::vector<std::string>& endpoints,
                      std::chrono::seconds idle = kEtcdIdle)
      : LinkClient([&](SystemRuntime& runtime, Link::Handlers handlers) {
          return make_etcd_link(
              runtime,
              {.access =
                   [endpoints] {
                     return Result<EtcdAccess>({.service = {.endpoints = endpoints}});
                   },
               .prefix = "/test/",
               .shown = "etcd://" + endpoints.front(),
               .idle = idle,
               .make_service = std::bind_front(make_etcd_service, std::ref(runtime.loop()))},
              std::move(handlers));
        }) {}
};

class EtcdPort final : public AcceptorPort {
 public:
  Reply ask(const std::string& name, const Request& request) override {
    auto& client = clients_[client_];
    if (!client) {
      client = std::make_unique<EtcdClient>(member_);
    }
    return client->ask(name, request);
  }

  void reconnect() override { clients_.clear(); }

  void reboot() override {
    clients_.clear();
    member_.kill();
    member_.start();
  }

  void turn_to(int client) override { client_ = client; }
  // Whatever etcd has acknowledged is durable, tickets and heartbeats too.
  [[nodiscard]] bool keeps_beats_over_a_reboot() const override { return true; }
  [[nodiscard]] bool keeps_tickets_over_a_reboot() const override { return true; }
  [[nodiscard]] bool leaves_promises_unsynced() const override { return false; }
  [[nodiscard]] bool shows_tickets() const override { return true; }

 private:
  EtcdMember member_;
  std::map<int, std::unique_ptr<EtcdClient>> clients_;
  int client_ = 0;
};

}  // namespace dexlock::testing
