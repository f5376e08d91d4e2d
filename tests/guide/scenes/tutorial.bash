# shellcheck source=../../lib/nightly_job.bash
source "$TOP/tests/lib/nightly_job.bash"

for port in 7411 7412 7413; do
  stands_for "127.0.0.1:$port" "127.0.0.1:$("$TOP/tests/lib/free-port")"
done

# At noon, the report cannot become due again between the runs of the two hosts.
TZ=$(zone_at_noon)

# `run` reports its wait if a server takes long to start, and not if it is itself stalled until the takeover.
waiting='(?:dex-lock: waiting: .*\n(?:  .*\n)*)*'
varies "^${waiting}hello\n"
varies "^${waiting}back again\n"
varies '^(?:dex-lock: waiting: (?:held by .* sh, token 2|(?!held by)).*\n(?:  .*\n)*)*my token is 3\n'

# A stalled server is listed with those that are down, and a stalled client may not have seen a refusal yet.
varies '(?:  tcp://127\.0\.0\.1:7411: .*\n)?  tcp://127\.0\.0\.1:7412: .*\n  tcp://127\.0\.0\.1:7413: .*\n'

# `run` names a stall of two seconds or more as a reason for the loss.
varies 'is lost: (?:no majority of the lock servers confirmed it in time|.*this process was paused for at least .*);'

# Without a stop timeout, a stall of one second at the end of the lease would change the message and the status.
stands_for '--timeout 10 backup -- sh -c "kill' '--timeout 10 --stop-timeout 60 backup -- sh -c "kill'

before_3_start_three_lock_servers_2() {
  local log
  for log in server{1,2,3}.log; do
    eventually grep -qs 'listening on' "$log"
  done
}
