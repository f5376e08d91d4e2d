# Lets a bats test depend on the implementation of src/os/platform that it runs against.

# needs_linux FEATURE: skips the test when it runs against the POSIX build.
needs_linux() {
  [ "${DEXLOCK_PLATFORM-}" != posix ] || skip "needs $1, which the POSIX build lacks"
}

# needs_real_processor FEATURE: skips the test when the program runs under qemu-user.
needs_real_processor() {
  [ -z "${DEXLOCK_EMULATED-}" ] || skip "needs $1, which an emulator prevents"
}

# needs_preloading LIBRARY: skips the test when the program is static, because LD_PRELOAD then has no effect.
needs_preloading() {
  ldd "$(command -v dex-lock)" >/dev/null 2>&1 || skip "needs $1, which a static program cannot load"
}
