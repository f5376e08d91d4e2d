# verify-port --server runs the program that clients send to an SSH lock server, through a pipe instead of ssh.
# docs/internals/files-store.md describes the requests.

# shellcheck disable=SC2154,SC2317  # verify-port and common.sh set the variables, and check() calls the functions.
sources=$here/lib/store
[ -d "$sources" ] || sources=$here/../src/client/backends/ssh/shell
# This is the login command from store_text.cpp.
login='read -r n; p=; while test $n -gt 0; do d=$(dd bs=$n count=1 2>/dev/null; echo .); case $d in .) exit 1;; esac; d=${d%.}; p=$p$d; n=$((n-${#d})); done; eval "$p"'
incarnation=abcdefabcdefabcdefabcde0
where=g.$incarnation.e1

without_comments() { sed -e '/^ *#/d' -e "s/  *# [^'\"]*\$//" "$sources/$1.sh"; }

# connect DIGIT sends the requests on standard input. Concurrent connections need different digits. With this kind of
# store, the program always asks for the first line of `parts`.
connect() {
  payload="root='$PWD/store' connection=${incarnation%0}$1 native=0 unsynced=0 looks=0 kind=direct older_root= misread=
$store_program"
  { printf '%s\n%s' "${#payload}" "$payload" && cat parts -; } | env LC_ALL=C "${VERIFY_SHELL:-/bin/sh}" -c "$login"
}

# replies REQUEST... prints the replies on one line.
replies() {
  # shellcheck disable=SC2005,SC2046
  echo $(printf '%s\n' "$@" | connect 0 | sed -e '/^dex-lock 1 files /d' -e '/^dex-lock-locate$/d' -e '/^0 ok$/d')
}

is_accepted() {
  store_program=$(without_comments tools && without_comments store) || return 1
  # shellcheck disable=SC2046
  printf '%s ' $(without_comments locate && without_comments systems) >parts && echo >>parts
  for part in create group prune; do
    # shellcheck disable=SC2046
    printf '%s ' 0 P $(without_comments "$part") && echo
  done >>parts
  handshake=$(connect 0 </dev/null | sed -e '/^dex-lock-locate$/d' -e '/^0 ok$/d')
  case $handshake in
    'dex-lock 1 files '*) return 0 ;;
    *'unsafe mv' | *'unsafe ln') echo "${handshake##* } is not atomic here; put GNU coreutils or BusyBox first in PATH" ;;
    *'unsafe sync') echo 'only a plain sync works here, and it need not wait for the disk; install perl or python3, or use another server' ;;
    *'unsafe windows'*) echo 'two renames of one file may both succeed on Windows; use Cygwin or another server' ;;
    *'unsafe missing'*) echo "the program ${handshake##* } was not found; install it, or add it to PATH" ;;
    '') echo 'the program did not start; the server needs env, dd and a POSIX shell as /bin/sh' ;;
    *) printf '%s\n' "$handshake" ;;
  esac
  return 1
}

stores_a_lock() {
  same "$(replies '1 F g 1 m' '2 A g 1' "3 C $where a - w 0 a one" "4 C $where a 0.0-w.0 w 0 a two" "5 H $where a 1.1-w.0 7")" \
    "1 = g 1 m 2 ok $where 3 ok 0.0-w.0 4 ok 1.1-w.0 5 ok 2.1-w.7" &&
    same "$(replies "1 C $where a 1.1-w.0 x 0 a stale" "2 D $where a")" '1 = 2.1-w.7 a two 2 = 2.1-w.7 a two'
}

changes_members() {
  where=g.$incarnation.e2
  same "$(replies '1 E g 2 m new old' '2 R g 1' '3 O g 2 8 all' 'a a two' '4 B g 2' "5 D g.$incarnation.e1 a" "6 D $where a")" \
    "1 = g 2 m new old 2 k a 1-w 2 v a two end 2 v - 2 . 1 3 ok 4 ok $where 5 ! sealed 6 = 0.0-loaded.0 a two"
}

# Each writer tries to create each lock, and then to replace whatever was created.
one_writer_wins() {
  locks='0 1 2 3 4 5 6 7 8 9'
  for writer in 1 2 3 4; do
    for lock in $locks; do
      echo "1$lock C $where r$lock - w$writer 0 r created"
      for creator in 1 2 3 4; do echo "2$lock C $where r$lock 0.0-w$creator.0 w$writer 0 r changed"; done
    done | connect "$writer" >"race$writer" &
  done
  wait
  cat race1 race2 race3 race4 >race
  # A creator whose lock was replaced immediately does not learn that it has won, so only the replacements are counted.
  for lock in $locks; do
    same "$(sed -n "s/^2$lock ok .*/a winner/p" race)" 'a winner' || return 1
  done
  same "$(sed -n '/^[0-9]* [!?]/p' race)" ''
}

prunes() {
  same "$(replies "1 U $where raise - 9" "2 U $where remove a:0.0-loaded.0" "3 G $where a" "4 C $where a -9 w 0 a new")" \
    '1 = -9 2 v a 2 ok 3 -9 4 ok 0.0-w.0'
}

trap 'wait; exit 130' INT TERM HUP
enter_scratch "${2:-${HOME:-.}}"
check "the shell and the tools are accepted" is_accepted
[ "$failed" -eq 0 ] || exit 1
method=${handshake#* sync=}
echo "      sync method: ${method%% *}"
check "a lock is stored and renewed, and an outdated write is refused" stores_a_lock
check "a membership change keeps the lock" changes_members
check "exactly one of four concurrent writers wins" one_writer_wins
check "a lock is pruned and created again" prunes
