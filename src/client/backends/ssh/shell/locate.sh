# Finds the store that $root means, or refuses to serve.  store.sh requests this file before its handshake, and only if the
# store has no group yet, or if the directory or the system is unusual.  A blank must be able to replace every newline.
#
# Versions up to 0.4.0 resolve a relative path in the working directory, so their store can be there, in the home directory,
# or wherever a login script led earlier.  A symbolic link makes the first two places one store for all versions.

# shellcheck disable=SC2034,SC2154  # the variables of store.sh
is_store() { test -e "$1/format" || test -e "$1/incarnation"; };
is_same_directory() { test -d "$1" && test -d "$2" && test "$(cd -P "$1" && pwd -P)" = "$(cd -P "$2" && pwd -P)"; };
is_on_network() {
  case $(stat -f -c %T "$1" 2> /dev/null) in nfs*|cifs|smb*|*afs|ceph|lustre|gpfs|autofs|fuse*) return 0;; esac; return 1; };

# Sets $mode if the directory $1 is missing and is to be private.  It keeps the umask below a directory that was prepared for a
# group, which /tmp is not.  Otherwise, the parents that are created for it must not look like such a directory.
choose_mode() {
  test ! -d "$1" || return 0; one=$1; until test -d "$one"; do one=${one%/*}; one=${one:-/}; done;
  case $(ls -ldL "$one" 2> /dev/null) in d????w??w[tT]*) ;; d????w*) return 0;; esac; mode=-m700; umask go-w; };

# Only dex-lock can read a native store's group, but the file history appears with the first grant.
has_group() {
  if test -e "$1/proposed" || test -e "$1/history"; then return 0; fi; test -e "$1/records" || return;
  case $1 in /*) one=$1;; *) one=$PWD/$1;; esac;
  case $("${dex_lock_program:-dex-lock}" acceptor --stdio "$one" < /dev/null 2> /dev/null) in *' proposed=- '*) return 1;; esac; return 0; };

# A store without a group has no locks.
are_unrelated() { test -e "$here/unrelated" || test -e "$home/unrelated"; };
refuse_two_stores() {
  ! is_store "$here" || ! is_store "$home" || is_same_directory "$here" "$home" || are_unrelated || ! has_group "$here" || ! has_group "$home" ||
    die unusable "there are two stores, $PWD/$below and $home, because a login script changes the directory, so a lock could have two holders. Stop all jobs, then remove the store that they do not use. If both are intended, create the file $home/unrelated"; };

# A store in a third place could also be a backup or belong to other clients, so it is reported but never used.
# shellcheck disable=SC3067,SC2319  # A shell without -O returns a status above 1.
refuse_stray_store() {
  for one do if { test -e "$one/proposed" || test -e "$one/records"; } && test ! -e "$one/unrelated" && test -w "$one" &&
    { test -O "$one" || test $? -gt 1; } 2> /dev/null && ! is_same_directory "$one" "$root"; then
    die unusable "a cd in a login script may have put the locks in $one. If that store is a backup or serves other clients, create the file $one/unrelated. Otherwise, replace $home with a symbolic link to it"; fi; done; };
search_stores() {
  for place in "$login" "/home/${LOGNAME:-root}" /srv /opt /var/www /app /data; do ! is_on_network "$place" || continue; set +f;
    set -- "$place/$below" "$place"/*/"$below" "$place"/*/*/"$below" "$place"/*/*/*/"$below"; set -f;
    refuse_stray_store "$@"; done;
  test -z "$other" || { set +f; set -- "${PWD%/*}"/*/"$below"; set -f; refuse_stray_store "$@"; }; };

# $1 is a directory in which older clients would look for the store.
refuse_store_in() {
  case $1 in /*) place=$1;; *) place=./$1;; esac;
  test ! -d "$place" || { test ! -e "$root" || die both "$1"; die other "$1"; }; };

# Once a file has the name $older_root, older clients cannot create a store there.
block_older_root() {
  refuse_store_in "$older_root"; file=$place; test "$looks" != 1 || return 0;
  test -e "$file" || { mkdir -p "${file%/*}"; echo "the locks are in $root" > "$file"; sync; } 2> /dev/null;
  refuse_store_in "$older_root"; until test -e "$place"; do place=${place%/*}; place=${place:-/}; done;
  test -e "$file" || test ! -w "$place" || die unusable "cannot create $file"; };

# Clients may name an installation by a link or by its target, so both places become one directory.
share_with_target() {
  one=$(cd -P "$place" && pwd -P).locks || return 0;
  if test "$looks" = 1; then test -d "$place.locks" || { beside=$one/dex-lock-store; return 0; };
  elif test -d "$one"; then test -d "$place.locks" || ln -s "$one" "$place.locks";
  else (choose_mode "$place.locks"; mkdir -p "$place.locks") && ln -s "$place.locks" "$one"; fi 2> /dev/null;
  test ! -d "$one" || is_same_directory "$one" "$place.locks" ||
    die unusable "there are two stores for one installation, in $place.locks and $one, so a lock could have two holders. Stop all jobs, then remove the one that they do not use"; };

# Adds to $releases the remote_path of each of these stores that has locks which this account could use.
note_releases() {
  set -f; for file do if test -w "$file" && has_group "$file"; then file=${file%.locks/dex-lock-store};
    case "$releases," in *", $file,"*) ;; *) releases="$releases, $file";; esac; fi; done; };

# Looks for the locks of other releases next to the path $1.  A server may lack either archive, so a directory also counts
# as a release if it only has the name of one.
find_releases() {
  outer=$1 inner=;
  test -f "$1/bin/get-lock" || while :; do
    case ${outer##*/} in dex-lock-*[0-9].[0-9]*.[0-9]*) break;; "$outer") return 0;; esac;
    inner=/${outer##*/}$inner outer=${outer%/*}; done;
  set +f; note_releases "${outer%/*}"/*"$inner.locks/dex-lock-store" "${outer%/*}"/dex-lock-*[0-9].[0-9]*.[0-9]*"$inner"; };

# Each archive unpacks to a directory with its version in the name, so an upgrade can change remote_path by accident.
refuse_new_release() {
  if test -d "$beside" || is_store "$root" || is_store "$place"; then return 0; fi; releases=;
  if test -h "$place" && outer=$(cd -P "$place" 2> /dev/null && pwd -P); then
    test ! -d "$outer.locks/dex-lock-store" || return 0; find_releases "$outer"; fi;
  find_releases "$place";
  test -z "$releases" ||
    die unusable "$place would get new locks, but another installation already has locks (${releases#, }), so a lock could have two holders. After an upgrade, keep the earlier path in remote_path, even if that installation is gone. If you want separate locks, create the directory $beside on each server"; };

# An installation of dex-lock gets its store next to it, where an upgrade does not delete it.  That place depends only on the
# path, so every account finds it.  Released clients refuse an installation, but they create a store while it is missing.
# Such a store is disabled if it has no group yet, so that it never gets one.
leave_installation() {
  case $root in /*) place=$root;; *) place=${HOME:-$PWD}/${root#./};; esac;
  while :; do case $place in */) place=${place%/};; */.) place=${place%/.};; *) break;; esac; done;
  case $place in */..) place=$(cd -P "$place" 2> /dev/null && pwd -P) || return 0;; esac; beside=$place.locks/dex-lock-store;
  refuse_new_release; test -f "$place/bin/get-lock" || test -d "$beside" || return 0;
  read_line "$place/format"; if test "$line" != 'dex-lock moved 1' && { is_store "$root" || is_store "$place"; }; then
    has_group "$beside" || return 0;
    { ! has_group "$root" && ! has_group "$place"; } ||
      die unusable "there are two stores, $place and $beside, because an older client created one during an upgrade, so a lock could have two holders. Stop all jobs, then replace $place with a new installation";
    test "$looks" = 1 || { echo 'dex-lock moved 1' > "$place/.$connection" && mv -f "$place/.$connection" "$place/format"; } 2> /dev/null ||
      die unusable "$place has an empty store that older clients could use. Remove its files format and incarnation"; fi;
  { test ! -d "$place/state" && test ! -d "$place/internals"; } ||
    die unusable "$place contains the original dex-lock, whose locks this program cannot see. Unpack dex-lock in a new directory";
  test -d "$place.locks" || test -w "${place%/*}/" ||
    die unusable "$place is an installation, so its locks belong in $place.locks, which this account cannot create. Create that directory, and let this account write to it";
  test ! -h "$place" || share_with_target; root=$beside misread=; };

# Version 0.1.0 took quotes and comments in remote_path literally.  A comment with a slash made directories around the store.
refuse_misread_store() {
  IFS=$newline; for one in $misread; do IFS=' '; refuse_store_in "$one"; done; IFS=' ';
  set +f; set -- "$root #"*; set -f;
  for one do one=$(find "$one" -type f -name incarnation 2> /dev/null); one=${one%%"$newline"*};
    test -z "$one" || refuse_store_in "${one%/*}"; done; };

# Sets $root, and $other to the place that should become a link to it.  A new store belongs in the home directory,
# unless that is on the network, where other servers may share it.
choose_root() {
  below=${root#./}; while test "$below" != "${below%/}"; do below=${below%/}; done;
  case ${HOME-} in /*) login=$HOME;; *) login=$PWD;; esac;
  here=./$below home=${login%/}/$below; refuse_two_stores;
  if is_same_directory . "$login"; then other=;
  elif are_unrelated || { ! is_store "$home" && is_on_network "$login"; }; then return 0;
  elif is_store "$here" && { has_group "$here" || ! has_group "$home"; }; then other=$home;
  elif is_store "$home" || { test ! -e "$here" && test -w "$login"; }; then root=$home other=$here; fi;
  test ! -h "$home" || test -e "$home" || is_store "$here" ||
    die unusable "$home is a link to a store that is missing. Mount its file system, or remove the link if the store is lost"; };

# ln is given the parent directory, so that it fails if an older client has just created a store at the link's place.
link_other() {
  case $root in /*) one=$home;; *) one=$PWD/$below;; esac;
  mkdir -p "${one%/*}/" "${other%/*}/" && ! is_same_directory "${one%/*}/" "${other%/*}/" && ln -s "$one" "${other%/*}/"; };

locate_store() {
  test -z "${older_root-}" || block_older_root;
  test -z "${kind-}" || leave_installation;
  below='' other=''; case $root in /*) ;; *) choose_root;; esac;
  if ! has_group "$root"; then test -z "$misread" || refuse_misread_store; test -z "$below" || search_stores; fi;
  test "$looks" != 0 || choose_mode "$root";
  if test -n "$other" && test "$looks" != 1; then link_other 2> /dev/null; refuse_two_stores; fi; };

# With looks=2, a first pass changes nothing.  Links and markers are only added for a store that has a group.
if test "$looks" = 2; then first_root=$root first_misread=$misread looks=1; locate_store; looks=2;
  if has_group "$root"; then root=$first_root misread=$first_misread; locate_store; fi;
else locate_store; fi;
