# The file `group` and DEXLOCK_GROUP: which list they belong to, and how the repair commands treat them.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

OTHER=0123456789abcdef01234567

setup() {
  place_setup
  configured "dir:$PLACE/a"
  takes_lock
  GROUP=$(identity)
  [[ $GROUP == *"put this line in $DEXLOCK_CONF/group: "* ]]
  GROUP=${GROUP##* }
  echo "$GROUP" >"$DEXLOCK_CONF/group"
}

teardown() {
  place_teardown
}

takes_lock() {
  within "$PATIENCE" dex-lock run job -- true
}

identity() {
  dex-lock doctor --clock-time 0 --patience "$PATIENCE" | grep '^ok  *identity:'
}

@test "the file is read as editors save it, or refused with the cause" {
  printf '\xef\xbb\xbf# production\r\n "%s" \r\n' "${GROUP^^}" >"$DEXLOCK_CONF/group"
  [[ $(identity) == *"/group names this group" ]]
  for text in '' "group=$GROUP" "$GROUP $GROUP" "$GROUP"$'\n'"$GROUP"; do
    echo "$text" >"$DEXLOCK_CONF/group"
    run -125 takes_lock
    [[ $output == *"/group"*"write only the group's ID"* ]]
  done
  rm "$DEXLOCK_CONF/group"
  echo admins >"$DEXLOCK_CONF/groups.conf"
  takes_lock
  echo "$GROUP" >"$DEXLOCK_CONF/groups.conf"
  run -125 takes_lock
  [[ $output == *"rename it to group"* ]]
}

@test "an ID without servers never leads to local locks" {
  unset DEXLOCK_CONF
  DEXLOCK_GROUP=$GROUP run -125 on_new_host takes_lock
  [[ $output == *"DEXLOCK_GROUP is set, but no lock servers"* ]]
  mkdir -p "$HOME/.config/dex-lock"
  echo "$GROUP" >"$HOME/.config/dex-lock/group"
  run -125 on_new_host takes_lock
  [[ $output == *"its directory has no lock_servers"* ]]
}

@test "an ID belongs to its own list" {
  DEXLOCK_SERVERS=dir:$PLACE/b takes_lock
  [[ $(DEXLOCK_SERVERS=dir:$PLACE/a identity) == *"set DEXLOCK_GROUP=$GROUP" ]]
  DEXLOCK_SERVERS=dir:$PLACE/b DEXLOCK_GROUP=$GROUP run -125 takes_lock
  cp -R "$DEXLOCK_CONF" new
  echo "dir:$PLACE/c" >new/lock_servers
  run -78 dex-lock migrate --to new job
  [[ $output == *"new/group names group $GROUP"* ]]
  [ ! -e c ]
  rm new/group
  DEXLOCK_GROUP=$GROUP dex-lock migrate --to new job
}

@test "commands of every kind refuse another group" {
  echo "$OTHER" >"$DEXLOCK_CONF/group"
  for words in 'get-lock job' init-lock status list 'show job' 'doctor --clock-time 0' 'freeze job' \
    'reserve --as me --for 1m job' 'reconfigure --yes' 'restored --above 5 --yes' 'migrate --give-up' "retire dir:$PLACE/b"; do
    # shellcheck disable=SC2086
    run ! within "$PATIENCE" dex-lock $words
    echo "$words: $output"
    [[ $output == *"/group names group $OTHER"* ]]
  done
}

@test "reconfigure moves only the named group, which keeps its ID" {
  echo "dir:$PLACE/b" >"$DEXLOCK_CONF/lock_servers"
  run -125 takes_lock
  DEXLOCK_GROUP=$OTHER run -78 dex-lock reconfigure --yes --from "dir:$PLACE/a"
  [ ! -e b ]
  dex-lock reconfigure --yes --from "dir:$PLACE/a"
  on_new_host takes_lock
  echo "dir:$PLACE/a" >"$DEXLOCK_CONF/lock_servers"
  on_new_host takes_lock
}

@test "init-lock --new-group prints the new ID, which replaces the one that other hosts have saved" {
  on_host other takes_lock
  rm -r a
  run -0 init-lock --new-group
  [[ $output =~ "replace that ID with "([0-9a-f]{24}) ]]
  new=${BASH_REMATCH[1]}
  run -125 takes_lock
  echo "$new" >"$DEXLOCK_CONF/group"
  dex-lock restored --above 5 --yes
  on_host other takes_lock
  rm "$DEXLOCK_CONF/group"
  on_host other takes_lock
}
