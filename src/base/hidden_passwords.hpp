// Hides the passwords of connection strings that a message quotes.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>

namespace dexlock {

// Replaces everything that could be a password with ***. The text need not be well formed, so this
// prefers hiding too much.
[[nodiscard]] std::string with_passwords_hidden(std::string_view text);

// Returns true if the text has a setting such as Password=, pwd = or "secret":.
[[nodiscard]] bool has_secret_setting(std::string_view text);

}  // namespace dexlock
