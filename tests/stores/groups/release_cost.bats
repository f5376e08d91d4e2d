# Storing the outcome of a run adds no request and no sync to the release.
#
# The timeouts are long, so that no renewal falls into the time that is measured.

bats_require_minimum_version 1.5.0
load ../../lib/place.bash
load ../../lib/json.bash
load ../../lib/sshd.bash
load ../../lib/missing.bash

setup() {
  place_setup
  export DEXLOCK_KEEPER_IDLE=0
}

teardown() {
  sshd_teardown
  place_teardown
}

# failing_run SHELL-COMMAND [WRAPPER...]: runs a job that executes the command and then fails
failing_run() {
  run -3 "${@:2}" dex-lock run --timeout 1h job -- sh -c "$1; exit 3"
}

has_stored_the_outcome() {
  [ "$(dex-lock history --json job | json 'd["holds"][0]["outcome"]["exit_status"]')" -eq 3 ]
}

@test "a local store syncs once" {
  command -v strace >/dev/null || skip_missing "strace is not installed"
  dex-lock run job -- true
  failing_run ': end-of-job' strace -f -qq -o trace -e trace=execve,fsync,fdatasync,msync,sync,syncfs
  [ "$(sed -n '/execve.*\["sh", "-c", ": end-of-job/,$p' trace | grep -cE 'sync(fs)?\(')" -eq 1 ]
  has_stored_the_outcome
}

# Both servers are needed for a majority, so each has answered the acquisition before the job starts.
@test "a native server receives one request and syncs its log once" {
  command -v strace >/dev/null || skip_missing "strace is not installed"
  beside a strace -y -f -qq -o trace -e trace=fdatasync \
    dex-lock serve --store "$PLACE/store-a" --listen "unix:$PLACE/a.sock" --log requests
  eventually listens_or_ended a
  serve b --listen "unix:$PLACE/b.sock"
  configured "unix:$PLACE/a.sock" "unix:$PLACE/b.sock"
  echo 'fast_ballots no' >conf/options # A slow machine would mix a fast ballot with its fallback.
  dex-lock run job -- true
  failing_run 'dex-lock show --patience 180 before; grep -c "fdatasync.*/log>" trace >syncs'
  dex-lock show --patience 180 after
  eventually grep -q lock=after a.err
  sed -n '/lock=before/,/lock=after/p' a.err | grep 'request .*lock=job' >requests
  [[ $(wc -l <requests) -eq 1 && $(<requests) == *verb=accept* ]]
  [ "$(grep -c 'fdatasync.*/log>' trace)" -eq $(($(<syncs) + 1)) ]
  has_stored_the_outcome
}

@test "a plain SSH server receives one write behind a listing of the waiters, and syncs the new record and its directory" {
  sshd_setup 1
  write_conf "$PLACE/conf" s1
  export DEXLOCK_CONF=$PLACE/conf
  mkdir counting
  printf '#!/bin/sh\necho sync >>%s\nexec %s "$@"\n' "$PLACE/calls" "$(command -v sync)" >counting/sync
  chmod +x counting/sync
  echo "PATH=$PLACE/counting:\$PATH" | server_profile 1
  # tee writes its standard output first, so a request is logged before it is sent.
  write_script logging-ssh <<'END'
tee /dev/fd/4 4>&1 >>"$PLACE/calls" | ssh "$@"
END
  export DEXLOCK_SSH=$PLACE/bin/logging-ssh
  dex-lock run job -- true
  failing_run ': >calls'
  [ "$(cut -d' ' -f2 calls | xargs)" = 'L C sync sync' ]
  has_stored_the_outcome
}
