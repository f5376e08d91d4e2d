# The Debian packages: built from this tree, installed on a copy of this machine, used, and removed.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/missing.bash
load copy.bash

# Each test asks: a file cannot be skipped as a whole everywhere.
cannot_build() {
  if [ -z "${DEXLOCK_LONG-}" ]; then
    echo "builds everything once more; DEXLOCK_LONG=1 runs it"
  elif ! command -v dh >/dev/null; then
    echo "debhelper is not installed"
  else
    return 1
  fi
}

setup_file() {
  ! cannot_build || return 0
  TOP=$BATS_TEST_DIRNAME/../..
  # Those of an earlier call, for whoever works on this test.
  DEBS=${DEXLOCK_DEBS:-$BATS_FILE_TMPDIR/debs}
  export TOP DEBS
  [ -n "${DEXLOCK_DEBS-}" ] || "$TOP/packaging/build-deb" "$DEBS" >"$BATS_FILE_TMPDIR/log" 2>&1 || {
    tail -30 "$BATS_FILE_TMPDIR/log" >&2
    return 1
  }
}

# An overlay cannot lie on an overlay: a file system of memory.
setup() {
  local why
  place_setup
  if why=$(cannot_build); then
    [ -n "${DEXLOCK_LONG-}" ] || skip "$why"
    skip_missing "$why" "run tests/harness/install deb"
  fi
  COPIES=$PLACE/copies
  mkdir "$COPIES"
  [ "$(id -u)" -ne 0 ] || mount -t tmpfs tmpfs "$COPIES"
}

teardown() {
  place_teardown
}

need_copy() {
  can_copy || skip "no overlay can be mounted here; needs root"
  mkdir -p "$COPIES/changed/srv"
  cp "$DEBS"/dex-lock_*.deb "$DEBS"/dex-lock-{etcd,kubernetes,postgresql,s3}_*.deb "$DEBS"/libdexlock{3,-dev}_*.deb "$COPIES/changed/srv"
}

@test "lintian finds no error and no warning" {
  command -v lintian >/dev/null || skip_missing "lintian is not installed" "run tests/harness/install deb"
  run -0 lintian --allow-root --fail-on error,warning "$DEBS"/*.changes
}

@test "dex-lock has every command with its page, completion and the units" {
  dpkg-deb --contents "$DEBS"/dex-lock_*.deb | awk '{print $6}' >"$PLACE/contents"
  local path page
  for path in bin/dex-lock bin/get-lock bin/init-lock bin/release-lock bin/show-lock \
    bin/lock-server-init share/bash-completion/completions/dex-lock \
    share/zsh/vendor-completions/_dex-lock share/fish/vendor_completions.d/dex-lock.fish \
    share/doc/dex-lock/README.md share/doc/dex-lock/copyright libexec/dex-lock/compat/dex-lock \
    libexec/dex-lock/compat/dex-init libexec/dex-lock/compat/dex-release; do
    grep -qx "./usr/$path" "$PLACE/contents"
  done
  for path in server-init shutdown dashboard; do
    grep -qx "./lib/systemd/system/dex-lock-$path.service" "$PLACE/contents"
  done
  grep -qx ./lib/systemd/system/dex-failover@.service "$PLACE/contents"
  mkdir "$PLACE/pages"
  dex-lock manual --man "$PLACE/pages"
  for page in "$PLACE/pages"/*; do
    grep -qx "./usr/share/man/man1/$(basename "$page").gz" "$PLACE/contents"
  done
}

@test "the manual in dex-lock has no dead links" {
  dpkg-deb --extract "$DEBS"/dex-lock_*.deb root
  "$TOP/tests/lint/links" root/usr/share/doc/dex-lock
}

@test "installed: a command runs under a lock, and a program is built against the library" {
  need_copy
  on_copy sh -ec 'dpkg --install /srv/*.deb >/dev/null'
  run -0 on_copy env -i PATH=/usr/bin:/bin HOME=/srv DEXLOCK_STATE=/srv/state DEXLOCK_LOCAL=1 \
    dex-lock run nightly sh -c 'echo "token $DEXLOCK_TOKEN"'
  [ "$output" = "token 1" ]
  run -0 on_copy env -i PATH=/usr/bin:/bin HOME=/srv DEXLOCK_STATE=/srv/state DEXLOCK_LOCAL=1 show-lock nightly
  run -0 on_copy env -i PATH=/usr/bin:/bin HOME=/srv man --where dex-lock-run
  [ "$output" = /usr/share/man/man1/dex-lock-run.1.gz ]
  on_copy sh -ec 'cd /srv && g++ -std=c++23 -O0 -o job \
    /usr/share/doc/libdexlock-dev/examples/cron_job.cpp $(pkg-config --cflags --libs dexlock)'
  run -0 on_copy env -i PATH=/usr/bin:/bin HOME=/srv DEXLOCK_STATE=/srv/state2 DEXLOCK_LOCAL=1 /srv/job
  [ "$output" = "making the report, token 1" ]
  on_copy sh -ec 'cmake -S /usr/share/doc/libdexlock-dev/examples -B /srv/built -G Ninja && cmake --build /srv/built'
  run -0 on_copy env -i PATH=/usr/bin:/bin HOME=/srv DEXLOCK_STATE=/srv/state3 DEXLOCK_LOCAL=1 /srv/built/cron_job
  [ "$output" = "making the report, token 1" ]
}

@test "installed: the plugins are found, by the commands and by programs with the library" {
  need_copy
  on_copy sh -ec 'dpkg --install /srv/*.deb >/dev/null
    cd /srv
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=x \
      -keyout x.key -out x.pem 2>/dev/null
    mkdir conf
    printf "tls_certificate /srv/x.pem\ntls_key /srv/x.key\ntls_authority /srv/x.pem\n" >conf/options
    echo "{current-context: x, contexts: [{name: x, context: {cluster: x, user: x}}], users: [{name: x, user: {token: x}}],
      clusters: [{name: x, cluster: {server: \"https://127.0.0.1:9\", certificate-authority: x.pem}}]}" >kubeconfig
    g++ -std=c++23 -O0 -o job /usr/share/doc/libdexlock-dev/examples/cron_job.cpp $(pkg-config --cflags --libs dexlock)'
  local entry program
  for entry in tls://127.0.0.1:9 etcd://127.0.0.1:9 postgresql://app@127.0.0.1:9/app kubernetes://locks \
    's3://bucket/locks?endpoint=http://127.0.0.1:9'; do
    on_copy sh -ec "echo $entry >/srv/conf/lock_servers"
    for program in "get-lock --owner me nightly 30" /srv/job; do
      # shellcheck disable=SC2086  # words
      run -1 on_copy env -i PATH=/usr/bin:/bin HOME=/srv DEXLOCK_CONF=/srv/conf KUBECONFIG=/srv/kubeconfig \
        AWS_ACCESS_KEY_ID=x AWS_SECRET_ACCESS_KEY=x AWS_EC2_METADATA_DISABLED=true $program
      [[ $output =~ "cannot be reached"|"Connection refused" ]]
    done
  done
}

@test "installed: the commands of back-to-work read /etc/dex-lock and write below /var/lib/dex-lock" {
  need_copy
  on_copy sh -ec 'dpkg --install /srv/*.deb >/dev/null
    echo "dir:/srv/one dir:/srv/two dir:/srv/three" >/etc/dex-lock/lock_servers
    cd /srv
    env -i PATH=/usr/libexec/dex-lock/compat:/usr/bin:/bin HOME=/srv sh -ec "
      dex-init web 20 5
      dex-lock web 20 5 1 -1"
    grep -q "^[^ ]* 1 " /var/lib/dex-lock/compat/web_htsp'
}

@test "installed: a Python program holds a lock" {
  need_copy
  cp "$DEBS"/python3-dexlock_*.deb "$COPIES/changed/srv"
  on_copy sh -ec 'dpkg --install /srv/*.deb >/dev/null'
  run -0 on_copy env -i PATH=/usr/bin:/bin HOME=/srv DEXLOCK_STATE=/srv/state DATABASE_URL=dir:/srv/python-locks \
    python3 /usr/share/doc/python3-dexlock/examples/worker.py
  [ "${lines[2]}" = "row 3 with token 1" ]
}

@test "installed again and removed: nothing stays but what a person has configured" {
  need_copy
  on_copy sh -ec 'dpkg --install /srv/*.deb >/dev/null
    mkdir -p /etc/dex-lock && echo dir:/srv/store >/etc/dex-lock/lock_servers
    dpkg --install /srv/*.deb >/dev/null
    env -i PATH=/usr/bin:/bin HOME=/srv dex-lock run nightly true
    dpkg --purge dex-lock dex-lock-etcd dex-lock-kubernetes dex-lock-postgresql dex-lock-s3 libdexlock-dev libdexlock3 >/dev/null'
  # What dpkg, ldconfig and man keep of all packages, and what locks were kept in.
  run -0 sh -ec 'cd "$0" && find . -type f | grep -vE \
    "^\./(var/lib/dpkg|var/log|var/cache|var/lib/dex-lock|srv)/|^\./etc/ld\.so\.cache$" || true' \
    "$COPIES/changed"
  [ "$output" = ./etc/dex-lock/lock_servers ]
  run -0 find "$COPIES/changed" -path '*dex*lock*' -path "$COPIES/changed/usr/*"
  [ "$output" = "" ]
}
