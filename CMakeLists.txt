cmake_minimum_required(VERSION 3.25)
project(dex-lock VERSION 0.9.0 LANGUAGES CXX
        DESCRIPTION "Network-wide locks from a majority of independent servers")

set(DEXLOCK_DATE 2027-01-09)  # of this version, for the manual pages

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
# The same objects go into the commands, a static libdexlock, one inside somebody's shared object, and a shared one,
# from which only what include/dexlock declares is seen. Hidden, they are as quick as others.
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
# With a preset or -DCMAKE_UNITY_BUILD=ON. Half of the work with the usual 8 would be reading the same headers again.
# With this size, no compiler needs more than 1.5 GB.
set(CMAKE_UNITY_BUILD_BATCH_SIZE 48)
list(APPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/cmake)

# As a part of another project (FetchContent, add_subdirectory) it is only the library and its plugins.
if(PROJECT_IS_TOP_LEVEL)
  include(DexlockOptions)
  include(GNUInstallDirs)
else()
  foreach(store ETCD KUBERNETES POSTGRESQL)
    if(NOT DEFINED DEXLOCK_${store})
      set(DEXLOCK_${store} AUTO)
    endif()
  endforeach()
endif()
include(DexlockPlatform)
include(DexlockDependencies)
include(DexlockLinking)
include(DexlockFolders)
include(DexlockPrivateNames)

add_subdirectory(src)
if(NOT DEXLOCK_STATIC)
  add_subdirectory(packaging/library)
endif()
if(NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()
add_subdirectory(apps)
if(DEXLOCK_SIM OR DEXLOCK_TESTS)
  add_subdirectory(sim)
endif()
if(DEXLOCK_TESTS OR DEXLOCK_FUZZ)
  enable_testing()
  include(tests/harness/plan.cmake)
endif()
if(DEXLOCK_TESTS)
  add_subdirectory(tests)
endif()
if(DEXLOCK_FUZZ)
  add_subdirectory(tests/fuzz)
endif()
if(DEXLOCK_BENCH)
  add_subdirectory(bench)
endif()
