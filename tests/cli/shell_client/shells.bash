# SHELLS lists the shells that the shell client is tested under. Only the long run has all of them.
# shellcheck shell=bash

SHELLS=(dash 'busybox sh')
[ -z "${DEXLOCK_LONG-}" ] || SHELLS+=('bash --posix' mksh ksh93 yash posh 'zsh --emulate sh')
