# The shell client without a gateway. Most tests use local processes as servers; see local-server.
bats_require_minimum_version 1.5.0
load ../../lib/place.bash
load ../../lib/sshd.bash
load ../../lib/missing.bash
load shells.bash

setup() {
  place_setup
  CLIENT=$BATS_TEST_DIRNAME/../../../bindings/sh/bin
  export DEXLOCK_CONF=$PLACE/conf LOCAL_SERVERS=$PLACE DEXLOCK_SSH=$BATS_TEST_DIRNAME/../../lib/local-server
  mkdir -p s1 s2 s3 conf
  echo s1 s2 s3 >conf/lock_servers
  echo none >conf/gateways
  echo -l locks >conf/sshopt
}

teardown() {
  sshd_teardown
  kill_with_environment "LOCAL_SERVERS=$PLACE"
  place_teardown
  [ -z "${short_state-}" ] || rm -rf "$short_state"
}

kill_with_environment() {
  local pid
  grep -slzFx "$1" /proc/[0-9]*/environ | cut -d/ -f3 | while read -r pid; do
    if grep -qszF "DEXLOCK_STATE=$PLACE/host." "/proc/$pid/environ"; then kill -KILL "$pid" 2>/dev/null || true; fi
  done
}

# on HOST COMMAND ARGUMENT...
on() {
  DEXLOCK_STATE=$PLACE/host.$1 DEXLOCK_OWNER=$1 ${CLIENT_SHELL:-sh} "$CLIENT/$2" "${@:3}" 3>&- 4>&-
}

get() {
  on "$1" get-lock --print-token "${2-x}" 600 0 20
}

# A reply that takes over half of the timeout is useless, so a script on a busy machine has to call again.
try_short_lease() { # TIMEOUT STOP_TIMEOUT STEP
  began=$(now_ms)
  on a get-lock x "$@"
}

holders_on_servers() {
  cat s?/.dex-lock/*.e1/x/c.* | grep -cv ':-:0:' || true
}

has_holders() {
  [ "$(holders_on_servers)" -eq "$1" ]
}

is_on_all_servers() {
  get "$1" && has_holders 3
}

@test "a lock excludes others, is renewed and released, and its tokens rise" {
  [ "$(get a)" = 1 ]
  run -1 get b
  [ -z "$output" ]
  [ "$(get a)" = 1 ]
  [ "$(get b 'Other/lock:1')" = 1 ]
  on a release-lock x
  [ "$(get b)" -gt 1 ]
}

@test "any one server may be down or hang, and a hanging one gets few logins" {
  on a init-lock
  touch s1/down
  token=$(get a)
  run -1 get b
  mv s1/down s2/hang
  rm s2/logins
  began=$SECONDS
  until ((SECONDS - began > 3)); do [ "$(get a)" = "$token" ]; done
  logins=$(wc -l <s2/logins)
  for _ in 1 2 3; do [ "$(get a)" = "$token" ]; done
  [ "$(wc -l <s2/logins)" = "$logins" ]
  on a release-lock x
  [ "$(get b)" -gt "$token" ]
}

@test "without a majority, the holder learns of its loss in time, and the error names each server" {
  on a init-lock
  eventually try_short_lease 10 0 3
  began=$(now_ms)
  touch s1/down s2/down
  run -1 on a get-lock x 10
  (($(now_ms) - began < 10000))
  [[ $output == *'lost: no majority of the lock servers'* ]]
  run -1 get b
  [[ $output == *'s1: ssh: connect to host s1'*'s2: ssh: connect to host s2'* ]]
}

takes_over_after_both_timeouts() {
  on a init-lock
  eventually try_short_lease 6 2 2
  eventually get b
  (($(now_ms) - began >= 8000))
}

@test "a waiter takes over from a dead holder after both timeouts, and the holder cannot hide that" {
  takes_over_after_both_timeouts
  on b release-lock x
  # The holder's clock has stood still, so only the servers can reveal the gap.
  mkdir tools
  printf '#!/bin/sh\nexec /bin/date -d "-%s seconds" "$@"\n' $((($(now_ms) - began) / 1000 - 2)) >tools/date
  chmod +x tools/date
  PATH=$PLACE/tools:$PATH run -1 on a get-lock x 6 2
  [[ $output == *'lost: '* ]]
}

@test "without /proc/uptime, a step of the clock does not shorten the wait" {
  unshare --mount true || skip "the test needs a mount namespace"
  mkdir tools
  printf '#!/bin/sh\n[ ! -e %s/step ] || exec /bin/date -d "1 day" "$@"\nexec /bin/date "$@"\n' "$PLACE" >tools/date
  printf '#!/bin/sh\nexec unshare --mount sh -c '\''mount --bind /dev/null /proc/uptime && exec sh "$@"'\'' sh "$@"\n' >hidden
  chmod +x tools/date hidden
  on a get-lock x 60 0 20
  export PATH=$PLACE/tools:$PATH CLIENT_SHELL=$PLACE/hidden
  run -1 get b
  touch step
  run -1 get b
  rm step
  on a release-lock x
  takes_over_after_both_timeouts
}

@test "without /proc/uptime, the holder's host times its lease, and again if a crash has ended that timer" {
  echo s1 >conf/lock_servers
  mkdir -p copy/bindings
  cp -R "$CLIENT/.." copy/bindings/sh
  ln -s "$CLIENT/../../../src" copy/src
  CLIENT=$PLACE/copy/bindings/sh/bin
  sed -i 's|/proc/uptime|/missing|g' "$CLIENT/get-lock" "$CLIENT/../lib/direct.sh"
  eventually on a get-lock killed 8
  kill_with_environment "LOCAL_SERVERS=$PLACE"
  run -1 on a get-lock --owner next killed 600
  eventually on a get-lock exited 8
  for name in killed exited; do
    eventually compgen -G "host.a/*/*/ripe.*.$name"
    on a get-lock --owner next "$name" 600
  done
}

@test "a host that finds a crashed holder says once why it cannot take over yet" {
  echo s1 >conf/lock_servers
  mkdir tools
  printf '#!/bin/sh\nexec /bin/date -d "-1 hour" "$@"\n' >tools/date
  chmod +x tools/date
  PATH=$PLACE/tools:$PATH get a
  on b init-lock x
  run -1 get b
  [[ $output == *'the holder has stopped renewing it'*"keep $PLACE/host.b/"* ]]
  run -1 get b
  [ -z "$output" ]
}

@test "init-lock succeeds while one server hangs, and names it" {
  on a init-lock
  touch s3/hang
  run -0 on b init-lock
  [[ $output == *'s3: no answer yet'* ]]
}

# before_login COMMAND runs that command at the start of each login.
before_login() {
  printf '#!/bin/sh\n[ "$1" != -V ] || exit 0\n%s\nexec %s "$@"\n' "$1" "$BATS_TEST_DIRNAME/../../lib/local-server" >login
  chmod +x login
  DEXLOCK_SSH=$PLACE/login
}

@test "a store that cannot be written fails init-lock, and a standby reports it" {
  echo s1 >conf/lock_servers
  on a init-lock
  before_login "trap '' XFSZ; ulimit -f 0"
  run -74 on b init-lock
  [[ $output == *'s1: cannot write to its store'* ]]
  ln -s "$CLIENT/../compat/dex-lock" dex-lock
  CLIENT=$PLACE run -74 on b dex-lock web 600 10 4 0
  [[ $output == *'s1: cannot write to its store'* ]]
}

@test "init-lock fails if only the directory of its lock cannot be written" {
  unshare --mount true || skip "the test needs a mount namespace"
  echo s1 >conf/lock_servers
  on a init-lock job
  on a get-lock job 600 0
  directory=$(find "$PLACE/s1" -type d -name job)
  before_login "[ -n \"\$INSIDE\" ] || INSIDE=1 exec unshare --mount \$0 \"\$@\"; mount -o bind,ro $directory $directory"
  run -77 on b init-lock job
  [[ $output == *'s1: cannot write to its store'* ]]
  on b init-lock other
}

@test "init-lock succeeds on several hosts at once" {
  echo s1 >conf/lock_servers
  on a init-lock
  pids=()
  for host in a b c; do
    on "$host" init-lock &
    pids+=($!)
  done
  for pid in "${pids[@]}"; do wait "$pid"; done
}

# skip_an_hour_after PATTERN writes tools/date, which is an hour ahead once such a file exists.
skip_an_hour_after() {
  mkdir tools
  printf '#!/bin/sh\n[ ! -e %s ] || exec /bin/date -d "1 hour" "$@"\nexec /bin/date "$@"\n' "$PLACE/$1" >tools/date
  chmod +x tools/date
}

@test "a standby with a priority does not renew a claim that has expired" {
  echo s1 >conf/lock_servers
  ln -s "$CLIENT/../compat/dex-lock" dex-lock
  skip_an_hour_after 's1/.dex-lock/*.e1/x'
  CLIENT=$PLACE PATH=$PLACE/tools:$PATH run -1 on a dex-lock x 600 10 4 0.1
  has_holders 1
}

@test "a call that runs out of time saves the next one its first login" {
  echo s1 >conf/lock_servers
  on a init-lock
  rm s1/logins
  skip_an_hour_after s1/logins
  PATH=$PLACE/tools:$PATH run -1 get b
  get b
  [ "$(wc -l <s1/logins)" = 3 ]
}

@test "init-lock logs in only once to a server that refuses its key" {
  on a init-lock
  before_login "case \$* in *' s1 '*) echo 'Permission denied (publickey).' | tee -a $PLACE/refused; exit 255 ;; esac"
  began=$SECONDS
  run -0 on b init-lock
  [[ $output == *'s1: Permission denied'* ]]
  [ "$(wc -l <refused)" -le $((1 + (SECONDS - began + 1) / 10)) ]
}

@test "a long TIMEOUT allows slow logins, and a short one does not blame other clients" {
  echo s1 >conf/lock_servers
  before_login 'sleep 2'
  on a get-lock x 10m
  rm -r s1/.dex-lock
  # The call's time runs out during its first login.
  skip_an_hour_after late
  before_login "touch $PLACE/late"
  PATH=$PLACE/tools:$PATH run -1 get b
  [[ $output == *'answered too slowly'* ]]
}

# Each renewal must fit into what is left of a lease of ten seconds.
# bats test_tags=long,timed
@test "the original's loop keeps its lock with logins of two seconds" {
  on a init-lock
  before_login 'sleep 2'
  for _ in 1 2 3 4 5 6; do
    [ "$(on a get-lock --print-token x 10 0 2)" = 1 ]
    sleep 2
  done
}

# The renewal must reach the returned server within a lease of twenty seconds.
# bats test_tags=timed
@test "a holder keeps its lock if one server hangs just after another has returned" {
  on a init-lock
  touch s3/hang
  on a get-lock x 20 10 4
  # A server is skipped once its login is two seconds old.
  sleep 3
  mv s3/hang s2/hang
  began=$SECONDS
  on a get-lock x 20 10 4
  ((SECONDS - began < 6))
}

@test "a request that hangs is repeated on a new connection" {
  echo s1 >conf/lock_servers
  get a
  before_login "! mkdir $PLACE/hung 2>/dev/null || exec sleep 300"
  on a release-lock x
  has_holders 0
}

@test "a grant whose replies were lost is released, and a delayed release does not free a later hold" {
  eventually is_on_all_servers a
  touch s1/down s2/down s3/down
  run -1 on a release-lock x
  for server in s1 s2 s3; do rm "$server/down" && mv "$server/delayed" "$server/release"; done
  eventually is_on_all_servers a
  for server in s1 s2 s3; do
    grep -q '^1 C .*:-:0:' "$server/release"
    (cd "$server" && HOME=$PWD sh -c "$(<remote-command)" <release >/dev/null)
  done
  run -1 get b
  touch s1/mute s2/mute
  run -1 on a release-lock x
  rm s?/mute
  on a release-lock x
  get b
}

@test "a holder renews on a server that has missed a takeover, without waiting for the old lease" {
  eventually is_on_all_servers a
  touch s2/down
  on a release-lock x
  token=$(get b)
  mv s2/down s3/down
  [ "$(get b)" = "$token" ]
  run -1 get a
}

is_seen_free_on_all_servers() {
  get a && on a release-lock x && [ "$(cat host.a/*/*/view.*.x | grep -c :-:0:)" = 3 ]
}

# The host a claims without a read, and only s3 still has the pointer that it names.
@test "a claim from outdated views is undone, and does not keep the holder from any server" {
  eventually is_seen_free_on_all_servers
  touch s3/down
  token=$(get b)
  rm s3/down
  run -1 get a
  eventually has_holders 2
  # The free value has the holder's token, so it must name that holder too.
  [ "$(cut -d: -f1,4 s[13]/.dex-lock/*.e1/x/c.* | sort -u | wc -l)" = 1 ]
  touch s1/down
  [ "$(get b)" = "$token" ]
}

@test "a host that lacks a majority frees its claim, and then only reads" {
  eventually is_seen_free_on_all_servers
  touch s1/down s2/down
  run -1 get a
  eventually has_holders 0
  before=$(echo s3/.dex-lock/*.e1/x/p.*)
  run -1 get a
  [ -e "$before" ]
}

@test "a first use that cannot activate the group does not report lost locks" {
  fail_proposal s1
  sed -i "s/^1 F /1 A /; s/\*' s1 '\*/*/; s/exit 255/echo '1 ! gone' \&\& exit/" failing
  DEXLOCK_SSH=$PLACE/failing run -1 on a init-lock
  [[ $output != *--new-group* ]]
  [ "$(get a)" = 1 ]
}

@test "longer timeouts are stored, and shorter ones are not" {
  on a get-lock x 100 10 20
  on a get-lock x 200 0 20
  on a get-lock x 50 0 20
  [ "$(cat s?/.dex-lock/*.e1/x/c.* | grep -c ':212:')" -ge 2 ]
}

@test "a server that has lost its store has no vote, and empty servers need --new-group" {
  eventually is_on_all_servers a
  rm -r s1/.dex-lock
  get a
  run -0 on b init-lock
  [[ $output == *'s1: its store was lost'* ]]
  rm -r s2/.dex-lock
  run -78 get b
  run -78 get c
  rm -r s3/.dex-lock
  run -78 get b
  [[ $output == *'--new-group'* ]]
  on b init-lock --new-group
  [ "$(get b)" = 1 ]
}

@test "the first use needs every server once, and every client needs the same list" {
  touch s3/down
  run -1 get a
  [[ $output == *'the first use needs every lock server'*s3:* ]]
  rm s3/down
  ln -s s1 alias
  DEXLOCK_SERVERS='s1 s2 alias' run -78 get a
  [[ $output == *'lead to one store'* ]]
  get a
  DEXLOCK_SERVERS=s1 run -78 get b
  [[ $output == *'the group has 3 servers, but 1 are listed'* ]]
  touch s2/down s3/down
  DEXLOCK_SERVERS='s1 alias s3' run -1 get b y
}

@test "init-lock refuses a server that is listed twice, even after the first use" {
  on a init-lock
  DEXLOCK_SERVERS='s1 ssh://s1 s2' run -78 on b init-lock
  [[ $output == *'ssh://s1 is listed twice'* ]]
  ln -s s1 alias
  # The majority is complete only after both names of s1 have answered.
  before_login "case \$* in *' s2 '*) until [ -e $PLACE/host.b/*/*/*/*.1.1 ] && [ -e $PLACE/host.b/*/*/*/*.1.2 ]; do sleep 0.1; done ;; esac"
  DEXLOCK_SERVERS='s1 alias s2' run -78 on b init-lock x 600
  [[ $output == *'alias and an earlier entry in lock_servers lead to one store'* ]]
}

# name_group HOST writes the ID that init-lock prints into the configuration.
name_group() {
  run -0 on "$1" init-lock --verbose x 600
  [[ $output =~ 'have group '([0-9a-f]+)';'.*conf/group ]]
  echo "${BASH_REMATCH[1]}" >conf/group
}

@test "a host without state refuses empty servers and another group if its configuration names one" {
  echo s1 >conf/lock_servers
  name_group a
  get b
  echo s2 >conf/lock_servers
  run -78 get c
  [[ $output == *'is empty'*"conf/group names group $(<conf/group)"* ]]
  [ ! -e s2/.dex-lock ]
  # The file applies only to its own list, and the variable to either.
  DEXLOCK_SERVERS=s2 get d y
  DEXLOCK_SERVERS=s2 DEXLOCK_GROUP=$(<conf/group) run -78 get d
  run -78 get c
  [[ $output == *'the servers have the locks of group'*'conf/group names'* ]]
  run -0 on c init-lock --new-group x 600
  [[ $output =~ 'conf/group names'.*'put '([0-9a-f]+)' there' ]]
  group=${BASH_REMATCH[1]}
  run -78 get c
  echo "$group" >conf/group
  get c
}

@test "dex-show creates nothing on empty servers" {
  ln -s "$CLIENT/../compat/dex-show" dex-show
  CLIENT=$PLACE run -0 on a dex-show x
  [[ $output == 'here: '*'it has no holder' ]]
  run ! compgen -G 's?/.dex-lock*'
  get a
  CLIENT=$PLACE run -0 on a dex-show x
  [[ $output == *'held by'* ]]
}

@test "a configured group does not allow a part of its servers" {
  name_group a
  eventually is_on_all_servers a
  echo s1 >conf/lock_servers
  run -78 get b y
  [[ $output == *'the group has 3 servers, but 1 are listed'* ]]
}

has_hints_for_all_servers() {
  get a && [ "$(cat host.a/*/*/view.*.x | grep -c :606:)" = 3 ]
}

@test "a hold does not continue in a group that has replaced its own" {
  # The holder keeps its outdated hint for s3, because it never reaches the new s3.
  eventually has_hints_for_all_servers
  mkdir -p new/s{1,2,3}
  before_login "LOCAL_SERVERS=$PLACE/new"
  name_group b
  touch new/s3/down
  get b
  run -1 get a
  [[ $output == *'lost: '* ]]
}

# create_stores SERVER... leaves a store without a group on each server.
create_stores() {
  mkdir -p dead && touch dead/down
  DEXLOCK_SERVERS="$* dead" run -1 on setup init-lock
}

# fail_proposal SERVER makes that server unreachable for the proposal only, and saves the request.
fail_proposal() {
  cat >failing <<SCRIPT
#!/bin/sh
[ "\$1" != -V ] || exit 0
input=\$(cat)
case \$* in *' $1 '*) case \$input in *'
1 F '*) printf '%s\n' "\$input" >$PLACE/proposal && exit 255 ;; esac ;; esac
printf '%s\n' "\$input" | $BATS_TEST_DIRNAME/../../lib/local-server "\$@"
SCRIPT
  chmod +x failing
}

@test "clients with different lists never get two groups through a shared server" {
  mkdir s4 s5
  create_stores s1
  echo 000000000000000000000001 >s1/.dex-lock/incarnation
  fail_proposal s3
  DEXLOCK_SSH=$PLACE/failing run ! on a init-lock
  DEXLOCK_SERVERS='s1 s4 s5' run -78 on b init-lock
  [ "$(get a)" = 1 ]
  DEXLOCK_SERVERS='s1 s4 s5' run ! on b init-lock
  DEXLOCK_SERVERS='s1 s4 s5' run -78 get b
}

@test "a delayed proposal does not give a vote to a server that has lost its store" {
  fail_proposal s3
  DEXLOCK_SSH=$PLACE/failing run ! on c init-lock
  on a init-lock
  on b init-lock
  touch s1/down
  get a
  rm -r s1/down s3/.dex-lock
  (cd s3 && HOME=$PWD sh -c "$(<../s1/remote-command)" <../proposal >/dev/null)
  [ -e s3/.dex-lock/proposed ]
  for _ in 1 2 3 4; do run -1 get b; done
  [[ $(on b init-lock 2>&1) == *'s3: its store was lost'* ]]
}

@test "each mode refuses the other's store, and says why" {
  get a
  run -125 dex-lock run x -- true
  [[ $output == *"direct mode"*"another remote_path"* ]]
  echo full >conf/remote_path
  dex-lock run x -- true
  run -78 get b
  [[ $output == *'has the locks of the full client'* ]]
}

@test "the mode is never chosen silently, and the error for a missing gateway names it" {
  rm conf/gateways
  PATH=/usr/bin:/bin run -78 get a
  [[ $output == *'write none there'* ]]
  [ ! -e s1/.dex-lock ]
  echo none s1 >conf/gateways
  run -78 get a
  echo none >conf/gateways
  DEXLOCK_SERVERS=tcp://127.0.0.1:1 run -78 get a
  [[ $output == *'needs SSH servers'* ]]
}

# break_tool NAME STATUS [PATTERN] makes a tool exit without output if its arguments match. Only `broken` uses that tool.
break_tool() {
  mkdir -p tools
  printf '#!/bin/sh\ncase "$*" in %s) exit %s ;; esac\nexec %s "$@"\n' "${3-*}" "$2" "$(type -P "$1")" >"tools/$1"
  chmod +x "tools/$1"
}

broken() {
  PATH=$PLACE/tools:$PATH "$@"
}

@test "a claim is refused if its ID cannot be drawn, and an od may omit leading zeros" {
  echo s1 >conf/lock_servers
  break_tool hexdump 1
  break_tool od 1 '*-N9*'
  run -78 broken get a
  [[ $output == *'cannot draw a random ID'* ]]
  printf '#!/bin/sh\n%s "$@" | sed "s/^ ../ a/"\n' "$(type -P od)" >tools/od
  [ "$(broken get a)" = 1 ]
  run -1 get b
}

@test "if a tool fails or prints nothing, a call either holds the lock alone or reports an error" {
  local fault
  echo s1 >conf/lock_servers
  for fault in {cat,date,id,ls,od,sed,tr,uname}.{0,1} {mkdir,mv,rm,rmdir,sleep}.1; do
    echo "the tool and its status: $fault"
    rm -rf tools
    break_tool "${fault%.*}" "${fault#*.}"
    run broken get "$fault" "$fault"
    if [ "$status" -eq 0 ]; then
      run -1 get rival "$fault"
      [ "$(get "$fault" "$fault")" = 1 ]
    else
      [[ $status == 7[48] ]]
      [[ $output == *"${fault%.*} "*command* || $fault:$output == mv.1:*'cannot write'* ]]
    fi
  done
}

@test "a tool that fails only once does not lead to another store" {
  local code
  echo s1 >conf/lock_servers
  mkdir -p s1/.dex-lock.locks/dex-lock-store
  get a x.y
  for code in 0 1; do
    break_tool sed "$code" '*/locate.sh*'
    run -78 broken get b x.y
    [[ $output == *'the sed command'* ]]
  done
}

# bats test_tags=long
@test "a printf command that fails only once does not lead to another lock" {
  local code
  command -v mksh >/dev/null || skip_missing "the test needs mksh, which has no built-in printf"
  echo s1 >conf/lock_servers
  get a x.y
  for code in 0 1; do
    break_tool printf "$code" '*%02x\ ?.*'
    CLIENT_SHELL=mksh run -78 broken get b x.y
    [[ $output == *'the printf command'* ]]
  done
}

@test "a release is not confirmed if the client cannot record what it has read" {
  echo s1 >conf/lock_servers
  get a
  rm host.a/*/*/view.*
  break_tool mv 1 '*/view.*'
  run -1 broken on a release-lock x
  on a release-lock x
  get b
}

@test "a damaged ID in the client's state is never stored" {
  echo s1 >conf/lock_servers
  get a
  run -1 get b
  on a release-lock x
  sed -i '2s/^./:/' host.b/*/*/lock.x
  run -74 get b
  [[ $output == *'cannot store the invalid value'* ]]
  [ "$(get a)" = 2 ]
}

# bats test_tags=long
@test "it works under every shell, and a login that hangs does not keep the caller's pipe open" {
  on a init-lock
  touch s3/hang
  for shell in "${SHELLS[@]}"; do
    command -v "${shell%% *}" >/dev/null || skip_missing "$shell is not installed"
    export CLIENT_SHELL=$shell
    rm -f host.a/*/*/slow.*
    began=$SECONDS
    run -0 get a "${shell%% *}"
    [ "$output" = 1 ]
    ((SECONDS - began < 30))
    run -0 get a "${shell%% *}"
    [ "$output" = 1 ]
    run -0 on a release-lock "${shell%% *}"
    [ -z "$output" ]
  done
}

use_real_servers() {
  sshd_setup 3
  write_conf conf s1 s2 s3
  unset DEXLOCK_SSH
}

@test "a refused key is reported, and is not tried again at once" {
  use_real_servers
  on a init-lock
  : >"$SSHD_DIR/client_key.pub"
  for _ in 1 2 3; do
    run -77 get a
    [[ $output == *'s1: '*'Permission denied'* ]]
  done
  [ "$(grep -c 'closed by authenticating' "$SSHD_DIR/1/log")" -le $((1 + SECONDS / 10)) ]
}

# sshd keeps the state of an account for the life of a connection. The profile imitates that.
@test "shared connections do not hide the repair of an account" {
  use_real_servers
  short_state=$(mktemp -d /tmp/sh.XXXXXX)
  export DEXLOCK_STATE=$short_state DEXLOCK_OWNER=a
  sh "$CLIENT/init-lock" 3>&- 4>&-
  for i in 1 2 3; do echo 'echo "$SSH_CONNECTION" >>broken; exit 1' | server_profile "$i"; done
  run -1 sh "$CLIENT/get-lock" x 600 0 20 3>&- 4>&-
  [ -n "$(find "$short_state" -type s)" ]
  for i in 1 2 3; do echo '! grep -qFx "$SSH_CONNECTION" broken || exit 1' | server_profile "$i"; done
  sh "$CLIENT/get-lock" x 600 0 20 3>&- 4>&-
}

# Each contender takes the lock once, as in the manual's loop, and logs how long it has waited.
contend() {
  local began
  began=$(now_ms)
  until on "$1" get-lock --print-token x 30 0 2 >>tokens; do sleep 1; done
  echo $(($(now_ms) - began)) >>waits
  mkdir working || touch overlap
  sleep 0.5
  rmdir working
  on "$1" release-lock x
}

# bats test_tags=long
@test "five contenders all get the lock, one at a time" {
  local trials=$((${DEXLOCK_LONG:-0} ? 20 : 1)) host pids
  use_real_servers
  on a init-lock
  for _ in $(seq "$trials"); do
    pids=()
    for host in a b c d e; do
      contend "$host" &
      pids+=($!)
    done
    for host in "${pids[@]}"; do wait "$host"; done
  done
  echo "# the longest wait in $trials trials: $(sort -n waits | tail -n 1) ms" >&3
  [ ! -e overlap ]
  [ "$(wc -l <tokens)" -eq $((5 * trials)) ]
  sort -cnu tokens
}

# bats test_tags=long
@test "a loss reports the server's error, even if the last try got no answer" {
  echo s1 >conf/lock_servers
  on a init-lock
  on a get-lock x 30 0 2
  # One try can log in more than once, so the server refuses five logins before it hangs.
  : >s1/logins
  before_login "[ \$(wc -l <$PLACE/s1/logins) -lt 5 ] || exec sleep 300"
  touch s1/down
  run -1 on a get-lock x 30 0 2
  [[ $output == *lost:*'Connection refused'*'no answer'* ]]
}
