# Tests the POSIX implementation of src/os/platform on Linux, with the system calls of Linux denied. The platform headers
# are the same for all systems, so the programs only have to be linked once more: the objects of dexlock_posix take
# precedence over the library dexlock_platform.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/src/os/platform/*.cpp)
set(DEXLOCK_PLATFORM posix)
set(URING_LIBRARY "")
dexlock_keep_platform_sources(sources)
add_library(dexlock_posix OBJECT ${sources})
target_link_libraries(dexlock_posix PRIVATE dexlock_settings)

set(top ${PROJECT_BINARY_DIR}/posix)
add_executable(dex-lock-posix ${PROJECT_SOURCE_DIR}/apps/dex_lock_main.cpp)
target_link_libraries(dex-lock-posix PRIVATE dexlock_posix dexlock_cli dexlock_server)
target_link_options(dex-lock-posix PRIVATE ${DEXLOCK_PROGRAM_LINK_OPTIONS})
set_target_properties(dex-lock-posix PROPERTIES OUTPUT_NAME dex-lock RUNTIME_OUTPUT_DIRECTORY ${top}/bin)
add_dependencies(dex-lock-posix dex-lock)
file(MAKE_DIRECTORY ${top}/bin)
foreach(link init-lock get-lock release-lock lock-server-init show-lock)
  file(CREATE_LINK dex-lock ${top}/bin/${link} SYMBOLIC)
endforeach()
file(CREATE_LINK ../../bin/dex-lock-sim ${top}/bin/dex-lock-sim SYMBOLIC)
foreach(directory ${CMAKE_INSTALL_LIBDIR} libexec share)
  string(REGEX REPLACE "/.*" "" directory ${directory})
  file(CREATE_LINK ../${directory} ${top}/${directory} SYMBOLIC)
endforeach()

add_executable(posix_tests ../../unit/os/platform_test.cpp ../../unit/os/start_child_test.cpp)
target_link_libraries(posix_tests PRIVATE dexlock_posix dexlock_test_settings dexlock_os GTest::gtest_main)
target_compile_options(posix_tests PRIVATE -O0)
target_precompile_headers(posix_tests REUSE_FROM dexlock_test_headers)

# posix_test(NAME COMMAND... [FILES file...]) adds the test posix.NAME. Most of them run only with `ctest -C Long`.
function(posix_test name)
  set(limit 3600)
  read_plan(posix.${name})
  if(parts)  # These are the short tests that CI runs.
    set(limit 600)
  endif()
  planned_test(posix.${name} posix ${limit} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/without-linux ${ARGN}
    ENVIRONMENT DEXLOCK_BIN=${top}/bin DEXLOCK_PLATFORM=posix PYTHONDONTWRITEBYTECODE=1
                PYTHONPATH=${python}:${python}/tests)
endfunction()

posix_test(unit $<TARGET_FILE:posix_tests>)
posix_test(limits ${DEXLOCK_RUN_TEST} ${CMAKE_CURRENT_SOURCE_DIR}/limits.bats FILES ${CMAKE_CURRENT_SOURCE_DIR}/limits.bats)
posix_test(port ${tests}/verify-port ${top}/bin/dex-lock)
file(GLOB files RELATIVE ${tests} CONFIGURE_DEPENDS ${tests}/cli/*.bats ${tests}/cli/*/*.bats ${tests}/stores/*/*.bats
     ${tests}/released/*.bats)
# These files test features of Linux, or programs other than dex-lock.
list(FILTER files EXCLUDE REGEX "/(containers|guard_places|refused_calls|run_watchdog|keeper|library[a-z_]*|examples|manual|completion|plugins|rivals)[.]")
foreach(file ${files})
  string(REGEX REPLACE "^.*/([^/]*)/([^/]*)[.]bats$" "\\1.\\2" name /${file})
  set(allowed)
  if(name MATCHES "^cli[.](owner|script_owners|parallel_jobs)$" OR NOT name MATCHES "^cli[.]")
    set(allowed --lenient)
  endif()
  posix_test(${name} ${allowed} ${DEXLOCK_RUN_TEST} ${tests}/${file} FILES ${tests}/${file})
endforeach()
foreach(kind ${store_kinds})
  posix_test(scenarios.${kind} --lenient ${tests}/stores/run ${kind} --all)
endforeach()
foreach(file ${python_tests})
  string(REGEX REPLACE ".*/test_(.*)[.]py" "\\1" name ${file})
  posix_test(python_${name} python3 -m unittest --verbose test_${name})
endforeach()
foreach(file ${node_tests})
  get_filename_component(name ${file} NAME_WE)
  posix_test(node_${name} --lenient node --test ${file})
endforeach()
