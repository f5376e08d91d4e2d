// Where on the same lock servers this host has used locks: in which directory of ssh servers, or
// below which prefix of an etcd cluster. Another place there has other locks: while two hosts use
// two of them, both can hold "the" lock.
//
// A small file for each place beside the groups, which outlives reboots.
//
// Threads: any.
#pragma once

#include <optional>
#include <string>

#include "client/host/host_state.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

class KnownPlaces {
 public:
  // Versions that noted no places left this file when they used that one.
  struct Older {
    StatePath file;
    std::string place;
  };
  // `hosts`: the lock servers without the place; `place`: one line, for people.
  KnownPlaces(StatePath dir, const std::string& hosts, std::string place, Older older);
  // Servers that have no more than one place.
  KnownPlaces() = default;

  [[nodiscard]] bool has_used() const;
  [[nodiscard]] Result<void> note() const;
  // One line for people, if this host has used another place and never this one.
  [[nodiscard]] std::optional<std::string> news() const;

 private:
  [[nodiscard]] std::optional<std::string> former() const;

  StatePath dir_;
  std::string prefix_;
  std::string place_;
  StatePath file_;
  Older older_;
};

}  // namespace dexlock
