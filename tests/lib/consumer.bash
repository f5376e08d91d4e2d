# Programs that use an installed libdexlock, as others build theirs.
#
#   examples_built TREE DIRECTORY   all examples, by CMake, against what is installed in TREE
#   compiled TREE ARGUMENT...       the example of a cron job, with what pkg-config prints about TREE
#   finds_plugins TREE PROGRAM...   fails unless each loads every plugin that TREE has
#
# Must be sourced by a bats file (bash), after place.bash.

# shellcheck source=served.bash
source "${BASH_SOURCE[0]%/*}/served.bash"
EXAMPLES=$(cd "${BASH_SOURCE[0]%/*}/../../examples" && pwd)

examples_built() {
  cmake -S "$EXAMPLES" -B "$2" -G Ninja -DCMAKE_PREFIX_PATH="$1" \
    -DCMAKE_BUILD_TYPE= -DCMAKE_CXX_FLAGS="-O0 -Wall -Wextra -Wpedantic -Werror" >/dev/null
  cmake --build "$2" --parallel 1
}

compiled() {
  local flags
  flags=$(PKG_CONFIG_PATH=$(dirname "$(find "$1" -name dexlock.pc)") pkg-config --cflags --libs dexlock)
  # shellcheck disable=SC2086  # words
  g++ -std=c++23 -O0 "$EXAMPLES/cron_job.cpp" "${@:2}" $flags
}

# Nobody listens there: who has loaded the plugin says just that.
unanswered() {
  mkdir -p conf
  [ -e web1.pem ] || { authority ca && certificate web1 ca; }
  shown web1
  case $1 in
    postgresql) configured "postgresql://app@127.0.0.1:$(free_port)/app" ;;
    s3)
      export AWS_ACCESS_KEY_ID=unused AWS_SECRET_ACCESS_KEY=unused AWS_EC2_METADATA_DISABLED=true
      configured "s3://bucket/locks?endpoint=http://127.0.0.1:$(free_port)"
      ;;
    kubernetes)
      export KUBECONFIG=$PWD/kubeconfig
      cat >kubeconfig <<END
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://127.0.0.1:$(free_port)", certificate-authority: ca.pem}}]
users: [{name: test, user: {token: unused}}]
END
      configured kubernetes://locks
      ;;
    *) configured "$1://127.0.0.1:$(free_port)" ;;
  esac
}

finds_plugins() {
  local plugins plugin program
  mapfile -t plugins < <(find "$1" -name 'libdexlock_*.so')
  [ "${#plugins[@]}" -gt 0 ] || return
  for plugin in "${plugins[@]##*libdexlock_}"; do
    unanswered "${plugin%-*}"
    for program in "${@:2}"; do
      [[ $("$program") =~ "cannot be reached"|"Connection refused" ]] || return
    done
  done
}
