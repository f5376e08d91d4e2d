// What an operator has to do after the lock servers have lost data. Every error about such a loss
// uses this text, because a step that is right for one kind of server repeats tokens on another.
//
// The user of a Client has no configuration for commands, so each command in these texts starts
// with the variables that lead to the Client's locks. They never include a password.
//
// Threads: any; reads the environment.
#pragma once

#include <string>

#include "client/config/config.hpp"

namespace dexlock {

// Quotes `text`, if necessary, for a shell command in a message.
[[nodiscard]] std::string pasteable_word(const std::string& text);

// Returns the steps that make the locks safe to use after their data was deleted or rolled back.
[[nodiscard]] std::string data_loss_advice(const Config& config);
// Returns the command that makes this host forget the group that it last used on these servers.
[[nodiscard]] std::string new_group_command(const Config& config);

// Returns the start of a command line that uses the same locks and saved state as `config`.
[[nodiscard]] std::string command_for(const Config& config);

}  // namespace dexlock
