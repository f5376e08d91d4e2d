# The direct mode of the shell client. It takes the place of a gateway, and keeps one lease on each SSH server, in the store
# program that the full client sends too. docs/internals/direct.md has the rules and their proof.
#
# A server's value is TOKEN:ATTEMPT:SECONDS:WHO:PREVIOUS, and its ATTEMPT is "-" while it is free. Every write is a
# compare-and-swap on a pointer that never repeats. These files in $cache are only hints, so any of them may be outdated:
#
#   server.SERVER     the store ID, proposed group and active directory from the latest handshake
#   error.SERVER      the exit status, time and text of the latest failure
#   slow.SERVER       the time of a login to this server that is still unanswered, or nothing
#   view.ID.KEY       the latest pointer of a lock in that store, when it was first seen, and its value; a second line names the clock
#   ripe.ID.KEY       a pointer that has been seen for its SECONDS, if the host has no uptime that it can save
#   rejoin.ID.KEY     a token, and a pointer with a higher token that its holder may replace
#   told.KEY          the latest attempt that a call has reported as crashed

# shellcheck shell=sh disable=SC2034,SC2154  # get-lock shares these variables.
# A login may take this many seconds. Meanwhile, other calls skip its server if they can, because sshd bans a host for
# logins that it gives up. For the same reason, no call repeats a refused login too soon.
login_limit=60 refusal_pause=10

load_direct_config() {
  gateways='direct ' gateway_count=1 is_direct=1 randomness='' round=0 scope="direct $scope"
  no_way='from the lock servers' helper='majority of the lock servers' helpers=servers
  text=$remote_path && split_words "$conf/remote_path"
  case $words in *"$newline"?*) fail 78 "$conf/remote_path must have one path; put it in quotes if it has spaces" ;; esac
  [ -n "$words" ] || [ ! -e "$conf/remote_path" ] || fail 78 "$conf/remote_path is empty; put one path in it, or remove the file"
  usual_root=${words%"$newline"}
  load_servers
  store_sources=$library/store
  [ -d "$store_sources" ] || store_sources=$library/../../../src/client/backends/ssh/shell
  [ -r "$store_sources/store.sh" ] || fail 78 "cannot read $library/store; unpack the whole archive of the shell client"
  [ -r "$library/payload.sh" ] || fail 78 "cannot read $library/payload.sh; unpack the whole archive of the shell client"
  # shellcheck source=/dev/null
  . "$library/payload.sh"
}

# Checks the entries in $listed, and sets $unnamed to the first that leads each user to another store.
load_servers() {
  servers='' entries=$newline count=0 unnamed='' named_list='' IFS=$newline
  for server in $listed; do
    case $server in ssh://*) ;; *:/*) fail 78 "the direct mode needs SSH servers, and \"$server\" is not one; list gateways in $conf/gateways" ;; esac
    split_server && word=$address && check_address 'lock server'
    case $root in '' | [-~\$]* | remote_path[\ =:]* | ?:[/\\]* | *\'* | *[!\ -~]*)
      fail 78 "the direct mode cannot use the path \"$root\"; name a directory on the servers in plain ASCII, such as /srv/locks" ;;
    esac
    case $program:$entries in init-lock:*"$newline$entry$newline"*)
      fail 78 "the lock server $server is listed twice, but has only one vote; list each server of the group once" ;;
    esac
    part=$server
    if [ -z "$ssh_user" ] && [ "$address" = "${address#*@}" ] && [ "$root" = "${root#/}" ]; then
      unnamed=${unnamed:-$server} part=${server%"${server#ssh://}"}locks@${server#ssh://}
    fi
    named_list="$named_list $part"
    servers=$servers$server$newline entries=$entries$entry$newline count=$((count + 1))
  done
  IFS=$blanks$newline majority=$((count / 2 + 1))
  [ "$count" -le 9 ] || fail 78 "the direct mode allows nine lock servers, and $count are listed; three or five are enough"
}

# If the directory has changed and leads elsewhere, a holder renews and releases on the servers that it had before.
return_to_former_servers() {
  case $program:$former_scope in init-lock:*) return ;; *:'direct '*) ;; *) return ;; esac
  listed=''
  {
    read -r line && read -r line && IFS='' read -r usual_root
    while IFS='' read -r line; do listed=$listed$line$newline; done
  } <"$config_file"
  scope=$former_scope retry=$gateway
  load_servers
  load_group
}

# Sets $address and $root for $server, and $entry to a file name for them.
split_server() {
  address=${server#ssh://} root=${usual_root:-.dex-lock}
  case $server in ssh://*/?*) root=/${address#*/} && case $root in /\~/*) root=${root#/} ;; esac ;; esac
  address=${address%%/*} root=${root#\~/} root=${root#\$HOME/} root=${root#\$\{HOME\}/} entry=$address/$root
  while [ "$entry" != "${entry#*/}" ]; do entry=${entry%%/*},${entry#*/}; done
}

# for_each_entry COMMAND... also sets $index, and $outcome_file for this round.
for_each_entry() {
  unvisited=$servers index=0
  while [ -n "$unvisited" ]; do
    server=${unvisited%%"$newline"*} unvisited=${unvisited#*"$newline"} index=$((index + 1))
    outcome_file=$scratch/$randomness.$round.$index
    split_server
    "$@"
  done
}

# A shell reads a file with one system call for each byte, so each loop reads only the files that it needs.
read_outcome() {
  store=- proposed=- active=- outcome=''
  [ ! -s "$outcome_file" ] || read -r outcome store proposed active <"$outcome_file"
}

with_hints() {
  read_outcome
  [ -n "$outcome" ] || [ ! -f "$cache/server.$entry" ] || read -r store proposed active <"$cache/server.$entry"
  read_view
  "$@"
}

# for_each_server COMMAND... also reads the server's outcome, its latest handshake and its view.
for_each_server() { for_each_entry with_hints "$@"; }

# note FILE TEXT replaces a file that other processes may be reading.
note() { printf '%s\n' "$2" >"$cache/new.$connection" && mv -f -- "$cache/new.$connection" "$1"; }

read_view() {
  pointer='' seen='' value=0:-:0:-:- its_clock=''
  [ ! -s "$cache/view.$store.$key" ] || { read -r pointer seen value; read -r its_clock; } <"$cache/view.$store.$key"
  [ "$its_clock" = "$clock" ] || seen=''
  its_token=${value%%:*} its_attempt=${value#*:} its_seconds=${value#*:*:} its_who=${value#*:*:*:} its_previous=${value##*:}
  its_attempt=${its_attempt%%:*} its_seconds=${its_seconds%%:*} its_who=${its_who%%:*}
}

# Sets $clock to a name for the moment from which /proc/uptime counts, or to nothing if that is unknown. A time namespace is
# identified by its offsets, because the kernel reuses its number.
identify_clock() {
  clock='' part='' file=/proc/self/timens_offsets
  read_uptime
  [ -n "$boot" ] && [ -n "$uptime" ] || return 0
  if [ -e "$file" ]; then
    while read -r word number rest; do part=$part,$number.$rest; done <"$file"
    [ -n "$part" ] || return 0
  fi
  # If the uptime is lower than this call's start time, it counts from the start of the container, as it does with LXCFS.
  if [ ${#own_start} -gt 2 ] && [ "${uptime%.*}" -lt "${own_start%??}" ]; then
    read_process 1 || return 0
    part=$part,$started
  fi
  clock=$boot$part
} 2>/dev/null

# Sets $stamp to "u" and the seconds since the boot, or else to "w" and the time of day.
read_stamp() {
  read_uptime
  if [ -n "$clock" ] && [ -n "$uptime" ]; then stamp=u${uptime%.*}; else read_clock && stamp=w$now; fi
}

# A later attempt of this owner is not its own, because a killed call may leave this process running.
is_own() {
  [ "$its_attempt" != - ] && [ "${its_attempt%???????}" = "${attempt%???????}" ] &&
    [ "${its_attempt#?????????????????}" -le "${attempt#?????????????????}" ]
}

is_available() {
  [ -n "$pointer" ] || return 1
  [ "$its_attempt" != - ] && ! is_own || return 0
  read_stamp
  case $seen$stamp in
    u*u*) [ $((${stamp#u} - ${seen#u})) -gt "$its_seconds" ] ;;
    *) [ -f "$cache/ripe.$store.$key" ] && read -r rest <"$cache/ripe.$store.$key" && [ "$rest" = "$pointer" ] ;;
  esac
}

# The time of day only decides whether an earlier observer has died. It never shortens the wait.
is_being_observed() {
  case $seen$stamp in u*u* | w*w*) number=$((${stamp#?} - ${seen#?})) ;; *) return 1 ;; esac
  [ "$number" -ge 0 ] && { [ "$stamp" != "${stamp#u}" ] || [ "$number" -le $((its_seconds + its_seconds / 8 + 10)) ]; }
}

# observe POINTER VALUE records a reply, and sets $waits if this process has to time it. It fails if the view stays outdated.
observe() {
  read_view && read_stamp
  if [ "$pointer" = "$1" ] && { is_available || is_being_observed; }; then return 0; fi
  # A crash of the holder may end its timer too, so the stamp w0 tells the next owner on this host to start another.
  case $stamp:${2#*:} in w*:"$attempt":*) stamp=w0 ;; esac
  note "$cache/view.$store.$key" "$1 $stamp $2$newline$clock" || return
  case $stamp,${2#*:} in w*,[!-]*) read_view && waits=$pointer ;; esac
}

# A step of the clock cannot shorten sleep. This ends early once the pointer has changed.
wait_until_ripe() {
  waited=0
  while [ "$pointer" = "$waits" ] && [ "$waited" -le "$its_seconds" ]; do
    smaller $((waited / 2 + 1)) $((its_seconds + 1 - waited))
    sleep "$number" || return
    waited=$((waited + number))
    read_view
  done
  [ "$pointer" != "$waits" ] || note "$cache/ripe.$store.$key" "$pointer"
}

# A store can accept a delayed proposal that was meant for the one that it has replaced, so the proposal must name it.
is_member() { case ,${proposed##*:}, in *",$store,"*) ;; *) return 1 ;; esac; }

# refuse STATUS TEXT ends the call because of a problem on this host.
refuse() { printf 'dex-lock: %s\n' "$2" >&2; exit "$1"; }

# Sets $request for the action $1, and $written to the value that it would store.
choose_request() {
  request=N written=''
  [ "$1" = propose ] || is_member || return 0
  case $1:$active:$proposed in
    propose:*) request="F $proposed_id 1 $members" && return ;;
    *:-:"${group:-none}":*) request="A $group 1" && return ;;
    *:"${group:-none}".*) request="G $active $key" ;;
    *) return ;;
  esac
  case $1 in
    claim) ! is_available || [ "$its_token" -ge "$token" ] || written=$token:$attempt:$seconds:$who:$previous ;;
    renew)
      number=$seconds
      ! is_own || larger "$seconds" "$its_seconds"
      [ -z "$pointer" ] || { [ "$its_token" -gt "$token" ] && ! may_rejoin; } || written=$token:$attempt:$number:$who:$previous
      ;;
    undo) ! is_own || written=$its_token:-:0:${latest_who:-$its_previous}:- ;;
    release) ! is_own || written=$its_token:-:0:$its_who:- ;;
    probe) case $writable in *" $store "*) ;; *) pointer=${pointer:--} written=0:-:0:-:- ;; esac ;;
  esac
  [ -n "$written" ] || return 0
  # Other clients would take a lease without an ID or a duration for a free server, and could never replace an invalid value.
  case $1:${written#*:} in claim:-:* | renew:-:* | claim:*:0:*:* | renew:*:0:*:*) false ;; *) is_value "$pointer" "$written" ;; esac ||
    refuse 74 "cannot store the invalid value $written; the state in $base is damaged, so stop the scripts that use it, and remove it"
  # The new pointer ends with the time of day, which only explain_crash uses.
  larger "$now" 0
  request="C $active $key $pointer $connection $number lock $written"
}

# Sets $outcome to written, read, connected or failed, and in the last case also $code and $text.
read_answer() {
  outcome=failed code=1 text='' used_socket='' is_offered=''
  while read -r line; do
    # shellcheck disable=SC2086
    set -- $line '' '' '' '' '' '' '' '' ''
    case $1:$2:$3:$4 in
      dex-lock:1:files:inc=*)
        part="$store $proposed $active"
        store=${4#inc=} proposed=${7#proposed=} active=${8#active=}
        [ "$store" != - ] || store=-$index # Servers without a store must not count as one server.
        case $store$proposed$active in *[!0-9a-f:,.-]*) code=78 text='its handshake is invalid' && return ;; esac
        [ "$part" = "$store $proposed $active" ] || note "$cache/server.$entry" "$store $proposed $active"
        ;;
      dex-lock:1:error:format) code=78 text="$root has the locks of the full client, which the direct mode cannot share; list gateways in $conf/gateways, or set another remote_path for separate locks" && return ;;
      dex-lock:1:error:unsafe) code=78 text="its tools are unsafe for locks (${line#* unsafe }); run verify-port --server there" && return ;;
      dex-lock:1:error:*) code=78 text=${line#* error * } && return ;;
      1:!:write:*)
        case $line in *'Permission denied'*) code=77 ;; *) code=74 ;; esac
        text="cannot write to its store in $root; give this account write access to all of it, or free disk space"
        return
        ;;
      1:*) case $request:$2 in
        C*:ok) case $3 in *-"$connection".*) outcome=written && observe "$3" "$written" ;; esac ;;
        [CG]*:-) observe - 0:-:0:-:- && outcome='read' ;;
        [CG]*:=) is_value "$3" "$5" && observe "$3" "$5" && outcome='read' ;;
        F*:=) outcome=connected proposed=$3:$4:$5 ;;
        A*:ok) outcome=connected active=$3 && note "$cache/server.$entry" "$store $proposed $active" ;;
        N:ok) outcome=connected ;;
        *:!) [ "$3" != gone ] || outcome=connected ;;
        esac
        text="its store replied: ${line#1 }"
        return
        ;;
      dex-lock-socket:*) used_socket=${used_socket:-$2} ;;
      dex-lock-short:*) is_offered=1 ;;
      dex-lock-ended:*) return ;;
      dex-lock-locate:* | 0:ok:* | :::) ;;
      *) text=${line%"$return_byte"} && case $line in *'Permission denied ('* | *'Host key verification failed'* | *'No auth methods'*)
        code=77 text="$text Make sure that ssh can log in there without a prompt, with the options in $conf/sshopt" && return ;;
      esac ;;
    esac
  done
}

is_value() {
  case $1 in *[!0-9a-f.-]*) return 1 ;; esac
  case $2 in *:*:*:*:*:* | *[!A-Za-z0-9._@+%:-]*) return 1 ;; ?*:?*:?*:?*:?*) set -- "${2%:*:*}" ;; *) return 1 ;; esac
  case ${1%%:*}${1##*:} in *[!0-9]*) return 1 ;; esac
  case ${1#*:} in -:*) ;; *[!0-9a-f:]*) return 1 ;; ?????????????????[1-9][0-9][0-9][0-9][0-9][0-9][0-9]:*) ;; *) return 1 ;; esac
}

# Reads a line for each server as it appears, with the process ID of its ssh client if it has one. Kills those that take too long.
limit_logins() {
  unseen=$count clients='' waited=0
  while { [ -n "$clients" ] || [ "$unseen" -gt 0 ]; } && [ "$waited" -lt "$login_limit" ]; do
    sleep 1 || return
    while read -r client; do clients="$clients $client" unseen=$((unseen - 1)); done
    rest=$clients && clients='' waited=$((waited + 1))
    for client in $rest; do ! kill -0 "$client" || clients="$clients $client"; done
  done
  for client in $clients; do kill -9 "$client"; done
}

# This and record_answer run in the background, and may outlive the call. The end of ssh is marked, because posh keeps the pipe open.
send_request() {
  print_input >"$scratch/$connection.in"
  exec_ssh "$address" "$login" <"$scratch/$connection.in" 2>&1 3>&- 4<&- &
  client=$!
  echo "$client" >&3
  while kill -0 "$client"; do wait "$client"; done # In posh, wait sometimes returns early.
  printf '\ndex-lock-ended\n'
}

record_answer() {
  waits=''
  read_answer
  note_offer
  case $outcome in read | written) keep_login "$address"; echo "$used_socket" >"$scratch/$calls.login.$index" ;; esac
  [ "$outcome" != failed ] || { read_clock && note "$cache/error.$entry" "$code $now ${text:-the connection ended without a reply}"; }
  [ "$outcome" = failed ] || [ ! -f "$cache/error.$entry" ] || rm -f -- "$cache/error.$entry"
  # If a round has asked this server twice, the first line counts. The first request may succeed after the second has failed.
  [ "$is_repeat:$outcome" != 1:failed ] || return 0
  echo "$outcome $store $proposed $active" >>"$outcome_file"
  unmark_slow
  read -r timer <"$scratch/$calls.tick" && kill -9 "$timer"
  [ -z "$waits" ] || wait_until_ripe
}

is_marked() { [ -s "$cache/slow.$entry" ] && read -r rest <"$cache/slow.$entry" && is_recent "$rest" "$login_limit"; }
is_slow() { is_marked && ! is_recent "$rest" 2; }
read_error() { [ -s "$cache/error.$entry" ] && read -r code failed_at text <"$cache/error.$entry"; }
count_slow() { ! is_slow || slow=$((slow + 1)); }
unmark_slow() { [ ! -s "$cache/slow.$entry" ] || printf '' >"$cache/slow.$entry"; }

start_request() {
  case $outcome:$2:$started in [!:]* | :unasked:*" $index "*) return ;; esac
  connection=$randomness$((batch + 100))$index
  choose_request "$1"
  case $unreadable in *" $index "*) return ;; esac
  if [ "$program:$round" != init-lock:1 ]; then
    ! read_error || [ "$code" -ne 77 ] || ! is_recent "$failed_at" "$refusal_pause" || has_own_login "$address" || return 0
    [ -n "$needs_all" ] || ! is_slow || { [ -n "$written" ] && is_own && [ "$1" != renew ]; } || return 0
  fi
  [ -z "$written" ] || echo >"$scratch/wrote"
  case $started in *" $index "*) is_repeat=1 ;; *) is_repeat='' started="$started $index " ;; esac
  skipped=$((skipped - 1))
  prepare_input "$1"
  send_request 2>/dev/null | record_answer >/dev/null 2>&1 &
}

# start_requests ACTION unasked|unanswered. The list of ssh clients is passed as open files, because the call removes it at its end.
start_requests() {
  batch=$((batch + 1)) skipped=$count
  [ "$batch" -lt 900 ] || no_majority # A connection's ID must not repeat.
  exec 3>>"$scratch/$randomness.logins.$batch"
  exec 4<"$scratch/$randomness.logins.$batch"
  limit_logins <&4 >/dev/null 2>&1 &
  for_each_server start_request "$1" "$2"
  while [ "$skipped" -gt 0 ]; do echo >&3; skipped=$((skipped - 1)); done
  connection=$randomness
}

# Two entries in the list may lead to one store, which then counts once.
count_outcome() {
  read_outcome
  [ -z "$outcome" ] || answers=$((answers + 1))
  case $outcome:$started in :*" $index "*)
    pending=$((pending + 1))
    { [ "$round" -gt 1 ] && is_marked; } || expected=$((expected + 1)) ;;
  esac
  case $outcome in '' | failed) return ;; esac
  case $answered in *" $store "*) duplicate=$server && return ;; esac
  answered="$answered $store " connected=$((connected + 1))
  [ "$outcome" != connected ] || return 0
  read_view
  count_vote
}

count_vote() {
  voters=$((voters + 1))
  [ "$outcome" != written ] || writes=$((writes + 1))
  ! is_available || available=$((available + 1))
  ! is_own || own=$((own + 1))
  [ "$its_token" -le "$token" ] || newer=$((newer + 1))
  # The description prefers the holder that this call has seen most often, since the others only tried.
  rank=0 && case $its_attempt:$attempts in -:*) ;; *" $its_attempt "*) rank=2 ;; *) rank=1 ;; esac
  attempts="$attempts $its_attempt "
  if [ "$rank" -gt "$best_rank" ] || { [ "$rank" -eq "$best_rank" ] && [ "$its_token" -ge "$best_token" ]; }; then
    best_rank=$rank best_token=$its_token best_who=$its_who best_previous=$its_previous best_attempt=$its_attempt best_pointer=$pointer
  fi
  larger "$top" "$its_token" && top=$number
}

reset_votes() {
  voters=0 writes=0 available=0 own=0 newer=0 attempts='' top=0
  best_rank=0 best_token=0 best_who=- best_previous=- best_attempt=- best_pointer=-
}

mark_slow() {
  case $started in *" $index "*) [ -s "$outcome_file" ] || is_marked || echo "$asked_at" >"$cache/slow.$entry" ;; *) return ;; esac
  [ ! -s "$outcome_file" ] || unmark_slow
}

has_majority() {
  case $1 in claim | renew) number=$writes ;; connect) number=$connected ;; propose) number=0 ;; *) number=$voters ;; esac
  [ "$number" -ge "$majority" ]
}

# is_round_over ACTION. Unless a majority confirms a lease, the other servers get one more second, but only once in a call.
is_round_over() {
  pending=0 expected=0 answers=0 connected=0 answered=''
  reset_votes && for_each_entry count_outcome
  if has_majority "$1"; then
    case $awaits_all:$1:$expected in 1:*) ;; *:claim:* | *:renew:* | *:0) grace=over ;; *) grace=${grace:-begun} ;; esac
  elif [ -z "$has_failed$awaits_all" ] && has_majority connect; then
    grace=${grace:-begun} # A request often fails only because a hint was outdated, so repeating it is quicker.
  fi
  [ "$pending" -eq 0 ] || [ "$grace" = over ] || [ "$now" -ge "$deadline" ]
}

count_answer() { [ ! -s "$outcome_file" ] || number=$((number + 1)); }

# await_answer COUNT returns once more servers than that have answered, or else after a second, which it adds to $ticks.
await_answer() {
  sleep 1 &
  tick=$!
  echo "$tick" >"$scratch/$calls.tick"
  number=0 && for_each_entry count_answer
  [ "$number" -eq "$1" ] || kill -9 "$tick"
  if wait "$tick"; then ticks=$((ticks + 1)) grace=${grace:+over} && advance_clock; fi
  printf '' >"$scratch/$calls.tick"
} 2>/dev/null

reconnect() {
  [ -n "$is_shared" ] || return 0
  leave_logins
  plan_retry
  needs_login=1
  [ -z "$bypass" ] || echo >"$scratch/bypass"
}

# A round without a majority first adds the servers that it has skipped. It then repeats its requests on new connections,
# since the old ones may be dead. They may also be only slow, so their replies still count.
widen_round() {
  if [ "$ticks" -ge "$repeat_after" ]; then
    repeat_after=$((repeat_after * 2 + 1)) needs_all=1 needs_login=1
    reconnect
    start_requests "$1" unanswered
  elif [ -z "$needs_all" ] && [ "$ticks" -gt $((limit / 15)) ]; then
    needs_all=1
    start_requests "$1" unasked
  fi
}

# ask_all ACTION succeeds if a majority has carried it out. It sets $asked_at to a time before its first request.
ask_all() {
  [ "$round" -eq 0 ] || { read_clock && [ "$now" -lt "$deadline" ]; } || return 1
  round=$((round + 1)) started='' slow=0 grace='' ticks=0 asked_at=$now
  for_each_entry count_slow
  [ $((count - slow)) -ge "$majority" ] || needs_all=1
  [ "$slow" -eq 0 ] || [ -z "$needs_all" ] || reconnect
  start_requests "$1" unasked
  until is_round_over "$1"; do
    [ -n "$grace" ] || widen_round "$1"
    await_answer "$answers"
    [ "$ticks" -lt $((login_limit - 2)) ] || deadline=$now
  done
  [ "$pending" -eq 0 ] || for_each_entry mark_slow
  # The owner's logins are now those that have answered. If new ones have failed, the old ones get another try.
  if has_majority read || ! has_majority connect; then needs_login=''; fi
  ! has_majority "$1" || return 0
  if [ -n "$has_failed" ] || ! has_majority connect; then needs_all=1; fi
  has_majority connect || reconnect
  has_failed=1
  return 1
}

# Adds a line to $problems unless the server has taken part, and counts it in $mistakes if it needs a correction.
explain_server() {
  code=1 text='no answer yet'
  read_outcome
  case $outcome:$started in
    written:* | read:*) return ;;
    connected:*)
      [ -n "$group" ] && { [ "${proposed%%:*}" != "$group" ] || ! is_member; } || return 0
      code=78 text='its store was lost or belongs to another group, so it has no vote; replace the group as the manual of the shell client describes'
      ;;
    :*" $index "*) ;;
    *) read_error ;;
  esac
  [ "$code" -eq 1 ] || mistakes=$((mistakes + 1)) mistake=$code permanent="$permanent${newline}dex-lock: $server: $text"
  problems="$problems${newline}dex-lock: $server: $text"
}

explain_servers() { problems='' permanent='' mistakes=0 && for_each_entry explain_server; }

# give_up TEXT [STATUS]. Without a status, it is 1 unless too many servers need a correction.
give_up() {
  explain_servers
  printf 'dex-lock: %s%s\n' "$1" "$problems" >&2
  [ $((count - mistakes)) -lt "$majority" ] || { [ -z "$group" ] && [ "$mistakes" -gt 0 ]; } || mistake=1
  exit "${2:-$mistake}"
}

no_majority() {
  [ "$connected" -lt "$majority" ] || [ "$now" -lt "$deadline" ] ||
    give_up 'the lock servers have answered too slowly; check the load on them and on this host, or use a longer TIMEOUT'
  give_up "fewer than $majority of $count lock servers can be used"
}

note_group() {
  case $outcome in '' | failed) return ;; esac
  echo >"$scratch/$randomness.store.$store"
  is_member && [ "$proposed" = "$proposed_id:1:$members" ] || dissenters=$((dissenters + 1))
  [ "$active" = - ] || ! is_member || [ "$found" = "$proposed" ] || found=${found:+$found }$proposed
}

survey_groups() { found='' dissenters=0 && for_each_server note_group; }

refuse_duplicate() {
  [ -z "$duplicate" ] || give_up "$duplicate and an earlier entry in lock_servers lead to one store; list each server once, and use a local disk" 78
}

# The servers are not listed, because the advice for a lost store would be wrong if only the configuration is mistaken.
refuse_group() { advise_on_group && refuse 78 "$1. $advice"; }

refuse_unnamed() {
  [ -z "${DEXLOCK_SERVERS+set}" ] && part=$conf_path/lock_servers || part=DEXLOCK_SERVERS
  refuse 78 "cannot form a new group, because $unnamed has no user name, so each user of this machine would get separate locks
name the account that stores the locks in $part, as in:$named_list
or set remote_path to an absolute path
if these servers already have locks, name the account that has them"
}

# A group consists of the stores that all listed servers had when it was formed. Each store accepts one proposal, and a
# group becomes active only after all its members have accepted it. Its ID has the first six digits and the last digit of each
# member's, so another list gives another ID. The stores that one call creates differ only at the end.
form_group() {
  [ "$connected" -ge "$majority" ] || no_majority
  [ -z "$group" ] || refuse_group "a majority of the servers is empty, but this client expects the locks of group $group"
  [ "$connected" -eq "$count" ] || { needs_all=1 awaits_all=1 && ask_all connect; survey_groups; }
  [ -z "$found" ] || return 0
  [ -z "$unnamed" ] || refuse_unnamed
  refuse_duplicate
  [ "$connected" -eq "$count" ] || give_up 'the first use needs every lock server'
  [ -z "$only_looks" ] || reply 'done'
  set +f
  set -- "$scratch/$randomness".store.*
  set -f
  for file in "$@"; do
    part=${file##*.}
    members=${members:+$members,}$part proposed_id=$proposed_id${part%"${part#??????}"}${part#"${part%?}"}
  done
  awaits_all=1 earlier_round=$round
  ask_all propose
  [ "$round" -gt "$earlier_round" ] || no_majority
  survey_groups
  [ "$dissenters" -eq 0 ] || give_up 'clients with different lists have begun to form a group; correct the lists, and remove the store on every server' 78
  [ "$connected" -eq "$count" ] || give_up 'the first use needs every lock server'
  found=$proposed_id:1:$members
}

find_group() {
  known_group=$group group='' members='' proposed_id=''
  ask_all connect || ask_all connect
  group=$known_group
  survey_groups
  [ -n "$found" ] || form_group
  case $found in *' '*) give_up 'the listed servers belong to different groups; correct lock_servers' 78 ;; esac
  [ "${found%%:*}" = "${group:-${found%%:*}}" ] ||
    refuse_group "the servers have the locks of group ${found%%:*}, but this client expects group $group"
  IFS=,
  # shellcheck disable=SC2086
  set -- $found
  IFS=$blanks$newline
  [ $# -eq "$count" ] || give_up "the group has $# servers, but $count are listed; use the same lock_servers on every client" 78
  group=${found%%:*} awaits_all=''
  # An active group is remembered now, so that the next call needs one round less even if this one runs out of time.
  [ -n "$members" ] || [ "$known" = "$group direct" ] || note "$base/groups" "$other_groups$group direct $scope"
}

# A server is activated or read again if its handshake was outdated. Too few voters may also mean another group,
# unless this call has just formed one.
read_servers() {
  ask_all read || ask_all read || ask_all read || {
    [ "$connected" -ge "$majority" ] && [ -z "$members" ] && [ "$now" -lt "$deadline" ] && find_group && ask_all read
  } || no_majority
}

# Counts a server whose lease has expired by the time of day, while this host has most of its wait ahead. Version 0.6.0 stores no time.
count_overdue() {
  case $outcome:${pointer##*.} in *:0* | *:*[!0-9]* | *:???????????*) return ;; read:?*) ;; *) return ;; esac
  ! is_available && is_being_observed && [ "$number" -le $((its_seconds / 2)) ] || return 0
  [ $((now - ${pointer##*.})) -gt "$its_seconds" ] || return 0
  larger "$remaining" $((its_seconds + 1 - number)) && remaining=$number overdue=$((overdue + 1))
}

# A job that tries only once would otherwise skip its run silently. The clocks may differ, so each hold is reported only once.
explain_crash() {
  overdue=0 remaining=0 && for_each_server count_overdue
  [ "$overdue" -gt 0 ] && [ $((available + overdue)) -ge "$majority" ] || return 0
  [ ! -s "$cache/told.$key" ] || ! read -r rest <"$cache/told.$key" || [ "$rest" != "$best_attempt" ] || return 0
  echo "$best_attempt" >"$cache/told.$key"
  reason="not acquired: the lock is $reason | the holder has stopped renewing it, but get-lock has to observe that for another"
  reason="$reason $remaining s before it may take over | call get-lock again after that time, and keep $base until then"
  echo dex-lock-warn
}

# reply VERDICT [REASON]
reply() {
  explain_servers
  [ "$program" != init-lock ] || permanent=$problems
  [ -z "$permanent" ] || printf 'dex-lock: warning: some lock servers cannot be used%s\n' "$permanent" >&2
  if [ "$best_attempt" = - ]; then text="- $best_who" reason=''; else
    text="$best_who $best_previous" reason=$best_who
    while [ "$reason" != "${reason#*%20}" ]; do reason="${reason%%\%20*} ${reason#*%20}"; done
    reason="held by $reason, token $best_token"
  fi
  [ "$1" != busy ] || explain_crash
  [ "$1" != held ] || echo "$asked_at" >"$output.sent"
  number=${best_pointer%%[.-]*}
  printf '%s\n' "dex-lock-reason ${2:-$reason}" "dex-lock-holder $best_token ${number:-0} $text" "dex-lock-stop $stop_timeout" \
    "dex-lock-gateway-1 $1 ${group:--} $attempt $token $timeout end"
  exit 0
}

# pause MILLISECONDS: not every sleep knows fractions.
pause() {
  number=$((1000 + $1 % 1000))
  sleep "$(($1 / 1000)).${number#1}" 2>/dev/null || sleep $((($1 + 999) / 1000))
}

count_if_free() { case $its_attempt:$pointer in -:?*) read_error || is_slow || count_vote ;; esac; }
count_if_foreign() { [ -z "$pointer" ] || is_own || count_vote; }

# A lock that this host has last seen free on a working majority is claimed without a read. A server whose pointer has changed
# replies with its value, so this succeeds if the replies can take the place of that read.
claim_if_seen_free() {
  reset_votes && for_each_server count_if_free
  [ "$voters" -ge "$majority" ] && [ "$delay" -eq 0 ] && [ "$top" -lt 1999999999 ] || return 1
  token=$((top + 1)) previous=$best_who
  ! ask_all claim || reply held
  [ "$voters" -lt "$majority" ] || has_failed=''
  [ "$own" -gt 0 ] || { [ "$voters" -ge "$majority" ]; return; }
  # The claim has named an outdated holder as the previous one, which the free value must not repeat.
  reset_votes && for_each_server count_if_foreign && latest_who=$best_who
  ask_all undo
  latest_who=''
  return 1
}

# Contenders that have split the servers between them back off for a random time, so that one of them wins the next try.
acquire_directly() {
  for try in 1 2 3; do
    { [ "$try" -eq 1 ] && claim_if_seen_free; } || read_servers
    if [ "$available" -ge "$majority" ] && [ "$delay" -gt 0 ]; then pause "$delay" && delay=0 && read_servers; fi
    [ "$available" -ge "$majority" ] || break
    [ "$top" -lt 1999999999 ] || give_up "the lock $name has used up its tokens; use another name" 78
    token=$((top + 1)) read_round=$round
    [ "$best_attempt" = "$attempt" ] || previous=$best_who
    ! ask_all claim || reply held
    [ "$round" -gt "$read_round" ] || no_majority # The time ran out, which does not mean that the lock is busy.
    if [ "$voters" -lt "$majority" ]; then
      # A connection may have been reset. The next read shows whether the claim has arrived.
      explain_servers
      { [ "$try" -lt 3 ] && [ $((count - mistakes)) -ge "$majority" ]; } || no_majority
      continue
    fi
    [ "$own" -eq 0 ] || ask_all undo
    read_clock
    if [ "$try" -eq 3 ] || [ $((now + 2)) -ge "$deadline" ] || [ "$best_rank" -eq 2 ]; then break; fi
    pause $(((${attempt#?????????????????} * 37 + $$ % 1000 * 613 + try * 389) % 800))
  done
  [ "$own" -eq 0 ] || ask_all undo
  reply busy
}

# A hint from another group must not count, or a holder whose group was replaced could renew a lock that it has never claimed.
note_own() { [ "${proposed%%:*}" != "$group" ] || ! is_own || own=1 previous=$its_previous; }

# A failed claim can leave a higher token on a server. If that pointer was available before a round that a majority then
# confirms, the claim can never be granted, so the holder may replace it. note_failed_claim must run before that round.
note_failed_claim() { [ "$its_token" -le "$token" ] || ! is_available || failed_claims="$failed_claims $store:$pointer"; }
allow_rejoin() { for part in $failed_claims; do note "$cache/rejoin.${part%:*}.$key" "$token ${part#*:}"; done; }
may_rejoin() { [ -f "$cache/rejoin.$store.$key" ] && read -r rest <"$cache/rejoin.$store.$key" && [ "$rest" = "$token $pointer" ]; }

# Every majority has one of the servers that confirmed this hold, unless another client has taken over.
renew_directly() {
  larger "$timeout" "$lease" && timeout=$number && larger "$stop_timeout" "$held_stop" && stop_timeout=$number
  seconds=$((timeout + stop_timeout + (timeout + stop_timeout) / 100))
  for try in 1 2 3; do
    own=0 && for_each_server note_own
    if [ "$own" -eq 0 ]; then
      read_servers
      [ "$own" -gt 0 ] || reply lost 'another client has taken the lock over'
      for_each_server note_own
    fi
    failed_claims='' && for_each_server note_failed_claim
    if ask_all renew; then allow_rejoin; reply held; fi
    [ $((count - newer)) -ge "$majority" ] || reply lost 'another client has taken the lock over'
  done
  no_majority
}

note_declined() { [ "$outcome" != connected ] || note_own; }

# A server that has declined the short program gets a second request, even if a majority is free.
release_directly() {
  for try in 1 2 3; do
    ask_all release || continue
    [ "$try" -gt 1 ] || for_each_server note_declined
    [ "$own" -gt 0 ] || reply 'done'
  done
  no_majority
}

note_unreadable() { [ "$outcome" != failed ] || unreadable="$unreadable $index "; }

note_writable() {
  case $outcome:$writable in *" $store "*) ;; written:*) writable="$writable $store " ;; read:*) untested=1 ;; esac
}

# init-lock writes once to each server on which it can read the lock. It repeats a write that another init-lock has overtaken.
probe_servers() {
  read_servers
  for_each_server note_unreadable
  writable='' untested=1 key=%20probe # No lock has a space in its name.
  while [ -n "$untested" ]; do
    ask_all probe || ask_all probe || no_majority
    untested='' && for_each_server note_writable
  done
  refuse_duplicate
  reply 'done'
}

# Sets $key to the lock's name on the servers. Any other key would be another lock.
encode_name() {
  key='' rest=$name
  while part=${rest%%[!a-z0-9_-]*} && key=$key$part && rest=${rest#"$part"} && [ -n "$rest" ]; do
    part=${rest%"${rest#?}"} && rest=${rest#?}
    part=$(printf %02x "'$part")
    case $part in [2-7][0-9a-f]) key=$key%$part ;; *) refuse 78 'cannot encode the lock name; check that the printf command works' ;; esac
  done
  [ ${#key} -le 200 ] || refuse 64 'the lock name is too long for the direct mode; shorten it'
}

# Sets $drawn to 80 random bits. The first and last parts of a UUID have no fixed digits.
draw_randomness() {
  { read_kernel /proc/sys/kernel/random/uuid && drawn=${text%%-*}${text##*-} && [ ${#drawn} -eq 20 ]; } || draw_bytes 10
}

# serve_call CALL SECONDS does the work of a gateway.
serve_call() {
  call=$1 limit=$2
  # A holder tries a refused login again before its lease ends, since its key may have been replaced.
  case $call in renew | transfer) larger "$limit" 4 && smaller "$number" "$refusal_pause" && refusal_pause=$number ;; esac
  # A call with enough time stops a little early, so that it can say which servers have failed.
  [ "$limit" -lt 7 ] && number=2 || number=-1
  [ "$limit" -lt 15 ] || number=-3
  deadline=$((sent + limit + number)) round=0 batch=0 unreadable='' members='' has_failed='' needs_all='' awaits_all=''
  smaller $((limit / 2)) 7
  if [ -n "$is_shared" ]; then larger "$number" 1; else larger "$number" 3; fi
  repeat_after=$number previous=- latest_who='' duplicate='' cache=${prefix}direct
  identify_clock
  case $call:$attempt in acquire:- | restart:-) false ;; *) draw_randomness ;; esac ||
    refuse 78 'cannot draw a random ID; the direct mode needs /dev/urandom, and an od or hexdump that works'
  randomness=$drawn connection=$drawn
  encode_name
  [ "$program:$call" != init-lock:check ] || call=probe
  case $user$host$owner_command in *[!A-Za-z0-9._@+-]*) who=unknown ;; *) who=$user@$host%20pid%20$owner_pid%20$owner_command ;; esac
  [ -d "$cache" ] || mkdir -p -- "$cache" || refuse 74 "cannot create $cache; free disk space, or set DEXLOCK_STATE"
  seconds=$((timeout + stop_timeout + (timeout + stop_timeout) / 100))
  # A configured ID does not show that the list has all members, so only a group that was found with this list needs no check.
  if [ "$known" != "$group direct" ] || [ "$program" = init-lock ]; then find_group; fi
  case $call in
    acquire | restart) acquire_directly ;;
    renew | transfer) renew_directly ;;
    release) release_directly ;;
    probe) probe_servers ;;
    *) read_servers && reply 'done' ;;
  esac
}

# The remaining functions replace those in get-lock.
write_request() { echo "$1"; }

# The call runs in the background, and is killed when its time is up. A lease counts from the round that has confirmed it.
run_ssh() {
  (
    exec </dev/null >>"$output" 2>>"$output.err" 3>&- 4>&- 5>&- 6>&- 7>&- 8>&- 9>&-
    trap 'report_exit $? 2>/dev/null' EXIT
    read -r call <"$output.in" || fail_to_write "$scratch"
    serve_call "$call" "$1"
  ) &
  tries=" $calls:$! "
  await_ssh "$1" </dev/null >/dev/null 2>&1
  stop_ssh
  [ ! -s "$output.sent" ] || read -r sent <"$output.sent"
  [ ! -f "$scratch/bypass" ] || bypass=1
}

leave_logins() { for_each_entry leave_login; }
leave_login() { retire_login "$address"; }

explain_failure() {
  may_have_acted=''
  [ ! -f "$scratch/wrote" ] || may_have_acted=1
  [ "$code" != late ] || sleep 0 2>/dev/null || code=78 text='cannot wait for the servers; check that the sleep command works'
  [ "$code:$purpose" != 78:hold ] || return_to_former_servers
  case $code in 64 | 7[478]) ;; late) plan_retry && retry='' code=1 text="no answer within $1 s" ;; *) code=1 ;; esac
}
