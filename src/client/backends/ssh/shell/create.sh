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
  writer=$field2 beats=$field3 new_name=$field4 new_value=$field5;
  case $writer/$beats in *[!a-z0-9]*/*|*/*[!0-9_]*) return 1;; esac;
  test ${#writer} -le 40 && test ${#beats} -le 180 && is_word "$new_name" && is_word "$new_value"; };

write_content() {
  echo "$new_name $new_value end" > "$1" && read -r name_read value_read end < "$1" &&
    test "$name_read $value_read $end" = "$new_name $new_value end"; };

update() {
  next=$((version + 1))-$writer;
  test "$name" = "$new_name" || { answer="! corrupt content of $name: $where/$key"; return; };
  test ! -e "$lock/c.$next" || { answer='! bad'; return; };
  write_content "$lock/c.$next" ||
    { rm -f "$lock/c.$next"; look; test "$answer$pointer" != "=$old" || full "$lock"; return; };
  sync_shared "$lock/c.$next" "$lock" && swap "${next%-*}.$next.$beats" "$next"; };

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
