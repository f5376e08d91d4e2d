# Adapts store.sh to ESXi, HP-UX and Cygwin.  It is sent after locate.sh, in the same way, so a blank must be able to
# replace every newline.  None of this has run on those systems, only on the stand-ins in tests/platforms/stand-ins.

# shellcheck disable=SC2034,SC2154,SC2317  # store.sh has these variables, and calls these functions.

# This replaces `command -v`.  It finds a program even if a function has the same name.
search_path() {
  (IFS=:; for one in $PATH; do if test -f "$one/$1" && test -x "$one/$1"; then echo "$one/$1"; exit; fi; done;
    type "$1" > /dev/null 2>&1 && echo "$1"); };
{ command -v :; } > /dev/null 2>&1 || eval 'command() { search_path "$2"; }';
has python3 || ! has python || python3() { python "$@"; };

# Sets $place to the physical path of the nearest directory that exists.
find_place() {
  place=$root; until test -d "$place"; do place=${place%/*}; place=${place:-/}; done;
  place=$(cd -P "$place" && pwd -P); };

# These systems cannot sync a directory, but their journal commits changes in order.  Renaming and syncing a new file
# therefore makes all earlier changes durable.  A store without tmp and proposed has no changes yet.
flush_journal() (
  barrier=; for one do if test -d "$one"; then barrier=1; else sync_file "$one" || exit; fi; done;
  new_scratch; test -n "$barrier" && test -d "${temp%/*}" || exit 0;
  true > "$temp.a" && env mv -f "$temp.a" "$temp.b" && sync_file "$temp.b"; barrier=$?;
  rm -f "$temp.a" "$temp.b"; exit $barrier );

# VxFS promises durable renames only with these two mount options.  df may wrap its line.
is_on_vxfs_log() {
  find_place; point=$(df -P "$place") && point=${point##* } || return;
  while read -r one file part line rest; do
    case $file:$part:,$line, in "$point":vxfs:*,log,* | "$point":vxfs:*,delaylog,*) return 0;; esac;
  done < /etc/mnttab; return 1; };

# Cygwin opens the source of a rename or link first, and then acts on that file whatever its name is by then.  The mutex
# keeps other renames from falling in between.  The tool inherits the lock, so killing the shell does not free it early.
# Relative paths occur only in private directories.  After a timeout, the rest of that request fails immediately.
exclusively() {
  for last do :; done; case $nothing$last in /*) ;; *) env "$@"; return;; esac;
  test "$blocked" != "${id-}" || return;
  flock -w 3 -E 75 "$dir/.mutex" "$@"; last=$?; test $last = 75 || return $last;
  test -n "${id-}" || die later "another process holds $dir/.mutex"; blocked=$id; return 1; };

# Windows promises only that the flushed file itself is durable, so a new pointer is flushed too.  It also refuses to
# rename a directory while a file below it is open.
move_exclusively() {
  test "$1" != -f || shift;
  case ${2##*/} in p.*)
    exclusively sh -c 'mv -f "$0" "$1" || exit 1; dd if=/dev/null of="$1" conv=nocreat,notrunc,fsync || exit 74' "$1" "$2" && return;
    test $? != 74 || unflushed=${id-}; return 1;; esac;
  for last in 1 2 3 4 5 6 7 8 9 10; do exclusively mv -f "$1" "$2" && return;
    case $1 in /*) test -d "$1" && test ! -e "$2" && test "$blocked" != "${id-}" || return;; *) return 1;; esac; sleep 0.1; done; return 1; };

# Older versions would rename without the mutex, so the store gets a format that they refuse.  A store in their format
# stays refused for the same reason.
adapt_to_cygwin() {
  read_line "$root/format"; case $line in 'dex-lock files '*) return;; esac;
  has flock || die unsafe missing flock; find_place;
  case $place in //*) false;; *) df -l -t ntfs "$place" > /dev/null;; esac ||
    die unusable "$place is not on a local NTFS drive. Set remote_path to a directory on one";
  test "$kind" != files || kind=files-mutex; ways=journal unflushed=-;
  sync_file() { test "$unflushed" != "${id-}" && dd if=/dev/null of="$1" conv=nocreat,notrunc,fsync; };
  mv() { move_exclusively "$@"; }; ln() { exclusively ln "$@"; };
  find_program() { search_path "$1"; }; };

# MSYS2 can call itself Cygwin, but its locks are invisible to Cygwin's.
case $(uname -s) in
  VMkernel) find_place; case $place in /vmfs/volumes/?*) ;;
    *) die unusable "$place is in memory on ESXi, so a reboot would lose the locks. Use a directory below /vmfs/volumes";; esac;;
  HP-UX) PATH=$PATH:/opt/perl/bin; if has perl && is_on_vxfs_log; then ways=journal;
    sync_file() { perl -MIO::Handle -e 'open F, "+<", $ARGV[0] and F->sync or exit 1' "$1"; }; fi;;
  CYGWIN_NT*) test "$(uname -o)" != Cygwin || adapt_to_cygwin;;
esac 2> /dev/null;
