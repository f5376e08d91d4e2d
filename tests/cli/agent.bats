# dex-lock agent: locks for a program that speaks JSON lines.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/json.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

declare -gA TO=()

# begin NAME: an agent beside the test; its events are in $PLACE/NAME.out.
begin() {
  mkfifo "$PLACE/$1.in"
  beside "$1" sh -c 'exec dex-lock agent <"$0"' "$PLACE/$1.in"
  exec {to}<>"$PLACE/$1.in"
  TO[$1]=$to
}

# ask NAME REQUEST: without its braces.
ask() {
  echo "{$2}" >&"${TO[$1]}"
}

end_input() {
  local to=${TO[$1]}
  exec {to}>&-
}

# told NAME PATTERN: such an event comes.
told() {
  eventually grep -qE -e "$2" "$PLACE/$1.out" || {
    cat "$PLACE/$1.out" "$PLACE/$1.err"
    return 1
  }
}

not_told() {
  run -1 grep -E -e "$2" "$PLACE/$1.out"
}

# event NAME PATTERN EXPRESSION: of the first such event.
event() {
  told "$1" "$2"
  grep -m1 -E -e "$2" "$PLACE/$1.out" | json "$3"
}

is_free() {
  dex-lock run --try "$1" true 2>/dev/null
}

@test "a lock is held with a token and a deadline, renewed, and released" {
  three_sockets
  begin one
  [ "$(event one '"hello"' 'd["protocol"]')" = 1 ]
  ask one '"id":1,"do":"acquire","name":"x","timeout_ms":5000,"misspelled":null'
  [ "$(event one '"held"' '[d["id"], d["token"], d["tokens"], d["previous"]]')" = '[1, 1, {"x": 1}, null]' ]
  [ "$(event one '"held"' '0 < d["remaining_ms"] < 5000')" = true ]
  run -124 dex-lock run --try x true
  [[ $output == *"agent of pid "* ]]
  told one '"renewed","deadlines":\[\[1,[0-9]+\]\]'
  [ "$(event one '"renewed"' 'd["deadlines"][0][1]')" -gt "$(event one '"held"' 'd["deadline_ms"]')" ]
  # Both ways to state the deadline advance together.
  gap=$(($(event one '"renewed"' 'd["deadlines"][0][1] - d["locks"][0]["valid_ms"]') - $(event one '"held"' 'd["deadline_ms"] - d["valid_ms"]')))
  [ "${gap#-}" -lt 500 ]
  [ "$(event one '"held"' '[d["lock"], 0 <= d["valid_ms"] - d["remaining_ms"] < 600000]')" = '[1, true]' ]
  ask one '"id":2,"do":"remaining","lock":1'
  [ "$(event one '"remaining"' 'd["id"] == 2 and 0 < d["remaining_ms"] < 5000')" = true ]
  ask one '"id":3,"do":"release","lock":1'
  told one '"released","id":3'
  is_free x
  not_told one '"lost"'
}

@test "who waits is told why; a cancelled wait leaves nothing behind" {
  three_sockets
  begin one
  begin two
  ask one '"id":1,"do":"acquire","name":"x","command":"the first"'
  told one '"held"'
  ask two '"id":7,"do":"acquire","name":"x"'
  [[ $(event two '"holders":\[1\]' 'd["why"]') == *"the first"* ]]
  [ "$(event two '"holders":\[1\]' '[d["event"], d["id"], d["servers"]]')" = '["waiting", 7, 3]' ]
  ask two '"id":8,"do":"cancel","request":7'
  told two '"refused","id":7,"error":"cancelled"'
  told two '"cancelled","id":8'
  # Nor does it wait beyond its time, or at all.
  ask two '"id":9,"do":"acquire","name":"x","wait_ms":100'
  ask two '"id":10,"do":"acquire","name":"x","wait_ms":0'
  told two '"refused","id":9,"error":"held_by_other"'
  told two '"refused","id":10,"error":"held_by_other"'
  ask one '"id":2,"do":"cancel","request":1' # one that is held is released
  told one '"cancelled","id":2'
  ask two '"id":11,"do":"acquire","name":"x"'
  [ "$(event two '"held"' 'd["id"]')" = 11 ]
}

@test "a lock is lost in time when its store hangs, and free at once when it is given back" {
  one_store
  begin one
  ask one '"id":1,"do":"acquire","name":"x","timeout_ms":1000,"stop_timeout_ms":3600000'
  told one '"held"'
  freeze_store "$PLACE/store"
  told one '"lost","id":1,"lock":1'
  ask one '"id":2,"do":"remaining","lock":1'
  [ "$(event one '"remaining"' '[d["remaining_ms"], d["deadline_ms"]]')" = '[0, null]' ]
  ask one '"id":3,"do":"store_value","lock":1,"value":"late"'
  told one '"refused","id":3,"error":"lease_lost"'
  thaw_store
  run -124 dex-lock run --try x true
  ask one '"id":4,"do":"release","lock":1' # its work has stopped
  told one '"released","id":4'
  is_free x
}

@test "the end of its input releases all locks, and ends it" {
  one_store
  begin two # first: it would have the other one's input as well
  begin one
  ask two '"id":1,"do":"acquire","name":"taken"'
  told two '"held"'
  for id in 1 2 3; do
    ask one "\"id\":$id,\"do\":\"acquire\",\"name\":\"x$id\",\"stop_timeout_ms\":3600000"
  done
  ask one '"id":4,"do":"acquire","name":"taken"'
  ask one '"id":5,"do":"acquire","name":"y1","also":["y2"]'
  told one '"held","id":3'
  told one '"held","id":5'
  told one '"waiting","id":4'
  end_input one
  [ "$(status_of one)" = 0 ]
  for name in x1 x2 x3 y1 y2; do
    is_free "$name"
  done
}

@test "it ends with status 1 if its locks cannot be released" {
  one_store
  beside one sh -c '{
    echo "{\"id\":1,\"do\":\"acquire\",\"name\":\"x\"}"
    until [ -e enough ]; do sleep 0.05; done
  } | dex-lock agent'
  told one '"held"'
  freeze_store "$PLACE/store"
  touch "$PLACE/enough"
  [ "$(status_of one)" = 1 ]
  grep -q 'a lock may stay held until it expires' "$PLACE/one.err"
}

# After a slow reply, the agent is willing to wait for longer than the minute after which the release itself fails.
# bats test_tags=long
@test "it exits with 1 if a slow server never confirms the last release" {
  serve only --listen "unix:$PLACE/only.sock"
  configured "unix:$PLACE/only.sock"
  begin one
  ask one '"id":1,"do":"acquire","name":"x","timeout_ms":600000'
  told one '"held","id":1'
  kill -STOP "${PID[only]}"
  ask one '"id":2,"do":"acquire","name":"y","timeout_ms":600000'
  sleep 6 # This is the delay of the reply.
  kill -CONT "${PID[only]}"
  told one '"held","id":2'
  kill -STOP "${PID[only]}"
  end_input one
  [ "$(status_of one)" = 1 ]
}

@test "the signals that are sent to all processes of a service do not end its locks" {
  one_store
  begin one
  ask one '"id":1,"do":"acquire","name":"x"'
  told one '"held"'
  for signal in INT HUP QUIT TSTP TERM USR1 USR2 TTIN TTOU ALRM; do
    kill -"$signal" "${PID[one]}"
  done
  ask one '"id":2,"do":"remaining","lock":1'
  told one '"remaining","id":2'
  not_told one '"lost"'
}

@test "nonsense is answered with the number of the line and what is wrong with it" {
  one_store
  {
    echo 'hello'
    echo '[1]'
    echo '{"do":"acquire"}'
    echo '{"id":-1,"do":"acquire"}'
    echo '{"id":5}'
    echo '{"id":6,"do":"dance"}'
    echo '{"id":7,"do":"acquire"}'
    echo '{"id":8,"do":"acquire","name":5}'
    echo '{"id":9,"do":"acquire","name":"x","timeout_ms":"30"}'
    echo '{"id":10,"do":"acquire","name":"x","try":1}'
    printf '{"id":11,"do":"acquire","name":"%070000d"}\n' 0
    printf '{"id":12,"do":"acquire","name":"\377"}\n'
    echo '{"id":13,"do":"acquire","name":"x","shared":true,"of":3}'
    echo '{"id":14,"do":"acquire","name":"x","also":["y"],"any":["z"]}'
    echo
    printf '%060000d\n' 0 | tr 0 '['
    echo '{"id":17,"do":"release","lock":1}'
    echo '{"id":20,"do":"read_value","nmae":"x"}'
    echo '{"id":18,"do":"acquire","name":"a b"}'
    echo '{"id":19,"do":"acquire","name":"x","timeout_ms":1}'
  } >"$PLACE/requests"
  dex-lock agent <"$PLACE/requests" >"$PLACE/events" 2>"$PLACE/errors"
  [ ! -s "$PLACE/errors" ]
  python3 - "$PLACE/events" >"$PLACE/refused" <<'END'
import json, sys
for line in open(sys.argv[1]):
    event = json.loads(line)
    if event["event"] == "refused":
        assert event["error"] in ("bad_argument", "cancelled"), event
        print(event["id"], event["text"])
END
  head -n 17 "$PLACE/refused" | diff - <(
    cat <<'END'
None line 1: invalid JSON: syntax error at byte 1
None line 2: not a JSON object; a request has the form {"id":...,"do":...}
None line 3: id is missing
None line 4: id must be a whole number from 0 to 9007199254740992
5 line 5: do is missing
6 line 6: unknown request "dance"
7 line 7: name is missing
8 line 8: name must be a string
9 line 9: timeout_ms must be a whole number from 0 to 9007199254740992
10 line 10: try must be true or false
None line 11: the request is too long; the limit is 65536 bytes
None line 12: invalid JSON: syntax error at byte 33
13 line 13: shared cannot be combined with permits or of
14 line 14: also cannot be combined with any
None line 16: invalid JSON: syntax error at byte 60001
17 no lock is held with the id 1
20 line 18: unknown key "nmae"; read_value accepts id, do, name, limit_ms, warn_local
END
  )
  [ "$(wc -l <"$PLACE/refused")" -eq 19 ]
}

@test "several locks, one of several, shared ones, permits, values and leaders" {
  three_sockets
  begin one
  begin two
  ask one '"id":1,"do":"acquire","name":"b","also":["a"]'
  [ "$(event one '"held","id":1' 'sorted(d["tokens"])')" = '["a", "b"]' ]
  ask two '"id":1,"do":"acquire","any":["a","b","c"]'
  [ "$(event two '"held","id":1' 'd["tokens"]')" = '{"c": 1}' ]
  for agent in one two; do
    ask "$agent" '"id":2,"do":"acquire","name":"s","shared":true'
    ask "$agent" '"id":3,"do":"acquire","name":"p","permits":2,"of":4'
    told "$agent" '"held","id":2'
    told "$agent" '"held","id":3'
  done
  ask two '"id":4,"do":"observe","name":"leader"'
  [ "$(event two '"leader"' '[d["id"], d["value"]]')" = '[4, null]' ]
  ask one '"id":4,"do":"acquire","name":"leader"'
  told one '"held","id":4'
  ask one '"id":5,"do":"store_value","lock":4,"value":"host1:80"'
  told one '"stored","id":5'
  told two '"leader","id":4,"value":"host1:80","token":1'
  ask two '"id":5,"do":"read_value","name":"leader"'
  told two '"value","id":5,"value":"host1:80","token":1,"by_holder":true'
  ask two '"id":6,"do":"read_value","name":"none"'
  told two '"value","id":6,"value":null'
  ask two '"id":7,"do":"cancel","request":4'
  told two '"cancelled","id":7'
}

@test "an observer reports a wrong group" {
  three_sockets
  dex-lock run x true
  DEXLOCK_GROUP=557ec7cd9577a932fd78d2da begin one
  ask one '"id":1,"do":"observe","name":"leader"'
  told one '"refused","id":1,"error":"bad_config".*group'
}

@test "the next holder learns of one that did not release the lock, until it is fenced" {
  one_store
  begin one
  begin two
  ask one '"id":1,"do":"acquire","name":"x","fences":true,"timeout_ms":500,"command":"the dead one"'
  told one '"held"'
  kill -KILL "${PID[one]}"
  ask two '"id":1,"do":"acquire","name":"x","fences":true'
  [[ $(event two '"held","id":1' 'd["previous"]["who"]') == *"the dead one"* ]]
  ask two '"id":2,"do":"fenced","lock":1'
  told two '"fenced","id":2'
  ask two '"id":3,"do":"release","lock":1'
  told two '"released"'
  ask two '"id":4,"do":"acquire","name":"x","fences":true'
  [ "$(event two '"held","id":4' 'd["previous"]')" = null ]
}

@test "two thousand locks are held by one agent, also while nobody reads its events" {
  three_sockets
  cat >"$PLACE/program" <<'END'
import json, subprocess, sys
MANY = 2000
agent = subprocess.Popen(["dex-lock", "agent"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def ask(**keys):
    agent.stdin.write(json.dumps(keys).encode() + b"\n")
    agent.stdin.flush()


def until(event):
    while True:
        told = json.loads(agent.stdout.readline())
        assert told["event"] not in ("lost", "refused"), told
        if told["event"] == event:
            return told


for i in range(MANY):
    ask(id=i, do="acquire", name="lock%d" % i, timeout_ms=30000)
assert len({until("held")["id"] for i in range(MANY)}) == MANY
print("held", flush=True)
sys.stdin.readline()
ask(id=MANY, do="remaining", lock=MANY - 1)
assert until("remaining")["remaining_ms"] > 0
agent.stdin.close()
sys.exit(agent.wait())
END
  mkfifo "$PLACE/go"
  beside program sh -c 'exec python3 "$0" <"$1"' "$PLACE/program" "$PLACE/go"
  exec {go}<>"$PLACE/go"
  told program held
  run -124 dex-lock run --try lock1999 true
  echo >&"$go"
  [ "$(status_of program)" = 0 ]
  is_free lock0
  is_free lock1999
}

# bats test_tags=plain
@test "a program that reads nothing keeps its locks, and cannot make the agent grow" {
  one_store
  cat >"$PLACE/program" <<'END'
import os, subprocess, time
agent = subprocess.Popen(["dex-lock", "agent"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
agent.stdin.write(b'{"id":1,"do":"acquire","name":"x","timeout_ms":5000}\n')
os.set_blocking(agent.stdin.fileno(), False)
request = b'{"id":2,"do":"remaining","lock":1}\n' * 100
last = time.monotonic()
while time.monotonic() < last + 6:  # until it has taken no more for longer than the lease
    if agent.stdin.write(request):
        last = time.monotonic()
    else:
        time.sleep(0.1)
held = subprocess.run(["dex-lock", "run", "--try", "x", "true"], stderr=subprocess.DEVNULL).returncode == 124
pages = int(open("/proc/%d/statm" % agent.pid).read().split()[1])
print("held" if held else "lost", pages * os.sysconf("SC_PAGE_SIZE") < 64 * 1024 * 1024)
END
  run -0 python3 "$PLACE/program"
  [ "$output" = "held True" ]
}

connections_accepted() {
  curl -sS --max-time "$PATIENCE" --unix-socket "$PLACE/pages" http://localhost/metrics | grep '^dexlock_.*connections_total'
}

@test "a hundred reads of a value open no connection" {
  serve a --listen "unix:$PLACE/a.sock" --metrics "unix:$PLACE/pages"
  configured "unix:$PLACE/a.sock"
  begin one
  ask one '"id":1,"do":"acquire","name":"x"'
  told one '"held"'
  ask one '"id":2,"do":"store_value","lock":1,"value":"v"'
  told one '"stored"'
  ask one '"id":3,"do":"release","lock":1'
  told one '"released"'
  before=$(connections_accepted)
  for id in {101..200}; do
    ask one "\"id\":$id,\"do\":\"read_value\",\"name\":\"x\""
  done
  eventually has_events one '"value":"v"' 100
  [ "$(connections_accepted)" = "$before" ]
}

# has_events NAME PATTERN COUNT
has_events() {
  [ "$(grep -cE -e "$2" "$PLACE/$1.out")" -eq "$3" ]
}

# The servers are stopped, so every request is still in progress when the threads are listed.
@test "requests for several locks and for values start no thread" {
  three_sockets
  begin one
  ask one '"id":1,"do":"acquire","name":"x","timeout_ms":600000'
  told one '"held"'
  before=$(ls "/proc/${PID[one]}/task")
  kill -STOP "${PID[a]}" "${PID[b]}" "${PID[c]}"
  ask one '"id":2,"do":"acquire","name":"p","also":["q","r"]'
  ask one '"id":3,"do":"acquire","any":["s","t","u"]'
  ask one '"id":4,"do":"store_value","lock":1,"value":"v"'
  ask one '"id":5,"do":"read_value","name":"x"'
  ask one '"id":6,"do":"remaining","lock":1'
  told one '"remaining","id":6'
  during=$(ls "/proc/${PID[one]}/task")
  kill -CONT "${PID[a]}" "${PID[b]}" "${PID[c]}"
  [ "$during" = "$before" ]
  for reply in '"held","id":2' '"held","id":3' '"stored","id":4' '"value","id":5'; do
    told one "$reply"
  done
}

@test "a reservation outlives the agent, and admits only its key" {
  three_sockets
  begin one
  ask one '"id":1,"do":"reserve","any":["x"],"key":"p1","duration_ms":3600000,"note":"v4.2"'
  [ "$(event one '"reserved"' '[d["id"], d["name"], d["reservation"]["note"]]')" = '[1, "x", "v4.2"]' ]
  ask one '"id":2,"do":"reserve","name":"x","key":"p2"'
  told one '"waiting","id":2.*v4.2'
  ask one '"id":2,"do":"acquire","name":"y"'
  told one '"refused","id":2.*already in use'
  end_input one
  [ "$(status_of one)" = 0 ]
  told one '"refused","id":2,"error":"cancelled"'
  DEXLOCK_AS=p1 begin two
  ask two '"id":1,"do":"acquire","name":"x","try":true'
  told two '"refused","id":1,"error":"held_by_other"'
  ask two '"id":2,"do":"acquire_extended","name":"x","reservation_key":"p1"'
  told two '"held","id":2'
  ask two '"id":3,"do":"release","lock":2,"exit_status":7'
  told two '"released","id":3'
  ask two '"id":4,"do":"last_job","name":"x"'
  [ "$(event two '"last_job"' '[d["job"]["exit_status"], d["job"]["last_success_ms"]]')" = '[7, null]' ]
  ask two '"id":5,"do":"list_reservations","name":"x"'
  told two '"reservations","id":5,"reservations":\[\{"key":"p1"'
  ask two '"id":6,"do":"unreserve","name":"x"'
  told two '"refused","id":6.*key is missing'
  ask two '"id":7,"do":"unreserve","name":"x","force":true'
  told two '"unreserved","id":7,"reservations":\[\{"key":"p1"'
  is_free x
}

@test "an unreserve does not overtake a cancelled reserve" {
  three_sockets
  begin one
  for id in {10..29}; do
    ask one "\"id\":1$id,\"do\":\"reserve\",\"name\":\"x$id\",\"key\":\"k\""
    sleep "0.00${id:1}" # The cancellation arrives at different stages.
    ask one "\"id\":2$id,\"do\":\"cancel\",\"request\":1$id"
    ask one "\"id\":3$id,\"do\":\"unreserve\",\"name\":\"x$id\",\"key\":\"k\""
  done
  eventually has_events one '"event":"(reserved|refused|cancelled|unreserved)"' 60
  for id in {10..29}; do
    [[ $(grep -E "\"id\":[13]$id," "$PLACE/one.out" | tail -1) == *'"unreserved"'* ]]
    ask one "\"id\":4$id,\"do\":\"list_reservations\",\"name\":\"x$id\""
  done
  eventually has_events one '"id":4[0-9]+,"reservations":\[\]' 20
}

@test "a reserve can be cancelled during an outage" {
  three_sockets
  begin one
  ask one '"id":1,"do":"reserve","name":"x","key":"p1"'
  told one '"reserved"'
  kill -KILL "${PID[a]}" "${PID[b]}"
  ask one '"id":2,"do":"reserve","name":"y","key":"p1"'
  told one '"waiting","id":2'
  ask one '"id":3,"do":"cancel","request":2'
  told one '"refused","id":2,"error":"cancelled"'
  told one '"cancelled","id":3'
}
