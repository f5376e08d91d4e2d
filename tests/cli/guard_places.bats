# dex-lock guard refuses a resource whose token other hosts would not see, or a reboot would lose.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  mkdir web1 web2 shared web1/data web2/data
}

teardown() {
  place_teardown
}

guard() {
  dex-lock guard --name job "$@"
}

mounted() {
  mount "$@" 2>/dev/null || skip "cannot mount $*"
}

share() {
  mounted -t tmpfs none shared
  mounted --bind shared web1/data
  mounted --bind shared web2/data
}

@test "a mount point is refused under any name, and a path inside it works on all hosts" {
  share
  ln -s web1/data link
  for resource in web1/data web1/data/ web1/data/. link; do
    run -64 --separate-stderr guard --token 1 "$resource" -- touch ran
    [[ $stderr == *"mount point"*"such as $PLACE/web1/data/content" ]]
  done
  [ "$(ls -A web1)" = data ]
  guard --token 2 web2/data/content -- true
  run -121 guard --token 1 web1/data/content -- touch ran
  [ ! -e ran ]
}

@test "the command in the error carries the highest token over, and emptying the resource keeps it" {
  guard --token 9 web1/data -- true
  guard --token 7 web2/data -- true
  share
  run -64 --separate-stderr guard --token 10 web1/data -- true
  run -0 sh -c "${stderr_lines[-1]}"
  run -64 --separate-stderr guard --token 10 web2/data -- true
  run -121 sh -c "${stderr_lines[-1]}"
  mkdir shared/content
  guard --token 9 web1/data/content -- find shared/content -mindepth 1 -delete
  run -121 guard --token 8 web2/data/content -- true
}

@test "a mounted file is refused, also over ssh" {
  share
  touch shared/db web1/db
  mounted --bind shared/db web1/db
  run -64 guard --token 1 web1/db -- touch ran
  write_script ssh <<<'shift 2; exec sh -c "$*"'
  DEXLOCK_SSH=ssh run -64 guard --token 1 "there:$PLACE/web1/db" -- touch ran
  [[ $output == *"mount point"* ]]
  [ ! -e ran ]
}

@test "a device is refused, also through a link or while it is unplugged" {
  ln -s /dev/null tape
  for resource in /dev/null tape /dev/dex-lock-unplugged; do
    run -64 guard --token 1 "$resource" -- touch ran
    [[ $output == *"a reboot would lose the token"*"persistent disk"* ]]
  done
  [ ! -e ran ]
  [ ! -e /dev/.null.dex-lock-turn ]
}

@test "a device on another file system in memory is refused, but a file there is not" {
  share
  mknod shared/null c 1 3 || skip "cannot create a device"
  run -64 guard --token 1 shared/null -- true
  touch shared/file
  guard --token 1 shared/file -- true
}

@test "a link to a file that does not exist yet has that file's token" {
  ln -s ../shared/report web1/report
  ln -s ../web1/report web2/report
  guard --token 2 web2/report -- true
  run -121 guard --token 1 web1/report -- true
  touch shared/report
  run -121 guard --token 1 web2/report -- true
  ln -s loop loop
  run -125 guard --token 1 loop -- true
}

@test "a bind mount within one file system is accepted" {
  mounted --bind web1/data web1/data
  mounted --bind shared web2/data
  guard --token 1 web1/data -- true
  guard --token 1 web2/data -- true
}

@test "a file in an overlay is accepted, although it has the device number of its layer" {
  mounted -t tmpfs none web1
  mounted -t tmpfs none web2
  mkdir web2/upper web2/work
  touch web1/file
  mounted -t overlay -o "lowerdir=$PLACE/web1,upperdir=$PLACE/web2/upper,workdir=$PLACE/web2/work,xino=off" none shared
  [ "$(stat -c %d shared/file)" != "$(stat -c %d shared)" ]
  guard --token 2 shared/file -- true
  run -121 guard --token 1 shared/file -- true
}
