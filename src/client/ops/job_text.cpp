#include "client/ops/job_text.hpp"

#include "system/moment_text.hpp"

namespace dexlock {

Wanted wanted_of(const Plea& plea, bool newer) {
  return Wanted{.who = plea.who,
                .message = plea.message,
                .replace = newer,
                .token = plea.token.value,
                .answer = plea.answer};
}

JobDone job_of(const DoneJob& done) {
  const std::chrono::milliseconds since_1970(done.at);
  return JobDone{.key = done.key,
                 .token = done.token.value,
                 .at = std::chrono::system_clock::time_point(since_1970),
                 .who = done.who};
}

std::string done_text(const DoneJob& done) {
  if (done.token.value == 0) {
    return done.key + " was already done; details are kept only for the latest " +
           std::to_string(kDoneJobsMax) + " jobs";
  }
  return done.key + " was already done by " + done.who + ", token " +
         std::to_string(done.token.value) + ", at " +
         moment_text(std::chrono::milliseconds(done.at));
}

std::string wanted_text(const Record& record, FencingToken token) {
  for (const auto* plea : {&record.plea, &record.newer}) {
    if (*plea && (*plea)->token >= token) {
      return (*plea)->who + ((*plea)->message.empty() ? "" : ": " + (*plea)->message);
    }
  }
  return "";
}

}  // namespace dexlock
