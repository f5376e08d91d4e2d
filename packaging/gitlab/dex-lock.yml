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
  dex_lock_release() {
    dex-lock unreserve -- "$LOCK_NAME" ||
      dex_lock_fail "the release failed; wait until the reservation expires, or run: dex-lock unreserve $LOCK_NAME --as $DEXLOCK_AS"
  }
  dex_lock_mode=${LOCK_MODE:-job}
  dex_lock_files=$CI_PROJECT_DIR.tmp/dex-lock-$CI_JOB_ID
  dex_lock_pipeline=$CI_SERVER_HOST/pipeline-$CI_PIPELINE_ID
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
          http://* | https://*) curl -fsSL --max-time 300 --url "$LOCK_ARCHIVE" ;;
          *) cat <"$LOCK_ARCHIVE" ;;
        esac >"$dex_lock_files/archive" || dex_lock_fail "cannot read the archive; check LOCK_ARCHIVE"
        [ "$(sha256sum <"$dex_lock_files/archive")" = "${LOCK_SHA256-}  -" ] ||
          dex_lock_fail "the archive does not match LOCK_SHA256; copy its checksum from the release's SHA256SUMS"
        tar -xzf "$dex_lock_files/archive" --strip-components=1 -C "$dex_lock_files" || exit
      fi
      command -v dex-lock >/dev/null ||
        dex_lock_fail "the program was not found; install it on PATH, or set LOCK_ARCHIVE and LOCK_SHA256"
    - |
      # Reserve the lock.
      dex_lock_read || exit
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
        [ -n "${LOCK_FOR-}" ] || dex_lock_fail "LOCK_FOR is empty; set it to a time that is longer than the job, such as 2h"
        touch "$dex_lock_files/requested" || exit
        dex-lock reserve --for="$LOCK_FOR" --note="${LOCK_NOTE:-$(printf %.190s "$CI_JOB_URL")}" \
          ${dex_lock_wait:+"--wait=$dex_lock_wait"} ${LOCK_OF:+"--of=$LOCK_OF"} -- "$LOCK_NAME" || exit
        touch "$dex_lock_files/reserved"
      fi
  after_script:
    - *dex-lock-common
    - |
      # Release the lock if no later job will do so. A canceled pipeline skips its cleanup job.
      if [ -e "$dex_lock_files/reserved" ] && dex_lock_read && dex_lock_is_reachable && ! dex_lock_has "$DEXLOCK_AS"; then
        echo "dex-lock: warning: the reservation expired or was removed during this job, so another client may have" \
          "used the lock; check dex-lock history, and make LOCK_FOR longer than the job" >&2
      fi
      if [ "$dex_lock_mode" = job ]; then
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
