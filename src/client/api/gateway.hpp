// Answers one request of a shell client, with this host's own configuration and credentials.
//
// Threads: any. The call blocks.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "dexlock/one_shot.hpp"

namespace dexlock {

// `send` returns false if it could not write the reply. The notes in `remarks` say why the lock is
// not held.
[[nodiscard]] Result<void> answer_shell_client(std::string_view text,
                                               const std::optional<KeeperUse>& keeper,
                                               const std::function<bool(const std::string&)>& send,
                                               Remarks& remarks);

}  // namespace dexlock
