# The lock store of a server on which nothing is installed: plain files, moved by mv, served line by line.
# It knows no protocol.  It arrives over ssh behind these assignments:
#   root        the store's directory          connection  24 random hex digits of this connection
#   native=1    use a native dex-lock if there is one      unsynced=1  serve even where syncing is unreliable
#   older_root  where older clients look for the store with the same file remote_path, if not in root: there must be no
#               store, and once a file has its name none can be made
#   misread     more such directories, one a line: beside a store in one of them no group is formed in root
#   kind        files, or direct for the shell client's direct mode.  A store belongs to one kind
#   looks=1     leave nothing behind where there is no store
#   looks=2     the same, but maintain an existing store as usual
#
# root/format, root/incarnation  set once; the incarnation names this very directory
# root/proposed/members          set once: id, epoch and members of the group; `ready` beside it waits to be activated.
#                                What later epochs add stands in group.sh
# root/ID.INCARNATION.eEPOCH/    the active group: one directory KEY per lock and, beside it, the mark m.KEY; in KEY:
#   p.VERSION.CONTENT.BEATS      the one pointer: an empty file whose NAME is the state
#   c.CONTENT  t.OWNER           immutable content `NAME VALUE end`; a ticket, soft state
# root/tmp/PID.CONNECTION.N      not published yet; dead as soon as PID is.  New locks are made there: a file in the
#                                place of root/tmp says where all locks move to, and no version makes a new one any more
# root/floor/f.SERIAL.STATE.FLOOR/  once pruned: the token floor, in the NAME.  New locks are then made here, so renaming
#                                it stops all that were begun under the earlier floor.  root/tmp is then a dangling
#                                link, and root/floor/tmp serves its other purposes.  x.POINTER in KEY: it was removed
#
# An update is one rename of the pointer: versions only grow, so a name is consumed once and never comes back.
# Content is synced before the rename, the rename before `ok`.  `ok` is said only if the path still resolves,
# hence before any sealing (mv root/ID... root/sealed.ID...).  Nobody waits for anybody, so nobody can block.

# shellcheck disable=SC2154  # the assignments
LC_ALL=C; export LC_ALL; IFS=' '; set -fu; temps=0 blocked=- tested='' ways='file fsync dd perl python all none'
# shellcheck disable=SC2034  # The login environment must not set these for inspect.sh.
incarnation='' stage='' mode='' rehearsal=
newline='
'
die() { printf '%s\n' "dex-lock 1 error $*" | { read -r line; printf '%s\n' "$line"; }; exit 1; }
serve_natively() { test "$native" = 1 && has dex-lock && exec dex-lock acceptor --stdio "$root"; }
read_line() { line=; { read -r line < "$1"; } 2> /dev/null; }
flush() {                                     # dd syncs its output, also one that it can only read, as a directory
  case $sync_by in file) sync "$@";; fsync) fsync "$@";; all) sync;; none) ;; journal) flush_journal "$@";;
  dd) for one do dd if=/dev/null conv=notrunc,fsync 1< "$one" || return 1; done;;
  perl) perl -MIO::Handle -e 'for (@ARGV) { open F, "<", $_ and F->sync or exit 1 }' "$@";;
  python) python3 -Sc 'import os, sys; [os.fsync(d) or os.close(d) for f in sys.argv[1:] for d in [os.open(f, 0)]]' "$@";; esac; }
new_temp() { temps=$((temps + 1)); temp_name=$$.$connection.$temps; temp=$dir/tmp/$temp_name
  test ! -h "$dir/tmp" || temp=$dir/floor/tmp/$temp_name; }
new_scratch() { new_temp; test -d "${temp%/*}" || temp=$dir/proposed/$temp_name; }  # A closed store has no tmp.

# --- Open the store, or make a blank one, and greet.
case $root in /*) ;; *) root=./$root;; esac
serve_nothing() {                             # to those who only look
  test_system 2> /dev/null || die unsafe "$tested"
  printf '%s\n' "dex-lock 1 files inc=- boot=- sync=$sync_by proposed=- active=- dir=$root"; exec 2> /dev/null
  while read -r id verb rest; do
    case $verb in N) answer=ok;; P) eval "$rest"; answer=ok;; S) tell_facts;; W) try_write;; *) answer='! gone';; esac; echo "$id $answer"; done; exit; }
# shellcheck disable=SC3013  # A shell without -ef only needs locate.sh more often.
is_located() {                                # This fails if locate.sh or systems.sh may be needed.
  test "$kind$older_root" = files && test -d "$root" && test -d /proc/sys/kernel && has : && test ! -e "${root%/}.locks" || return
  test -e "$root/proposed" || test -e "$root/history" || { test "$misread${root%%/*}" = '' && test ! -e "$root/bin" &&
    test "$root" = "${root#*/dex-lock-*[0-9].[0-9]*.[0-9]}"; } || return
  case $root in .*) test "$PWD" = "${HOME-}" || test "$root" -ef "${HOME-}/$root";; esac; }
is_located 2> /dev/null || { echo dex-lock-locate; read -r line || exit; eval "$line"; }
nothing=; test "$looks" = 0 || test -e "$root/format" || test -e "$root/incarnation" || nothing=1
read_line "$root/format"; format=$line
case $format in
"dex-lock $kind "[123]) ;;                    # 2: it has left the first epoch; 3: it has been pruned
'dex-lock direct'*) die direct "$root";;
'dex-lock lmdb '*) serve_natively; die format "$root is a native store, but dex-lock is missing or disabled on this server";;
'') test ! -e "$root/format" || die unusable "$root/format cannot be read"
  test -e "$root/incarnation" || test -n "$nothing" || serve_natively;;
*) die format "$root/format has an unsupported format or version";; esac
for one in printf mv mkdir rm ln; do has $one || { echo "dex-lock 1 error unsafe missing $one"; exit 1; }; done
place=$root; test -z "$nothing" || until test -e "$place"; do place=${place%/*}; place=${place:-/}; done
# shellcheck disable=SC2086  # locate.sh sets $mode to an option or to nothing.
test -d "$place" || why=$(mkdir -p $mode "$root" 2>&1) || die unusable "$why"
dir=; { cd "$place" && dir=$PWD && cd /; } 2> /dev/null
case $dir in *"$newline"*|[!/]*|'') die unusable "$root cannot be entered. Log in as the account that owns it";; esac
# The first way that works, and that fails where it must: nothing can sync /proc/uptime.  Some say that they did, since
# they sync(2) the whole machine instead, which reports no write error.
for sync_by in $ways; do
  flush "$dir" && { case $sync_by in all|none|journal) ;; *) ! flush /proc/uptime;; esac; } && break
done 2> /dev/null
test "$sync_by$unsynced" != none0 ||
  die nosync "cannot flush writes to disk: no sync, fsync, dd conv=fsync, perl or python3 found"
test "$place" = "$root" || if test -w "$dir"; then serve_nothing; else die unusable "cannot create $root"; fi
if test -z "$format"; then                    # blank: who links first decides; after a crash anyone completes it
  set +f; set -- "$dir"/*; set -f
  test -e "$dir/format" || for file do case ${file##*/} in '*'|tmp|tools|incarnation|lost+found) ;;
    *) die unusable "$dir has other files but no store: use an empty or new directory";; esac; done
  test -z "$nothing" || serve_nothing
  temp=$dir/tmp/$$.$connection.0
  why=$({ mkdir -p "$temp" && echo "$connection" > "$temp/incarnation" &&
    echo "dex-lock $kind 1" > "$temp/format"; } 2>&1) || die unusable "$why"
  exec 2> /dev/null
  made=$temp; test_tools; temp=$made
  case $tested in ok|'') ;; *) rm -rf "$temp"; rmdir "$dir/tmp"; die unsafe "$tested";; esac
  flush "$temp/incarnation" "$temp/format" || die unusable "sync fails in $dir"
  ln "$temp/incarnation" "$dir/incarnation"; ln "$temp/format" "$dir/format"
  flush "$dir" || die unusable "sync fails in $dir"
  flush "$dir/.."; rm -rf "$temp"; read_line "$dir/format"
  case $line in "dex-lock $kind "[123]) ;;
  *) die unusable "cannot create hard links in $dir, or it holds another kind of store";; esac; fi
exec 2> /dev/null
read_line "$dir/incarnation"; incarnation=$line; case $incarnation in *[!0-9a-f]*) incarnation=;; esac
test ${#incarnation} = 24 || die corrupt "$dir/incarnation is missing or damaged"
test -d "$dir/tmp" || mkdir "$dir/tmp"
boot=-; case $(stat -f -c %T "$dir") in       # elsewhere a rename may be lost without a new boot
ext*|xfs|btrfs|zfs|f2fs|jfs|reiserfs|bcachefs) read_line /proc/sys/kernel/random/boot_id; boot=${line:--};; esac
# A remount also loses renames.  Each mount gets a new directory in /sys/fs, and Linux 4.14 and later never reuse its inode.
find_mount() {
  read_line /proc/sys/kernel/osrelease; case $line in [23].*|4.?.*|4.1[0-3].*) return 1;; esac
  one=$(stat -c %d "$dir/incarnation"); case $one in ''|*[!0-9]*) return 1;; esac
  one=/sys/dev/block/$((one >> 8 & 4095)):$((one & 255 | one >> 20 << 8))
  set +f; set -- /sys/fs/ext4/* /sys/fs/xfs/* /sys/fs/f2fs/*; set -f
  # shellcheck disable=SC3013
  for file do mount=$file; test "/sys/class/block/${file##*/}" -ef "$one" && test -r "$file" && exec 8< "$file" &&
    one=$(stat -c %i "$file") && is_mounted && boot=$boot-m$one && return; done; }
# shellcheck disable=SC3013
is_mounted() { test "$mount" -ef /dev/fd/8; }
test "$boot" != - && find_mount || mount=     # Heartbeats are synced if $mount is empty.
find_newest() {                               # the highest NUMBER for which there is $1NUMBER; 0: none
  newest=0; set +f; set -- "$1"*; set -f
  for file do file=${file##*e}; case $file in ''|*[!0-9]*|??????????*) ;;
    *) test "$file" -le "$newest" || newest=$file;; esac; done; }
read_proposed() {                             # $at and $before: of a later epoch than the first
  find_newest "$dir/proposed/e"; file=$dir/proposed/members; test "$newest" = 0 || file=$dir/proposed/e$newest
  at='' before='' end='' copy=''              # The second line is a copy. Released clients do not write it.
  { read -r group epoch members at before end; read -r copy; } < "$file"
  test "${end:-$at}" = end && case $copy in ''|"$group $epoch $members $at${end:+ $before $end}") ;; *) false;; esac; }
proposed=- active=- more=; set +f; set -- "$dir"/*".$incarnation.e"*; set -f
if test -d "$dir/proposed" || test -e "$1"; then
  read_proposed || die corrupt "$dir/proposed/members is missing or damaged"
  proposed=$group:$epoch:$members where=$group.$incarnation.e$epoch
  test ! -d "$dir/$where" || active=$where
  set +f; set -- "$dir/$group".*".e$epoch"; set -f
  test "$active" != - || test ! -d "$1" || test "$1" = "$dir/$where" ||
    die corrupt "$dir/incarnation is damaged: it does not match $1"
  # If sealing was interrupted, an older sealed epoch must not be reported as the latest one.
  test -z "$before" || { more="at=$at before=$before "; find_newest "$dir/$group.$incarnation.e"; old=$newest
    test "$old" -lt "$epoch" || old=0; find_newest "$dir/sealed.$group.$incarnation.e"
    test "$newest" -le "$old" || more="${more}sealed=$newest "; }; fi
test "$tested" != ok || { find_tools; trust_tools; }
printf '%s\n' \
  "dex-lock 1 files inc=$incarnation boot=$boot sync=$sync_by proposed=$proposed active=$active ${more}dir=$dir"
test "$tested" = ok || find_tools        # This runs while the handshake is on its way to the client.

# --- What a verb answers stands in $answer; "=" stands for "= $pointer $name $value".
reply() {
  test -z "$mount" || is_mounted || exit 1    # The boot ID of this connection is out of date.
  case $answer in =) echo "$id = $pointer $name $value";; *) echo "$id $answer";; esac
  test "$answer" != '! sync' || exit 1; }
finish() {                                    # Replies, and then does what can wait.  $1 is passed to clean.
  reply; case $hint$answer in wakeok*) wake_first;; soon*) set -- "${1:-remove_many}";; esac
  case $after_reply$answer in clean=|cleanok*) clean "${1-}";; esac; }
absent() { answer='! gone'; test ! -d "$dir/sealed.$where" || answer='! sealed'; return 1; }
fault() { if test -d "$2"; then answer="! $1"; return 1; else absent; fi; }
is_closed() { case ${staging##*/} in *.closed.*) ;; *) return 1;; esac; }
closed() { file=$dir/tmp; if find_floor && is_closed; then file=$dir/floor/text; fi
  test -f "$file" && read_line "$file" && answer="! closed $line"; }
# The error of mkdir distinguishes a missing permission from a read-only file system.
full() { test "$blocked" != "$id" || { answer='! mutex'; return 1; }; fault "write $(cd "$1" && test ! -w . && mkdir .w 2>&1 && rm -r .w)" "$1"; }
sync_moved() { flush "$@" || fault sync "$1"; }                        # $1: a directory that only sealing moves
sync_shared() { flush "$@" || test ! -e "$1" || { answer='! sync'; return 1; }; }  # $1: others may have removed it
is_word() { case $1 in ''|-*|*[!!-~]*|*[\\\"\']*) return 1;; esac; }
is_pointer() {                                # VERSION.CONTENT.BEATS, the version of at most 18 digits
  case $1 in *[!a-z0-9_.-]*|*.*.*.*) return 1;; ?*.?*-?*.?*) ;; *) return 1;; esac
  case ${1%%.*} in *[!0-9]*|0?*|???????????????????*) return 1;; esac; }

find_floor() {                                # Sets $floor, and $staging with its $serial, where new locks are made.
  floor='' staging=$dir/tmp serial='' rereads=0; test -d "$dir/floor" || test -h "$staging" || return 0
  while rereads=$((rereads + 1)); test $rereads -le 100; do set +f; set -- "$dir"/floor/f.*.*.*; set -f
    if test $# != 1 || test ! -d "$1"; then continue; fi
    test "${1##*.}" = 0 || floor=${1##*.}; test -n "$floor" || test -h "$staging" || return 0
    staging=$1 serial=${1##*/f.}; serial=${serial%%.*}; return; done
  answer='! corrupt the token floor is missing: floor'; return 1; }

# LOCK [OTHER PATH TO IT].  A removed lock has x.POINTER, or has lost both its pointer and its marker.  A listing can miss
# a pointer that is being renamed, but each rename is followed by mark(), so that cannot happen every time.
is_removed() {
  marker=${1%/*}/m.${1##*/} place=${2-$1} misses=0; test -h "$dir/tmp" || return
  set +f; set -- "$place"/x.*; set -f; test ! -e "$1" || return 0
  while misses=$((misses + 1)); test $misses -le 100; do set +f; set -- "$place"/p.*; set -f
    test "$1" = "$place/p.*" && test ! -e "$marker" && test -d "$place" || return; done; }

# Reads the lock: $pointer with its $version and $content, and what that holds: $name $value.
look() {
  tries=0; while tries=$((tries + 1)); pointer='' content=''; test $tries -le 100; do
    set +f; set -- "$lock"/p.*; set -f; found=${1##*/p.}
    if test $# -gt 1; then answer='two pointers'
    elif test -e "$1"; then answer='a bad pointer'
      if is_pointer "$found"; then
        pointer=$found version=${found%%.*} content=${found#*.}; content=${content%.*}
        answer="no whole content c.$content"
        if { end=; read -r name value end < "$lock/c.$content"; test "$end" = end; } &&
          is_word "$name" && is_word "$value"; then answer='='; return; fi; fi
    elif is_removed "$lock"; then find_floor && answer=-$floor; return
    elif test -d "$lock"; then answer='no pointer'
    elif test ! -d "$dir/$where"; then absent; return
    elif test -e "$dir/$where/m.$key"; then answer='the directory was removed'
    else find_floor && answer=-$floor; return; fi; done  # no whole picture: a rename was in flight, look again
  answer="! corrupt $answer: $where/$key"; }

# The marker lets look() detect a deleted directory, and proves the path.  It is a link to the pointer, so it cannot
# appear after the lock has been pruned.
mark() {
  tries=0; until test -e "$dir/$where/m.$key"; do set +f; set -- "$lock"/p.*; set -f
    if ln "$1" "$dir/$where/m.$key"; then sync_moved "$dir/$where" "$dir/$where/m.$key"; return; fi
    if is_removed "$lock" || { test ! -d "$lock" && test -h "$dir/tmp"; }; then test -d "$dir/$where" || absent; return; fi
    tries=$((tries + 1)); test $tries -le 20 || full "$lock" || return; done; }

# Removes content that can never become current: $pointer was current, and versions only grow.  They start again after
# the lock has been pruned, so the listing must still show that pointer.  $1 is a function to call instead of rm.
clean() {
  remove=${1:-rm -rf}; set +f; set -- "$lock"/*; set -f; current=
  for file do shift; part=${file##*/}; case $part in
    p."$pointer") current=1; continue;;
    c."$content") continue;;
    c.*-*) part=${part#c.}; part=${part%%-*}; case $part in *[!0-9]*) continue;; esac
      test "$part" -le "$version" || continue;;
    [0-9]*) ;;                                # a create that lost
    *) continue;; esac; set -- ${1+"$@"} "$file"; done
  test $# = 0 || test -z "$current" || $remove "$@"; }

# Moves the pointer from $old to $1, whose content is $2: the rename decides.  Some shells count with only 32 bits.
swap() {
  test "$version" -lt 1999999999 || test "$(test 4294967296 -gt 1 && echo $((65536 * 65536)))" = 4294967296 ||
    { test "$content" = "$2" || rm -f "$lock/c.$2"; answer='! worn'; return; }
  if mv -f "$lock/p.$old" "$lock/p.$1"; then pointer=$1 version=${1%%.*} content=$2
  else look; fi                               # NFS may deny what it did
  after_reply=clean; case $answer$pointer in
  "=$1") case $verb$mount in C*|H) sync_moved "$lock" || return;; esac; mark && answer="ok $1";;
  "=$old") test "$content" = "$2" || rm -f "$lock/c.$2"; full "$lock";; esac; }

# Names the fields of a request by its verb, and refuses what makes no sense.
is_valid() {
  answer='! bad'; old=$field1
  case $verb in [ABEFNOPRSW]) return;; esac
  case $verb$key in X-) ;; X*) is_word "$key" || return;; ?*[!a-z0-9_%-]*) return 1;; esac
  test ${#key} -le 200 || return
  case $where in *[!a-z0-9.]*|*.*.*.*) return 1;; ?*".$incarnation.e"?*) ;; *) absent; return;; esac
  case $verb in
  C) is_valid_content;;
  H) beats=$field2; case $beats in *[!0-9_]*) return 1;; esac; test ${#beats} -le 180;;
  esac; }

set +f; set -- "$dir"/tmp/[0-9]* "$dir"/proposed/[0-9]* "$dir"/floor/*/[0-9]*; set -f  # what dead connections left unpublished
has kill && for file do pid=${file##*/}; pid=${pid%%.*}; case $pid in *[!0-9]*) ;;
  *) kill -0 "$pid" || { new_temp; mv -f "$file" "$temp" && rm -rf "$temp"; };; esac; done  # moved away first

staged=; while { test -z "$staged" || test "$last_verb" = c || commit; }; read -r id verb where key field1 field2 field3 field4 field5 rest; do
  all=$where$key$field1$field2$field3$field4$field5$rest; test ${#all} -le 16384 || verb=
  case $id in ''|*[!0-9]*|??????????*) id=0 verb=;; esac
  last_verb=$verb hint=; test "$verb" != c || verb=C staged="$staged "
  # shellcheck disable=SC2086  # counts the fields: no globbing (set -f), split at blanks only
  set -- $where $key $field1 $field2 $field3 $field4 $field5 ${rest:+more}
  case $verb$#$rest in [GDX]2|[LQ][23]|C7|C8wake|C8soon|H4|T[45]|[KV]1|[NSW]0|[ABEFOPRU][0-9]*) ;; *) echo "$id ?"; continue;; esac
  lock=$dir/$where/$key after_reply=; if is_valid && may_vote; then
    case $verb in [GDCHTLQ]) look;; esac
    case $verb$answer in
    D=) sync_moved "$lock" "$dir/$where" && mark;;
    C=) test "$old" != "$pointer" || update ${staged:+stage};;
    C-*) test "$old" != "$answer" || create;;
    H=) test "$old" != "$pointer" || swap "$((version + 1)).$content.$beats" "$content";;
    Q=) tell_quiet;; T=) post_ticket;; L=) list_tickets;; K*) list_keys;; N*) answer=ok;; S*) tell_facts;;
    W*) try_write;; V*) find_floor && answer="= -$floor";; U*) prune;;
    P*) eval "$where $key $field1 $field2 $field3 $field4 $field5 $rest"; answer=ok;;
    [ABEFORX]*) change_group;; esac; fi
  test -z "$answer" || finish; done
