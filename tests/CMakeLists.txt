# One test program per kind, each test a ctest test of its own with the kind as its label; bats files
# and lint rules are one ctest test each. Tests share nothing (own directories, own ports), so that
# `ctest -j` is safe.
include(GoogleTest)

# gtest_program leaves out the tests that match these filters. They are added further down, as long tests.
set(whole_years LongScheduledYear.Hourly:LongScheduledYear.EveryFiveMinutesIn*Half)
set(injected_bugs */Planted*.*)
set(tools_in_other_shells bash mksh ksh93 yash posh zsh)
list(TRANSFORM tools_in_other_shells PREPEND Shells/ShellStoreTools.EverythingWorks*/)
list(JOIN tools_in_other_shells : tools_in_other_shells)

# gtest_program(NAME LABEL DIRECTORY SECONDS FOLDER...) builds NAME_tests from tests/DIRECTORY/*_test.cpp and links it
# with the libraries of the given source folders.
# SECONDS is a time limit that even a machine five times slower than ours never reaches.
function(gtest_program name label directory seconds)
  set(program ${name}_tests)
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
    TEST_FILTER -*/kubernetes:*/s3:${whole_years}:${injected_bugs}:${tools_in_other_shells}
    PROPERTIES LABELS ${label} TIMEOUT ${seconds}
               ENVIRONMENT DEXLOCK_BIN=${PROJECT_BINARY_DIR}/bin)
endfunction()

# unit_tests_of(LAYER FOLDER...) builds LAYER_tests from tests/unit/LAYER.
function(unit_tests_of layer)
  gtest_program(${layer} unit unit/${layer} 120 ${ARGN})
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
  # Without optimization, the long run of this model takes about twice as long.
  set_source_files_properties(unit/client/backends/ssh/login_budget_test.cpp PROPERTIES
    COMPILE_OPTIONS -O2 SKIP_PRECOMPILE_HEADERS ON SKIP_UNITY_BUILD_INCLUSION ON)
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
gtest_program(worlds worlds sim/worlds 300 protocol)
# Building the simulator with sanitizers would take longer than everything else.
if(NOT DEXLOCK_SANITIZE)
  gtest_program(sim sim sim 300 sim)
  gtest_program(engine sim sim/engine 300 sim jobs)
  # These tests need far more time than the others of their program.
  add_test(NAME sim.hourly_year COMMAND engine_tests --gtest_filter=LongScheduledYear.Hourly)
  add_test(NAME sim.first_half_year COMMAND engine_tests --gtest_filter=LongScheduledYear.EveryFiveMinutesInFirstHalf)
  add_test(NAME sim.second_half_year COMMAND engine_tests --gtest_filter=LongScheduledYear.EveryFiveMinutesInSecondHalf)
  set_tests_properties(sim.hourly_year sim.first_half_year sim.second_half_year PROPERTIES
    LABELS years TIMEOUT 5400 SKIP_REGULAR_EXPRESSION "SKIPPED")
endif()
gtest_program(conformance conformance stores/conformance 600 client server tls)
add_dependencies(conformance_tests dex-lock)
target_sources(conformance_tests PRIVATE stores/conformance/cas_ports.cpp unit/server_fixture.cpp)
target_compile_definitions(conformance_tests PRIVATE DEXLOCK_VERSION="${PROJECT_VERSION}")
# These servers are slow to start, so the tests of each share one process.
add_test(NAME conformance.kubernetes COMMAND conformance_tests --gtest_filter=*/kubernetes)
add_test(NAME conformance.s3 COMMAND conformance_tests --gtest_filter=*/s3)
set_tests_properties(conformance.kubernetes conformance.s3 PROPERTIES
  LABELS conformance TIMEOUT 600 ENVIRONMENT DEXLOCK_BIN=${PROJECT_BINARY_DIR}/bin
  SKIP_REGULAR_EXPRESSION "is not (installed|built)")

# Only these files get the path, so that ccache can reuse all others in another checkout.
set_source_files_properties(unit/protocol/timing_test.cpp unit/failover/released_test.cpp
  unit/store/embedded_epochs_test.cpp stores/conformance/files_session_test.cpp
  stores/conformance/cas_ports.cpp unit/server_fixture.cpp PROPERTIES
  COMPILE_DEFINITIONS DEXLOCK_SOURCES="${PROJECT_SOURCE_DIR}")

set(programs "DEXLOCK_BIN=${PROJECT_BINARY_DIR}/bin;DEXLOCK_SANITIZED=${DEXLOCK_SANITIZE}")

# bats_tests(FOLDER SECONDS) adds a test for each tests/FOLDER/*.bats. Its label is the last part of FOLDER.
function(bats_tests folder seconds)
  get_filename_component(label ${folder} NAME)
  file(GLOB files CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/*.bats)
  foreach(file ${files})
    get_filename_component(name ${file} NAME_WE)
    add_test(NAME ${label}.${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run-bats ${file})
    set_tests_properties(${label}.${name} PROPERTIES
      LABELS ${label} TIMEOUT ${seconds} SKIP_RETURN_CODE 77 ENVIRONMENT "${programs}")
  endforeach()
endfunction()

# long_test(NAME LABEL SECONDS COMMAND...) adds a test that reports itself as skipped unless DEXLOCK_LONG is set.
function(long_test name label seconds)
  add_test(NAME ${name} COMMAND sh -c "[ -n \"$DEXLOCK_LONG\" ] && exec \"$@\" || exit 77" sh ${ARGN})
  set_tests_properties(${name} PROPERTIES
    LABELS ${label} TIMEOUT ${seconds} SKIP_RETURN_CODE 77 ENVIRONMENT "${programs}")
endfunction()

# The store program also has to work with the limits of other systems. platforms.other_systems checks the main rules.
foreach(system cygwin hp-ux esxi)
  set(shell $<IF:$<STREQUAL:${system},esxi>,busybox,dash>)
  long_test(conformance.${system} conformance 600 ${CMAKE_CURRENT_SOURCE_DIR}/platforms/stand-ins/stand-in ${system}
            $<TARGET_FILE:conformance_tests> --gtest_filter=Homes/*/${shell}:*/ShellStoreRaces.*/${shell})
endforeach()

long_test(conformance.tools_in_other_shells conformance 1200
          $<TARGET_FILE:conformance_tests> --gtest_filter=${tools_in_other_shells})
if(NOT DEXLOCK_SANITIZE)
  # These test the checkers of the simulator and of the exhaustive search. CI runs only sim.planted, which is faster.
  long_test(sim.injected_bugs sim 1500 $<TARGET_FILE:sim_tests> --gtest_filter=${injected_bugs})
endif()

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
foreach(folder cli/shell_client stores/groups stores/ssh stores/etcd stores/postgresql stores/kubernetes stores/s3
        failover failover/back_to_work released servers platforms guide)
  bats_tests(${folder} 1200)
endforeach()
# With DEXLOCK_LONG, these include their large cases.
set_tests_properties(groups.reconfigure_large groups.prune released.jobs PROPERTIES TIMEOUT 5400)

set(store_kinds directory native ssh ssh-dex-lock etcd postgresql kubernetes s3)
# This scenario can keep every processor busy for minutes, so it runs on one store at a time.
set(longest_queue "a queue that is longer than the store can keep")
foreach(kind ${store_kinds})
  add_test(NAME scenarios.${kind} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/stores/run ${kind} --except ${longest_queue})
  set_tests_properties(scenarios.${kind} PROPERTIES
    LABELS scenarios TIMEOUT 3600 SKIP_RETURN_CODE 77 ENVIRONMENT "${programs}" COST 990)
  if(NOT DEXLOCK_SANITIZE AND NOT kind STREQUAL ssh)
    long_test(long-queue.${kind} long-queues 3600 ${CMAKE_CURRENT_SOURCE_DIR}/stores/run ${kind} ${longest_queue})
    set_tests_properties(long-queue.${kind} PROPERTIES RUN_SERIAL ON)
  endif()
  if(NOT DEXLOCK_SANITIZE)
    # The two halves of the table can run side by side.
    set(table options-${kind} 5400 ${CMAKE_CURRENT_SOURCE_DIR}/stores/run ${kind})
    long_test(options.${kind}.holders ${table} "holder" --option-pairs)
    long_test(options.${kind}.others ${table} "^(?!.*holder)" --option-pairs)
  endif()
endforeach()
if(DEXLOCK_PLATFORM STREQUAL linux AND NOT DEXLOCK_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  add_subdirectory(platforms/posix)
endif()
# The tests that build everything once more run only with DEXLOCK_LONG.
bats_tests(package 5400)
set_tests_properties(package.deb package.static PROPERTIES LABELS "package;package-files")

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
set_tests_properties(chaos.soak_small PROPERTIES LABELS chaos TIMEOUT 900 SKIP_RETURN_CODE 77 PROCESSORS 2)
long_test(chaos.soak chaos 3600 ${chaos}/soak ${PROJECT_BINARY_DIR}/bin)
long_test(chaos.direct chaos 900 ${chaos}/chaos --bin ${PROJECT_BINARY_DIR}/bin --direct --light --seed 1 --seconds 120)
long_test(chaos.etcd chaos 900 ${chaos}/chaos --bin ${PROJECT_BINARY_DIR}/bin --kind etcd --seed 1 --seconds 60)
set_tests_properties(chaos.soak PROPERTIES RUN_SERIAL ON)
set_tests_properties(chaos.direct chaos.etcd PROPERTIES PROCESSORS 2)

# Mishaps on every kind of server and through every entry point. These tests need root.
add_test(NAME mishaps.table COMMAND env DEXLOCK_LONG= ${CMAKE_CURRENT_SOURCE_DIR}/stores/mishaps/table --third)
set_tests_properties(mishaps.table PROPERTIES LABELS mishaps TIMEOUT 5400 SKIP_RETURN_CODE 77 ENVIRONMENT "${programs}")
long_test(mishaps.whole_table mishaps 5400 ${CMAKE_CURRENT_SOURCE_DIR}/stores/mishaps/table)
# The whole table keeps every processor busy, so other tests would miss their deadlines.
set_tests_properties(mishaps.whole_table PROPERTIES RUN_SERIAL ON)

# Debian guests under QEMU. They keep every processor busy, and need root.
set(machines ${CMAKE_CURRENT_SOURCE_DIR}/machines/run)
long_test(machines.jobs machines 7200 ${machines} --except "^test_failover")
long_test(machines.failover machines-failover 7200 ${machines} --except "hung_supervisor" "^test_failover")
long_test(machines.watchdogs machines-watchdogs 7200 ${machines} "^test_failover.*hung_supervisor")
set_tests_properties(machines.jobs machines.failover machines.watchdogs PROPERTIES RUN_SERIAL ON)

add_executable(direct_model sim/model/direct.cpp)
target_link_libraries(direct_model PRIVATE dexlock_settings)
# The models share no code with the product, so its changes cannot affect them.
long_test(model.direct model 900 $<TARGET_FILE:direct_model> 2 2 2)
long_test(model.lease model 900 ${CMAKE_CURRENT_SOURCE_DIR}/sim/model/run)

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
  long_test(sim.exhaust.${case} sim 1500 $<TARGET_FILE:dex-lock-sim> exhaust --case ${case})
endforeach()

foreach(rule layers loads names words links format shell python types javascript selftest)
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
  failover.systemd_hosts ssh.keeper PROPERTIES PROCESSORS 2)
# These tests allocate all the time, and run faster if the C library caches more blocks and uses huge pages.
set_tests_properties(sim.run sim.planted sim.exhaust model.lease lint.tidy PROPERTIES
  ENVIRONMENT GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.tcache_count=1000)
if(TEST unit.client)
  set_tests_properties(unit.client unit.store lint.shell PROPERTIES COST 2000)
  add_test(NAME unit.net_without_recvmmsg COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lib/without-calls EPERM recvmmsg
           $<TARGET_FILE:net_tests> --gtest_filter=*OneTcpEventTest.*)
  set_tests_properties(unit.net_without_recvmmsg PROPERTIES LABELS unit TIMEOUT 60 SKIP_RETURN_CODE 77)
endif()
# A new build tree has no record of how long each test takes. The longest must start first, or the run ends with one
# test on an idle machine. They alternate between tests that wait and tests that compute.
set(cost 1000)
foreach(test mishaps.table failover.faults sim.exhaust etcd.troubles postgresql.troubles
        back_to_work.calls groups.reconfigure sim.planted back_to_work.monitors ssh.login_penalties
        postgresql.connecting kubernetes.leases postgresql.sharing
        failover.agents failover.sshd_hosts cli.library cli.run_tree etcd.cluster failover.dashboard cli.run_lost
        model.lease chaos.short failover.failover package.library failover.systemd_hosts chaos.packages
        cli.run_status chaos.native cli.queue chaos.planted lint.tidy)
  set_tests_properties(${test} PROPERTIES COST ${cost})
  math(EXPR cost "${cost} - 1")
endforeach()
