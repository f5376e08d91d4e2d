// What `dex-lock run --help` and its manual page say besides the options; see command_text.hpp.
//
// Threads: constants.
#pragma once

#include <string_view>

namespace dexlock {

inline constexpr std::string_view kRunNotes = R"(environment of COMMAND:
  DEXLOCK_NAME  name of the lock; with `--any`, the lock that was acquired
  DEXLOCK_TOKEN  fencing token, which is higher than any earlier holder's token
  DEXLOCK_TOKENS  the token of each lock, as `a=5 b=2`
  DEXLOCK_DUE  due time of a run with `--schedule`, in RFC 3339 and UTC
  DEXLOCK_DEADLINE_FILE  file that `dex-lock remaining` reads
  DEXLOCK_HELD  locks that are already held, so that a nested `run` does not wait for them
  DEXLOCK_OUTER_TOKENS  the tokens of the enclosing `run` commands, used by `value` and `ask`
  DEXLOCK_KUBERNETES_CHOICE  the Kubernetes cluster and namespace, for nested commands
environment of hooks:
  DEXLOCK_NAME  as above, like all the others; `--before` gets only this one and `DEXLOCK_DUE`
  DEXLOCK_NAMES  for `--before`: all requested locks, separated by spaces
  DEXLOCK_PREVIOUS_TOKEN  for `--fence-previous`: token of the holder that did not release the lock
  DEXLOCK_PREVIOUS_HOST  for `--fence-previous`: that holder's host
  DEXLOCK_PREVIOUS_OWNER  for `--fence-previous`: that holder's user, host, process and command
  DEXLOCK_WANTED_BY  for `--on-wanted`: the client that requests the lock
  DEXLOCK_WANTED_MESSAGE  for `--on-wanted`: the message sent with the request
examples:
  # run the job on one host; the other hosts exit with status 124
  dex-lock run --try nightly -- backup
  # wait at most ten minutes; if the lock is lost, stop the job with INT
  dex-lock run --wait 10m --signal INT deploy -- ./deploy.sh
  # give the job 30 seconds to stop, and print the timeline first
  dex-lock run --stop-timeout 30 --explain import -- ./import.sh
  # allow four jobs at a time
  dex-lock run --of 4 download -- ./download.sh
  # in cron: run once a night; if the job fails on one host, the next runs it
  dex-lock run --schedule '7 3 * * *' nightly -- make-report
  # in cron: run every five minutes, and allow a few failures before an alert
  dex-lock run --schedule '*/5 * * * *' --grace 35m sync -- ./sync.sh
  # run once for each version
  dex-lock run --once v42 announce -- ./announce.sh
  # in cron: print nothing if the last run is still going, but report an outage
  dex-lock run --try --quiet -E 0 poll -- ./poll.sh
  # let the current deployment finish, then run only the newest one
  dex-lock run --latest site -- ./deploy.sh
  # stop the previous deployment, then start this one
  dex-lock run --replace site -- ./deploy.sh
  # power off the host of a dead holder before the next one starts
  dex-lock run --fence-previous 'power-off "$DEXLOCK_PREVIOUS_HOST"' \
    storage -- ./serve-it
  # use whichever of three GPUs is free first
  dex-lock run --any gpu0 gpu1 gpu2 -- train
)";

}  // namespace dexlock
