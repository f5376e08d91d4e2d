# A frozen lock: nobody gets it, its holder keeps it, and unfreezing serves the waiters.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/json.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

@test "freeze says what it did, and show-lock prints the note" {
  one_store
  run --separate-stderr -0 dex-lock freeze job --note 'disk swap'
  [ -z "$output" ]
  [ "$stderr" = "dex-lock: job is frozen; it has no holder; no client can acquire it until you run dex-lock unfreeze job
dex-lock: warning: lock job has never been used, or was pruned; check its name" ]
  run -0 show-lock job
  [[ $output == *"on hold: disk swap"* ]]
}

@test "the present holder keeps a frozen lock, renews it and releases it" {
  three_sockets
  get-lock --owner me job
  run --separate-stderr -0 dex-lock freeze job
  [[ $stderr == *"job is frozen; held by"*"token 1"* ]]
  [ "$(get-lock --owner me --print-token job)" -eq 1 ]
  run -1 get-lock --owner other job
  release-lock --owner me job
  run -1 get-lock --owner me job
  run -1 get-lock --owner other job
}

@test "freezing and unfreezing twice, or two at once, is fine" {
  local name
  three_sockets
  for name in a1 a2 a3; do
    beside "$name" dex-lock freeze job --note same
  done
  for name in a1 a2 a3; do
    [ "$(status_of "$name")" -eq 0 ]
  done
  dex-lock freeze job --note other
  run -1 get-lock --owner me --verbose job
  [[ $output == *"on hold: other"* ]]
  for name in b1 b2 b3; do
    beside "$name" dex-lock unfreeze job
  done
  for name in b1 b2 b3; do
    [ "$(status_of "$name")" -eq 0 ]
  done
  dex-lock unfreeze job
  dex-lock unfreeze never-used
  get-lock --owner me job
}

@test "--wait waits until nobody holds it, or says who does" {
  one_store
  get-lock --owner me job 600
  run --separate-stderr -1 within 60 dex-lock freeze job --note update --wait 200ms
  [[ $stderr == *"on hold, but still held by"*"token 1"* ]]
  run -1 get-lock --owner other job
  beside waiter dex-lock freeze job --note update --wait 600 --verbose
  eventually grep -q 'waiting: held by' waiter.err
  release-lock --owner me job
  [ "$(status_of waiter)" -eq 0 ]
  run -1 get-lock --owner other job
  run -0 within 60 dex-lock freeze job --wait 1
}

@test "a dead holder that --wait has removed is shown as taken over" {
  one_store
  eventually get-lock --owner dead job 2
  run -0 within 60 dex-lock freeze job --wait 50
  run -0 show-lock job
  [[ $output == *"taken over"* ]]
}

@test "--wait ends when somebody unfreezes the lock meanwhile" {
  three_sockets
  get-lock --owner me job 600
  beside waiter dex-lock freeze job --wait 600 --verbose
  eventually grep -q 'waiting: held by' waiter.err
  dex-lock unfreeze job
  release-lock --owner me job
  [ "$(status_of waiter)" -eq 1 ]
  grep -q 'unfroze the lock' waiter.err
  eventually get-lock --owner me job
}

@test "a frozen lock of a dead holder can be broken, and is handed to nobody" {
  three_sockets
  get-lock --owner me job 600
  dex-lock freeze job
  beside next dex-lock run --verbose job -- echo mine
  eventually grep -q 'on hold' next.err
  dex-lock break job --token 1
  run -0 show-lock job
  [[ $output != *"token 2"* ]]
  dex-lock unfreeze job
  [ "$(status_of next)" -eq 0 ]
}

@test "what is written wrongly is refused" {
  one_store
  run -64 dex-lock freeze
  run -64 dex-lock unfreeze
  run -64 dex-lock unfreeze job --note x
  run -64 dex-lock unfreeze job --wait 5
  run -64 dex-lock freeze job --wait soon
  run -64 dex-lock freeze '../x'
  run --separate-stderr -64 dex-lock freeze job --note "$(printf '%0201d' 0)"
  [[ $stderr == *"the note is too long"* ]]
  run --separate-stderr -64 dex-lock freeze job --note $'x\nfree'
  [[ $stderr == *"one line of text"* ]]
  get-lock --owner me job
}

@test "--json tells a program what was done, or why not" {
  one_store
  run -0 --separate-stderr dex-lock freeze job --json
  [ "$(json 'd["done"], d["reason"], d["holders"]' <<<"$output")" = "(True, None, [])" ]
  run -0 --separate-stderr dex-lock unfreeze job --json
  [ "$(json 'd["format"], d["name"], d["done"]' <<<"$output")" = "(1, 'job', True)" ]
  dex-lock freeze job
  run -0 --separate-stderr dex-lock unfreeze job --force --json
  [ "$(json 'd["done"], d["reason"]' <<<"$output")" = "(True, None)" ]
  get-lock --owner me --shared job 600
  run -1 --separate-stderr within 60 dex-lock freeze job --wait 100ms --json
  [ "$(json 'd["done"], [(h["token"], h["mode"]) for h in d["holders"]]' <<<"$output")" = \
    "(False, [(1, 'shared')])" ]
  [[ $(json 'd["reason"]' <<<"$output") == "on hold, but still held by"* ]]
}

@test "help, manual and completion show the new names only" {
  run -0 dex-lock --help --all
  [[ $output == *$'\n  freeze '*$'\n  unfreeze '* && $output != *$'\n  hold '* ]]
  mkdir man
  dex-lock manual --man man
  [ -e man/dex-lock-freeze.1 ]
  [ ! -e man/dex-lock-hold.1 ]
  run -0 dex-lock complete 'dex-lock '
  [[ $output == *$'\nfreeze\t'*$'\nunfreeze\t'* && $output != *$'\nhold'* ]]
  run -64 dex-lock hold --help
}

@test "unfreeze says so where nothing was frozen, as under a mistyped name, and writes nothing" {
  get-lock job
  run -0 --separate-stderr dex-lock unfreeze jbo
  [ "$stderr" = "dex-lock: jbo was not frozen" ]
  [[ $(dex-lock list) != *jbo* ]]
}
