# The page starts and ends without a configuration. Root has its own home and state directory.

sudo() {
  HOME=$PLACE/root-home DEXLOCK_STATE=$PLACE/root-state "$@"
}

mkdir "$PLACE/root-home"
stands_for /home/deploy/.local/state/dex-lock "$DEXLOCK_STATE"
stands_for /var/lib/dex-lock "$PLACE/root-state"
stands_for /var/lib/locks "$PLACE/locks"
varies 'only user \S+'

before_one_machine_several_users_2() {
  system_configuration
  configured "dir:$PLACE/locks"
  eventually sudo init-lock
}

before_list_the_lock_servers() {
  export DEXLOCK_STATE=$PLACE/host-web2
  three_servers
}

before_name_the_group() {
  eventually init-lock
}

# A client that stalls as it exits can skip saving its state.
saves_its_use() {
  dex-lock run backup -- true && grep -qs '^group ' "$DEXLOCK_STATE/state/seen/backup"
}

before_when_the_configuration_is_missing() {
  eventually init-lock
  eventually saves_its_use
  unset DEXLOCK_CONF
}
