# Six real SSH servers, which do not have dex-lock.

finish() {
  "$FIXTURES/ssh" stop "$PLACE"/host{1..6}
}

# After a stall, `reconfigure` also prints its progress, or asks to be run again for a server that it has left behind.
dex-lock() {
  local output=$PLACE/reconfigure.out
  if [ "$1" != reconfigure ]; then
    command dex-lock "$@"
    return
  fi
  command dex-lock "$@" >"$output" 2>&1
  if grep -q '^done: ' "$output"; then eventually completes_change; fi
  sed -E '/^dex-lock: (checking|copying)/d; /^dex-lock: the change is incomplete/,/^done: /{/^done: /!d}' "$output"
}

completes_change() {
  command dex-lock reconfigure --yes 2>&1 | grep 'nothing to do' >/dev/null
}

start_hosts() { # NUMBER...
  local number
  for number; do
    "$FIXTURES/ssh" start "$PLACE/host$number" 0 >/dev/null
    "$FIXTURES/ssh" add-host "$PLACE/host$number" "host$number" "$DEXLOCK_CONF"
  done
}

system_configuration
echo "-F $DEXLOCK_CONF/ssh_config" >"$DEXLOCK_CONF/sshopt"
stands_for locks@host "$(id -un)@host"
stands_for /home/locks "$PLACE/host1/home"
# A login can take longer than the default patience.
stands_for 'dex-lock status' "dex-lock status --patience $PATIENCE"
varies 'sync \w+'
varies '\d+ leftovers?'
varies '(?:\d+(?:\.\d+)? \w?B free|free space unknown)(?:, \d+ inodes)?'
start_hosts 1 2 3

before_replace_a_failed_server() {
  dex-lock run --timeout 10m backup -- true
  dex-lock run --timeout 10m deploy -- true
  "$FIXTURES/ssh" halt "$PLACE/host3"
  start_hosts 4
}

before_retire_a_server() {
  "$FIXTURES/ssh" restart "$PLACE/host3"
}

before_add_remove_or_move_servers() {
  start_hosts 5 6
}

before_recover_after_losing_a_majority() {
  local group
  group=$(dex-lock reconfigure --dry-run --json | grep -oE '"group": ?"\w+' | cut -d'"' -f4)
  stands_for 14701d3e7be3d9203bc92b77 "$group"
  stands_for '--longest-timeout 1h' '--longest-timeout 1s'
  "$FIXTURES/ssh" halt "$PLACE"/host{2,4}
}
