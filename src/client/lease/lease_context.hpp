// What every lease of this process begins with: the configuration, this user's places, and who
// asks. It is read anew once a second at most, so that a program which takes locks all the time
// need not ask the disk each time.
//
// Threads: any.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>

#include "client/client_context.hpp"
#include "client/host/who_text.hpp"

namespace dexlock {

// A program that takes more new locks has one for each order or upload, and most never come back.
// Of their first use only the token is written, which takes no file of its own.
inline constexpr std::size_t kFirstUsesMax = 100;

struct LeaseContext {
  ClientContext client;
  std::string who;  // as who_text(), without a command
  // Counts on when the files are read anew, and when connections end.
  std::shared_ptr<std::atomic<std::size_t>> first_uses;
};

// Errors: as ClientContext::load().
[[nodiscard]] Result<std::shared_ptr<const LeaseContext>> lease_context();

}  // namespace dexlock
