# Two groups of three native servers.

all_servers_show() { # LOCK PATTERN
  [ "$(dex-lock show "$1" | grep -c "$2")" -eq 3 ]
}

plans_to_remove_three() {
  dex-lock prune 'files/*' --idle 0 --dry-run | grep '^to remove: 3 locks' >/dev/null
}

three_servers

before_break_a_lock() {
  dex-lock run report -- true
  dex-lock run deploy -- true
  dex-lock run deploy -- true
  holding deploy.sh --timeout 10m deploy
  eventually all_servers_show report ': free'
}

before_hand_over_a_lock() {
  let_go deploy.sh
  get-lock deploy 600
  write_script publish.sh <<END
until [ -e "$PLACE/publish.sh.go" ] || [ ! -d "$PLACE" ]; do sleep 0.2; done
END
  beside publish.sh env DEXLOCK_STATE="$PLACE/host-web2" dex-lock run --timeout 10m deploy -- publish.sh
  eventually all_servers_show deploy 'waiting: 1'
}

before_remove_unused_locks() {
  local number
  let_go publish.sh
  for number in 1 2 3; do dex-lock run "files/$number" -- true; done
  stands_for '--idle 1d' '--idle 0'
  eventually plans_to_remove_three
}

# shellcheck disable=SC2154  # one_more_server sets address.
before_move_locks_to_another_group() {
  local number
  mkdir new-conf
  for number in 4 5 6; do
    one_more_server "new$number" "$number"
    echo "$address" >>new-conf/lock_servers
  done
}

before_recreate_a_group_after_losing_its_data() {
  local name addresses
  read -ra addresses <"$DEXLOCK_CONF/lock_servers"
  # This host has also used the second group, so another one takes its place.
  export DEXLOCK_STATE=$PLACE/host-web3
  init-lock
  for name in a b c; do
    kill "${PID[$name]}"
    status_of "$name" >/dev/null
    rm -r "$PLACE/store-$name"
    serve "$name" --listen "${addresses[0]}"
    addresses=("${addresses[@]:1}")
  done
}
