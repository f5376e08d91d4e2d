// What one simulated server has stored: its identity, its records, and the records that it sealed
// at the end of the previous epoch. The rules for groups and epochs follow those of
// store/embedded_epochs.cpp.
//
// Threads: none.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "dexlock/error.hpp"
#include "protocol/paxos/acceptor.hpp"
#include "protocol/paxos/assembly.hpp"
#include "protocol/wire/beat_origins.hpp"
#include "protocol/wire/request_line.hpp"

namespace dexlock::sim {

class RegisterCheckers;

struct StoredLock {
  Durable durable;
  SoftState soft{};
  bool is_written = true;  // Otherwise the lock has only been read, or has only volatile state.
  bool is_damaged = false;
  std::uint32_t generation = 0;  // This is the store's generation at the latest write.
  Moments origins{};
  Moments granted{};
  RegisterCheckers* checkers = nullptr;
  // Injected bugs make a crash fall back to this.
  std::optional<Durable> after_crash{};
};

struct Store {
  using Records = std::map<std::string, StoredLock, std::less<>>;
  struct Page {
    std::vector<std::string> parts;
    bool more = false;
  };

  // Returns true if the store votes at `where`.
  [[nodiscard]] bool is_at(const Where& where) const;
  [[nodiscard]] Result<Group> change_group(const GroupStep& step);
  [[nodiscard]] Result<Page> read_sealed(const ReadSealed& asked,
                                         std::chrono::milliseconds now) const;
  [[nodiscard]] Result<void> load(const LoadRecords& asked, std::chrono::milliseconds now);
  [[nodiscard]] std::vector<std::string> names() const;

  ServerIdentity identity;  // The incarnation is empty if there is no store yet.
  Records records;
  Records sealed;
  std::optional<std::chrono::milliseconds> loading_at;  // The latest load arrived at this time.
  std::optional<std::chrono::milliseconds> loaded_at;   // The last of all loads did.
  std::string closed_to;                                // See CloseToNewNames.
  TokenFloor floor;
  std::uint32_t generation = 0;  // This counts the crashes that lost unsynced promises.
  bool has_unsynced = false;

 private:
  [[nodiscard]] Result<Group> enter(const Group& group);
  [[nodiscard]] Result<Group> begin(const Group& group);
  [[nodiscard]] bool is_member_of(const Group& group) const;
};

}  // namespace dexlock::sim
