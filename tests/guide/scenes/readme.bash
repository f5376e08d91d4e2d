# shellcheck source=../../lib/nightly_job.bash
source "$TOP/tests/lib/nightly_job.bash"

# At noon, the job cannot become due again between its run and the check.
TZ=$(zone_at_noon)
stands_for /usr/local/bin/dex-lock "$DEXLOCK_BIN/dex-lock"

before_install_and_try_it() {
  beside first env DEXLOCK_LOCAL=1 dex-lock run --timeout 10m demo -- sleep 3600
  eventually demo_is_held
}

demo_is_held() {
  DEXLOCK_LOCAL=1 dex-lock show demo | grep -q '^lock demo is held'
}

# Runs the README's crontab as cron would: with its default PATH, unless the file sets another.
before_run_a_nightly_job_on_one_of_several_hosts() {
  local crontab path command
  kill "${PID[first]}"
  status_of first >/dev/null
  system_configuration
  one_store
  write_script make-backup <<<"touch '$PLACE/backed-up'"
  crontab=$(sed -n '/^```crontab$/,/^```$/p' "$TOP/README.md")
  path=$(sed -n 's/^PATH=//p' <<<"$crontab")
  path=${path:-/usr/bin:/bin}
  command=$(sed -n 's/^7 3 \* \* \*  root  //p' <<<"$crontab")
  PATH=${path//\/usr\/local\/bin/$PLACE/bin:$DEXLOCK_BIN} /bin/sh -c "$command"
  test -e "$PLACE/backed-up"
}
