// Stores, and a client that assembles them into a group.
#pragma once

#include <gtest/gtest.h>

#include <map>

#include "protocol/paxos/assembly.hpp"

namespace dexlock::assembly_test {

inline std::string digest(std::string_view text) {
  std::string out = "g";
  for (const char c : text) {
    if (c != '\n') {
      out += c;
    }
  }
  return out;
}

// Servers as they really are: what is set once on them stays.
struct Store {
  std::string incarnation;
  std::optional<Group> proposed;
  std::optional<std::string> active;

  [[nodiscard]] ServerIdentity identity() const { return {incarnation, proposed, active}; }
};

// One client with a list of servers, whose steps are carried out one by one.
class Client {
 public:
  Client(std::vector<Store*> list, std::optional<std::string> remembered = std::nullopt)
      : list_(std::move(list)), assembly_(names(list_.size()), std::move(remembered), digest) {}

  void greet(std::size_t server) {
    queue(assembly_.on_identity(server, list_[server]->identity()));
  }
  void greet_all() {
    for (std::size_t server = 0; server < list_.size(); ++server) {
      greet(server);
    }
  }

  // Carries out the next step, as a server would; false if there is none.
  bool step() {
    if (steps_.empty()) {
      return false;
    }
    const GroupStep step = steps_.front();
    steps_.erase(steps_.begin());
    Store& store = *list_[step.server];
    if (step.kind == GroupStep::Kind::look || step.kind == GroupStep::Kind::create) {
      if (step.kind == GroupStep::Kind::create && store.incarnation.empty()) {
        store.incarnation = "new" + std::to_string(step.server);
      }
      greet(step.server);
    } else if (step.kind == GroupStep::Kind::propose) {
      if (!store.proposed) {
        store.proposed = step.group;
      }
      queue(assembly_.on_proposed(step.server, *store.proposed));
    } else if (store.proposed == step.group) {
      store.active = step.group.id;
      queue(assembly_.on_activated(step.server));
    }
    return true;
  }
  void settle() {
    while (step()) {
    }
  }

  Assembly& assembly() { return assembly_; }
  [[nodiscard]] std::string fatal() const {
    const AssemblyProblem* problem = assembly_.fatal_problem();
    return problem == nullptr ? "" : problem->text;
  }

 private:
  static std::vector<std::string> names(std::size_t count) {
    std::vector<std::string> names;
    for (std::size_t i = 1; i <= count; ++i) {
      names.push_back("s" + std::to_string(i));
    }
    return names;
  }
  void queue(std::vector<GroupStep> steps) {
    steps_.insert(steps_.end(), steps.begin(), steps.end());
  }

  std::vector<Store*> list_;
  Assembly assembly_;
  std::vector<GroupStep> steps_;
};

class AssemblyTest : public ::testing::Test {
 protected:
  Store a_{"aa", {}, {}};
  Store b_{"bb", {}, {}};
  Store c_{"cc", {}, {}};
  Store d_{"dd", {}, {}};

  void form() {
    Client client({&a_, &b_, &c_});
    client.greet_all();
    client.settle();
  }
};

}  // namespace dexlock::assembly_test
