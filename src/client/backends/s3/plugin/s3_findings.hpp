// Judges a server and the settings of its bucket for `dex-lock doctor`.
//
// Threads: pure functions.
#pragma once

#include <array>

#include "client/backends/cas/rules/store.hpp"
#include "net/http/http_connection.hpp"

namespace dexlock {

inline constexpr std::array kS3Settings{"lifecycle", "versioning", "replication"};

[[nodiscard]] StoreFinding judge_s3_race(const Result<int>& winners, int writers);
[[nodiscard]] StoreFinding judge_s3_setting(const std::string& setting,
                                            const HttpResponse& response,
                                            const std::string& prefix);

}  // namespace dexlock
