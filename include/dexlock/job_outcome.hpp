// How a job ended. outcome.hpp has the functions that store and read these values.
//
// Threads: plain values.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "dexlock/api.hpp"

namespace dexlock {

struct JobOutcome {
  int exit_status = 0;     // This is from 0 to 255. A signal counts as 128 plus its number.
  bool succeeded = false;  // A job that was interrupted can exit with 0 and still have failed.
  std::chrono::system_clock::time_point started{};
  std::chrono::milliseconds duration{};
  std::string host{};  // note_outcome() fills in this host's name if it is empty.
};

// Its times come from the clocks of the hosts that ran the jobs.
struct LastJob {
  std::uint64_t token = 0;
  JobOutcome outcome{};
  // This is when the latest successful job ended.
  std::optional<std::chrono::system_clock::time_point> last_success{};
};

}  // namespace dexlock
