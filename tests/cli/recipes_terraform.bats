# The Terraform recipe of docs/recipes.md, with the real Terraform. The configuration needs no download.
# shellcheck disable=SC2016

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/recipes.bash
load ../lib/missing.bash

setup() {
  PATH=${DEXLOCK_TOOLS:-$TOP/build/tools}/terraform/bin:$PATH
  command -v terraform >/dev/null || skip_missing "Terraform is not installed"
  place_setup
  one_store
  unset "${!TF_@}"
  export CHECKPOINT_DISABLE=1 # This turns off the update check.
  COMMAND=$(recipe_block Terraform 1)
  # The provisioner ignores SIGINT, as providers do. If it died, Terraform could finish before it noticed its own signal.
  cat >main.tf <<'END'
resource "terraform_data" "quick" {}
resource "terraform_data" "slow" {
  depends_on = [terraform_data.quick]
  provisioner "local-exec" {
    command = "test -e finish || { trap '' INT; setsid provider >/dev/null 2>&1 & exec sleep 1d; }"
  }
}
END
  # The built-in provider has no process of its own. This one stands in for it, and logs the first signal that it gets.
  write_script provider <<'END'
exec python3 -S -c '
import os, pathlib, signal
watched = {signal.SIGINT, signal.SIGTERM, signal.SIGRTMIN}
signal.pthread_sigmask(signal.SIG_BLOCK, watched)
signal.alarm(600)
pathlib.Path("provider.pid").write_text(str(os.getpid()))
pathlib.Path("provider.signal").write_text(signal.sigwait(watched).name)'
END
}

teardown() {
  if [ -s provider.pid ] && [ ! -e provider.signal ]; then kill -KILL "$(<provider.pid)"; fi
  place_teardown
}

# A shell starts background jobs with SIGINT ignored. A terminal or a CI runner does not.
start_apply() {
  beside apply env --default-signal=INT sh -c "exec $COMMAND"
  eventually test -s provider.pid
}

# Terraform has received exactly one signal, saved its state and released its own lock.
stopped_cleanly() {
  cat apply.out apply.err
  grep -q 'Gracefully shutting down' apply.out apply.err
  run -1 grep 'Two interrupts' apply.out apply.err
  [ ! -e .terraform.tfstate.lock.info ]
  grep -q '"name": "quick"' terraform.tfstate
}

@test "after SIGTERM, Terraform stops cleanly, its children get no signal, and the next run finishes the work" {
  start_apply
  kill -TERM "${PID[apply]}"
  [ "$(status_of apply)" = 1 ]
  stopped_cleanly
  kill -RTMIN "$(<provider.pid)" # Any other pending signal would be delivered before this one.
  eventually test -s provider.signal
  [ "$(<provider.signal)" = SIGRTMIN ]
  touch finish
  run -0 on_host other within "$PATIENCE" sh -c "$COMMAND"
  [[ $output == *'Resources: 1 added'* ]]
}

@test "after a lost lock, Terraform stops cleanly, and its children get SIGINT" {
  start_apply
  dex-lock break infra --token 1
  [[ $(status_of apply) == 12[12] ]]
  stopped_cleanly
  [ "$(<provider.signal)" = SIGINT ]
}

@test "the hook deletes Terraform's lock file only after a holder that did not release the lock" {
  write_script aws <<<'echo "$*" >>deleted'
  touch finish
  local hooked=${COMMAND/ infra / $(recipe_block Terraform 2) infra }
  on_host first within "$PATIENCE" sh -c "$hooked"
  [ ! -e deleted ]
  rm finish terraform.tfstate
  start_apply
  dex-lock break infra --token 2
  [[ $(status_of apply) == 12[12] ]]
  touch finish
  on_host second within "$PATIENCE" sh -c "$hooked"
  [[ $(<deleted) == 's3 rm s3://'*.tflock ]]
}
