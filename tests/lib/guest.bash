# Checks that the static library does not disturb a program that uses the same dependencies.
#
#   locks_with_own_asio TREE FLAG...   builds own_asio.cpp against the installation in TREE, and takes a lock with it
#   has_private_names FILE...          fails if the files define a symbol that a program's own dependencies could define
#
# Load it after place.bash.
# shellcheck shell=bash

# Without optimization, the program has its own copy of every inline function that it uses.
locks_with_own_asio() {
  local flags
  flags=$(PKG_CONFIG_PATH=$(dirname "$(find "$1" -name dexlock.pc)") pkg-config --cflags --libs dexlock)
  # shellcheck disable=SC2086  # The flags are separate arguments.
  g++ -std=c++23 -O0 -o own_asio "${BASH_SOURCE[0]%/*}/own_asio.cpp" "${@:2}" $flags
  three_sockets
  within "$PATIENCE" ./own_asio >own_asio.out
  grep -q '^token 1 ' own_asio.out
}

# Asio's objects named static_instance are empty, so sharing them is harmless. nlohmann-json puts its version and settings
# into its own names.
has_private_names() {
  local names='boost|asio|XXH|3fmt'
  nm --extern-only --portability "$@" >symbols
  grep -q dexlock_boost symbols
  ! grep -vE 'dexlock|_fn15static_instance' symbols | grep -E "$names"
}
