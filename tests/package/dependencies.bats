# What CMake reports when dependencies are missing. CMAKE_FIND_ROOT_PATH hides the libraries of this machine.

bats_require_minimum_version 1.5.0

setup() {
  TOP=$BATS_TEST_DIRNAME/../..
  BUILD=$BATS_TEST_TMPDIR/build
}

configure() {
  cmake -S "$TOP" -B "$BUILD" -G Ninja "$@"
}

@test "one message names every missing dependency" {
  run -1 configure -DCMAKE_FIND_ROOT_PATH="$BATS_TEST_TMPDIR" -DCMAKE_FIND_ROOT_PATH_MODE_{INCLUDE,LIBRARY,PACKAGE}=ONLY \
    -DDEXLOCK_TESTS=ON -DDEXLOCK_{ETCD,KUBERNETES,POSTGRESQL}=ON
  [ "$(grep -c 'CMake Error' <<<"$output")" -eq 1 ]
  local package report=${output#*CMake Error}
  for package in libabsl-dev libboost-dev libfmt-dev libxxhash-dev libssl-dev liblmdb-dev libmd-dev nlohmann-json3-dev \
    libcli11-dev libprotobuf-dev libpq-dev libyaml-dev libgtest-dev libgmock-dev "install-packages quick"; do
    [[ $report == *"$package"* ]]
  done
  [[ $output == *"will not use io_uring"* && $report != *liburing* ]]
}

@test "liburing is optional" {
  run -0 configure -DDEXLOCK_URING=OFF
  [[ $output != *Warning* ]]
  grep -q '/no_uring\.cpp' "$BUILD/build.ninja"
  run -1 grep -E 'liburing|-luring|/uring\.cpp' "$BUILD/build.ninja" "$BUILD/packaging/library/dexlock.pc"
}

@test "the package lint finds a library, a header and a program that the list lacks" {
  run -0 configure -DDEXLOCK_TESTS=ON
  local package copy=$BATS_TEST_TMPDIR/copy
  run "$TOP/tests/lint/packages" "$TOP" "$BUILD"
  [ "$status" -ne 77 ] || skip "this machine builds with other tools than the listed ones"
  [ "$status" -eq 0 ]
  mkdir -p "$copy/packaging"
  for package in libgmock-dev nlohmann-json3-dev liblmdb-dev ccache; do
    grep -v " $package\$" "$TOP/packaging/debian-packages.txt" >"$copy/packaging/debian-packages.txt"
    echo "test $package" >>"$copy/packaging/debian-packages.txt" # Plain ./test does not install this kind.
    DEXLOCK_STRICT=1 run -1 "$TOP/tests/lint/packages" "$copy" "$BUILD"
    [[ $output == "from $package:"* ]]
  done
  DEXLOCK_STRICT='' run -77 "$TOP/tests/lint/packages" "$copy" "$BUILD"
}

# bats test_tags=long
@test "a static build with glibc is refused, and the message names the replacement" {
  run -1 configure -DDEXLOCK_STATIC=ON
  [[ $output == *"packaging/cross-build $(uname -m)-linux-musl"* ]]
}
