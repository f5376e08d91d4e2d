// Makes locks safe again after their PostgreSQL database has been restored from a backup. This is
// the call behind `dex-lock restored`.
//
// Threads: any; the call blocks.
#pragma once

#include <cstdint>

#include "dexlock/api.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

// Afterward, no lock is granted until max_timeout has been waited out, and all tokens continue in a
// higher range, which begins above `above`. A missing table is created. The call can be repeated.
// On etcd, it only raises the tokens, so all holders must have stopped. They must on S3 too,
// where the wait is the longest timeout that the bucket has a record of. Other servers must
// never be restored. On those, it only raises the tokens of a recreated group.
//   bad_argument  `above` is too high
//   bad_config    `above` is 0, and the lock server is not PostgreSQL, etcd or S3
//   no_quorum     the database did not answer, and the change may or may not have been made
DEXLOCK_API [[nodiscard]] Result<void> declare_restored(std::uint64_t above = 0);

}  // namespace dexlock
