// Sends and receives the messages between a supervisor and its guard, on a SOCK_SEQPACKET socket.
//
// Threads: any.      Never does: wait.
#pragma once

#include "failover/rules/guard_message.hpp"

namespace dexlock {

// Returns false if the other end has closed the socket or has stopped reading.
bool send_words(int socket, const Words& words);

enum class Heard { message, nothing, closed };
Heard receive_words(int socket, Words& words);

}  // namespace dexlock
