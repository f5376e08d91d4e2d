// A job that cron starts on many hosts at 03:00 UTC. Only one of them makes the day's report.
// A lock alone would not ensure that, because a late host finds it free again. The `once` key
// records that the day is done. If the job fails or its host dies, a later start tries again.
#include <array>
#include <ctime>
#include <dexlock/client.hpp>
#include <iostream>
#include <string>

namespace {

std::string today_in_utc() {
  const std::time_t now = std::time(nullptr);
  std::tm parts{};
  std::array<char, 32> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "%F", gmtime_r(&now, &parts))};
}

}  // namespace

int main() {
  const auto locks = dexlock::Client::connect();  // Uses the same servers as the dex-lock command.
  if (!locks) {
    std::cerr << locks.error().text << '\n';
    return 1;
  }
  const auto acquired =
      locks->acquire({.name = "nightly-report", .try_once = true}, {.once = today_in_utc()});
  if (!acquired) {
    const auto& [code, text] = acquired.error();
    const bool skipped =
        code == dexlock::Errc::held_by_other || code == dexlock::Errc::done_already;
    std::cout << (skipped ? "skipped: " : "failed: ") << text << '\n';
    return skipped ? 0 : 1;
  }
  dexlock::Lease& lease = **acquired;

  std::cout << "making the report, token " << lease.token() << '\n';

  dexlock::note_job_done(lease);  // The release stores this, so check its result.
  const auto limit = std::chrono::ceil<std::chrono::milliseconds>(lease.remaining());
  if (const auto released = lease.release(limit); !released) {
    std::cerr << "the report may be made again: " << released.error().text << '\n';
    return 1;
  }
  return 0;
}
