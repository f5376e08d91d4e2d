# The requests S, W and Q, which most connections never make.  The client sends this file when it needs one of them, as
# it does group.sh, so a blank must be able to replace every newline.

# shellcheck disable=SC2034,SC2154  # the variables of store.sh

# Reports all and free kilobytes and inodes, the seconds since boot, and where the locks move if the store is closed.
tell_facts() {
  facts='='; for unit in k i; do
    table=$(df "-P$unit" "$dir"); head=${table%%"$newline"*} table=${table#*"$newline"};
    # shellcheck disable=SC2086  # splits at blanks
    set -- $table; pair=${2-}:${4-};
    case $unit$head in k*|*Inodes*) ;; *) pair=;; esac;
    case $pair in :*|*:|*[!0-9:]*|'') pair=-:-;; esac; facts="$facts ${pair%:*} ${pair#*:}"; done;
  read_line /proc/uptime; uptime=${line%% *}; facts="$facts ${uptime:--}";
  if test -n "$incarnation" && closed; then is_word "$line" || line=elsewhere; facts="$facts $line"; fi;
  answer=$facts; };

# Creates the kind of store that the first lock would, in a temporary directory with the name $1.  That directory stays until
# the next test, so another server that shares $dir finds it.  Only a native store refuses a $root with a hidden file.
rehearse() {
  is_native=; test "$native" != 1 || ! has dex-lock || is_native=1; one=$dir/.dex-lock-test.$1;
  if test -n "$is_native" && test "$place" = "$root"; then one=$dir.test.$1;
    test "$(stat -c %d "$dir")" = "$(stat -c %d "$dir/..")" ||
      { answer="! refused $dir is a mount point. Set remote_path to a directory inside it"; return; }; fi;
  mkdir "$one" || { answer='! write'; test ! -d "$one" || answer='! shared'; return; };
  stage=$one; trap 'rm -rf "$stage"' 0; trap 'exit 1' HUP PIPE TERM;
  if test -n "$is_native"; then one=$(dex-lock acceptor --stdio "$stage/s" < /dev/null 2>&1); one=${one%%"$newline"*};
    case $one in 'dex-lock 1 lmdb '*) ;;
    *"$stage/s"*) answer="! refused $root${one#*"$stage/s"}";;
    *) answer="! refused its dex-lock cannot create a store: ${one#dex-lock 1 error }";; esac;
  else case $(mkdir "$stage/a" && cd "$stage" && try_renames) in ok) ;; mv) answer='! unsafe mv';; ln) answer='! unsafe ln';;
    *) answer="! refused cannot create files and hard links in $dir. Set remote_path to a local disk with free space";; esac; fi; };

# Takes the steps of a new lock in a temporary directory.  Where there is no store, it only checks the permission to create
# one, unless the client has set $rehearsal.
try_write() {
  if test -z "$incarnation"; then answer=ok; test -z "$stage" || rm -rf "$stage";
    if test ! -w "$dir"; then answer='! write'; elif test -n "$rehearsal"; then rehearse "$rehearsal"; fi;
    rehearsal=; return; fi;
  find_floor || return; new_scratch; answer='! write';
  for file in "$dir/$active" "$staging"; do test ! -d "$file" || test -w "$file" || full "$file" || return; done;
  mkdir "$temp" && echo test > "$temp/c" && true > "$temp/p" && { test "$sync_by" = all || flush "$temp/c"; } &&
    mv -f "$temp/p" "$temp/q" && answer=ok; rm -rf "$temp"; };

# Reports the seconds since the last heartbeat or grant.  Both rename the pointer, but so do refused clients.  The empty
# file q.GRANTS.BEATS therefore records when this state was first reported, and the older of the two files counts.
# A report passes a third argument, and creates no such file.  A pointer that is renamed meanwhile has the age 0.
tell_quiet() {
  grants=${value#*;n=}; grants=${grants%%;*}; case $grants in ''|*[!0-9]*) grants=0;; esac;
  seen=$lock/q.$grants.${pointer##*.}; now=$(date +%s); longest=-1;
  test -e "$seen" || test -n "$field1" || { set +f; set -- "$lock"/q.*; set -f; rm -f "$@"; true > "$seen"; };
  for file in "$lock/p.$pointer" "$seen"; do test -e "$file" || continue; then=$(stat -c %Z "$file" || stat -f %c "$file");
    case $now:$then in :*|*:|*[!0-9:]*) ;; *) test $((now - then)) -le $longest || longest=$((now - then));; esac; done;
  test $longest -lt 0 || { answer="= $longest"; return; };
  old=$pointer; look; case $answer$pointer in "=$old") answer='! bad';; =*) answer='= 0';; esac; };
