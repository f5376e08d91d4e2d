# Builds with clang, the second compiler. Versions before 19 lack <expected> with g++'s library.
# Version 19 is preferred, because the continuous integration uses it.
function(dexlock_check_clang result program)
  execute_process(COMMAND ${program} -dumpversion OUTPUT_VARIABLE version ERROR_QUIET)
  if(NOT version VERSION_GREATER_EQUAL 19)
    set(${result} FALSE PARENT_SCOPE)
  endif()
endfunction()
find_program(DEXLOCK_CLANG NAMES clang++-19 clang++-20 clang++-21 clang++ VALIDATOR dexlock_check_clang)
if(NOT DEXLOCK_CLANG)
  message(FATAL_ERROR "This preset needs clang 19 or later. Install it, or name it with -DDEXLOCK_CLANG=PATH. "
                      "On Debian, `packaging/install-packages test` installs it.")
endif()
list(APPEND CMAKE_TRY_COMPILE_PLATFORM_VARIABLES DEXLOCK_CLANG)
set(CMAKE_CXX_COMPILER ${DEXLOCK_CLANG})
# Programs with sanitizers are large: this one links them in a sixth of the time.
find_program(DEXLOCK_LLD ld.lld)
if(DEXLOCK_LLD)
  set(CMAKE_EXE_LINKER_FLAGS_INIT -fuse-ld=lld)
endif()
