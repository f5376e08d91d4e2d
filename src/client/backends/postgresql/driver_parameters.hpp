// Translates the URL parameters of other PostgreSQL drivers, so that an application can pass its
// URL unchanged.
//
// Threads: pure functions. Errors never contain a value.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "dexlock/error.hpp"

namespace dexlock {

// Each parameter must be NAME=VALUE. Those of libpq and unknown ones stay as they are, and the
// adapter refuses the latter. A search path other than the default comes first, as search_path.
[[nodiscard]] Result<std::vector<std::string>> translate_driver_parameters(
    const std::vector<std::string_view>& parameters, bool is_jdbc);

}  // namespace dexlock
