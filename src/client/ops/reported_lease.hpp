// The lease on which a success of get-lock rests.
//
// Threads: a plain value.
#pragma once

#include "protocol/lease/lease_deadline.hpp"

namespace dexlock {

struct ReportedLease {
  LeaseDeadline deadline;
  Nanoseconds margin{};  // More than this must be left when the caller receives the success.
};

}  // namespace dexlock
