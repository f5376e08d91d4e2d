// The conversation with a native lock server: requests and replies as they are, in any order.
//
// Threads: the event loop's.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "client/backends/native/conversation.hpp"

namespace dexlock {

// `server`: for messages.
[[nodiscard]] std::unique_ptr<Conversation> make_native_session(Conversation::Write write,
                                                                std::string server);

}  // namespace dexlock
