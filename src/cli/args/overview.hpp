// What is to be said of dex-lock as a whole, in the form of command_text.hpp: for its manual page
// and its `--help`.
//
// Threads: constants.
#pragma once

#include <string_view>

namespace dexlock {

inline constexpr std::string_view kOverview =
    "description:\n"
    "  A client holds a lock once a majority of the lock servers has granted it. A lock server is "
    "either a host with sshd and a POSIX shell, or a native server (`dex-lock serve`). Commands "
    "fail until you list the lock servers, or set `DEXLOCK_LOCAL=1` for a trial. Such local locks "
    "exclude only this user's processes on this machine. To share locks between the users of a "
    "machine, list a shared directory (see EXAMPLES).\n"
    "  The holder of a lock has a lease, which it must renew regularly. If it cannot renew the "
    "lease, it loses the lock. The holder detects this with its own clock before another client "
    "can acquire the lock.\n"
    "  Lock names can be up to 200 bytes long and can contain `A-Z a-z 0-9 . _ : @ / + -`. "
    "Durations are given in seconds (`30`, `2.5`) or with units (`500ms`, `90min`, `1h30m`, `2 "
    "days`, `1w`). Put a duration in quotes if it contains spaces.\n"
    "  Standalone commands such as `get-lock` are links to dex-lock. Running `get-lock` is the "
    "same as running `dex-lock get-lock`.\n"
    "environment:\n"
    "  DEXLOCK_CONF  configuration directory; overrides the directories listed under FILES\n"
    "  DEXLOCK_SERVERS  list of lock servers; overrides the lock_servers file\n"
    "  DEXLOCK_GROUP  ID of the group that the servers must belong to; overrides the group file\n"
    "  DEXLOCK_LOCAL  set to 1 to use this user's local locks, even if lock servers are "
    "configured\n"
    "  DEXLOCK_STATE  absolute path of this user's state directory\n"
    "  DEXLOCK_OWNER  owner name to use instead of the calling program; same as `--owner`\n"
    "  DEXLOCK_AS  key of a reservation; same as `--as`\n"
    "  DEXLOCK_KEEPER_IDLE  number of seconds that SSH connections stay open for the next command; "
    "0 closes them immediately\n"
    "  DEXLOCK_SSH  program to run instead of ssh\n"
    "  verbose  if not empty, the same as `--verbose`\n"
    "files:\n"
    "  ~/.config/dex-lock/  configuration directory; if it does not exist, `/etc/dex-lock/` is "
    "used\n"
    "  lock_servers  file in the configuration directory that lists the lock servers, separated by "
    "spaces\n"
    "  group  ID of the group that the servers in lock_servers must belong to\n"
    "  remote_path  directory in which SSH servers store their locks; default: `.dex-lock`\n"
    "  sshopt  options for ssh\n"
    "  options  `allow_unsynced_store`, `fast_ballots`, `tls_certificate`, `tls_key`, "
    "`tls_authority`, `etcd_prefix`, `etcd_user_file`, `etcd_idle`\n"
    "  ~/.local/state/dex-lock/  this user's state directory; root uses `/var/lib/dex-lock/`\n"
    "examples:\n"
    "  # run the job on one host; the other hosts skip it while the lock is held\n"
    "  dex-lock run --try nightly -- backup\n"
    "  # run on one host at a time; wait at most ten minutes\n"
    "  dex-lock run --wait 10m deploy -- ./deploy.sh\n"
    "  # show the current holder\n"
    "  show-lock deploy\n"
    "  # as root: share locks between root and all members of the group adm\n"
    "  install -d -m 2770 -g adm /var/lib/locks && mkdir -p /etc/dex-lock\n"
    "  echo dir:/var/lib/locks >/etc/dex-lock/lock_servers && init-lock\n";

}  // namespace dexlock
