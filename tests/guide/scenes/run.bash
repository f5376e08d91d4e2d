one_store
varies '^\d+\.\d{3}(?=\n)'
# On a stalled machine, the time can run out before the store has named the holder or confirmed the withdrawal.
varies 'not acquired in time.*(?:\n(?:  |dex-lock: warning: ).*)*'
write_script power-off <<<'echo "$1 is powered off"'
write_script import-orders <<'END'
dex-lock break import --token "$DEXLOCK_TOKEN" >/dev/null 2>&1 && exec sleep 3600
END

before_wait_for_the_lock() {
  holding backup-db --timeout 10m backup
}

before_tell_a_lock_failure_from_a_command_failure() {
  let_go backup-db
}

before_share_a_lock_or_hold_several_locks() {
  holding download --timeout 10m --of 2 download
}

before_share_a_lock_or_hold_several_locks_2() {
  holding read-catalog --timeout 10m --shared catalog
}

before_share_a_lock_or_hold_several_locks_3() {
  holding train --timeout 10m gpu0
}

before_give_the_command_time_to_stop() {
  let_go download
  let_go read-catalog
  let_go train
}
