#include "os/platform/open_files.hpp"

namespace dexlock {

std::optional<std::vector<InputFile>> private_input_files(pid_t /*pid*/) { return std::nullopt; }

}  // namespace dexlock
