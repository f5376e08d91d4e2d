# Two groups of native servers. The first has only one server, because a third one that lags would change what `prune` does.

lists_waiter() {
  dex-lock show deploy --patience "$PATIENCE" | grep ' publish.sh' >/dev/null
}

system_configuration
one_more_server a 1
# shellcheck disable=SC2154  # one_more_server sets address.
configured "$address"
eventually init-lock

before_break_a_lock() {
  dex-lock run report -- true
  holding deploy.sh --timeout 10m deploy
  stands_for 'token 3' "$(dex-lock break deploy 2>&1 | grep -oE 'token [0-9]+$')"
  varies '(?:, last heartbeat .+ ago)?'
}

# A stalled `run` soon loses its place in the queue. A script with a long step keeps it.
before_hand_over_a_lock() {
  let_go deploy.sh
  varies 'token \d+'
  get-lock deploy 1200 0 60
  write_script publish.sh <<END
until get-lock deploy 1200 0 300 || [ ! -d "$PLACE" ]; do sleep 0.5; done
release-lock deploy
END
  beside publish.sh env DEXLOCK_STATE="$PLACE/host-web2" publish.sh
  eventually lists_waiter
}

before_remove_unused_locks() {
  local number
  status_of publish.sh >/dev/null
  for number in 1 2 3; do dex-lock run "files/$number" -- true; done
  stands_for '--idle 1d' '--idle 0'
}

before_move_locks_to_another_group() {
  local number
  mkdir new-conf
  for number in 4 5 6; do
    one_more_server "new$number" "$number"
    echo "$address" >>new-conf/lock_servers
  done
  eventually on_new_host env DEXLOCK_CONF="$PLACE/new-conf" init-lock
}

before_recreate_a_group_after_losing_its_data() {
  local number addresses
  mapfile -t addresses <new-conf/lock_servers
  # This host has used both groups, so another one takes its place.
  export DEXLOCK_STATE=$PLACE/host-web3
  configured "${addresses[@]}"
  eventually init-lock
  stands_for /srv/data "$PLACE/data"
  dex-lock guard --name deploy --token 268435460 "$PLACE/data" -- true
  mkdir "$DEXLOCK_CONF/failover"
  write_script web-service <<END
case \$1 in
  start) touch "$PLACE/web-started" ;;
  status) [ -e "$PLACE/web-started" ] ;;
esac
END
  echo "script = $(command -v web-service)" >"$DEXLOCK_CONF/failover/web.conf"
  dex-lock failover stop web
  for number in 4 5 6; do
    kill "${PID[new$number]}"
    status_of "new$number" >/dev/null
    rm -r "$PLACE/store-new$number"
    serve "new$number" --listen "${addresses[number - 4]}"
  done
}

web_stands_by() {
  dex-lock failover status | grep 'standby, waits' >/dev/null
}

before_recreate_a_group_after_losing_its_data_6() {
  beside supervisor dex-lock failover run web
  eventually web_stands_by && [ ! -e "$PLACE/web-started" ]
}
