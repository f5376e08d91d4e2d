// The objects under a prefix of an S3 bucket: s3://BUCKET/PREFIX.
//
// Threads: as Backend.
#pragma once

#include "client/backends/backend.hpp"

namespace dexlock {

[[nodiscard]] const Backend& s3_backend();

}  // namespace dexlock
