// Saves a client from formatting one write for each server, and from parsing its own record in
// their replies. Both are shortcuts for request_line.hpp and reply_line.hpp, with equal results.
//
// Threads: any. Each thread caches its latest write.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "protocol/paxos/message.hpp"

namespace dexlock {

struct SentWrite {
  Request request;
  std::string arguments;  // This is the text after the lock's name.
  // These are the parts of `arguments` that the reply to an Accept repeats. They are empty if that
  // reply has to be parsed.
  std::string_view ballot;
  std::string_view promise;
  std::string_view record;
};

// Returns null unless the request is an Accept or a Fast.
[[nodiscard]] std::shared_ptr<const SentWrite> format_write(const Request& request);

// Reads the usual reply to `sent`, in which a server with the known `boot` accepts the write and
// lists no waiters. `text` follows the reply's number, and `answer` must be new. Returns false for
// any other reply, which is then a case for parse_reply_line().
[[nodiscard]] bool read_acceptance(std::string_view text, const SentWrite& sent, const BootId& boot,
                                   Answer& answer);

}  // namespace dexlock
