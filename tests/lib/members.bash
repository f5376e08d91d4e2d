# Lock servers that come and go.  The name of each tells its kind: s1, s2 and so on are plain ssh servers, d1 and so on
# directories, all others native servers.  Must be loaded behind sshd.bash and cluster.bash.
# shellcheck shell=bash disable=SC2154  # PLACE, PID and PATIENCE are theirs

address() {
  case $1 in
    s[1-9]) echo "$1" ;;
    d[1-9]) echo "dir:$PLACE/$1" ;;
    *) echo "unix:$PLACE/$1.sock" ;;
  esac
}

# up NAME...: native servers, each with its store
up() {
  local name
  for name; do serve "$name" --listen "$(address "$name")"; done
}

# lost NAME: it is gone, and does not come back by itself
lost() {
  case $1 in
    s[1-9]) sshd_stop "${1#s}" ;;
    d[1-9]) mv "$1" "$1.lost" && touch "$1" ;;
    *) kill -KILL "${PID[$1]}" && status_of "$1" >lost ;;
  esac
}

# listed DIRECTORY NAME...: these are the lock servers there
listed() {
  local directory=$1 entries=() name
  shift
  for name; do entries+=("$(address "$name")"); done
  mkdir -p "$directory"
  if [ -e "$PLACE/ssh" ]; then write_conf "$directory" "${entries[@]}"; else echo "${entries[*]}" >"$directory/lock_servers"; fi
}

# operator COMMAND...: with the new list
operator() {
  DEXLOCK_CONF=$PLACE/new within "$PATIENCE" "$@"
}

# addresses NAME...: prints a list for --from
addresses() {
  local name
  for name; do address "$name"; done | xargs
}

# epoch DIRECTORY: prints the epoch of the group that the list in this directory leads to
epoch() {
  DEXLOCK_CONF=$PLACE/$1 dex-lock status --json | json 'd["epoch"]'
}

# delaying PROXY SERVER VERB: starts a proxy that is listed like a native server; see delaying-proxy
delaying() {
  beside "$1" "${BASH_SOURCE[0]%/*}/delaying-proxy" "$PLACE/$1.sock" "$PLACE/$2.sock" "$3"
  eventually test -S "$1.sock"
}

# seeded COUNT [BYTES]: the native server `seed` is the configured group, and has this many locks; see make-locks
seeded() {
  up seed
  listed conf seed
  init-lock
  "${BASH_SOURCE[0]%/*}/make-locks" "$PLACE/seed.sock" "$@"
}
