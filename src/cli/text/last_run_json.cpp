#include "cli/text/last_run_json.hpp"

#include "cli/text/json_text.hpp"
#include "os/wall_time.hpp"

namespace dexlock {
namespace {

JsonObject& add_job_outcome(JsonObject& object, const JobOutcome& outcome) {
  return object.add("exit_status", outcome.exit_status)
      .add("succeeded", outcome.succeeded)
      .add("host", outcome.host)
      .add("started_ms", unix_time_of(outcome.started).count())
      .add("duration_ms", outcome.duration.count());
}

}  // namespace

std::string last_run_json(const std::optional<LastJob>& run) {
  if (!run) {
    return "null";
  }
  const auto unix_ms = [](auto time) { return unix_time_of(time).count(); };
  JsonObject object;
  return add_job_outcome(object.add("token", run->token), run->outcome)
      .add("last_success_ms", run->last_success.transform(unix_ms))
      .text();
}

std::string job_outcome_json(const std::optional<JobOutcome>& outcome) {
  JsonObject object;
  return outcome ? add_job_outcome(object, *outcome).text() : "null";
}

}  // namespace dexlock
