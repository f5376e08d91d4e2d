# One library per folder of src/; what a folder may use is what it links to here and nothing else.

set(DEXLOCK_WARNINGS -Wall -Wextra -Wpedantic -Wconversion -Wsign-conversion -Wshadow
    -Wold-style-cast -Wnon-virtual-dtor -Woverloaded-virtual
    -Wno-missing-field-initializers)  # designated initialisers leave fields to their defaults
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 13)
  # False alarms of the flow analysis at "text" + std::string and at aggregates of strings (GCC bugs
  # 105651, 105562 and their kin).
  list(APPEND DEXLOCK_WARNINGS -Wno-restrict -Wno-maybe-uninitialized -Wno-stringop-overflow
       -Wno-stringop-overread -Wno-array-bounds)
endif()
if(DEXLOCK_WERROR)
  list(APPEND DEXLOCK_WARNINGS -Werror)
endif()
if(NOT PROJECT_IS_TOP_LEVEL)  # the other project may ask for any, as errors too, and cannot mend them here
  set(DEXLOCK_WARNINGS -w)
endif()

add_library(dexlock_settings INTERFACE)
target_include_directories(dexlock_settings INTERFACE
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include> $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/src>)
target_include_directories(dexlock_settings SYSTEM INTERFACE ${DEXLOCK_DEPENDENCY_INCLUDES})
target_compile_options(dexlock_settings INTERFACE ${DEXLOCK_WARNINGS})
if(DEXLOCK_SANITIZE)
  target_compile_options(dexlock_settings INTERFACE
    -fsanitize=${DEXLOCK_SANITIZE} -fno-sanitize-recover=all -fno-omit-frame-pointer)
  target_link_options(dexlock_settings INTERFACE -fsanitize=${DEXLOCK_SANITIZE})
  if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
    target_compile_options(dexlock_settings INTERFACE -fno-sanitize=vptr)  # a false alarm inside Boost.Asio
    target_compile_options(dexlock_settings INTERFACE
      -fsanitize-ignorelist=${PROJECT_SOURCE_DIR}/cmake/sanitizer-ignorelist.txt)
  endif()
endif()

# For the fuzzer, code counts where it has been, which nearly doubles its size: not where no fuzz target comes.
set(DEXLOCK_UNFUZZED)
if(DEXLOCK_FUZZ)
  set(DEXLOCK_UNFUZZED
      -fno-sanitize-coverage=func,bb,edge,indirect-calls,trace-cmp,inline-8bit-counters,pc-table,stack-depth
      -Wno-unused-command-line-argument)  # The list below has no effect on such code.
  target_compile_options(dexlock_settings INTERFACE
    -fsanitize-coverage-ignorelist=${PROJECT_SOURCE_DIR}/cmake/fuzzer-ignorelist.txt)
endif()

# Reading headers, and making what nearly every file makes of their templates, is most of the work: it is done
# once for the pure folders, and with clang once for those that touch the world and once with the options of commands.
set(DEXLOCK_STD_HEADERS
  <algorithm> <array> <chrono> <compare> <cstdint> <expected> <functional> <map> <memory> <optional>
  <ranges> <set> <span> <string> <string_view> <utility> <variant> <vector>)
set(DEXLOCK_WORLD_HEADERS
  <deque> <filesystem> <fstream> <mutex> <system_error> <thread> <fmt/format.h>
  <boost/asio/generic/stream_protocol.hpp> <boost/asio/io_context.hpp> <boost/asio/post.hpp>
  <boost/asio/steady_timer.hpp>)
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  target_compile_options(dexlock_settings INTERFACE -fpch-preprocess)  # lets ccache work with it
  if(CMAKE_UNITY_BUILD AND PROJECT_IS_TOP_LEVEL)
    # The compiler collects garbage rarely while its heap is small, and often enough afterward to stay below 1.5 GB.
    target_compile_options(dexlock_settings INTERFACE -pipe --param=ggc-min-heapsize=524288 --param=ggc-min-expand=30)
  endif()
else()
  target_compile_options(dexlock_settings INTERFACE "SHELL:-Xclang -fno-pch-timestamp")  # so does this
endif()

# dexlock_reuse_sanitized_headers(TARGET...) compiles libraries like dexlock_os in a sanitized build. The checks are the same
# without optimization, and the libraries can then use its precompiled headers.
function(dexlock_reuse_sanitized_headers)
  if(DEXLOCK_SANITIZE AND CMAKE_CXX_COMPILER_ID STREQUAL Clang)
    foreach(target ${ARGN})
      target_compile_options(${target} PRIVATE -O0)
      target_precompile_headers(${target} REUSE_FROM dexlock_os)
    endforeach()
  endif()
endfunction()

# dexlock_folder(NAME [PURE] [IN directory] [EXCEPT subdirectory] [USES library...]) defines the library dexlock_NAME
# from the sources in the directory NAME, or in the given one. A subdirectory named "plugin" has a target of its own.
function(dexlock_folder name)
  cmake_parse_arguments(ARG "PURE" "IN;EXCEPT" "USES" ${ARGN})
  if(NOT ARG_IN)
    set(ARG_IN ${name})
  endif()
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} ${ARG_IN}/*.cpp)
  list(FILTER sources EXCLUDE REGEX "/plugin/|^main[.]cpp$|^${name}/${ARG_EXCEPT}/")
  if(name STREQUAL platform)
    dexlock_keep_platform_sources(sources)
  endif()
  add_library(dexlock_${name} STATIC ${sources})
  set_target_properties(dexlock_${name} PROPERTIES OPTIMIZE_DEPENDENCIES ON)  # It need not wait for lower layers.
  target_link_libraries(dexlock_${name} PUBLIC dexlock_settings ${ARG_USES})
  if(CMAKE_CXX_COMPILER_ID STREQUAL Clang AND NOT ARG_PURE)  # has threads: src/os/mutex.hpp
    target_compile_options(dexlock_${name} PRIVATE -Wthread-safety)
    if(DEXLOCK_SANITIZE)  # the same checks in a third of the time to build; these wait more than they compute
      target_compile_options(dexlock_${name} PRIVATE -O0)
    endif()
  elseif(CMAKE_CXX_COMPILER_ID STREQUAL Clang AND DEXLOCK_SANITIZE MATCHES address)
    # Optimized code compiles faster if each check is a call instead of a branch.
    target_compile_options(dexlock_${name} PRIVATE -fsanitize-address-outline-instrumentation)
  endif()
  if(name MATCHES "^(cli|compat|failover|http|server|tls)$")
    target_compile_options(dexlock_${name} PRIVATE ${DEXLOCK_UNFUZZED})
  endif()
  if(name STREQUAL base)
    target_precompile_headers(dexlock_base PRIVATE ${DEXLOCK_STD_HEADERS})
  elseif(name STREQUAL platform AND NOT CMAKE_CXX_COMPILER_ID STREQUAL GNU)
    # Its options match neither of the shared headers.
  elseif(ARG_PURE OR CMAKE_CXX_COMPILER_ID STREQUAL GNU)  # g++ takes as long to load more as to read it
    target_precompile_headers(dexlock_${name} REUSE_FROM dexlock_base)
  elseif(name STREQUAL os)
    target_precompile_headers(dexlock_os PRIVATE ${DEXLOCK_STD_HEADERS} ${DEXLOCK_WORLD_HEADERS})
  elseif(name STREQUAL cli)
    target_precompile_headers(dexlock_cli PRIVATE ${DEXLOCK_STD_HEADERS} ${DEXLOCK_WORLD_HEADERS} <CLI/CLI.hpp>)
  elseif(name STREQUAL compat)
    target_precompile_headers(dexlock_compat REUSE_FROM dexlock_cli)
  else()
    target_precompile_headers(dexlock_${name} REUSE_FROM dexlock_os)
  endif()
endfunction()
