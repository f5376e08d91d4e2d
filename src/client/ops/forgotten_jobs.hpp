// What a reset of finished jobs has removed.
#pragma once

#include <cstddef>
#include <optional>

#include "protocol/record/job_schedule.hpp"

namespace dexlock {

struct ForgottenJobs {
  std::size_t keys = 0;
  std::optional<StoredSchedule> schedule{};
  bool has_archive = false;  // The lock had more keys, which `keys` does not count.
};

}  // namespace dexlock
