# Holders and waiters that run beside a test. Load this file after cluster.bash and json.bash.
#
#   commands_setup ENTRY   configures ENTRY, a store without any locks; use cluster_teardown afterward
#
# The check_* functions are scenarios of ../stores that some stores repeat with unusual settings, such as a pooler.
# shellcheck shell=bash disable=SC2154  # bats and place.bash set these variables.

commands_setup() {
  cluster_setup
  configured "$1"
}

next_token() { # ARGUMENT-OF-RUN...
  on_new_host within "$PATIENCE" dex-lock run "$@" -- printenv DEXLOCK_TOKEN
}

# Starts a run that holds its lock until the file NAME.end exists. NAME.out contains its token.
start_holder() { # NAME ARGUMENT-OF-RUN...
  on_host "$1" beside "$1" dex-lock run "${@:2}" -- \
    sh -c 'echo "$DEXLOCK_TOKEN"; until [ -e "$0.end" ]; do sleep 0.1; done' "$1"
  eventually holds_or_ended "$1"
  runs "$1" || { cat "$1.err" && false; }
}

holds_or_ended() {
  [ -s "$1.out" ] || ! runs "$1"
}

ends_with() { # STATUS NAME
  [ "$(status_of "$2")" -eq "$1" ] || { cat "$2.status" "$2.err" && false; }
}

end_holder() {
  touch "$1.end"
  ends_with 0 "$1"
}

has_waiters() { # LOCK COUNT
  [ "$(dex-lock show --json "$1" | json 'len(d["lock"]["waiters"])')" -eq "$2" ]
}

check_tokens() {
  local name first
  first=$(next_token job)
  [ "$(next_token job)" -eq $((first + 1)) ]
  write_script work <<<'for step in start at stop; do echo "$step $DEXLOCK_TOKEN" >>journal; sleep 0.02; done'
  for name in a b c d; do
    on_host "$name" beside "$name" sh -c 'for _ in 1 2 3; do dex-lock run job -- work || exit; done'
  done
  for name in a b c d; do ends_with 0 "$name"; done
  judge journal
  [ "$(grep -c start journal)" -eq 12 ]
  # These names are not valid in Kubernetes, and must not be mapped to the same object.
  start_holder upper Db/Main_1 --also db/main-1
  next_token --try db/main_1
  run -124 next_token --try db/main-1
  end_holder upper
}

# With the default timeout, one slow call makes a waiter on an external store stop refreshing its ticket.
check_arrival_order() {
  local number
  start_holder first --fifo --timeout 200 job
  for number in 1 2 3 4 5; do
    on_host "$number" beside "$number" dex-lock run --verbose --fifo --timeout 200 job -- sh -c "echo $number >>order"
    eventually has_waiters job "$number"
  done
  kill -TERM "${PID[3]}"
  eventually has_waiters job 4
  run -119 next_token --waiting-max 4 job
  end_holder first
  check_served_in_order job 1 2 4 5
}

# Each waiter appends its name to the file `order`. A waiter that was overtaken has an `ended` hold in the history if it
# missed a handover, and none if its ticket had expired.
check_served_in_order() { # LOCK NAME...
  local name
  for name in "${@:2}"; do ends_with 0 "$name"; done
  printf '%s\n' "${@:2}" | diff - order && return
  dex-lock history --patience 60 "$1"
  for name in "${@:2}"; do sed "s/^/waiter $name, pid ${PID[$name]}: /" "$name.err"; done
  false
}
