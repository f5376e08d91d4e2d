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
  find_package(dexlock 0.1 REQUIRED)
endif()
find_package(Boost 1.74 REQUIRED)  # only awaitable.cpp needs Boost

foreach(example cron_job worker semaphore election awaitable)
  add_executable(${example} ${example}.cpp)
  target_link_libraries(${example} PRIVATE dexlock::dexlock)
endforeach()
target_link_libraries(awaitable PRIVATE Boost::headers)
