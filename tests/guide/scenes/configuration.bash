# The page starts without a configuration. Root has its own home and state directory.

sudo() {
  HOME=$PLACE/root-home DEXLOCK_STATE=$PLACE/root-state "$@"
}

mkdir "$PLACE/root-home"
empty_home
stands_for /home/deploy/.local/state/dex-lock/MACHINE "$DEXLOCK_STATE"
stands_for /home/deploy "$HOME"
stands_for /var/lib/locks "$PLACE/locks"

before_one_machine_several_users() {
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
