// The text of a job's outcome, which records and histories share. Times are in milliseconds.
//
// Threads: pure functions.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "dexlock/job_outcome.hpp"

namespace dexlock {

class Fields;

// Programs may have defined their own comparisons, so these are private and have other symbols.
inline namespace outcome_equality {
[[nodiscard]] bool operator==(const JobOutcome& a, const JobOutcome& b);
[[nodiscard]] bool operator==(const LastJob& a, const LastJob& b);
}  // namespace outcome_equality

// Returns `outcome` with the precision and the limits of its text.
[[nodiscard]] JobOutcome storable_outcome(JobOutcome outcome);

// Appends STATUS:ok|failed:STARTED:DURATION. The formats differ in where they put the host.
void append_outcome(std::string& out, const JobOutcome& outcome);
// Parses those four fields, which start at `first`, and takes the host from the last field.
[[nodiscard]] std::optional<JobOutcome> parse_outcome(const Fields& fields, std::size_t first);

// The text is TOKEN:STATUS:ok|failed:STARTED:DURATION:LAST_SUCCESS:HOST.
void append_last_job(std::string& out, const LastJob& job);
[[nodiscard]] std::optional<LastJob> parse_last_job(std::string_view text);

}  // namespace dexlock
