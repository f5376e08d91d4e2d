# Reserves a lock for a GitLab job or for a whole pipeline. docs/recipes.md explains the variables.
# The scripts need a POSIX shell. LOCK_ARCHIVE also needs sha256sum and tar, and curl if it is a URL.

# Both scripts start with this part, because after_script runs in a new shell.
.dex-lock-common: &dex-lock-common |
  # Choose the key of the reservation.
  dex_lock_fail() { echo "dex-lock: $*" >&2; exit 1; }
  dex_lock_read() {
    dex_lock_view=$(dex-lock show --json -- "$LOCK_NAME") || [ -n "$dex_lock_view" ] || return
    # A server is an element of an array, while a lock follows a colon.
    case $dex_lock_view in *[!:]'{"name":"'[Dd][Ii][Rr]:*)
      dex_lock_fail "local locks and dir: stores do not keep other runners out; set the CI/CD variable" \
        "DEXLOCK_SERVERS to servers that all runners share, and do not set DEXLOCK_LOCAL" ;;
    esac
  }
  # The copies of single servers, which follow the lock, can be outdated.
  dex_lock_has() { case ${dex_lock_view%%\"servers\":*} in *"\"key\":\"$1\""*) ;; *) return 1 ;; esac; }
  dex_lock_is_reachable() { case $dex_lock_view in *'"majority":true'*) ;; *) return 1 ;; esac; }
  # Prints a number from the key's reservation in the JSON text $2, or nothing.
  dex_lock_field() {
    dex_lock_rest=${2%%\"servers\":*}
    case $dex_lock_rest in *"\"key\":\"$DEXLOCK_AS\""*) ;; *) return 0 ;; esac
    dex_lock_rest=${dex_lock_rest#*"\"key\":\"$DEXLOCK_AS\""}
    dex_lock_rest=${dex_lock_rest#*"\"$1\":"}
    echo "${dex_lock_rest%%[!0-9]*}"
  }
  # Prints the stamp at the end of the note of the key's reservation, or nothing.
  dex_lock_find_stamp() {
    dex_lock_has "$DEXLOCK_AS" || return 0
    dex_lock_rest=${dex_lock_view#*"\"key\":\"$DEXLOCK_AS\""}
    printf '%s\n' "${dex_lock_rest%%\",\"mode\":*}" | sed -n 's/.* \(start-[0-9]*\)$/\1/p'
  }
  # The note names the job that has started the deployment, so that only a retry of that job can start again.
  dex_lock_own_stamp() { echo "start-$(printf %s "$DEXLOCK_AS ${CI_JOB_NAME-}" | cksum | cut -d ' ' -f 1)"; }
  # Prints seconds on a clock that is never set, if the system has one.
  dex_lock_clock() { cut -d . -f 1 /proc/uptime 2>/dev/null || date +%s; }
  # GitLab ends after_script after five minutes.
  dex_lock_release() {
    dex_lock_deadline=$(($(dex_lock_clock) + 240 / dex_lock_speed))
    until dex-lock unreserve -- "$LOCK_NAME"; do
      [ "$(dex_lock_clock)" -lt "$dex_lock_deadline" ] ||
        dex_lock_fail "the release failed; wait until the reservation expires, or run: dex-lock unreserve $LOCK_NAME --as $DEXLOCK_AS"
      sleep 2
    done
  }
  # Only the tests set this variable.
  dex_lock_speed=${DEX_LOCK_ACTION_TEST_SPEED:-1}
  dex_lock_mode=${LOCK_MODE:-job}
  dex_lock_files=$CI_PROJECT_DIR.tmp/dex-lock-$CI_JOB_ID
  dex_lock_pipeline=$CI_SERVER_HOST/pipeline-$CI_PIPELINE_ID
  [ -z "${LOCK_ID-}" ] || dex_lock_pipeline=$dex_lock_pipeline-$(printf %s "$LOCK_ID" | cksum | tr ' ' -)
  [ -n "${LOCK_NAME-}" ] || dex_lock_fail "LOCK_NAME is empty; set it to the name of a lock"
  case $dex_lock_mode in
    job) export DEXLOCK_AS="$CI_SERVER_HOST/job-$CI_JOB_ID" ;;
    start | continue | end) export DEXLOCK_AS="$dex_lock_pipeline" ;;
    *) dex_lock_fail "LOCK_MODE is unknown; use job, start, continue or end" ;;
  esac
  [ -z "${LOCK_ARCHIVE-}" ] || export PATH="$dex_lock_files/bin:$PATH"

.dex-lock:
  before_script:
    - *dex-lock-common
    - |
      # Find or install dex-lock.
      mkdir -p "$dex_lock_files" || exit
      if [ -n "${LOCK_ARCHIVE-}" ]; then
        case $LOCK_ARCHIVE in
          http://* | https://*) curl -fsSL --retry 4 --max-time 300 -o "$dex_lock_files/archive" --url "$LOCK_ARCHIVE" ;;
          *) cat <"$LOCK_ARCHIVE" >"$dex_lock_files/archive" ;;
        esac || dex_lock_fail "cannot read the archive; check LOCK_ARCHIVE"
        [ "$(sha256sum <"$dex_lock_files/archive")" = "${LOCK_SHA256-}  -" ] ||
          dex_lock_fail "the archive does not match LOCK_SHA256; copy its checksum from the release's SHA256SUMS"
        tar -xzf "$dex_lock_files/archive" --strip-components=1 -C "$dex_lock_files" || exit
      fi
      command -v dex-lock >/dev/null ||
        dex_lock_fail "the program was not found; install it on PATH, or set LOCK_ARCHIVE and LOCK_SHA256"
      dex_lock_version=$(dex-lock --version) || :
      case $dex_lock_version in 'dex-lock 0.'[0-7].*)
        dex_lock_fail "this runner has $dex_lock_version, but the template needs 0.8.0 or later; upgrade it as" \
          "docs/upgrading.md describes, or set LOCK_ARCHIVE and LOCK_SHA256 to a newer release" ;;
      esac
    - |
      # Define how the reservation is made and renewed.
      dex_lock_reserve() { dex-lock reserve --json ${LOCK_OF:+"--of=$LOCK_OF"} "$@" -- "$LOCK_NAME"; }
      dex_lock_short=$((120 / dex_lock_speed))
      # A server can accept the connection and still fail to read the lock. The wrapper has a copy of this check.
      dex_lock_is_reliable() {
        dex_lock_is_reachable || return
        dex_lock_rest=${dex_lock_view#*\"needed\":}
        [ "$(printf %s "$dex_lock_view" | grep -o '"trouble":null,"lock":{' | wc -l)" -ge "${dex_lock_rest%%[!0-9]*}" ]
      }
      # Stores a value for another process, which never sees half of it.
      dex_lock_store() { echo "$2" >"$dex_lock_files/$1.new" && mv "$dex_lock_files/$1.new" "$dex_lock_files/$1"; }
      # The status is 0 if the reservation has lasted, 1 if it has ended, and 2 if that is unknown.
      dex_lock_renew() {
        dex_lock_read && dex_lock_is_reliable || {
          printf %s "$dex_lock_view" | grep -oE '"trouble":"([^"\\]|\\.)*' | cut -d '"' -f 4- >&2
          return 2
        }
        [ "$(dex_lock_field since_ms "$dex_lock_view")" = "$dex_lock_since" ] || return 1
        dex_lock_made=$(dex_lock_reserve --for="$dex_lock_short" --wait=10 --renewed) || return 2
        [ "$(dex_lock_field since_ms "$dex_lock_made")" != "$dex_lock_since" ] || return 0
        # The reservation has ended since the check, and the request has made a new one.
        dex-lock unreserve -- "$LOCK_NAME"
        return 1
      }
      # This runs in the background, and keeps the credentials from before the job's script. It renews once more when
      # the script has finished. The status is 0 if the reservation has lasted, 1 if it was removed, and otherwise 2.
      dex_lock_renewer() {
        set +e
        dex_lock_parent=/proc/$PPID
        [ -d "$dex_lock_parent" ] || dex_lock_parent=/
        while sleep 1 && kill -0 $$ && [ -d "$dex_lock_parent" ] && [ ! -e "$dex_lock_files/ended" ]; do
          dex_lock_now=$(dex_lock_clock) dex_lock_is_last=
          [ ! -e "$dex_lock_files/finished" ] || dex_lock_is_last=1
          [ -n "$dex_lock_is_last" ] || [ $((dex_lock_now - dex_lock_renewed)) -ge $((dex_lock_short / 6)) ] || continue
          dex_lock_renew
          case $? in
            0) dex_lock_renewed=$dex_lock_now
              dex_lock_store until $((dex_lock_now + dex_lock_short))
              [ -z "$dex_lock_is_last" ] || return 0 ;;
            1) [ "$(dex_lock_clock)" -lt $((dex_lock_renewed + dex_lock_short)) ] && return 1 || return 2 ;;
            *) [ $((dex_lock_now - dex_lock_renewed)) -lt "$dex_lock_short" ] || return 2 ;;
          esac
        done
        return 2
      }
      # The renewer is not a child of the job's shell, because a plain "wait" in the script would wait for it. The runner
      # would also wait for it if it kept the job's output open.
      dex_lock_start_renewer() {
        dex_lock_renewed=$(dex_lock_clock)
        rm -f "$dex_lock_files/result" "$dex_lock_files/finished"
        dex_lock_store until $((dex_lock_renewed + dex_lock_short)) || exit
        dex_lock_pid=$( (
          exec </dev/null >/dev/null 2>"$dex_lock_files/renewer.log"
          trap 'dex_lock_store result 2; exit' HUP TERM
          dex_lock_renewer
          dex_lock_store result $?
        ) & echo $!)
      }
      # This runs when the job's shell exits, because after_script cannot fail a job.
      dex_lock_check() {
        dex_lock_finished=$(dex_lock_clock)
        touch "$dex_lock_files/finished"
        while [ ! -e "$dex_lock_files/result" ] && kill -0 "$dex_lock_pid" 2>/dev/null &&
          [ "$(dex_lock_clock)" -le "$(cat "$dex_lock_files/until")" ]; do
          sleep 1
        done
        [ ! -e "$dex_lock_files/ended" ] || return 0
        case $(cat "$dex_lock_files/result" 2>/dev/null || :) in
          0) return 0 ;;
          1) ;;
          # A later outage does not matter. The margin allows for a slow reply to the first request.
          *) [ $((dex_lock_finished + dex_lock_short / 12)) -ge "$(cat "$dex_lock_files/until" || echo 0)" ] || return 0 ;;
        esac
        tail -n 10 "$dex_lock_files/renewer.log" | sed 's/^/renewal: /' >&2 || :
        dex_lock_fail "the reservation could not be renewed or was removed during this job, so another client may" \
          "have used the lock; check dex-lock history, and the runner's access to the lock servers"
      }
      # The lock does not record who has ended a reservation, so a wrapper notices when the job does so itself.
      dex_lock_wrap() {
        dex_lock_program=$(command -v dex-lock)
        mkdir -p "$dex_lock_files/wrapper" &&
          printf '%s\n' "$LOCK_NAME" "$DEXLOCK_AS" "$dex_lock_program" >"$dex_lock_files/wrapper/claim" || exit
        # Unlike dash, bash passes on variables with names such as TF_VAR_my-name.
        echo "#!$(command -v bash || echo /bin/sh)" >"$dex_lock_files/wrapper/dex-lock"
        cat >>"$dex_lock_files/wrapper/dex-lock" <<'END'
      { read -r dex_lock_name; read -r dex_lock_key; read -r dex_lock_program; } <"${0%/*}/claim"
      [ "${1-}" = unreserve ] || exec "$dex_lock_program" "$@"
      # Prints "reserved" or "gone", or nothing if too few servers have read the lock.
      state() {
        view=$("$dex_lock_program" show --json -- "$dex_lock_name") || :
        case $view in *'"majority":true'*) rest=${view#*\"needed\":} ;; *) return 0 ;; esac
        [ "$(printf %s "$view" | grep -o '"trouble":null,"lock":{' | wc -l)" -ge "${rest%%[!0-9]*}" ] || return 0
        case ${view%%\"servers\":*} in *"\"key\":\"$dex_lock_key\""*) echo reserved ;; *) echo gone ;; esac
      }
      [ "$(state)" = reserved ] || exec "$dex_lock_program" "$@"
      "$dex_lock_program" "$@" || exit
      [ "$(state)" != gone ] || touch "${0%/*}/../ended"
      END
        chmod +x "$dex_lock_files/wrapper/dex-lock" || exit
        export PATH="$dex_lock_files/wrapper:$PATH"
      }
    - |
      # Reserve the lock.
      dex_lock_read || [ "$dex_lock_mode" = end ] || exit
      dex_lock_wait=${LOCK_WAIT-}
      if [ "$dex_lock_mode" = continue ]; then
        dex_lock_is_reachable || dex_lock_fail "cannot read the lock; run a new pipeline when the lock servers are reachable"
        dex_lock_has "$DEXLOCK_AS" ||
          dex_lock_fail "this pipeline has no reservation to continue, so another client may have used the lock; run a" \
            "new pipeline, and check that an earlier job has the mode start and a long enough LOCK_FOR"
        dex_lock_wait=0
      elif [ "$dex_lock_mode" = job ] && [ -z "${LOCK_OF-}" ] && dex_lock_has "$dex_lock_pipeline"; then
        dex_lock_fail "this job would wait for its own pipeline, which has reserved the lock; set LOCK_MODE to continue"
      fi
      if [ "$dex_lock_mode" = end ]; then
        dex_lock_release
      else
        [ -n "${LOCK_FOR-}" ] || [ "$dex_lock_mode" = job ] ||
          dex_lock_fail "LOCK_FOR is empty; set it to a time that is longer than the pipeline, such as 2h"
        touch "$dex_lock_files/requested" || exit
        dex_lock_is_reliable || touch "$dex_lock_files/unread"
        dex_lock_note=${LOCK_NOTE:-$(printf %.190s "$CI_JOB_URL")}
        dex_lock_stamp= dex_lock_rule=
        if [ "$dex_lock_mode" = start ]; then
          dex_lock_stamp=$(dex_lock_own_stamp) dex_lock_rule=--unless-stamped=start-
        elif [ "$dex_lock_mode" = continue ]; then
          dex_lock_stamp=$(dex_lock_find_stamp)
        elif [ -z "${LOCK_FOR-}" ]; then
          dex_lock_rule=--renewed
        fi
        if [ -n "$dex_lock_stamp" ]; then
          # A note has at most 200 bytes, of which the stamp needs 19. Each byte that is escaped counts as three.
          while [ "$(printf %s "$dex_lock_note" | LC_ALL=C sed 's|[^A-Za-z0-9._@/+-]|...|g' | wc -c)" -gt 181 ]; do
            dex_lock_note=${dex_lock_note%?}
          done
          dex_lock_note="$dex_lock_note $dex_lock_stamp"
        fi
        dex_lock_made=$(dex_lock_reserve --for="${LOCK_FOR:-$dex_lock_short}" --note="$dex_lock_note" \
          ${dex_lock_rule:+"$dex_lock_rule"} ${dex_lock_wait:+"--wait=$dex_lock_wait"}) || {
          dex_lock_status=$?
          [ "$dex_lock_mode" = start ] && dex_lock_read || exit "$dex_lock_status"
          case $(dex_lock_find_stamp) in '' | "$dex_lock_stamp") exit "$dex_lock_status" ;; esac
          dex_lock_fail "another job of this pipeline has started a deployment with the lock; give each deployment its" \
            "own LOCK_ID, or set LOCK_MODE to continue if both jobs belong to one deployment"
        }
        touch "$dex_lock_files/reserved"
        echo "dex-lock: $LOCK_NAME is reserved as $DEXLOCK_AS"
        if [ -z "${LOCK_FOR-}" ]; then
          dex_lock_since=$(dex_lock_field since_ms "$dex_lock_made")
          dex_lock_start_renewer
          trap dex_lock_check EXIT
          dex_lock_wrap
        fi
      fi
  after_script:
    - *dex-lock-common
    - |
      # Release the lock if no later job will do so. A canceled pipeline skips its cleanup job.
      if [ -e "$dex_lock_files/reserved" ] && [ ! -e "$dex_lock_files/ended" ] &&
        dex_lock_read && dex_lock_is_reachable && ! dex_lock_has "$DEXLOCK_AS"; then
        echo "dex-lock: warning: the reservation expired or was removed during this job, so another client may have" \
          "used the lock; check dex-lock history${LOCK_FOR:+, and make LOCK_FOR longer than the job}" >&2
      fi
      if [ "$dex_lock_mode" = start ] && [ ! -e "$dex_lock_files/reserved" ]; then
        # A reservation with this key may belong to another deployment.
        if [ "$CI_JOB_STATUS" = canceled ] && [ -e "$dex_lock_files/requested" ] && dex_lock_read &&
          [ "$(dex_lock_find_stamp)" = "$(dex_lock_own_stamp)" ]; then
          dex_lock_release
        fi
      elif [ "$dex_lock_mode" = job ] && [ -e "$dex_lock_files/unread" ] && [ ! -e "$dex_lock_files/reserved" ]; then
        # The job has never been able to read the lock, so one attempt is enough.
        dex-lock unreserve -- "$LOCK_NAME" || :
      elif [ "$dex_lock_mode" = job ]; then
        [ ! -e "$dex_lock_files/requested" ] || dex_lock_release
      elif [ "$CI_JOB_STATUS" = canceled ]; then
        dex_lock_release
      fi
      rm -rf "$dex_lock_files"

.dex-lock-end:
  extends: .dex-lock
  stage: .post
  when: always
  dependencies: []
  variables:
    LOCK_MODE: end
  script:
    - echo "This pipeline no longer reserves the lock."

# A retry of a failed job runs only the jobs that were skipped. The job above has already run by then, but this one has not.
.dex-lock-end-after-retry:
  extends: .dex-lock-end
  when: on_success
