# Builds the release file of the shell client, unpacks it, and runs its verify-port.

bats_require_minimum_version 1.5.0
load ../../lib/sshd.bash

TOP=$(cd "$BATS_TEST_DIRNAME/../../.." && pwd)

setup_file() {
  cd "$BATS_FILE_TMPDIR" || return
  "$TOP/packaging/release" --shell-only --output dist
  busybox tar -xf dist/dex-lock-sh-*.tar
  export UNPACKED="$PWD/shell client" BUSYBOX=$PWD/busybox
  mv dex-lock-sh-* "$UNPACKED"
  mkdir "$BUSYBOX"
  busybox --install -s "$BUSYBOX"
  ln -s "$(command -v ssh)" "$BUSYBOX"
}

setup() {
  cd "$BATS_TEST_TMPDIR" || return
  mkdir scratch tools
  export HOME=$PWD/scratch TMPDIR=$PWD/scratch
}

teardown() {
  sshd_teardown
}

verify_with_busybox() {
  PATH=$BUSYBOX VERIFY_SHELL=$BUSYBOX/sh "$BUSYBOX/sh" "$UNPACKED/verify-port" "$@" 3>&- 4>&-
}

# Standard input becomes the script that replaces this tool.
replace_tool() {
  { echo '#!/bin/sh' && cat; } >"tools/$1"
  chmod +x "tools/$1"
}

@test "the archive is plain ustar, has a checksum, and contains the license and the manual" {
  cd "$BATS_FILE_TMPDIR/dist"
  run -0 sha256sum --check --strict SHA256SUMS
  [[ $output == dex-lock-sh-*.tar:\ OK ]]
  cmp -i 257:0 -n 8 dex-lock-sh-*.tar <(printf 'ustar\0%s' 00)
  run -1 grep -q PaxHeader dex-lock-sh-*.tar
  cmp "$TOP/LICENSE" "$UNPACKED/LICENSE"
  grep -q get-lock "$UNPACKED/README.md"
}

@test "the README has the guide and the reference, and no link that leads nowhere" {
  run -1 grep -vxFf "$UNPACKED/README.md" <(grep -h '^#' "$TOP"/docs/{,reference/}shell-client.md)
  run -1 grep -E '\]\([^#]' "$UNPACKED/README.md"
  sed -n 's/^#\{1,\} //p' "$UNPACKED/README.md" | tr -d ",'" | tr 'A-Z ' 'a-z-' >anchors
  [ -z "$(sort anchors | uniq -d)" ]
  run -1 grep -vxFf anchors <(grep -oE '\]\(#[^)]+' "$UNPACKED/README.md" | cut -d'#' -f2)
  grep -oE '\(docs/[^)]+' "$UNPACKED/README.md" | while read -r page; do [ -f "$TOP/${page#(}" ]; done
}

@test "a host with only BusyBox passes as a server, and nothing is left behind" {
  run -0 verify_with_busybox --server
  [ "$(grep -c '^ok' <<<"$output")" = 5 ]
  rmdir scratch
}

@test "the server check uses the login command of the real client" {
  login=$(sed -n "s/^login='\(.*\)'$/\1/p" "$UNPACKED/port/server.sh")
  grep -qF "/bin/sh -c 'echo; $login'" "$DEXLOCK_BIN/dex-lock"
}

@test "a host with only BusyBox and ssh passes as a client of a real gateway" {
  sshd_setup 1
  server_profile 1 <<<"export PATH=$DEXLOCK_BIN:\$PATH DEXLOCK_CONF=$PWD/conf DEXLOCK_STATE=$PWD/state"
  write_conf conf "dir:$PWD/store"
  echo s1 >conf/gateways
  run -0 verify_with_busybox --client conf
  [ "$(grep -c '^ok' <<<"$output")" = 6 ]
  rmdir scratch
}

@test "unsafe servers fail, with the reason" {
  replace_tool ln <<<'exec cp "$@"'
  run -1 env PATH="$PWD/tools:$PATH" "$TOP/tests/verify-port" --server scratch
  [[ $output == *FAIL*"ln is not atomic"* ]]
  replace_tool uname <<<'echo CYGWIN_NT-10.0'
  run -1 env PATH="$PWD/tools:$PATH" "$TOP/tests/verify-port" --server scratch
  [[ $output == *FAIL*"on Windows"* ]]
  rmdir scratch
}

@test "a client whose date does not work fails" {
  replace_tool date <<<'exit 1'
  run -1 env PATH="$PWD/tools:$PATH" "$TOP/tests/verify-port" --client
  [[ $output == *FAIL*"cannot read the time"* ]]
}

@test "a missing directory is reported" {
  run -73 "$UNPACKED/verify-port" --server missing
  run -64 "$UNPACKED/verify-port" --client missing
}

# bats test_tags=long
@test "both checks pass under every shell" {
  for shell in dash bash mksh ksh93 yash posh zsh; do
    ln -sf "$(command -v "$shell")" tools/sh
    for role in --server --client; do
      VERIFY_SHELL=$PWD/tools/sh tools/sh "$UNPACKED/verify-port" "$role"
    done
  done
}
