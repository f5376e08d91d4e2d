# Builds with zig for DEXLOCK_TARGET, which is musl on this machine's processor by default. packaging/cross-build and the
# preset `static` use this file. packaging/cross-libraries provides the compiler and the libraries.
if(NOT DEXLOCK_TARGET)
  set(DEXLOCK_TARGET ${CMAKE_HOST_SYSTEM_PROCESSOR}-linux-musl)
endif()

# CMake reads this file many times, so the first result is kept in the environment of this run.
if(NOT DEFINED ENV{DEXLOCK_CROSS_ROOT})
  execute_process(COMMAND ${CMAKE_CURRENT_LIST_DIR}/../packaging/cross-libraries ${DEXLOCK_TARGET}
                  OUTPUT_VARIABLE root OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  set(ENV{DEXLOCK_CROSS_ROOT} ${root})
endif()
set(CMAKE_FIND_ROOT_PATH $ENV{DEXLOCK_CROSS_ROOT})
list(APPEND CMAKE_TRY_COMPILE_PLATFORM_VARIABLES DEXLOCK_TARGET)

string(REGEX MATCH "^[^-]+" CMAKE_SYSTEM_PROCESSOR ${DEXLOCK_TARGET})
if(DEXLOCK_TARGET MATCHES macos)
  set(CMAKE_SYSTEM_NAME Darwin)
  set(CMAKE_SYSTEM_VERSION 22.0.0)  # This is macOS 13, the oldest release that zig supports.
  set(CMAKE_INSTALL_NAME_TOOL false)  # CMake insists on a value, but nothing here is installed with a run path.
elseif(DEXLOCK_TARGET MATCHES freebsd)
  set(CMAKE_SYSTEM_NAME FreeBSD)
else()
  set(CMAKE_SYSTEM_NAME Linux)
  # The build runs the program to write its manual pages.
  if(CMAKE_SYSTEM_PROCESSOR STREQUAL CMAKE_HOST_SYSTEM_PROCESSOR)
    set(CMAKE_CROSSCOMPILING_EMULATOR env)
  else()
    find_program(DEXLOCK_QEMU NAMES qemu-${CMAKE_SYSTEM_PROCESSOR} qemu-${CMAKE_SYSTEM_PROCESSOR}-static)
    if(DEXLOCK_QEMU)
      set(CMAKE_CROSSCOMPILING_EMULATOR ${DEXLOCK_QEMU})
    endif()
  endif()
endif()

set(CMAKE_CXX_COMPILER ${CMAKE_FIND_ROOT_PATH}/bin/c++)
set(CMAKE_AR ${CMAKE_FIND_ROOT_PATH}/bin/ar CACHE FILEPATH "The archiver")
set(CMAKE_RANLIB ${CMAKE_FIND_ROOT_PATH}/bin/ranlib CACHE FILEPATH "The indexer for archives")
set(CMAKE_PREFIX_PATH /)
foreach(kind INCLUDE LIBRARY PACKAGE)
  set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
endforeach()
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(ENV{PKG_CONFIG_LIBDIR} ${CMAKE_FIND_ROOT_PATH}/lib)  # Otherwise pkg-config reports this machine's libraries.
unset(ENV{PKG_CONFIG_PATH})
# zig supports neither CMake's options for precompiled headers nor the linker's dependency files.
set(CMAKE_DISABLE_PRECOMPILE_HEADERS ON)
set(CMAKE_LINK_DEPENDS_USE_LINKER OFF)
