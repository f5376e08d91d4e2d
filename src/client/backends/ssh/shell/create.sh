# Creates and updates locks, and deletes the directories of removed ones.  The client sends this file in front of the first
# request that needs it, as it does group.sh, so a blank must be able to replace every newline.

# shellcheck disable=SC2034,SC2154  # the variables of store.sh
unmark() { for file do shift; set -- ${1+"$@"} "${file%/*}/m.${file##*/}"; done; rm -f "$@"; };

# Deletes the directories of removed locks.  A paused process cannot harm a newer lock of the same name, because cd keeps
# it in the directory that it has checked, and rmdir fails on a live lock.
bury() {
  for file do shift; if is_removed "$file"; then set -- ${1+"$@"} "$file"; fi; done;
  test $# != 0 && unmark "$@" && flush "$dir/$where" "$@" || return;
  for file do (cd "$file" && is_removed "$file" . && test ! -e "$marker" && set +f && exec rm -rf ./*); done; rmdir "$@"; };

is_valid_content() {
  writer=$field2 beats=$field3 new_name=$field4 new_value=$field5 hint=$rest;
  case $writer/$beats in *[!a-z0-9]*/*|*/*[!0-9_]*) return 1;; esac;
  test ${#writer} -le 40 && test ${#beats} -le 180 && is_word "$new_name" && is_word "$new_value"; };

write_content() {
  echo "$new_name $new_value end" > "$1" && read -r name_read value_read end < "$1" &&
    test "$name_read $value_read $end" = "$new_name $new_value end"; };

# $1 is `stage` if the write belongs to a batch.
update() {
  next=$((version + 1))-$writer;
  test "$name" = "$new_name" || { answer="! corrupt content of $name: $where/$key"; return; };
  test ! -e "$lock/c.$next" || { answer='! bad'; return; };
  write_content "$lock/c.$next" ||
    { rm -f "$lock/c.$next"; look; test "$answer$pointer" != "=$old" || full "$lock"; return; };
  ${1-sync_shared} "$lock/c.$next" "$lock" && swap "${next%-*}.$next.$beats" "$next"; };

# Leaves the remaining steps and the $answer to commit.  The method journal relies on single requests.
stage() {
  test "$sync_by" != journal || { sync_shared "$@"; return; };
  staged="$staged $id:$where:$key:$old:$next:$beats:$hint" answer=; return 1; };

# The client expects to write the lock again soon, and one rm can serve those writes too.
remove_many() { test $# -le 3 || rm -rf "$@"; };

unpack() {
  IFS=:;
  # shellcheck disable=SC2086  # splits at colons
  set -- $item; IFS=' '; id=$1 where=$2 key=$3 old=$4 next=$5 beats=$6 hint=${7-}; lock=$dir/$where/$key after_reply=; };
collect() { for file do file=${file##*/}; case $file in *[!a-z0-9.-]*) ;; *) unused="$unused $where/$key/$file";; esac; done; };

# Takes the rest of the steps of update for all $staged writes, with one process for each sync.  swap leaves the second sync
# to this function because the verb is not C.  A sync also fails if a rival has removed one of the contents.  No write is
# made then, and the clients try again.
commit() {
  verb=c synced=1 renamed='' unused=; set --;
  for item in $staged; do unpack; set -- ${1+"$@"} "$lock/c.$next" "$lock"; done;
  if test $# != 0 && ! flush "$@"; then
    for file do test -e "$file" || synced=; done; test -z "$synced" || { answer='! sync'; reply; }; fi;
  set --; for item in $staged; do unpack; look;
    test "$synced$answer$pointer" != "1=$old" || swap "${next%-*}.$next.$beats" "$next";
    case $answer in ok*) renamed="$renamed $item"; set -- ${1+"$@"} "$lock";; *) after_reply=clean; finish collect;; esac; done;
  test $# = 0 || flush "$@" || synced=;
  for item in $renamed; do unpack; version=${next%-*} content=$next pointer=${next%-*}.$next.$beats after_reply=clean;
    if test -n "$synced"; then mark && answer="ok $pointer"; else fault sync "$lock"; fi; finish collect; done;
  # shellcheck disable=SC2086  # splits at blanks
  test -z "$unused" || (cd "$dir" && exec rm -rf -- $unused); staged=; };

create() {
  # shellcheck disable=SC2034  # again if a sweep from another host took it
  for try in 1 2 3; do test ! -d "$lock" || bury "$lock";
    new_temp; temp_name=$temp_name${serial:+.s$serial}; temp=$staging/$temp_name;
    if test "-$floor" = "$old" && ! is_closed && mkdir "$temp" && write_content "$temp/c.0-$writer" && true > "$temp/p.0.0-$writer.$beats"; then
      sync_shared "$temp" "$temp/c.0-$writer" "$temp/p.0.0-$writer.$beats" || return;
      test -d "$lock" || mv -f "$temp" "$lock"; fi;
    look; case $answer$content in
    "=0-$writer") sync_moved "$dir/$where" && mark && answer="ok 0.0-$writer.$beats"; return;; esac;
    rm -rf "$temp" "${lock:?}/$temp_name"; test "$answer" = "$old" || return; done;
  closed || full "$dir/$where"; };
