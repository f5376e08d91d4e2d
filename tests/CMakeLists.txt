# One test program per kind, each test a ctest test of its own with the kind as its label; bats files
# and lint rules are one ctest test each. Tests share nothing (own directories, own ports), so that
# `ctest -j` is safe.
include(GoogleTest)

# gtest_program(NAME DIRECTORY SECONDS FOLDER...) builds NAME_tests from tests/DIRECTORY/*_test.cpp and links it with
# the libraries of the given source folders. The first part of DIRECTORY is the label of its tests.
# SECONDS is a time limit that even a machine five times slower than ours never reaches.
function(gtest_program name directory seconds)
  set(program ${name}_tests)
  string(REGEX REPLACE "/.*" "" label ${directory})
  list(TRANSFORM ARGN PREPEND dexlock_ OUTPUT_VARIABLE libraries)
  file(GLOB sources CONFIGURE_DEPENDS ${directory}/*_test.cpp ${directory}/backends/*/*_test.cpp)
  add_executable(${program} ${sources})
  target_link_libraries(${program} PRIVATE dexlock_test_settings ${libraries} GTest::gtest_main)
  # The linker prefers a test's copy of an inline function, so programs that mostly compute stay optimized.
  if(NOT name MATCHES "^(sim|worlds)$")
    target_compile_options(${program} PRIVATE -O0)
    target_precompile_headers(${program} REUSE_FROM dexlock_test_headers)
  endif()
  if(DEXLOCK_SANITIZE)
    # A program with sanitizers takes longer to start than most tests take to run, so the tests share one process.
    add_test(NAME ${label}.${name} COMMAND ${program})
    set_tests_properties(${label}.${name} PROPERTIES
      LABELS ${label} TIMEOUT 900 ENVIRONMENT DEXLOCK_BIN=${PROJECT_BINARY_DIR}/bin)
    return()
  endif()
  gtest_discover_tests(${program}
    DISCOVERY_MODE PRE_TEST
    DISCOVERY_TIMEOUT 120
    TEST_FILTER -*/kubernetes:*/s3:LongScheduledYear.Hourly:LongScheduledYear.EveryFiveMinutes
    PROPERTIES LABELS ${label} TIMEOUT ${seconds}
               ENVIRONMENT DEXLOCK_BIN=${PROJECT_BINARY_DIR}/bin)
endfunction()

# unit_tests_of(LAYER FOLDER...) builds LAYER_tests from tests/unit/LAYER.
function(unit_tests_of layer)
  gtest_program(${layer} unit/${layer} 120 ${ARGN})
  add_dependencies(unit_tests ${layer}_tests)
endfunction()

add_library(dexlock_test_settings INTERFACE)
target_link_libraries(dexlock_test_settings INTERFACE dexlock_settings GTest::gmock ${DEXLOCK_FMT})
target_include_directories(dexlock_test_settings INTERFACE ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/unit)
target_compile_options(dexlock_test_settings INTERFACE ${DEXLOCK_UNFUZZED})

# The test programs share one precompiled header. Without optimization, they compile in half the time.
set(headers <gmock/gmock.h> <gtest/gtest.h>)
if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  list(PREPEND headers ${DEXLOCK_STD_HEADERS} ${DEXLOCK_WORLD_HEADERS})
endif()
file(CONFIGURE OUTPUT empty.cpp CONTENT "int main() {}\n")
add_executable(dexlock_test_headers EXCLUDE_FROM_ALL ${CMAKE_CURRENT_BINARY_DIR}/empty.cpp)
target_link_libraries(dexlock_test_headers PRIVATE dexlock_test_settings)
target_compile_options(dexlock_test_headers PRIVATE -O0)
target_precompile_headers(dexlock_test_headers PRIVATE ${headers})

# A plugin exports no functions, so the unit tests and the fuzzer compile these parts of the S3 adapter again.
set(sources aws_login.cpp aws_profile.cpp aws_sources.cpp aws_variables.cpp s3_findings.cpp s3_reason.cpp s3_request.cpp
            s3_response.cpp)
list(TRANSFORM sources PREPEND ${PROJECT_SOURCE_DIR}/src/client/backends/s3/plugin/)
add_library(dexlock_test_aws STATIC EXCLUDE_FROM_ALL ${sources})
target_compile_options(dexlock_test_aws PRIVATE -O0)
target_link_libraries(dexlock_test_aws PRIVATE dexlock_settings ${DEXLOCK_FMT} OpenSSL::Crypto)

if(DEXLOCK_UNIT_TESTS)
  add_custom_target(unit_tests)
  unit_tests_of(base protocol)
  unit_tests_of(protocol protocol)
  unit_tests_of(os os protocol)
  unit_tests_of(net net tls)
  unit_tests_of(store store)
  unit_tests_of(server server)
  unit_tests_of(client client server test_aws)
  target_sources(client_tests PRIVATE unit/server_fixture.cpp)
  unit_tests_of(failover failover server)
  unit_tests_of(cli cli)

  # owner_test starts this program.
  add_executable(owner_probe unit/client/owner_probe.cpp)
  target_link_libraries(owner_probe PRIVATE dexlock_test_settings dexlock_client)
  target_compile_options(owner_probe PRIVATE -O0)
  target_precompile_headers(owner_probe REUSE_FROM dexlock_test_headers)
  add_dependencies(client_tests owner_probe)
  set_source_files_properties(unit/client/owner_test.cpp PROPERTIES
    COMPILE_DEFINITIONS OWNER_PROBE="$<TARGET_FILE:owner_probe>")
endif()
gtest_program(worlds worlds 300 protocol)
# Building the simulator with sanitizers would take longer than everything else.
if(NOT DEXLOCK_SANITIZE)
  gtest_program(sim sim 300 sim)
  gtest_program(engine sim/engine 300 sim jobs)
  # These tests need far more time than the others of their program.
  add_test(NAME sim.hourly_year COMMAND engine_tests --gtest_filter=LongScheduledYear.Hourly)
  add_test(NAME sim.five_minute_year COMMAND engine_tests --gtest_filter=LongScheduledYear.EveryFiveMinutes)
  set_tests_properties(sim.hourly_year sim.five_minute_year PROPERTIES
    LABELS sim TIMEOUT 5400 SKIP_REGULAR_EXPRESSION "SKIPPED")
endif()
gtest_program(conformance conformance 600 client server tls)
add_dependencies(conformance_tests dex-lock)
target_sources(conformance_tests PRIVATE conformance/cas_ports.cpp unit/server_fixture.cpp)
target_compile_definitions(conformance_tests PRIVATE DEXLOCK_VERSION="${PROJECT_VERSION}")
# These servers are slow to start, so the tests of each share one process.
add_test(NAME conformance.kubernetes COMMAND conformance_tests --gtest_filter=*/kubernetes)
add_test(NAME conformance.s3 COMMAND conformance_tests --gtest_filter=*/s3)
set_tests_properties(conformance.kubernetes conformance.s3 PROPERTIES
  LABELS conformance TIMEOUT 600 ENVIRONMENT DEXLOCK_BIN=${PROJECT_BINARY_DIR}/bin
  SKIP_REGULAR_EXPRESSION "is not (installed|built)")

# The store program also has to work with the limits of other systems.
foreach(system cygwin hp-ux esxi)
  set(shell $<IF:$<STREQUAL:${system},esxi>,busybox,dash>)
  add_test(NAME conformance.${system} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/systems/stand-in ${system}
           $<TARGET_FILE:conformance_tests> --gtest_filter=Homes/*/${shell}:*/ShellStoreRaces.*/${shell})
  set_tests_properties(conformance.${system} PROPERTIES LABELS conformance TIMEOUT 600 SKIP_RETURN_CODE 77)
endforeach()

# Only these files get the path, so that ccache can reuse all others in another checkout.
set_source_files_properties(unit/protocol/timing_test.cpp unit/failover/released_test.cpp
  unit/store/embedded_epochs_test.cpp conformance/files_session_test.cpp conformance/cas_ports.cpp
  unit/server_fixture.cpp PROPERTIES
  COMPILE_DEFINITIONS DEXLOCK_SOURCES="${PROJECT_SOURCE_DIR}")

# bats_tests(KIND SECONDS): one ctest test for each tests/KIND/*.bats.
function(bats_tests kind seconds)
  file(GLOB files CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${kind}/*.bats)
  foreach(file ${files})
    get_filename_component(name ${file} NAME_WE)
    add_test(NAME ${kind}.${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run-bats ${file})
    set_tests_properties(${kind}.${name} PROPERTIES
      LABELS ${kind}
      TIMEOUT ${seconds}
      SKIP_RETURN_CODE 77
      ENVIRONMENT "DEXLOCK_BIN=${PROJECT_BINARY_DIR}/bin;DEXLOCK_SANITIZED=${DEXLOCK_SANITIZE}")
  endforeach()
endfunction()

bats_tests(cli 600)
add_test(NAME cli.serve_by_epoll COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run-bats ${CMAKE_CURRENT_SOURCE_DIR}/cli/serve_connections.bats)
set_tests_properties(cli.serve_by_epoll PROPERTIES
  LABELS cli TIMEOUT 600 SKIP_RETURN_CODE 77
  ENVIRONMENT "DEXLOCK_BIN=${PROJECT_BINARY_DIR}/bin;SERVE_IO=epoll;DEXLOCK_SANITIZED=${DEXLOCK_SANITIZE}")
set_tests_properties(cli.overload_large PROPERTIES RUN_SERIAL ON)
# The main commands: these run under the sanitizers for each change.
set(main_commands cli.one_shot cli.run_status cli.run_lost cli.queue cli.sharing)
set_tests_properties(${main_commands} PROPERTIES LABELS "cli;main")
if(DEXLOCK_SANITIZE)
  set_tests_properties(${main_commands} PROPERTIES
    ENVIRONMENT "DEXLOCK_BIN=${PROJECT_BINARY_DIR}/bin;DEXLOCK_SANITIZED=strict")
endif()
file(GLOB python_tests RELATIVE ${PROJECT_SOURCE_DIR}/bindings/python/tests CONFIGURE_DEPENDS
     ${PROJECT_SOURCE_DIR}/bindings/python/tests/test_*.py)
foreach(file ${python_tests})
  string(REPLACE ".py" "" name ${file})
  string(REPLACE "test_" "cli.python_" test ${name})
  add_test(NAME ${test} COMMAND python3 -m unittest --verbose ${name}
           WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}/bindings/python/tests)
  set_tests_properties(${test} PROPERTIES
    LABELS cli TIMEOUT 600
    ENVIRONMENT "DEXLOCK_BIN=${PROJECT_BINARY_DIR}/bin;PYTHONPATH=${PROJECT_SOURCE_DIR}/bindings/python;PYTHONDONTWRITEBYTECODE=1")
endforeach()
file(GLOB node_tests RELATIVE ${PROJECT_SOURCE_DIR}/bindings/node CONFIGURE_DEPENDS
     ${PROJECT_SOURCE_DIR}/bindings/node/test/*.test.js)
foreach(file ${node_tests})
  get_filename_component(name ${file} NAME_WE)
  add_test(NAME cli.node_${name} COMMAND sh -c "command -v node >/dev/null || exit 77; exec node --test ${file}"
           WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}/bindings/node)
  set_tests_properties(cli.node_${name} PROPERTIES
    LABELS cli TIMEOUT 600 SKIP_RETURN_CODE 77 ENVIRONMENT DEXLOCK_BIN=${PROJECT_BINARY_DIR}/bin)
endforeach()
bats_tests(e2e 1200)
# These run only with DEXLOCK_LONG, or then include their large cases.
set(job_tables e2e.job_table_local e2e.job_table_native e2e.job_table_ssh e2e.job_table_etcd e2e.job_table_postgresql
  e2e.job_table_kubernetes e2e.job_table_s3)
set_tests_properties(${job_tables} e2e.reconfigure_large e2e.released_jobs e2e.prune PROPERTIES TIMEOUT 5400)
if(DEXLOCK_PLATFORM STREQUAL linux AND NOT DEXLOCK_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  add_subdirectory(posix)
endif()
bats_tests(failover 1200)
bats_tests(compat 1200)
# They build everything once more, and say so unless DEXLOCK_LONG is set; but `library` builds the library alone.
bats_tests(package 5400)

# The commands on hosts of their own, under faults; needs root and says so. Two cores' worth of work.
set(chaos ${CMAKE_CURRENT_SOURCE_DIR}/chaos)
add_test(NAME chaos.selftest COMMAND ${chaos}/selftest)
add_test(NAME chaos.planted COMMAND ${chaos}/planted ${PROJECT_BINARY_DIR}/bin)
add_test(NAME chaos.short
         COMMAND ${chaos}/chaos --bin ${PROJECT_BINARY_DIR}/bin --seed 1 --seconds 30)
# Only native servers keep a queue, so only this run checks its order.
add_test(NAME chaos.native
         COMMAND ${chaos}/chaos --bin ${PROJECT_BINARY_DIR}/bin --kind native --seed 1 --seconds 15)
add_test(NAME chaos.packages
         COMMAND ${chaos}/packages --bin ${PROJECT_BINARY_DIR}/bin --seed 1 --seconds 30)
set_tests_properties(chaos.selftest chaos.planted chaos.short chaos.native chaos.packages PROPERTIES
  LABELS chaos TIMEOUT 900 SKIP_RETURN_CODE 77)
set_tests_properties(chaos.planted chaos.short chaos.native chaos.packages PROPERTIES PROCESSORS 2)
add_test(NAME chaos.soak_small COMMAND ${chaos}/soak --small ${PROJECT_BINARY_DIR}/bin)
add_test(NAME chaos.soak
         COMMAND sh -c "[ -n \"$DEXLOCK_LONG\" ] || exit 77; exec \"$0\" \"$1\"" ${chaos}/soak ${PROJECT_BINARY_DIR}/bin)
set_tests_properties(chaos.soak_small chaos.soak PROPERTIES LABELS chaos TIMEOUT 900 SKIP_RETURN_CODE 77 PROCESSORS 2)
set_tests_properties(chaos.soak PROPERTIES TIMEOUT 3600 RUN_SERIAL ON)
add_test(NAME chaos.direct
         COMMAND sh -c "[ -n \"$DEXLOCK_LONG\" ] || exit 77; exec \"$0\" --bin \"$1\" --direct --light --seed 1 --seconds 120"
                 ${chaos}/chaos ${PROJECT_BINARY_DIR}/bin)
set_tests_properties(chaos.direct PROPERTIES LABELS chaos TIMEOUT 900 SKIP_RETURN_CODE 77 PROCESSORS 2)
add_test(NAME chaos.etcd
         COMMAND sh -c "[ -n \"$DEXLOCK_LONG\" ] || exit 77; exec \"$0\" --bin \"$1\" --kind etcd --seed 1 --seconds 60"
                 ${chaos}/chaos ${PROJECT_BINARY_DIR}/bin)
set_tests_properties(chaos.etcd PROPERTIES LABELS chaos TIMEOUT 900 SKIP_RETURN_CODE 77 PROCESSORS 2)

# Mishaps on every kind of server and through every entry point. These tests need root.
add_test(NAME mishaps.table COMMAND env DEXLOCK_LONG= ${CMAKE_CURRENT_SOURCE_DIR}/mishaps/table)
add_test(NAME mishaps.whole_table
         COMMAND sh -c "[ -n \"$DEXLOCK_LONG\" ] || exit 77; exec \"$0\"" ${CMAKE_CURRENT_SOURCE_DIR}/mishaps/table)
set_tests_properties(mishaps.table mishaps.whole_table PROPERTIES
  LABELS mishaps TIMEOUT 5400 SKIP_RETURN_CODE 77 ENVIRONMENT DEXLOCK_BIN=${PROJECT_BINARY_DIR}/bin)
# The whole table keeps every processor busy, so other tests would miss their deadlines.
set_tests_properties(mishaps.whole_table PROPERTIES RUN_SERIAL ON)

# Debian guests under QEMU. They keep every processor busy, and need root.
add_test(NAME machines.table
         COMMAND sh -c "[ -n \"$DEXLOCK_LONG\" ] || exit 77; exec \"$0\"" ${CMAKE_CURRENT_SOURCE_DIR}/machines/run)
set_tests_properties(machines.table PROPERTIES LABELS machines TIMEOUT 7200 SKIP_RETURN_CODE 77 RUN_SERIAL ON)

add_executable(direct_model model/direct.cpp)
target_link_libraries(direct_model PRIVATE dexlock_settings)
add_test(NAME model.direct COMMAND sh -c "exec \"$0\" 2 $((\${DEXLOCK_LONG:-0} ? 2 : 1)) 2" $<TARGET_FILE:direct_model>)
set_tests_properties(model.direct PROPERTIES LABELS model TIMEOUT 900)
add_test(NAME model.lease COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/model/run)
set_tests_properties(model.lease PROPERTIES LABELS model TIMEOUT 900 SKIP_RETURN_CODE 77)

# The simulator as a program: some seeds, every planted error, the small worlds searched completely.
add_test(NAME sim.run COMMAND dex-lock-sim run --seed 1 --count 1000)
add_test(NAME sim.run_etcd COMMAND dex-lock-sim run --servers etcd --seed 1 --count 500)
foreach(store postgresql kubernetes)
  add_test(NAME sim.run_${store} COMMAND dex-lock-sim run --servers ${store} --seed 1001 --count 300)
  set_tests_properties(sim.run_${store} PROPERTIES LABELS sim TIMEOUT 1500 PROCESSORS 2)
endforeach()
add_test(NAME sim.run_s3 COMMAND dex-lock-sim run --servers s3 --seed 1001 --count 150)
set_tests_properties(sim.run_s3 PROPERTIES LABELS sim TIMEOUT 1500 PROCESSORS 2)
add_test(NAME sim.slow COMMAND dex-lock-sim run --slow --seed 1 --count 50)
foreach(store etcd postgresql kubernetes)
  add_test(NAME sim.slow_${store} COMMAND dex-lock-sim run --slow --servers ${store} --seed 1 --count 50)
endforeach()
set_tests_properties(sim.slow sim.slow_etcd sim.slow_postgresql sim.slow_kubernetes PROPERTIES LABELS sim TIMEOUT 600)
add_test(NAME sim.gateways COMMAND dex-lock-sim run --gateways --seed 1 --count 60)
foreach(store etcd postgresql kubernetes)
  add_test(NAME sim.gateways_${store} COMMAND dex-lock-sim run --gateways --servers ${store} --seed 1 --count 60)
endforeach()
set_tests_properties(sim.gateways sim.gateways_etcd sim.gateways_postgresql sim.gateways_kubernetes PROPERTIES
  LABELS sim TIMEOUT 600)
add_test(NAME sim.failover COMMAND dex-lock-sim run --failover --seed 1 --count 200)
set_tests_properties(sim.failover PROPERTIES LABELS sim TIMEOUT 600)
add_test(NAME sim.planted COMMAND dex-lock-sim planted)
add_test(NAME sim.exhaust COMMAND dex-lock-sim exhaust --set ci)
set_tests_properties(sim.run sim.run_etcd sim.planted sim.exhaust PROPERTIES LABELS sim TIMEOUT 1500)
add_test(NAME sim.restored_faults_apply COMMAND ${PROJECT_SOURCE_DIR}/sim/restored-faults/run --check)
set_tests_properties(sim.restored_faults_apply PROPERTIES LABELS sim TIMEOUT 60)
# The cases that take longest say that they are skipped, unless DEXLOCK_LONG is set.
foreach(case register-retry register-twice register-three sticky fast-again single forming-wiped ceiling-far
        ceiling-evict files)
  add_test(NAME sim.exhaust.${case}
           COMMAND sh -c "[ -n \"$DEXLOCK_LONG\" ] || exit 77; exec \"$0\" exhaust --case ${case}" $<TARGET_FILE:dex-lock-sim>)
  set_tests_properties(sim.exhaust.${case} PROPERTIES LABELS sim TIMEOUT 1500 SKIP_RETURN_CODE 77)
endforeach()

foreach(rule layers names words links format shell python types javascript selftest)
  add_test(NAME lint.${rule}
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lint/${rule} ${PROJECT_SOURCE_DIR})
  set_tests_properties(lint.${rule} PROPERTIES LABELS lint TIMEOUT 300)
endforeach()
add_test(NAME lint.record_fields
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lint/record-fields ${PROJECT_SOURCE_DIR} ${CMAKE_CXX_COMPILER})
set_tests_properties(lint.record_fields PROPERTIES LABELS lint TIMEOUT 300)
add_test(NAME lint.tidy
         COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lint/tidy ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
set_tests_properties(lint.tidy PROPERTIES LABELS tidy TIMEOUT 900 PROCESSORS 2 SKIP_RETURN_CODE 77)

# Scheduling. A typical test of the commands mostly waits, and uses a quarter of a processor. ./test therefore gives
# CTest several slots for each processor, and a test that computes all the time takes two of them.
set_tests_properties(cli.library package.library model.lease sim.run sim.run_etcd sim.planted sim.exhaust
  failover.systemd_hosts e2e.keeper PROPERTIES PROCESSORS 2)
# Each job table starts six clients at a time. On SSH servers, their logins must finish within the 2 s of `--wait`.
set_tests_properties(${job_tables} PROPERTIES PROCESSORS 2 COST 1500)
set_tests_properties(e2e.job_table_ssh PROPERTIES PROCESSORS 4 COST 1501)
# These tests allocate all the time, and run faster if the C library caches more blocks and uses huge pages.
set_tests_properties(sim.run sim.planted sim.exhaust model.lease lint.tidy PROPERTIES
  ENVIRONMENT GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.tcache_count=1000)
if(TEST unit.client)
  set_tests_properties(unit.client unit.store lint.shell PROPERTIES COST 2000)
  add_test(NAME unit.net_without_recvmmsg COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/cli/without-calls EPERM recvmmsg
           $<TARGET_FILE:net_tests> --gtest_filter=*OneTcpEventTest.*)
  set_tests_properties(unit.net_without_recvmmsg PROPERTIES LABELS unit TIMEOUT 60 SKIP_RETURN_CODE 77)
endif()
# A new build tree has no record of how long each test takes. The longest must start first, or the run ends with one
# test on an idle machine. They alternate between tests that wait and tests that compute.
set(cost 1000)
foreach(test mishaps.table failover.faults sim.exhaust e2e.etcd_troubles e2e.postgresql_troubles
        compat.calls e2e.reconfigure sim.planted compat.monitors
        failover.agents failover.sshd_hosts cli.library cli.run_tree e2e.etcd failover.dashboard cli.run_lost
        model.lease e2e.job_table chaos.short failover.failover package.library failover.systemd_hosts chaos.packages
        cli.run_status chaos.native cli.queue chaos.planted lint.tidy)
  set_tests_properties(${test} PROPERTIES COST ${cost})
  math(EXPR cost "${cost} - 1")
endforeach()
