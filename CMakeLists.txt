cmake_minimum_required(VERSION 3.25)
project(dex-lock VERSION 0.3.0 LANGUAGES CXX
        DESCRIPTION "Network-wide locks from a majority of independent servers")

set(DEXLOCK_DATE 2026-12-26)  # of this version, for the manual pages

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
# The same objects go into the commands, a static libdexlock, one inside somebody's shared object, and a shared one,
# from which only what include/dexlock declares is seen. Hidden, they are as quick as others.
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
# With a preset or -DCMAKE_UNITY_BUILD=ON. Half of the work with the usual 8 would be reading the same headers again.
set(CMAKE_UNITY_BUILD_BATCH_SIZE 48)
list(APPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/cmake)

# As a part of another project (FetchContent, add_subdirectory) it is the library and nothing else.
if(PROJECT_IS_TOP_LEVEL)
  include(DexlockOptions)
  include(GNUInstallDirs)
  find_package(CLI11 REQUIRED)
else()
  set(DEXLOCK_FMT fmt::fmt-header-only)
endif()
include(DexlockFolders)

if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 12)
  message(FATAL_ERROR "dex-lock needs g++ 12 or later, but this is ${CMAKE_CXX_COMPILER_VERSION}. "
                      "Set CXX to a newer compiler and remove the build directory.")
endif()
find_package(Threads REQUIRED)
find_package(Boost 1.74 REQUIRED)
if(Boost_VERSION_STRING VERSION_LESS 1.77)
  if(DEXLOCK_TESTS)
    message(FATAL_ERROR "The tests need Boost 1.77 or later, but this is ${Boost_VERSION_STRING}.")
  endif()
  message(WARNING "dexlock/asio.hpp needs Boost 1.77 or later, but this is ${Boost_VERSION_STRING}.")
endif()
if(NOT TARGET ${DEXLOCK_FMT})  # the other project may have its own
  find_package(fmt REQUIRED)
endif()
if(DEXLOCK_STATIC)
  set(OPENSSL_USE_STATIC_LIBS ON)
  set(CMAKE_FIND_LIBRARY_SUFFIXES .a)
endif()
find_package(OpenSSL REQUIRED)
# The small ones go into the program: loading a library takes as long as a fifth of a short command.
find_path(LMDB_INCLUDE lmdb.h NO_CACHE REQUIRED)
find_library(LMDB_LIBRARY NAMES liblmdb.a lmdb NO_CACHE REQUIRED)
find_path(MD_INCLUDE sha2.h NO_CACHE REQUIRED)
find_library(MD_LIBRARY NAMES libmd.a md NO_CACHE REQUIRED)
find_path(URING_INCLUDE liburing.h NO_CACHE REQUIRED)
find_library(URING_LIBRARY NAMES liburing.a uring NO_CACHE REQUIRED)
# These are only headers. Without a check here, their absence would show in the middle of the build.
find_path(XXHASH_INCLUDE xxhash.h NO_CACHE REQUIRED)
if(PROJECT_IS_TOP_LEVEL AND NOT DEXLOCK_SMALL)
  find_path(NLOHMANN_JSON_INCLUDE nlohmann/json.hpp NO_CACHE REQUIRED)
endif()

add_subdirectory(src)
if(NOT DEXLOCK_STATIC)
  add_subdirectory(packaging/library)
endif()
if(NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()
add_subdirectory(apps)
if(DEXLOCK_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
if(DEXLOCK_FUZZ)
  enable_testing()
  add_subdirectory(tests/fuzz)
endif()
if(DEXLOCK_BENCH)
  add_subdirectory(bench)
endif()
