# Keys that have left a lock's list, and have records of their own.
bats_require_minimum_version 1.5.0
load store.bash

# Finishes the keys order-FIRST to order-LAST through the Python package, and prints those that ran.
finish_orders() { # FIRST LAST
  PYTHONPATH=$BATS_TEST_DIRNAME/../../bindings/python python3 -B -W error -c 'import dexlock, sys
for order in range(int(sys.argv[1]), int(sys.argv[2]) + 1):
    try:
        with dexlock.Lock("shop/mail", once="order-%d" % order):
            print(order)
    except dexlock.AlreadyDone:
        pass' "$@"
}

has_run() { # ORDER
  [ "$(on_new_host dex-lock run --once "order-$1" shop/mail -- echo ran)" = ran ]
}

@test "an old key stays finished until it is reset or pruned, and moves with its lock" {
  # A directory fills the list much faster than some stores do.
  mkdir before
  echo "dir:$PLACE/store-before" >before/lock_servers
  [ "$(DEXLOCK_CONF=$PLACE/before on_new_host finish_orders 1 285 | wc -l)" -eq 285 ]
  on_new_host dex-lock migrate --from before --to conf shop/mail
  [ "$(finish_orders 286 325 | wc -l)" -eq 40 ]
  [ -z "$(finish_orders 1 3)" ]
  run -9 on_new_host dex-lock run --try --once order-1 --done-exit-code 9 shop/mail -- true
  dex-lock once shop/mail order-1
  run -1 dex-lock once shop/mail order-999
  [[ $(dex-lock list) != *+done* && $(dex-lock metrics) != *+done* ]]

  run -0 dex-lock once shop/mail order-2 --reset
  [ -z "$output" ]
  run -1 dex-lock once shop/mail order-2
  run -0 dex-lock prune --yes --idle 0
  [[ $output == *'removed 0 locks'* ]]

  mkdir after
  echo "dir:$PLACE/store-after" >after/lock_servers
  on_new_host dex-lock migrate --from conf --to after shop/mail
  DEXLOCK_CONF=$PLACE/after dex-lock once shop/mail order-1
  on_new_host dex-lock migrate --from after --to conf shop/mail
  run ! has_run 1
  has_run 2

  run -0 dex-lock prune shop/mail --done-keys --idle 0 --dry-run
  dex-lock once shop/mail order-1
  run -0 dex-lock prune shop/mail --done-keys --idle 0 --yes
  [[ $output == *'removed 79 done keys' ]]
  has_run 1
  run ! has_run 325
}
