# Stores and lists the tickets of waiters, behind the verbs T and L.  The client sends this file in front of the first
# request that needs it, as it does group.sh, so a blank must be able to replace every newline.

# shellcheck disable=SC2034,SC2154  # the variables of store.sh
post_ticket() {
  file=$lock/t.$owner posted_on=$lock; if test "$ticket" = -; then test ! -e "$file" || rm -f "$file";
  # A refresh overwrites the first line in place, which starts no process.  A torn read can only affect the order.
  elif test -f "$file" && echo "$ticket" 1<> "$file"; then :;
  else set +f; set -- "$lock"/t.*; set -f;
    test $# -lt 64 || test -e "$file" || { answer='! write 64 tickets are enough'; return; };
    new_temp; { echo "$ticket" > "$temp" && mv -f "$temp" "$file"; } || { rm -f "$temp"; full "$lock"; return; };
  fi; answer=ok; };

# Waiters remove the tickets of dead waiters.  If none is left, the age of the files has to decide.
list_tickets() {
  set +f; set -- "$lock"/t.*; set -f; answer=-; tickets='='; count=0;
  if test -e "$1" && test "${posted_on-}" != "$lock"; then find "$@" -mmin +2 -exec rm -f '{}' + > /dev/null; fi;
  for file do owner=${file##*/t.}; read_line "$file";
    case $owner in *[!a-z0-9_-]*) ;; *) is_word "$line" && tickets="$tickets $owner:$line" count=$((count + 1));; esac;
    case $count:${#tickets} in 64:*|*:1[5-9]???) break;; esac; done;
  test $count = 0 || answer=$tickets; };
