# Chooses the implementation of src/os/platform. "posix" uses only portable calls, and exists to test them on Linux.
string(TOLOWER ${CMAKE_SYSTEM_NAME} native_platform)
if(PROJECT_IS_TOP_LEVEL)
  set(DEXLOCK_PLATFORM ${native_platform} CACHE STRING "Platform layer: linux, posix, darwin or freebsd")
else()  # The cache belongs to the other project.
  set(DEXLOCK_PLATFORM ${native_platform})
endif()
if(NOT native_platform MATCHES "^(linux|darwin|freebsd)$")
  message(FATAL_ERROR "dex-lock can be built for Linux, macOS and FreeBSD, but not for ${CMAKE_SYSTEM_NAME}. "
                      "This system can still be an SSH lock server; see docs/platforms.md.")
endif()
if(NOT DEXLOCK_PLATFORM STREQUAL native_platform AND NOT "${native_platform}/${DEXLOCK_PLATFORM}" STREQUAL linux/posix)
  message(FATAL_ERROR "DEXLOCK_PLATFORM=${DEXLOCK_PLATFORM} cannot be built for ${CMAKE_SYSTEM_NAME}. "
                      "Set it to ${native_platform}.")
endif()

# Removes the other systems' files from the list of src/os/platform's sources. A system's own file replaces the file of
# the same name in posix/.
function(dexlock_keep_platform_sources list)
  set(wanted_linux "linux/")
  set(wanted_posix "posix/|linux/(machine|open_files|process_table)[.]")  # POSIX has no interface for these.
  set(wanted_darwin "posix/|bsd/|darwin/")
  set(wanted_freebsd "posix/|bsd/|freebsd/")
  set(sources ${${list}})
  list(FILTER sources INCLUDE REGEX "/platform/([a-z_]+[.]cpp$|(${wanted_${DEXLOCK_PLATFORM}})[a-z_.]+$)")
  foreach(source ${sources})
    if(source MATCHES "^(.*)/(darwin|freebsd)/([^/]+)$")
      list(REMOVE_ITEM sources ${CMAKE_MATCH_1}/posix/${CMAKE_MATCH_3})
    endif()
  endforeach()
  if(URING_LIBRARY)
    list(FILTER sources EXCLUDE REGEX "/no_uring[.]cpp$")
  else()
    list(FILTER sources EXCLUDE REGEX "/uring[.]cpp$")
  endif()
  set(${list} ${sources} PARENT_SCOPE)
endfunction()
