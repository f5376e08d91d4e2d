# What store.sh is taught, behind `P`, before it is first asked for something that concerns a whole group: to form it,
# to leave an epoch for the next, or to take no new locks.  Few connections ever need it.
# It is sent as one line, with a blank for each newline: so a blank must do behind every line here.
#
# root/proposed/eEPOCH   set once: the group in a later epoch, `GROUP EPOCH MEMBERS ADDRESSES BEFORE end`, with the
#                        addresses of its members and of those of the epoch before.  The highest epoch counts
# root/proposed/PID.CONNECTION.eEPOCH  what one connection has loaded for it; renamed into place, whole, by who begins
# root/proposed/PID.CONNECTION.busy    while a connection copies locks: the time until which other clients should wait
# root/sealed.ID.INCARNATION.eEPOCH    what was there when this epoch ended
#
# An epoch that has ended cannot come back: what could be renamed to its directory is gone before that is sealed.

# shellcheck disable=SC2034,SC2154  # the variables of store.sh
load='' whole='' loads=0;
change_group() {
  answer='! bad'; old=$field1;
  case $verb in X) close_to_new_names; return;; O) read_bytes "$old";; esac;
  case $verb$key in [EOB]1|?|?0*|?*[!0-9]*|???????????*) return;; esac;
  case $where:$old in *[!a-z0-9]*:*|*:*[!a-z0-9,]*) return;; esac;
  test ${#where} -le 64 && same_store || return;
  case $verb in F) propose;; A) activate;; E) enter;; R) tell_sealed;; O) load;; B) begin; mark_idle;; esac; };

same_store() { read_line "$dir/incarnation"; test "$line" = "$incarnation" || absent; };
twice() { echo "$1" && echo "$1"; };          # The copy lets read_proposed detect damage.
stands() { read_proposed && test "$group $epoch" = "$where $key"; };
tell_proposed() {
  if read_proposed; then same_store && answer="= $group $epoch $members${before:+ $at $before}";
  else answer='! corrupt what is proposed'; fi; };

propose() {                                   # GROUP 1 MEMBERS
  test "$key" = 1 || return;
  if test ! -d "$dir/proposed"; then new_temp;
    if mkdir "$temp" "$temp/ready" && twice "$where $key $old end" > "$temp/members"; then
      sync_shared "$temp" "$temp/members" "$temp/ready" || return;
      mv -f "$temp" "$dir/proposed"; fi; rm -rf "$temp" "$dir/proposed/$temp_name"; fi;
  test -d "$dir/proposed" || { full "$dir"; return; };
  sync_moved "$dir" && tell_proposed; };

activate() {                                  # `ready` can be moved only once: what was sealed or removed stays so
  stands || return; where=$where.$incarnation.e$key; group_dir=$dir/$where;
  test -d "$group_dir" || test "$key" != 1 || mv -f "$dir/proposed/ready" "$group_dir";
  if test -d "$group_dir"; then sync_moved "$dir" "$dir/proposed" && answer="ok $where";
  elif test -d "$dir/proposed/ready"; then full "$dir"; else absent; fi; };

enter() {                                     # GROUP EPOCH MEMBERS ADDRESSES BEFORE
  is_word ".$field2$field3" && test -n "$field3" || return;
  test ! -d "$dir/proposed" || read_proposed || { tell_proposed; return; };
  entered="$where $key $old $field2 $field3" load='' whole='';
  for try in 1 2 3; do                        # again if a sweep from another host took it
    read_proposed && { test "$group" != "$where" || test "$epoch" -ge "$key"; } && break;
    closed && return; new_temp; format=2; test ! -h "$dir/tmp" || format=3;
    mkdir "$temp" && twice "$entered end" > "$temp/e$key" && echo "dex-lock $kind $format" > "$temp/format" &&
      flush "$temp/e$key" "$temp/format" "$temp" && mv -f "$temp/format" "$dir/format" &&
      { test -d "$dir/proposed" || mv -f "$temp" "$dir/proposed"; ln "$temp/e$key" "$dir/proposed/e$key"; };
    rm -rf "$temp" "$dir/proposed/$temp_name"; done;
  if ! read_proposed || { test "$group" = "$where" && test "$epoch" -lt "$key"; }; then
    closed || full "$dir"; return; fi;
  test "$group $epoch $members $at $before" = "$entered" || { tell_proposed; return; };
  sync_moved "$dir" "$dir/proposed" && leave_earlier && sync_moved "$dir" "$dir/proposed" && tell_proposed; };

leave_earlier() {
  set +f; set -- "$dir/proposed/ready" "$dir"/proposed/[0-9]*.e*; set -f;
  for file do case $file in *".e$key") continue;; esac; new_temp;
    test ! -e "$file" || mv -f "$file" "$dir/proposed/$temp_name"; rm -rf "$dir/proposed/$temp_name";
    test ! -e "$file" || { full "$dir"; return; }; done;
  set +f; set -- "$dir/$where.$incarnation.e"*; set -f;
  for file do old=${file##*.e}; case $old in *[!0-9]*) continue;; esac; test "$old" -lt "$key" || continue;
    test -d "$dir/sealed.${file##*/}" || mv -f "$file" "$dir/sealed.${file##*/}";
    test ! -d "$file" || { full "$dir"; return; }; done; };

# STATE FLOOR.  Renames the floor that find_floor has found, and deletes what was made under its earlier names.
move_floor() {
  serial=$((serial + 1)); moved=$dir/floor/f.$serial.$1.$2;
  mv -f "$staging" "$moved" && flush "$dir/floor" "$dir/$where" || return;
  set +f; set -- "$moved"/*; set -f;
  for file do shift; case $file in *".s$serial") ;; *) set -- ${1+"$@"} "$file";; esac; done;
  test $# = 0 || rm -rf "$@"; return 0; };

close_pruned() {                              # $1 is the state that the floor is to have.
  if test "$1" = closed && ! is_closed; then new_temp;
    { echo "$key" > "$temp" && flush "$temp" && mv -f "$temp" "$dir/floor/text" && flush "$dir/floor"; } ||
      { rm -f "$temp"; return 1; }; fi;
  for try in 1 2 3 4 5; do find_floor || return;
    case ${staging##*/} in *".$1."*) flush "$dir/floor"; return;; esac; move_floor "$1" "${floor:-0}"; done; return 1; };

close_to_new_names() {                        # what was under way in tmp moves away with it, and comes to nothing
  find_floor || return;
  if test -n "$serial"; then state=closed; test "$key" != - || state=open; close_pruned $state || { full "$dir"; return; };
  elif test "$key" = -; then
    test ! -f "$dir/tmp" || { rm -f "$dir/tmp" && mkdir "$dir/tmp"; } || { full "$dir"; return; };
  else
    tries=0; while test ! -f "$dir/tmp" && tries=$((tries + 1)) && test $tries -le 100; do
      test -d "$dir/tmp" || mkdir "$dir/tmp"; new_temp; away=$dir/proposed/$temp_name;
      echo "$key" > "$temp" && flush "$temp" && mv "$dir/tmp/" "$away" && ln "$away/$temp_name" "$dir/tmp";
      rm -rf "$away" "$temp"; done;
    test -f "$dir/tmp" || { mkdir "$dir/tmp"; full "$dir"; return; }; fi;
  sync_moved "$dir" && list_keys; };

# Syncs the directory $1 and its locks.  Their files are included only if $2 is given, because a vote syncs its own files.
sync_all() {
  case $sync_by in file) sync -f "$1"; return;; all) sync; return;; none) return 0;; esac;
  set +f; if test $# = 1; then part=-d; set -- "$1" "$1"/*; else part=-e; set -- "$1" "$1"/* "$1"/*/*; fi; set -f;
  flush "$1" || return; batch=0;
  for entry do test $batch != 0 || set --; test $part "$entry" || continue;
    set -- ${1+"$@"} "$entry"; batch=$(((batch + 1) % 200));
    test $batch != 0 || { test "$verb" = U || mark_busy 10; flush "$@"; } || return; done;
  test $batch = 0 || flush "$@"; };

# These let other clients wait for a change in progress instead of repeating its work.  They are only a hint.
mark_busy() { now=$(date +%s); case $now in ''|*[!0-9]*) ;; *) echo $((now + $1)) > "$dir/proposed/$$.$connection.busy";; esac; };
mark_idle() { rm -f "$dir/proposed/$$.$connection.busy"; };
is_busy() {
  set +f; set -- "$dir"/proposed/[0-9]*.busy; set -f;
  for file do pid=${file##*/}; pid=${pid%%.*}; read_line "$file"; now=$(date +%s);
    case $pid:$line:$now in "$$":*|*::*|*:|*[!0-9:]*) continue;; esac;
    test "$line" -ge "$now" && test "$line" -le $((now + 3600)) && kill -0 "$pid" && return; done; return 1; };

# GROUP EPOCH.  Prints `k KEY CONTENT` for each lock, then `v NAME VALUE end` if it is readable, and last `. NUMBER OF LOCKS`.
tell_sealed() {
  where=sealed.$where.$incarnation.e$key;
  test -d "$dir/$where" || { answer='! gone'; if is_busy; then answer='! busy'; fi; return; };
  mark_busy 3; set +f; set -- "$dir/$where"/*; set -f; mark_busy $((3 + $# / 2000)); count=0 files=;
  if ! sync_all "$dir/$where" || ! flush "$dir"; then answer='! sync'; return; fi;
  for file do key=${file##*/};
    case $key in m.*) key=${key#m.}; test ! -d "$dir/$where/$key" || continue;; '*'|*.*) continue;; esac;
    case $key in *[!a-z0-9_%-]*) continue;; esac;
    set +f; set -- "$file"/p.*; set -f; pointer=${1##*/p.}; content=${pointer#*.};
    if test ! -e "$1" && is_removed "$file"; then continue; fi; count=$((count + 1));
    if test $# = 1 && is_pointer "$pointer"; then content=${content%.*}; files="$files $key/c.$content"; else content=-; fi;
    echo "$id k $key $content"; test $((count % 500)) != 0 || tell_contents; done;
  tell_contents; mark_idle; answer=". $count"; };
tell_contents() {                             # Prints $files and empties it.  The last line ends a file that lacks its newline.
  # shellcheck disable=SC2086
  test -z "$files" || { (cd "$dir/$where" && if has sed; then exec sed "s/^/$id v /" $files; else
    for one in $files; do read_line "$one"; printf '%s\n' "$id v $line"; done; fi); echo "$id v -"; };
  files=; };

read_bytes() {                                # $1 of them, behind the request; the last one is a newline
  bytes=; while test "$1" -gt ${#bytes}; do part=$(dd bs=$(($1 - ${#bytes})) count=1; echo .);
    test "$part" != . || exit; bytes=$bytes${part%.}; done; bytes=${bytes%"$newline"}; };
load() {                                      # GROUP EPOCH BYTES all|more: KEY,KEY... and [^CHECKSUM] NAME VALUE for each
  stands || return; answer=ok; test ! -d "$dir/$where.$incarnation.e$key" || return;
  if test -z "$load"; then load=$dir/proposed/$$.$connection.e$key; mkdir "$load"; fi;
  test -d "$load" || { full "$dir"; return; }; test "$field2" != all || whole=1;
  mark_busy $((3 + loads / 10)); loads=$((loads + 1));
  # shellcheck disable=SC2086  # splits at blanks, and then at commas
  set -- $bytes; test $# != 0 || return 0; old=$1; shift;
  case $old in *[!a-z0-9_%,-]*) answer='! bad'; rm -rf "$load"; return;; esac; IFS=,;
  # shellcheck disable=SC2086
  { cd "$load" && mkdir -p -- $old; } || answer=; cd /;
  for key in $old; do IFS=' '; content=0-loaded; case ${1-} in '^'*) content=$content${1#?}; shift;; esac;
    test $# -gt 1 && echo "$1 $2 end" > "$load/$key/c.$content" &&
      true > "$load/$key/p.0.$content.0" && true > "$load/m.$key" && shift 2 || answer=; done;
  test -n "$answer" || { rm -rf "$load"; full "$dir"; }; };

begin() {                                     # GROUP EPOCH
  stands || return; where=$where.$incarnation.e$key; group_dir=$dir/$where;
  if test ! -d "$group_dir"; then
    if test -z "$whole" || test ! -d "$load"; then answer='! unloaded'; return; fi;
    sync_all "$load" files || { answer='! sync'; return; };
    mv -f "$load" "$group_dir"; rm -rf "${group_dir:?}/${load##*/}"; fi;
  if test -d "$group_dir"; then sync_moved "$dir" && answer="ok $where";
  elif test -d "$load"; then full "$dir"; else absent; fi; };

# The request K is here because it is rare, and store.sh must stay small.  Short paths make the loop three times as fast.
list_keys() {
  cd "$dir/$where" || { absent; return; }; set +f; set -- *; set -f;
  for file do key=${file#m.};
    case $file in m.*) test ! -d "$key" || continue;; *) test -d "$file" || continue;; esac;
    if test "$verb" = X && is_removed "$dir/$where/$file"; then continue; fi;
    case $key in *[!a-z0-9_%-]*) ;; *) echo "$id k $key";; esac; done; cd /;
  if test -d "$dir/$where"; then answer=.; else absent; fi; };

# WHERE KEY...  Prints `k KEY/p.POINTER` for each lock that has one pointer and no tickets, and then `v NAME VALUE end` for
# each of their contents that is readable.  The client reads all other locks with G.  The echo ends an unfinished line.
tell_states() {
  has sed || return 0;
  (cd "$dir/$1" || exit; shift; set +f; pointers='' files='';
  for key do set -- "$key"/[pt].*; pointer=${1#*/p.}; content=${pointer#*.};
    if test $# = 1 && is_pointer "$pointer"; then pointers="$pointers $1" files="$files ./$key/c.${content%.*}"; fi; done;
  # shellcheck disable=SC2086  # splits at blanks
  test -z "$files" || { printf "$id k %s\\n" $pointers; sed -n "/^[!-~]* [!-~]* end\$/s/^/$id v /p" $files; echo "$id v -"; }); };
