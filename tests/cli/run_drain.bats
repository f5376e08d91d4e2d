# --signals-to command also applies when --replace or --max-run stops the command.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  one_store
  # The worker lets its child finish after TERM. TERM would kill the child.
  write_script worker <<'END'
trap 'touch asked' TERM
sh -c 'touch started; until [ -e asked ]; do sleep 0.05; done; touch saved' &
wait $! || wait $!
END
}

teardown() {
  place_teardown
}

@test "--replace signals only the command, which can let its child finish" {
  beside old dex-lock run --replace --signals-to command --stop-timeout 3600 site -- worker
  eventually test -e started
  on_host b within "$PATIENCE" dex-lock run --replace site -- test -e saved
  [ "$(status_of old)" -ne 0 ]
}

@test "--max-run signals only the command, which can let its child finish" {
  # The limit begins when the command starts, so env blocks the signal until the command is ready for it.
  cat >worker.py <<'END'
import signal, subprocess
child = subprocess.Popen(["env", "--default-signal=TERM", "sh", "-c", "read -r _; touch saved"], stdin=subprocess.PIPE,
                         preexec_fn=lambda: signal.pthread_sigmask(signal.SIG_SETMASK, []))
signal.sigwait([signal.SIGTERM])
child.communicate(b"\n")
END
  run ! within "$PATIENCE" dex-lock run --max-run 2 --signals-to command --stop-timeout 3600 job -- \
    env --block-signal=TERM python3 worker.py
  [[ $output == *"longer than --max-run"* ]]
  [ -e saved ]
}

@test "processes that the command leaves behind get the signal when it has exited" {
  beside old dex-lock run --replace --signals-to command --stop-timeout 3600 site -- \
    sh -c 'sleep 3600 & touch started; wait'
  eventually test -e started
  on_host b within "$PATIENCE" dex-lock run --replace site -- true
}
