# What is written wrongly is refused in one line with status 64, and nothing happens.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

# Runs the arguments, which must be refused, and shows nothing on stdout.
refused() {
  run --separate-stderr -64 within 60 "$@"
  [ -z "$output" ]
  [ "${#stderr_lines[@]}" -eq 1 ]
  [ ! -e "$PLACE/ran" ]
}

nothing_was_written() {
  [ ! -e "$DEXLOCK_STATE" ]
  [ "$(ls -A "$HOME")" = .config ]
}

@test "names outside the allowed set are refused before anything is written" {
  # shellcheck disable=SC2016
  for name in '$(reboot)' '../x' 'a/../b' '..' '' '/x' '-x' 'a b' $'a\nb' 'a*' 'é' \
    "$(printf '%0300d' 0)" "$(printf '%0201d' 0)"; do
    refused get-lock -- "$name"
  done
  for name in '$(reboot)' '' $'a\nb' "$(printf '%0300d' 0)"; do
    refused init-lock "$name"
    refused release-lock "$name"
    refused show-lock "$name"
    refused dex-lock run --try "$name" -- touch "$PLACE/ran"
  done
  nothing_was_written
}

@test "what stands in a name is never run" {
  # shellcheck disable=SC2016
  for name in '$(touch ran)' '`touch ran`' 'a;touch ran' $'a\ntouch ran' '|touch ran'; do
    refused get-lock "$name"
  done
  nothing_was_written
}

@test "names of up to 200 bytes with all allowed characters are locks of their own" {
  long=$(printf '%0200d' 0)
  for name in 'a' 'a/b' 'a/b.c' 'A' '.a' 'a..b' 'a:b@c+d-e_f' "$long"; do
    run -0 get-lock --print-token --owner first "$name"
    [ "$output" -eq 1 ]
  done
  for name in 'a' 'a/b' 'a/b.c' 'A' '.a' 'a..b' 'a:b@c+d-e_f' "$long"; do
    run -1 get-lock --owner second "$name"
  done
}

@test "numbers that are none, too small or too large are refused" {
  for number in -1 -0.5 nan NaN inf 1e3 0x10 1,5 '' ' 1' '1 ' 1x . 1. 99999999999999999999 \
    2147484 36000000m 0.00001 0; do
    refused get-lock x "$number"
  done
  for number in -1 nan 2147484; do
    refused get-lock x 30 "$number"
    refused get-lock x 30 0 "$number"
    refused init-lock x "$number"
    refused release-lock x 30 "$number"
    refused dex-lock run --timeout="$number" x -- touch "$PLACE/ran"
    refused dex-lock run --stop-timeout="$number" x -- touch "$PLACE/ran"
    refused dex-lock run --wait="$number" x -- touch "$PLACE/ran"
  done
  nothing_was_written
}

@test "durations are seconds or have a unit" {
  for timeout in 2.5 2500ms 2.5s '2.5 Seconds' '2 s 500 ms'; do
    get-lock x "$timeout"
    run -0 show-lock x
    [[ $output == *"timeout 2500 ms + 0 ms"* ]]
    release-lock x
  done
  get-lock x 1m60s 1h 1
  run -0 show-lock x
  [[ $output == *"timeout 120000 ms + 3600000 ms"* ]]
}

@test "unknown options, commands and too many arguments are refused" {
  for command in init-lock get-lock release-lock show-lock lock-server-init; do
    refused "$command" --no-such-option
  done
  refused get-lock x 30 0 1 5
  refused show-lock x 30
  refused release-lock x 30 0 1
  refused lock-server-init a b
  refused dex-lock no-such-command
  refused dex-lock run --no-such-option x -- touch "$PLACE/ran"
  refused dex-lock run --signal=NONSENSE x -- touch "$PLACE/ran"
  refused dex-lock run --try --wait=1 x -- touch "$PLACE/ran"
  refused dex-lock run x
  refused dex-lock run x --
  refused dex-lock run
  nothing_was_written
}

@test "a command or an option that is nearly right is named" {
  refused dex-lock runn x -- touch "$PLACE/ran"
  [ "$stderr" = 'dex-lock: unknown command "runn"; did you mean `run`? See dex-lock --help --all' ]
  run --separate-stderr -64 dex-lock snooze backup
  [[ $stderr == *'dex-lock once NAME --snooze DURATION'* ]]
  refused dex-lock gte-lock x
  [[ $stderr == *'did you mean `get-lock`?'* ]]
  refused dex-lock xyz
  [[ $stderr != *"did you mean"* ]]
  refused dex-lock run --timout=5 x -- touch "$PLACE/ran"
  [[ $stderr == *'--timout=5; did you mean `--timeout`? See dex-lock run --help' ]]
  refused dex-lock run --no-such-option x -- touch "$PLACE/ran"
  [[ $stderr != *"did you mean"* ]]
}

@test "the commands of other tools lead to the right command" {
  refused dex-lock lock job
  [[ $stderr == *'`run`'*'`reserve`'* ]]
  refused dex-lock unlock job
  [[ $stderr == *'`unreserve`'*'`release-lock`'* ]]
  refused dex-lock ls
  [[ $stderr == *'did you mean `list`?'* ]]
}

@test "a mistyped option is reported instead of the arguments that follow it" {
  local words
  for words in 'run --wiat 5 demo -- true' 'run --wiat 5 demo true' 'run demo --wiat 5 -- true' \
    'reserve --wiat 5 demo --as me' 'ask --wiat 5 demo'; do
    # shellcheck disable=SC2086
    refused dex-lock $words
    [[ $stderr == 'dex-lock: unknown option --wiat; did you mean `--wait`?'* && $stderr != *demo* ]]
  done
  refused dex-lock run -Z 5 demo -- true
  [[ $stderr == 'dex-lock: unknown option -Z;'* ]]
  run -3 dex-lock check demo --succeded-within 1d
  [[ $output == *'unknown option --succeded-within; did you mean `--succeeded-within`?'* ]]
}

@test "a duration with spaces needs quotes on the command line, but not in the options file" {
  refused dex-lock run --wait 2 hours demo -- true
  [[ $stderr == *"needs quotes: --wait '2 hours';"* ]]
  refused dex-lock ask demo --wait=1 h 30 min
  [[ $stderr == *"needs quotes: --wait '1 h 30 min';"* ]]
  one_store
  echo 'etcd_idle 4 weeks 2 days' >>"$DEXLOCK_CONF/options"
  dex-lock reserve demo --for '40 d 12 h' --as me
}

@test "a name in the place of a time, and a long dash, are named" {
  refused dex-lock run --wait nightly -- touch "$PLACE/ran"
  [[ $stderr == 'dex-lock: --wait "nightly": not a duration'* ]]
  refused dex-lock run –try job -- touch "$PLACE/ran"
  [[ $stderr == 'dex-lock: --try must be typed with two plain hyphens'* ]]
  refused dex-lock run job —wait=5 -- touch "$PLACE/ran"
  [[ $stderr == 'dex-lock: --wait=5 must be typed with two plain hyphens'* ]]
  refused dex-lock run job – touch "$PLACE/ran"
  [[ $stderr == 'dex-lock: run: -- must be typed with two plain hyphens'* ]]
  dex-lock freeze --note '– until noon' job
}

@test "a command line in one word is told from a missing program" {
  run -127 --separate-stderr dex-lock run job -- 'echo hi'
  [[ $stderr == *"cannot run echo hi: "*"treated as the program name, so remove the quotes or run it with sh -c" ]]
  run -127 --separate-stderr dex-lock guard --token 1 --name job file -- 'echo hi'
  [[ $stderr == *"the whole string was treated as the program name"* ]]
  run --separate-stderr -127 dex-lock run x -- 'echo a | cat'
  [[ $stderr == 'dex-lock: cannot run echo a | cat: '* ]]
  run -127 --separate-stderr dex-lock run job -- no-such-program
  [[ $stderr != *"program name"* ]]
}

@test "help COMMAND is COMMAND --help" {
  [ "$(dex-lock help run)" = "$(dex-lock run --help)" ]
  [ "$(dex-lock help)" = "$(dex-lock --help)" ]
  refused dex-lock help rnu
  [[ $stderr == *'did you mean `run`?'* ]]
}

@test "a state directory that is a file is not to be removed" {
  echo precious >"$PLACE/file"
  DEXLOCK_STATE=$PLACE/file run -78 --separate-stderr get-lock job
  [[ $stderr == *"DEXLOCK_STATE \"$PLACE/file\" is not a directory; correct or unset it" ]]
}

@test "-V says the version, as --version does" {
  run -0 dex-lock -V
  [ "$output" = "$(dex-lock --version)" ]
  [[ $output == "dex-lock "[0-9]* ]]
}

@test "names of owners outside the allowed set are refused and no store is made" {
  for owner in '' 'a b' '$x' $'a\nb' "$(printf '%0300d' 0)"; do
    refused get-lock --owner "$owner" x
    DEXLOCK_OWNER=$owner refused get-lock x
  done
  [ ! -e "$DEXLOCK_STATE/store/format" ]
}

@test "an option with nothing behind its = never takes the next word" {
  for command in init-lock get-lock release-lock show-lock; do
    refused "$command" --owner= x
    refused "$command" x --owner=
  done
  refused dex-lock run --wait= 30 touch "$PLACE/ran"
  nothing_was_written
  dex-lock run x printf '%s' --wait= # this one is of the command
}

@test "an option that is given but empty is refused, not taken for one that is not given" {
  local option
  for option in --timeout --stop-timeout --wait --also --any --signal -E --permits --of --max-run --min-hold \
    --before --on-acquire --fence-previous --on-degraded --on-lost --hook-timeout --watchdog; do
    run -64 --separate-stderr dex-lock run "$option" "" job -- touch ran
    [ "${#stderr_lines[@]}" -eq 1 ]
  done
  run -64 --separate-stderr dex-lock run --watchdog "" job -- touch ran
  [ "$stderr" = "dex-lock: --watchdog is empty; give it a value or omit it" ]
  run -64 dex-lock serve --store store --listen "unix:$PLACE/s" --permissions ""
  DEXLOCK_TOKEN=3 run -64 dex-lock guard --name job --token "" file -- touch ran
  [ ! -e ran ]
  [ ! -e store ]
}

@test "what cannot be printed is an error" {
  run -74 sh -c 'dex-lock --help >/dev/full'
  run -74 sh -c 'dex-lock --version >/dev/full'
}

@test "help goes to stdout and lists every exit status" {
  run --separate-stderr -0 dex-lock --help --all
  [ -z "$stderr" ]
  for status in 0 1 64 74 78 121 122 123 124 125 126 127; do
    [[ $output =~ (^|$'\n')" "*"$status  " ]]
  done
  for command in init-lock get-lock release-lock show-lock lock-server-init; do
    run --separate-stderr -0 "$command" --help
    [ -z "$stderr" ]
    [[ $output == *"--verbose"* ]]
  done
  [ ! -e "$DEXLOCK_STATE" ]
}

@test "options of run may follow NAME; words between NAME and -- that are none are refused" {
  one_store
  get-lock --owner other job
  run -124 --separate-stderr within 60 dex-lock run job --try -- touch "$PLACE/ran"
  refused dex-lock run job stray -- touch "$PLACE/ran"
  refused dex-lock run job --stray -- touch "$PLACE/ran"
  run -124 --separate-stderr within 60 dex-lock run --try job touch "$PLACE/ran"
  [ ! -e "$PLACE/ran" ]
}

@test "what is no terminal gets plain lines: no colours, nothing but ASCII" {
  local words
  one_store
  dex-lock run job true
  export TERM=xterm-256color LC_ALL=C.UTF-8
  for words in status list 'show job' 'show-lock job' 'history job' --help 'run --help' \
    'run --verbose --explain job true' 'doctor --clock-time 0'; do
    # shellcheck disable=SC2086  # words
    run dex-lock $words
    [ "$status" -le 1 ]
    [ -n "$output" ]
    run -1 env LC_ALL=C grep -n '[^ -~]' <<<"$output"
  done
}
