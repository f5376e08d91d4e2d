# The basic promises for scripts that use only init-lock, get-lock and release-lock, which the direct mode has too.
bats_require_minimum_version 1.5.0
load store.bash

as() { # HOST COMMAND...
  DEXLOCK_OWNER=$1 on_host "$@" 3>&- 4>&-
}

get() { # HOST
  as "$1" get-lock --print-token job 280 0 20
}

take_turns() { # CONTENDERS
  local host
  write_script contend <<'END'
until token=$(get-lock --print-token job 280 0 20); do
  [ $? -eq 1 ] || exit 2
  sleep 2
done
for step in start at stop; do echo "$step $token" >>journal; sleep 0.1; done
release-lock job 280
END
  for host in $(seq "$1"); do DEXLOCK_OWNER=$host on_host "$host" beside "$host" contend; done
  for host in $(seq "$1"); do ends_with 0 "$host"; done
  judge journal
  [ "$(grep -c start journal)" -eq "$1" ]
}

# bats test_tags=direct,long
@test "scripts that start together on new servers take turns, and their tokens increase" {
  take_turns 5
}

# bats test_tags=direct,long
@test "a script takes over from a dead one only after its longest timeouts" {
  local began
  as a init-lock job
  eventually as a get-lock --print-token job 20 0 5 >first
  began=$(now_ms)
  as a get-lock job 25 5 5
  as a get-lock job 20 0 5
  tries_until_held $((began + 30000)) get_or_pause b
  [ "$(get b)" -gt "$(<first)" ]
  run -1 get a
}

get_or_pause() {
  get "$1" || ! sleep 1
}

# bats test_tags=direct,long
@test "a script keeps its lock through a restart of the servers" {
  needs network
  local token
  token=$(get a)
  stop_servers
  run -1 as b get-lock job 10
  start_servers
  [ "$(get a)" = "$token" ]
  run -1 get b
  as a release-lock job
  eventually get b
}

# bats test_tags=direct,long
@test "init-lock frees the lock of its own owner, and no other owner can release it" {
  get a
  as b init-lock job
  as b release-lock job
  run -1 get b
  as a init-lock job
  eventually get b
}
