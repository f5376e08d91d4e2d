# Stores and lists the tickets of waiters, behind the verbs T and L, and wakes the first waiter.  The client sends this file
# in front of the first request that needs it, as it does group.sh, so a blank must be able to replace every newline.
#
# KEY/t.OWNER                  the ticket, and on a second line the name of its connection's FIFO
# root/tmp/PID.CONNECTION.N    that FIFO.  Each line in it is `COUNT OWNER`
# root/tmp/PID.CONNECTION.N.n  the number of lines that were written since the FIFO was last empty

# shellcheck disable=SC2034,SC2154  # the variables of store.sh
fifo='' first_ticket='';

# The ticket is written in place, which starts no process.  A torn read can only affect the order.
post_ticket() {
  owner=$field1 ticket=$field2 hint=$field3; case $owner in *[!a-z0-9_-]*) answer='! bad'; return;; esac;
  if test ${#owner} -gt 64 || test ${#ticket} -gt 800 || { test "$ticket" != - && ! is_word "$ticket"; }; then answer='! bad'; return; fi;
  file=$lock/t.$owner answer=ok;
  if test "$ticket" = -; then test ! -e "$file" || rm -f "$file"; return; fi;
  test -e "$file" || { set +f; set -- "$lock"/t.*; set -f; test $# -lt 64; } || { answer='! write 64 tickets are enough'; return; };
  test "$fifo" = - || test -p "$fifo" || listen;
  echo "$ticket$newline${fifo##*/}" 1<> "$file" || { rm -f "$file"; full "$lock"; }; };

# Starts the subshell that passes notifications on to the client.  Only this shell keeps the FIFO open for writing, so the
# subshell reaches its end however this shell exits.  $fifo becomes - if there can be none.  Cygwin only emulates FIFOs.
# A failed exec would end the shell, so `true` tries the FIFO first.
listen() {
  new_temp; fifo=$temp; if test "$sync_by" = journal || ! mkfifo "$fifo"; then fifo=-; return; fi;
  true 7<> "$fifo" || { rm -rf "$fifo"; fifo=-; return; };
  exec 7<> "$fifo";
  (exec < "$fifo" 7>&-;
    while read -r count owner; do
      read_line "$fifo.n"; test "$line" != "$count" || echo 0 1<> "$fifo.n"; echo "0 \"wake\" $owner"; done;
    exec rm -f "$fifo" "$fifo.n") & };

# Sets $tickets, and $first_ticket to the file with the lowest number.  Like the clients, it breaks a tie by the owner.
# Short paths make the loop faster.
read_tickets() {
  tickets='' count=0 first_ticket='' lowest=; cd "$lock" || return; set +f; set -- t.*; set -f;
  for file do owner=${file#t.} line=; case $owner in *[!a-z0-9_-]*) continue;; esac;
    read -r line < "$file"; is_word "$line" || continue; tickets="$tickets $owner:$line" count=$((count + 1)) line=${line%%:*};
    case $line in ''|*[!0-9]*|??????????*) ;; *) test -n "$lowest" && test "$lowest" -le "$line" || lowest=$line first_ticket=$lock/$file;; esac;
    case $count:${#tickets} in 64:*|*:1[5-9]???) break;; esac; done; cd / || return; };

# Waiters, who pass a third argument, remove the tickets of dead waiters.  For other clients, the age of the files decides.
list_tickets() {
  set +f; set -- "$lock"/t.*; set -f;
  if test -e "$1" && test -z "$field1"; then find "$@" -mmin +2 -exec rm -f '{}' + > /dev/null; fi;
  read_tickets; answer=-; test -z "$tickets" || answer="=$tickets"; };

# A release follows a listing, so the first ticket is usually known.  This never blocks: a FIFO opens at once for both
# reading and writing, and 30 lines fit into the smallest pipe.
wake_first() {
  if test "${first_ticket%/*}" != "$lock" || test ! -e "$first_ticket"; then read_tickets; fi;
  target=; test -z "$first_ticket" || { read -r line; read -r target; } < "$first_ticket";
  case $target in *[!0-9a-f.]*) return;; esac; new_temp; target=${temp%/*}/$target; test -p "$target" || return;
  read_line "$target.n"; case ${line:=0} in [0-9]|[12][0-9]) count=$((line + 1));; *) return;; esac;
  echo $count 1<> "$target.n" && echo "$count ${first_ticket##*/t.}" 1<> "$target"; };
