# Assembles what the direct mode sends to a server, from the sources of the full client's store program.
#
# A read or write gets only short.sh and the functions that it calls, if the server has offered that in its latest reply.
# $cache/short.ID is not empty then. A server that declines or fails gets the whole program next, which can test new tools and
# explain a problem.

# shellcheck shell=sh disable=SC2016,SC2034,SC2154  # direct.sh shares these variables.
whole_login='exec env LC_ALL=C /bin/sh -c '\''echo; read -r n; p=; while test $n -gt 0; do d=$(dd bs=$n count=1 2>/dev/null; echo .); case $d in .) exit 1;; esac; d=${d%.}; p=$p$d; n=$((n-${#d})); done; eval "$p"'\'
# No request follows a short program, so the shell can read it without dd.
short_login="exec /bin/sh -c 'read -r n; LC_ALL=C; export LC_ALL; exec /bin/sh'"
short_functions='find_program has find_tools read_line flush read_proposed fault full sync_moved sync_shared is_word is_pointer
  look clean swap write_content update find_plain_store open_plain_store may_write serve_short'
store_program='' short_program='' lesson_verb='' lesson=''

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
read_short_program() {
  selection='s/; /;/g;s/ || /||/g;s/ && /\&\&/g;G'
  for word in $short_functions; do selection="$selection$newline/\\n$word()/P"; done
  read_sources "$selection" "$store_sources/tools.sh" "$store_sources/store.sh" "$store_sources/create.sh" "$library/short.sh"
  for word in $short_functions; do
    case $newline$text in *"$newline$word()"*) ;; *) refuse_source "the function $word in $store_sources" ;; esac
  done
  short_program=$text
}

read_store_program() {
  read_sources p "$store_sources/tools.sh" "$store_sources/store.sh" && store_program=$text
  read_sources_as_line "$store_sources/locate.sh" "$store_sources/systems.sh" && locate_program=$text
}

# Sets $lesson to the part that the store program lacks for $request.
read_lesson() {
  lesson_verb=${request%% *} text=:
  case $lesson_verb in
    C) read_sources_as_line "$store_sources/create.sh" "$library/short.sh" && text="$text offer_short" ;;
    [AF]) read_sources_as_line "$store_sources/group.sh" ;;
    # A read does not test new tools, so the short program would decline the write that follows.
    G) read_sources_as_line "$library/short.sh" && text="$text"' test "${trusted-0}" = 0 || offer_short'
      # init-lock does not write to the lock, because that would restart every waiter's observation.
      [ "$call" != probe ] ||
        text=$text'; one=$dir/${active-}/'$key'; test ! -d "$one" || test -w "$one" || { echo "1 ! write Permission denied"; exit; }' ;;
  esac
  lesson=$text
}

note_offer() {
  case $outcome:$is_offered in
    read:1 | written:1) [ -s "$cache/short.$store" ] || echo >"$cache/short.$store" ;;
    *) [ ! -s "$cache/short.$store" ] || printf '' >"$cache/short.$store" ;;
  esac
}

# The request becomes part of the short program, so its fields must be plain words. Only the whole program creates a lock,
# sends a handshake, and makes all the checks that init-lock reports.
takes_short_offer() {
  case $program:$1:$request in *[!A-Za-z0-9._@+%:\ -]* | init-lock:* | "$program":connect:*) return 1 ;; esac
  case $request in "C $active $key - "*) false ;; [CG]*) [ -s "$cache/short.$store" ] ;; *) false ;; esac
}

# prepare_input ACTION sets $login, and reads the sources that $request needs.
prepare_input() {
  if takes_short_offer "$1"; then
    login=$short_login
    [ -n "$short_program" ] || read_short_program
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
    payload="{ $payload IFS=' ' newline='$newline'; set -fu$newline$short_program${newline}serve_short $request 2>/dev/null; exit; }$newline"
    printf '%s\n%s' "${#payload}" "$payload"
  else
    # A call that may not form a group creates no store.
    looks=$is_group_configured$former_scope$unnamed
    looks=${only_looks:-${looks:+2}}
    payload="root='$root' connection=$connection kind=direct native=0 unsynced=0 looks=${looks:-0} older_root= misread= $payload$newline$store_program"
    printf '%s\n%s%s\n0 P %s\n1 %s\n' "${#payload}" "$payload" "$locate_program" "$lesson" "$request"
  fi
}
