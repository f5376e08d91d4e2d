# The server's side of the direct mode's short program.  payload.sh sends it with the functions of the store program that
# it calls.  It serves only a healthy store in an ordinary place, and leaves every other case to the whole program.
# The whole program receives this file as one line, so a blank must be able to replace every newline.

# shellcheck shell=sh disable=SC2034,SC2154,SC2317  # store.sh has these variables, and calls these functions.

# Sets $place to the store for the remote_path $given, or fails if locate.sh or systems.sh may have something to decide.
find_plain_store() {
  place=${given%/}; case $place in *[/.]) return 1;; /*) ;; *) test "$start" = "${HOME-}" || return; place=$start/$place;; esac;
  if test -e "$place.locks"; then
    for one in format incarnation state internals; do test ! -e "$place/$one" || return; done;
    test ! -h "$place" || return; place=$place.locks/dex-lock-store; fi;
  read_line "$place/format"; test "$line" = 'dex-lock direct 1' && test -d /proc/sys/kernel; };

# The whole program runs this to tell the client that the short one would work.  It has to be able to record new tools.
offer_short() {
  test -w "$dir/tools" && test "$sync_by" != journal && (unset -f command; has :) && find_plain_store && echo dex-lock-short; };

open_plain_store() {
  find_plain_store && dir=$place && read_proposed && read -r one sync_by tested_in line < "$dir/tools" || return;
  sync_by=${sync_by%0}; read_line "$dir/incarnation"; test "$where" = "$group.$line.e$epoch"; };

# The tools must be the ones that the whole program has tested since the boot, and syncing must still report errors.
may_write() { mark && has rm && { test "$sync_by" = all || ! flush /proc/uptime; } && find_tools && test "$trusted" != 0; };

# Takes the fields of a G or C request.  A store in format 1 has one epoch, and has never been pruned or sealed, so five functions
# become trivial.  The whole program repairs a missing marker.  A login script may have left a line unfinished.
serve_short() {
  verb=$1 where=$2 key=$3 old=${4-} writer=${5-} beats=${6-} new_name=${7-} new_value=${8-} id=1 blocked=- mount='' unsynced=0 after_reply=;
  find_newest() { newest=0; }; find_floor() { floor=; }; is_removed() { false; };
  absent() { answer='! gone'; false; }; mark() { test -e "$dir/$where/m.$key" || absent; }; echo;
  if open_plain_store; then lock=$dir/$where/$key; look; else absent; fi;
  case $answer in =) test "$pointer" != "$old" || if may_write; then update; else absent; fi;; esac;
  case $answer in =) answer="= $pointer $name $value";; ok*|-) ;; *) echo "1 $answer"; return;; esac;
  read_line /proc/sys/kernel/random/boot_id; case $line in ''|"$tested_in") echo dex-lock-short;; esac;
  echo "1 $answer"; test -z "$after_reply" || clean; };
