// Sends and receives messages on the SOCK_SEQPACKET sockets of a guard and a supervisor.
//
// Threads: any.      Never does: wait.
#pragma once

#include "failover/rules/guard_message.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock {

// On failure, these return no descriptor and set errno. EAGAIN means that the backlog is full.
[[nodiscard]] UniqueFd connect_to(const UniqueFd& directory, const char* name);
[[nodiscard]] UniqueFd listen_in(const UniqueFd& directory, const char* name);

// Returns false if the other end has closed the socket or has stopped reading.
bool send_words(int socket, const Words& words);

enum class Heard { message, nothing, closed };
Heard receive_words(int socket, Words& words);

}  // namespace dexlock
