# shellcheck source=../../lib/nightly_job.bash
source "$TOP/tests/lib/nightly_job.bash"

one_store
# At noon, no due time of the page is near. The page shows UTC in place of that zone.
TZ=$(zone_at_noon)
varies 'CRON_TZ=[-+/\w]+'
varies '0[34]:07 [-+\w]+'
varies 'times in [-+/\w]+'
# After a stall of five seconds, `run` reports that it is still recording the job.
varies 'announcing the release\n(?:dex-lock: job v42 is not recorded as done yet.*\n)?'
stands_for 2026-12-29T03:07:00Z "$(date -u +%FT%TZ -d "TZ=\"$TZ\" 03:07")"

write_script make-backup </dev/null
write_script announce.sh <<<'echo announcing the release'
write_script deploy.sh <<<'echo "deploying $1"'
write_script import_rows <<<'echo "importing from row $1"'
ln -s bin/announce.sh bin/deploy.sh .
# The page prints this script, so the two cannot differ.
sed -n '/^\$ cat import.sh/,/^\$ dex-lock/ { /^\$ /!p }' "$TOP/docs/jobs.md" >import.sh

write_script has-waiter <<'END'
dex-lock show "$1" | grep -q 'waiting: 1$'
END

before_rerun_last_night_s_job() {
  dex-lock run --schedule '7 3 * * *' backup -- make-backup
}

before_run_only_the_newest_waiter() {
  holding old-deploy --timeout 10m deploy-site
  beside newest sh -c 'until has-waiter deploy-site; do sleep 0.2; done
    exec dex-lock run --latest deploy-site -- ./deploy.sh v43'
}

before_replace_an_older_run() {
  let_go old-deploy
  [ "$(status_of newest)" = 0 ]
  holding replaced --replaceable deploy-site
}

before_order_runs_by_build_number() {
  [ "$(status_of replaced)" = 120 ]
}

before_limit_the_queue() {
  holding make --timeout 10m build
  beside waiter dex-lock run --timeout 10m --waiting-max 1 build -- true
  eventually has-waiter build
}

before_ask_the_holder_to_release_a_lock() {
  let_go make
  [ "$(status_of waiter)" = 0 ]
  holding session --on-wanted 'dex-lock ask staging --answer "yours at noon"' staging
}

before_store_a_value_with_the_lock() {
  let_go session
}
