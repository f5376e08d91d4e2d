# Sets the linker options that depend on the system: DEXLOCK_PROGRAM_LINK_OPTIONS and DEXLOCK_PLUGIN_LINK_OPTIONS.
include(CheckCXXSymbolExists)
include(CheckLinkerFlag)

set(DEXLOCK_PLUGIN_LINK_OPTIONS)
if(NOT APPLE)
  set(DEXLOCK_PLUGIN_LINK_OPTIONS LINKER:--exclude-libs,ALL)
endif()

# On other systems, the C and C++ libraries are part of the system and are always linked dynamically.
set(DEXLOCK_PROGRAM_LINK_OPTIONS)
if(NOT PROJECT_IS_TOP_LEVEL OR NOT CMAKE_SYSTEM_NAME STREQUAL Linux)
  return()
endif()

check_cxx_symbol_exists(__GLIBC__ features.h dexlock_has_glibc)
if(NOT dexlock_has_glibc)
  # musl takes the stack size of new threads from this field. Its default is 128 KB, and glibc's is 8 MB.
  list(APPEND DEXLOCK_PROGRAM_LINK_OPTIONS LINKER:-z,stack-size=8388608)
endif()

if(DEXLOCK_STATIC)
  if(dexlock_has_glibc)
    message(FATAL_ERROR
      "DEXLOCK_STATIC cannot be used with glibc, because such a program crashes for users who are not in /etc/passwd. "
      "To build the static program with musl, run:\n"
      "  packaging/cross-build ${CMAKE_SYSTEM_PROCESSOR}-linux-musl")
  endif()
  list(APPEND DEXLOCK_PROGRAM_LINK_OPTIONS -static)
elseif(NOT DEXLOCK_SANITIZE)
  # With these options, a short command starts in a third of the time. Some systems package the archive separately.
  check_linker_flag(CXX "-static-libstdc++;-static-libgcc" dexlock_has_static_libstdcxx)
  if(dexlock_has_static_libstdcxx)
    list(APPEND DEXLOCK_PROGRAM_LINK_OPTIONS -static-libstdc++ -static-libgcc)
  else()
    message(NOTICE "dex-lock: commands will start more slowly, because the static C++ library is missing")
  endif()
endif()
