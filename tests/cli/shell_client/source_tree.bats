# The original's instructions begin with downloading the source, and need no compiler.
bats_require_minimum_version 1.5.0
load ../../lib/place.bash
load ../../lib/sshd.bash

TOP=$(cd "$BATS_TEST_DIRNAME/../../.." && pwd)

# A separate repository lets git archive see uncommitted changes, and works in a tree that is not a clone.
setup_file() {
  local format git=(git --git-dir "$BATS_FILE_TMPDIR/git" --work-tree "$TOP" -C "$TOP" -c core.compression=0)
  git init -q --bare "$BATS_FILE_TMPDIR/git"
  "${git[@]}" add --all
  for format in tar zip; do
    "${git[@]}" archive --prefix dex-lock/ --output "$BATS_FILE_TMPDIR/source.$format" "$("${git[@]}" write-tree)"
  done
}

setup() {
  place_setup
  empty_home
}

teardown() {
  sshd_teardown
  place_teardown
}

# make_hosts NAME... gives each host a root directory with only BusyBox, ssh and root's SSH configuration.
make_hosts() {
  local host programs=("$(command -v busybox)" "$(command -v ssh)")
  mkdir -p image/{bin,dev,etc,opt,proc,root/.ssh,tmp}
  cp "${programs[@]}" image/bin
  ldd "${programs[@]}" | grep -o '[[:space:]]/[^ ]*' | sort -u | xargs cp -L --parents -t image
  chroot image /bin/busybox --install -s /bin
  echo root:x:0:0::/root:/bin/sh >image/etc/passwd
  cp "$SSHD_DIR"/{client_key,known_hosts} image/root/.ssh
  sed "s|$SSHD_DIR|~/.ssh|" "$SSHD_DIR/ssh_config" >image/root/.ssh/config
  ln "$BATS_FILE_TMPDIR"/source.* image/root
  for host; do cp -al image "$host"; done
  write_script enter <<'END'
exec unshare --mount sh -ec 'mount --rbind /dev "$0/dev"; mount --rbind /proc "$0/proc"
  exec chroot "$0" /bin/env -i HOME=/root PATH=/bin /bin/sh -c "cd; $1"' "$@" 3>&- 4>&-
END
}

# readme_block N prints a block of the README's section on the shell client.
readme_block() {
  awk -v wanted="$1" '/^## / { inside = /without a compiler/ } inside && /^```/ { fences++; next } fences == 2 * wanted - 1' "$TOP/README.md"
}

@test "the original's instructions and the README work on hosts with only BusyBox and ssh" {
  unshare --mount true 2>/dev/null || skip "the hosts need root"
  sshd_setup 3
  make_hosts s1 s2 s3 a b
  # Every server has the source in the same directory, has no configuration, and calls lock-server-init when it boots.
  for server in 1 2 3; do
    server_profile "$server" <<<"exec $PLACE/bin/enter $PLACE/s$server \"\$SSH_ORIGINAL_COMMAND\""
    enter "s$server" 'tar -xf source.tar -C /opt && /opt/dex-lock/bin/lock-server-init'
  done
  # A client may use another directory, and a zip file.
  enter a 'tar -xf source.tar'
  enter b 'unzip -q source.zip'
  enter a 'cd dex-lock && echo s1 s2 s3 >conf/lock_servers && echo /opt/dex-lock >conf/remote_path'
  run -78 enter a 'dex-lock/bin/init-lock'
  [[ $output == *' dex-lock/conf/gateways, or write none there'* ]]
  enter a 'echo none >dex-lock/conf/gateways'

  cat >a/root/job <<'END'
set -e
PATH=$HOME/dex-lock/bin:$PATH
init-lock mylock 10 0
while ! get-lock mylock 10 0 2; do sleep 2; done
until [ -e finish ]; do get-lock --print-token mylock 10 0 2 >>tokens; sleep 2; done
release-lock mylock 10 0
END
  beside a enter a 'sh job'
  eventually test -s a/root/tokens
  {
    echo 'set -e; cd dex-lock; echo /opt/dex-lock >conf/remote_path'
    echo 'do_one_step() { get-lock --print-token mylock 10 0 2 >~/token; false; }'
    readme_block 1 | sed 's/locks@host/s/g'
    readme_block 2
  } >b/root/job
  beside b enter b 'sh job'
  eventually grep -q waiting b.out
  [ ! -e b/root/token ]
  touch a/root/finish
  [ "$(status_of a) $(status_of b)" = '0 0' ] || { cat a.err b.err && false; }
  [ "$(cat b/root/token)" -gt "$(uniq a/root/tokens)" ]

  run -0 enter s1 /opt/dex-lock/bin/lock-server-init
  [ -z "$output" ]
  rm s1/opt/dex-lock.locks/dex-lock-store/incarnation
  run -74 enter s1 /opt/dex-lock/bin/lock-server-init
  [[ $output == *'/opt/dex-lock.locks/dex-lock-store/incarnation is missing'* ]]
}

# The source is in ~/dex-lock on the only server, and the client uses the same copy.
one_host() {
  sshd_setup 1
  SERVER=$(server_home 1) TREE=$(server_home 1)/dex-lock
  tar -xf "$BATS_FILE_TMPDIR/source.tar" -C "$SERVER"
  export DEXLOCK_OWNER=me DEXLOCK_KEEPER_IDLE=0
}

# direct_conf DIRECTORY REMOTE_PATH
direct_conf() {
  SSHD_REMOTE_PATH=$2 write_conf "$1" s1
  echo none >"$1/gateways"
}

@test "the tree's conf applies only if no other setting selects servers" {
  one_host
  run -78 "$TREE/bin/get-lock"
  [[ $output == *"list them in $TREE/conf/lock_servers" ]]
  run -78 env -C "$TREE" bin/init-lock
  [[ $output == *"list them in ./conf/lock_servers" ]]
  direct_conf "$TREE/conf" from-tree
  for directory in "$HOME/.config/dex-lock" "$TREE/bindings/sh/conf"; do
    direct_conf "$directory" released
    "$TREE/bin/init-lock"
    run -78 "$TREE/bin/get-lock" x 600
    [[ $output == *"$TREE/conf is ignored"* ]]
    DEXLOCK_CONF=$directory "$TREE/bin/get-lock" x 600
    "$TREE/bin/release-lock" x
    rm -r "$directory"
  done
  DEXLOCK_SERVERS=dir:/locks run -78 "$TREE/bin/init-lock"
  [[ $output == *'no gateway is configured'* ]]
  [ -d "$SERVER/released" ]
  [ ! -e "$SERVER/from-tree" ]
  ln -s "$TREE/bin/init-lock" .
  for program in ./init-lock "$TREE/bindings/sh/bin/init-lock"; do
    run -0 "$program"
    [ -z "$output" ]
  done
  [ -d "$SERVER/from-tree" ]
}

@test "the full client accepts the tree as remote_path, and a store that was there first stays in use" {
  one_host
  export DEXLOCK_CONF=$PLACE/conf
  SSHD_REMOTE_PATH=$TREE write_conf conf s1
  get-lock job 600 0 20
  [ -d "$TREE.locks/dex-lock-store" ]

  SSHD_REMOTE_PATH=$SERVER/older/dex-lock write_conf conf s1
  on_host other get-lock job 600 0 20
  tar -xf "$BATS_FILE_TMPDIR/source.tar" -C "$SERVER/older"
  run -1 on_new_host get-lock job 600 0 20
  [ ! -e "$SERVER/older/dex-lock.locks" ]
}

@test "lock-server-init finds its installation's store through links, and still checks the default store" {
  tar -xf "$BATS_FILE_TMPDIR/source.tar" dex-lock/{bin,bindings/sh,conf}
  cp -R dex-lock/bindings/sh archive
  ln -s dex-lock current
  ln -s "$PLACE/dex-lock/bin/lock-server-init" .
  while read -r directory store; do
    "$directory/lock-server-init"
    mkdir -p "$store"
    echo 'dex-lock direct 1' >"$store/format"
    run -74 "$directory/lock-server-init"
    [[ $output == *"$store/incarnation is missing"* ]]
    rm -r "$store"
  done <<'END'
archive/bin archive.locks/dex-lock-store
dex-lock/bindings/sh/bin dex-lock.locks/dex-lock-store
current/bin current.locks/dex-lock-store
. dex-lock.locks/dex-lock-store
dex-lock/bin home/.dex-lock
END
}
