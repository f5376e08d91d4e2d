# Builds the examples in the same way as you would build your own program. To use an installed dex-lock:
#   cmake -S examples -B B -DCMAKE_PREFIX_PATH=P && cmake --build B
# To fetch dex-lock from a git repository and build it as part of this project:
#   cmake -S examples -B B -DDEXLOCK_GIT=URL && cmake --build B
cmake_minimum_required(VERSION 3.25)
project(dex-lock-examples LANGUAGES CXX)
if(DEXLOCK_GIT)
  include(FetchContent)
  FetchContent_Declare(dexlock GIT_REPOSITORY ${DEXLOCK_GIT} GIT_TAG main)
  FetchContent_MakeAvailable(dexlock)
else()
  find_package(dexlock 0.7 REQUIRED)
endif()

foreach(example cron_job worker semaphore election)
  add_executable(${example} ${example}.cpp)
  target_link_libraries(${example} PRIVATE dexlock::dexlock)
endforeach()

find_package(Boost 1.77)
if(Boost_FOUND)
  add_executable(awaitable awaitable.cpp)
  target_link_libraries(awaitable PRIVATE dexlock::dexlock Boost::headers)
endif()
