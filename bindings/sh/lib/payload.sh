# Assembles what the direct mode sends to a server, from the sources of the full client's store program.
#
# Most requests get the whole program. A renewal gets only renewal.sh and the functions that it calls, if the server has offered
# that in its latest reply to a write. $cache/short.ID.KEY is not empty then. Each renewal uses the offer up, so a server
# that declines or fails gets the whole program next, which can test new tools and explain a problem.

# shellcheck shell=sh disable=SC2016,SC2034,SC2154  # direct.sh shares these variables.
whole_login='exec env LC_ALL=C /bin/sh -c '\''echo; read -r n; p=; while test $n -gt 0; do d=$(dd bs=$n count=1 2>/dev/null; echo .); case $d in .) exit 1;; esac; d=${d%.}; p=$p$d; n=$((n-${#d})); done; eval "$p"'\'
# No request follows a short program, so the shell can read it without dd.
short_login="exec env LC_ALL=C /bin/sh -c 'read -r n; exec /bin/sh'"
renewal_functions='find_program has find_tools read_line flush read_proposed fault full sync_moved sync_shared is_word is_pointer
  look clean swap write_content update find_plain_store open_plain_store serve_renewal'
store_program='' renewal_program='' lesson_verb='' lesson=''

refuse_source() { refuse 78 "cannot read $1; check that the sed command works, and unpack the whole archive of the shell client"; }

# read_sources SED-SCRIPT FILE... sets $text to what the script prints of these files, without comments and indentation. The hold
# space has the latest line that was not indented. If a file were missing, the rest could still run, and might choose another store.
read_sources() {
  selection=$1 && shift
  for file in "$@"; do { [ -r "$file" ] && [ -s "$file" ]; } || refuse_source "$file"; done
  { text=$(exec sed -n -e '/^ *#/d' -e '/^$/d' -e "s/  *# [^'\"]*\$//" -e '/^[^ ]/h' -e 's/^ *//' -e "$selection" "$@") &&
    [ -n "$text" ]; } || refuse_source "$1"
}

read_sources_as_line() {
  read_sources p "$@"
  # shellcheck disable=SC2086
  set -- $text
  text="$*"
}

# A function is its first line and the indented lines after it. The spaces around operators are left out.
read_renewal_program() {
  selection='s/; /;/g;s/ || /||/g;s/ && /\&\&/g;G'
  for word in $renewal_functions; do selection="$selection$newline/\\n$word()/P"; done
  read_sources "$selection" "$store_sources/tools.sh" "$store_sources/store.sh" "$store_sources/create.sh" "$library/renewal.sh"
  for word in $renewal_functions; do
    case $newline$text in *"$newline$word()"*) ;; *) refuse_source "the function $word in $store_sources" ;; esac
  done
  renewal_program=$text
}

read_store_program() {
  read_sources p "$store_sources/tools.sh" "$store_sources/store.sh" && store_program=$text
  read_sources_as_line "$store_sources/locate.sh" "$store_sources/systems.sh" && locate_program=$text
}

# Sets $lesson to the part that the store program lacks for $request.
read_lesson() {
  lesson_verb=${request%% *} text=:
  case $lesson_verb in
    C) read_sources_as_line "$store_sources/create.sh" "$library/renewal.sh" && text="$text offer_renewal" ;;
    [AF]) read_sources_as_line "$store_sources/group.sh" ;;
    # init-lock does not write to the lock, because that would restart every waiter's observation.
    G) [ "$call" != probe ] ||
      text='one=$dir/${active-}/'$key'; test ! -d "$one" || test -w "$one" || { echo "1 ! write Permission denied"; exit; }' ;;
  esac
  lesson=$text
}

note_short_offer() { echo >"$cache/short.$store.$key"; }

# The request becomes part of the short program, so its fields must be plain words. Only the whole program creates a lock.
takes_short_offer() {
  case $1:$request in *[!A-Za-z0-9._@+%:\ -]*) return 1 ;; renew:C*) ;; *) return 1 ;; esac
  [ "$pointer" != - ] && [ -s "$cache/short.$store.$key" ] && true >"$cache/short.$store.$key"
}

# prepare_input ACTION sets $login, and reads the sources that $request needs.
prepare_input() {
  if takes_short_offer "$1"; then
    login=$short_login
    [ -n "$renewal_program" ] || read_renewal_program
  else
    login=$whole_login
    [ -n "$store_program" ] || read_store_program
    [ "$lesson_verb" = "${request%% *}" ] || read_lesson
  fi
}

# Both forms begin with their length, so they also work if a key forces the usual command. The braces keep a short program
# from running unless all of it has arrived.
print_input() {
  payload="given='$root' start=\$PWD"
  if [ "$login" = "$short_login" ]; then
    payload="{ $payload IFS=' ' newline='$newline'; set -fu$newline$renewal_program${newline}serve_renewal $request 2>/dev/null; exit; }$newline"
    printf '%s\n%s' "${#payload}" "$payload"
  else
    # A call that may not form a group creates no store.
    looks=$is_group_configured$former_scope$unnamed
    looks=${only_looks:-${looks:+2}}
    payload="root='$root' connection=$connection kind=direct native=0 unsynced=0 looks=${looks:-0} older_root= misread= $payload$newline$store_program"
    printf '%s\n%s%s\n0 P %s\n1 %s\n' "${#payload}" "$payload" "$locate_program" "$lesson" "$request"
  fi
}
