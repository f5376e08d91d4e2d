#include "cli/text/last_run_json.hpp"

#include "cli/text/json_text.hpp"
#include "system/wall_time.hpp"

namespace dexlock {

std::string last_run_json(const std::optional<LastJob>& run) {
  if (!run) {
    return "null";
  }
  const auto unix_ms = [](auto time) { return unix_time_of(time).count(); };
  return JsonObject()
      .add("token", run->token)
      .add("exit_status", run->outcome.exit_status)
      .add("succeeded", run->outcome.succeeded)
      .add("host", run->outcome.host)
      .add("started_ms", unix_ms(run->outcome.started))
      .add("duration_ms", run->outcome.duration.count())
      .add("last_success_ms", run->last_success.transform(unix_ms))
      .text();
}

}  // namespace dexlock
