// Answers the calls of one link from a store in the same process. Each call waits for the disk.
//
// Threads: one at a time.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "client/engine/link.hpp"
#include "store/embedded_acceptor.hpp"

namespace dexlock {

// The place of a store, which may not exist yet.
struct LocalPlace {
  std::string directory;
  std::string shown;
  // This fails if the store is missing and cannot be created.
  std::function<Result<bool>()> is_missing;
  // This creates the store if it is missing.
  std::function<Result<std::shared_ptr<Storage>>()> open;
  std::function<ServerFacts()> facts;
};

class LocalSession {
 public:
  explicit LocalSession(LocalPlace place) : place_(std::move(place)) {}

  [[nodiscard]] Result<LinkGreeting> greet(bool creates);
  [[nodiscard]] Told ask(const Question& question);
  // These two require that greet() has found or created the store.
  [[nodiscard]] Reply request(const Where& where, const std::string& name, const Request& request);
  [[nodiscard]] Result<Group> change_group(const GroupStep& step) {
    return acceptor_->change_group(step);
  }

 private:
  [[nodiscard]] Result<LinkGreeting> open_store(bool creates);

  LocalPlace place_;
  std::unique_ptr<EmbeddedAcceptor> acceptor_;
};

}  // namespace dexlock
