# Nested shared locks, and the size of a semaphore.

bats_require_minimum_version 1.5.0
load store.bash

# The command runs inside a shared hold, after a writer has begun to wait for that hold.
check_nested() { # COMMAND...
  on_host reader beside reader dex-lock run --shared catalog -- \
    sh -c 'echo held; for step in nest end; do until [ -e $step ]; do sleep 0.1; done; [ $step = end ] || "$@" || exit; touch nested; done' - "$@"
  eventually test -s reader.out
  on_host writer beside writer dex-lock run --timeout 200 catalog -- touch written
  eventually has_waiters catalog 1
  touch nest
  eventually test -e nested
  on_host other beside other dex-lock run --shared catalog -- test -e written
  eventually has_waiters catalog 2
  [ ! -e written ]
  touch end
  ends_with 0 reader
  ends_with 0 writer
  ends_with 0 other
}

@test "a nested shared run passes the writer that waits for its outer run, and another reader does not" {
  check_nested sh -c 'dex-lock run --shared catalog -- dex-lock run --try --shared catalog -- true & wait $!'
}

@test "a library program under a shared run passes the writer that waits for that run" {
  check_nested python3 -c 'import dexlock
with dexlock.Lock("catalog", shared=True):
    pass'
}

# The error names a lower total if the store is too slow for this one.
names_total() {
  [[ $stderr == *"the largest total that works is $1: use --of $1 "* || $stderr == *"at their current speed"* ]]
}

# bats test_tags=ssh
@test "a semaphore that cannot be filled is refused, and the total that the error names can be filled" {
  local most=64
  [[ $KIND != ssh* ]] || most=16
  run -64 --separate-stderr dex-lock run --timeout 300 --of $((most + 1)) calls -- touch ran
  names_total "$most"
  [ ! -e ran ]
  run -64 --separate-stderr get-lock --permits 3 --of 1000 calls 300
  names_total $((3 * most))
  run -64 --separate-stderr dex-lock reserve --as key --of 65 calls
  names_total 64
  run -64 --separate-stderr dex-lock run --timeout 300 --of 1000 weighted -- true
  [[ $stderr =~ "keep the total and use --permits "([0-9]+) ]]
  dex-lock run --permits "${BASH_REMATCH[1]}" --of 1000 weighted -- true
  # The name of the script makes each holder's description as long as it can be.
  cat >"$(printf 'x%.0s' {1..200})" <<'SCRIPT'
import re, dexlock
try:
    dexlock.Lock("calls", of=100, timeout=300).acquire()
except dexlock.Error as error:
    total = int(re.search(r"--of (\d+)", str(error))[1])
permits = [dexlock.Lock("calls", of=total, timeout=300) for _ in range(total)]
assert all(permit.acquire(timeout=60) for permit in permits)
print(total, "held")
SCRIPT
  python3 xxx*
}
