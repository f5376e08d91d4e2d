# The commands that only read.
bats_require_minimum_version 1.5.0
load store.bash
load ../lib/looking.bash

# bats test_tags=native
@test "no command that looks forms a group" {
  look_with_all
  run -0 dex-lock status --patience "$PATIENCE"
  [[ $output == *"no group yet"* ]]
}

@test "status, list, show, check, history and doctor describe the locks" {
  run -0 dex-lock status
  [[ $output == *"no group yet"* ]]
  [ "$(dex-lock list --json | json 'd["locks"]')" = '[]' ]
  next_token A/free
  token=$(next_token job)
  start_holder holder job
  run -0 dex-lock status --patience "$PATIENCE"
  [[ $output == *"up, voting"*"${#SERVERS[@]} of ${#SERVERS[@]} lock servers reachable"* ]]
  case $KIND in
    ssh) [[ $output == *"files store"* && $output != *"lmdb store"* ]] ;;
    ssh-dex-lock) [[ $output == *"lmdb store"* && $output != *"files store"* ]] ;;
  esac
  [ "$(dex-lock list --json | json '[(lock["name"], lock["held"]) for lock in d["locks"]]')" = \
    '[["A/free", false], ["job", true]]' ]
  run -0 dex-lock show --patience 120 job
  [[ $output == *"held by"*"pid ${PID[holder]} "*"token $((token + 1))"* ]]
  run -0 dex-lock check A/free --succeeded-within 26h
  run -2 dex-lock check never-used --succeeded-within 26h
  run -0 dex-lock show --patience 120 never-used
  [[ $output == *": free"* ]]
  run -0 --separate-stderr dex-lock history --json job
  [ "$(json '" ".join("%(token)d %(how)s" % hold for hold in d["holds"])' <<<"$output")" = \
    "$((token + 1)) holding $token released" ]
  lacks history || [ "$(json '[[key for key in ("from_ms", "to_ms") if hold[key]] for hold in d["holds"]]' <<<"$output")" = \
    '[["from_ms"], ["from_ms", "to_ms"]]' ]
  run -0 --separate-stderr dex-lock doctor --json
  [ "$(json 'd["fail"]' <<<"$output")" -eq 0 ]
  [ "$(dex-lock list --json | json 'len(d["locks"])')" -eq 2 ]
}

# Succeeds if the Python EXPRESSION is true of the holder, on a host without saved state.
holder_has() { # LOCK EXPRESSION
  [ "$(on_new_host dex-lock list --patience "$PATIENCE" --json "$1" |
    json "[$2 for holder in d['locks'][0]['holders']]")" = '[true]' ]
}

# Kills a holder that has another host name, so that only the servers know the age of its heartbeat.
kill_remote_holder() { # LOCK [PROGRAM THAT RUNS IT]...
  on_host "$1" beside "$1" unshare --map-root-user --uts sh -c 'hostname far && exec "$@"' - "${@:2}" \
    dex-lock run --no-cgroup --timeout 4m "$1" -- sh -c 'echo started; exec sleep 1d'
  eventually grep -q started "$1.out"
  kill -KILL -- "-${PID[$1]}"
}

# bats test_tags=postgresql,plain
@test "a new host sees how long a dead holder has been silent" {
  kill_remote_holder job
  eventually holder_has job 'holder["silent_ms"] >= 2000 and not holder["lapsed"]'
  # These stores date a heartbeat by the holder's clock.
  if [[ $KIND == postgresql || $KIND == etcd ]] && ldd "$(command -v dex-lock)" >/dev/null; then
    kill_remote_holder past "$BATS_TEST_DIRNAME/../lib/fake-time" -f -1d
    holder_has past 'holder["silent_ms"] >= 86400000 and holder["lapsed"]'
    kill_remote_holder future "$BATS_TEST_DIRNAME/../lib/fake-time" -f +1d
    holder_has future 'holder["silent_ms"] is None and not holder["lapsed"]'
  fi
}

# bats test_tags=kubernetes
@test "list reads locks in pages, and describes each as show does" {
  local name fields='[lock[key] for key in ("name", "held", "last_token", "closed", "waiters", "last_run")]'
  next_token jobs/free
  next_token Frozen
  dex-lock freeze Frozen --note 'disk swap'
  start_holder holder --timeout 200 jobs/held
  if ! lacks queue; then
    on_host waiter beside waiter dex-lock run jobs/held -- true
    eventually has_waiters jobs/held 1
  fi
  for name in Frozen jobs/free jobs/held; do
    dex-lock show --patience 120 --json "$name" | json "[$fields for lock in [d['lock']]][0]"
  done >shown
  dex-lock list --patience 120 --json | json "'\n'.join(json.dumps($fields) for lock in d['locks'])" | diff shown -
  [ "$(dex-lock list --json 'jobs/[h]*' | json '[lock["name"] for lock in d["locks"]]')" = '["jobs/held"]' ]
}

@test "history keeps the newest holds of a busy lock" {
  needs history
  for _ in {1..25}; do last=$(dex-lock run job -- printenv DEXLOCK_TOKEN); done
  run -0 dex-lock history --patience 120 --json job
  [ "$(json '[hold["token"] for hold in d["holds"][:3]]' <<<"$output")" = "[$last, $((last - 1)), $((last - 2))]" ]
}
