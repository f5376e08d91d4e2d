// What `dex-lock run --help` and its manual page say besides the options; see command_text.hpp.
//
// Threads: constants.
#pragma once

#include <string_view>

namespace dexlock {

inline constexpr std::string_view kRunNotes = R"(environment of COMMAND:
  DEXLOCK_NAME  name of the lock; with `--any`, of the one that was free
  DEXLOCK_TOKEN  its fencing token, higher than that of any earlier holder
  DEXLOCK_TOKENS  the token of each lock, as `a=5 b=2`
  DEXLOCK_DEADLINE_FILE  for `dex-lock remaining`
  DEXLOCK_HELD  locks that a `run` inside COMMAND must not wait for
  DEXLOCK_OUTER_TOKENS  the tokens of the enclosing `run` commands, for `value` and `ask`
environment of hooks:
  DEXLOCK_NAME  and the others above; with `--before` this one only, empty with `--any`
  DEXLOCK_NAMES  for `--before`: all requested locks, separated by blanks
  DEXLOCK_PREVIOUS_TOKEN  for `--fence-previous`: token of the holder that did not release the lock
  DEXLOCK_PREVIOUS_HOST  its host
  DEXLOCK_PREVIOUS_OWNER  its user, host, process and command
  DEXLOCK_WANTED_BY  for `--on-wanted`: who asks for the lock
  DEXLOCK_WANTED_MESSAGE  and why
examples:
  # one of many hosts runs the job, the others end with status 124
  dex-lock run --try nightly -- backup
  # wait at most ten minutes; if the lock is lost, stop the job with INT
  dex-lock run --wait 10m --signal INT deploy -- ./deploy.sh
  # a job that needs half a minute to stop; print the timetable first
  dex-lock run --stop-timeout 30 --explain import -- ./import.sh
  # four at a time
  dex-lock run --of 4 download -- ./download.sh
  # once a night, on the first host to ask; if it fails there, on the next
  dex-lock run --once $(date +%F) nightly -- make-report
  # the newest deploy wins: the one before is stopped first
  dex-lock run --replace site -- ./deploy.sh
  # power off the host of a dead holder before the next one starts
  dex-lock run --fence-previous 'power-off "$DEXLOCK_PREVIOUS_HOST"' \
    storage -- ./serve-it
  # whichever of three is free first
  dex-lock run --any gpu0 gpu1 gpu2 -- train
)";

}  // namespace dexlock
