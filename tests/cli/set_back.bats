# Lock servers that were were rolled back, as by a backup: a host that knows better refuses them.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  configured "dir:$PLACE/a dir:$PLACE/b dir:$PLACE/c"
  eventually all_know_it_free
  mkdir backup
  cp -a a b c backup
  for _ in 1 2 3; do
    get-lock --owner me job
    release-lock --owner me job
  done
}

# A release waits for a majority only.
all_know_it_free() {
  get-lock --owner me job
  release-lock --owner me job
  [ "$(show-lock job | grep -c ': free')" -eq 3 ]
}

teardown() {
  place_teardown
}

restore() {
  local store
  for store; do
    rm -r "$store"
    cp -a "backup/$store" "$store"
  done
}

is_refused() {
  run --separate-stderr "$@"
  [ "${#stderr_lines[@]}" -eq 3 ]
  [[ ${stderr_lines[1]} == "  "* && ${stderr_lines[2]} == "  "* ]]
  [[ $stderr == *"were rolled back"*"init-lock --new-group"* ]]
}

@test "two of three lock servers were restored from a backup: no token is granted once more beside its holder" {
  on_host other get-lock --owner holder job 600
  run -1 get-lock --owner me job
  restore a b
  rm -r c
  is_refused -78 get-lock --owner me job 600 0 60
  is_refused -125 within 60 dex-lock run job -- true
  rm -r "$DEXLOCK_STATE/state/seen" # as after a reboot
  is_refused -125 within 60 dex-lock run --try job -- true
}

@test "all lock servers were restored from a backup: refused, however often it is tried" {
  restore a b c
  for _ in 1 2 3 4 5 6; do
    is_refused -125 within 60 dex-lock run job -- true
    is_refused -78 get-lock --owner me job 600 0 60
  done
  get-lock --owner me another
}

@test "after the stores were made anew and init-lock --new-group the lock is granted, and its tokens begin anew" {
  restore a b c
  is_refused -78 get-lock --owner me job 600 0 60
  rm -r a b c
  init-lock --new-group job
  [ "$(get-lock --owner me --print-token job)" = 1 ]
}

@test "init-lock --new-group does not make a host accept the same stores after a rollback" {
  restore a b c
  is_refused -78 get-lock --owner me job 600 0 60
  [[ $stderr == *"reset the tokens that your resources have saved"* ]]
  run -0 init-lock --new-group job
  is_refused -78 get-lock --owner me job 600 0 60
}
