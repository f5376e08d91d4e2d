# This file builds the test programs and gives each test its command. harness/plan says when each test runs.
include(GoogleTest)

# gtest_program leaves out the tests that match these filters. They are added further down, as long tests.
set(whole_years LongScheduledYear.Hourly:LongScheduledYear.EveryFiveMinutesIn*Half)
set(injected_bugs */Planted*.*)
set(tools_in_other_shells bash mksh ksh93 yash posh zsh)
list(TRANSFORM tools_in_other_shells PREPEND Shells/ShellStoreTools.EverythingWorks*/)
list(JOIN tools_in_other_shells : tools_in_other_shells)

# gtest_program(NAME LABEL DIRECTORY SECONDS FOLDER...) builds NAME_tests from tests/DIRECTORY/*_test.cpp and links it
# with the libraries of the given source folders.
function(gtest_program name label directory seconds)
  set(program ${name}_tests)
  list(TRANSFORM ARGN PREPEND dexlock_ OUTPUT_VARIABLE libraries)
  file(GLOB sources CONFIGURE_DEPENDS ${directory}/*_test.cpp ${directory}/backends/*/*_test.cpp)
  add_executable(${program} ${sources})
  target_link_libraries(${program} PRIVATE dexlock_test_settings dexlock_test_source_tree ${libraries} GTest::gtest_main)
  # The linker prefers a test's copy of an inline function, so programs that mostly compute stay optimized.
  if(NOT name MATCHES "^(sim|worlds)$")
    target_compile_options(${program} PRIVATE -O0)
    target_precompile_headers(${program} REUSE_FROM dexlock_test_headers)
  endif()
  if(DEXLOCK_SANITIZE OR (CMAKE_UNITY_BUILD AND label STREQUAL "unit"))
    set(long)
    if(name STREQUAL "client")
      set(long LONG 5400)  # With DEXLOCK_LONG, the login model runs 1,500 simulations.
    endif()
    # A program takes longer to start than most tests take to run, so the tests share one process.
    planned_test(${label}.${name} ${label} 900 ${long} COMMAND $<TARGET_FILE:${program}> FILES ${sources})
  else()
    planned_gtests(${label}.${name} ${label} ${seconds} ${program}
                   */kubernetes:*/s3:ScheduledYear.*:${whole_years}:${injected_bugs}:${tools_in_other_shells} ${sources})
  endif()
endfunction()

# unit_tests_of(LAYER FOLDER...) builds LAYER_tests from tests/unit/LAYER.
function(unit_tests_of layer)
  gtest_program(${layer} unit unit/${layer} 120 ${ARGN})
  add_dependencies(unit_tests ${layer}_tests)
endfunction()

add_library(dexlock_test_settings INTERFACE)
target_link_libraries(dexlock_test_settings INTERFACE dexlock_settings GTest::gmock dexlock_format)
target_include_directories(dexlock_test_settings INTERFACE ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/unit)
target_compile_options(dexlock_test_settings INTERFACE ${DEXLOCK_UNFUZZED})

add_library(dexlock_test_source_tree STATIC EXCLUDE_FROM_ALL unit/source_tree.cpp)
target_link_libraries(dexlock_test_source_tree PRIVATE dexlock_test_settings)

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
            s3_response.cpp s3_xml.cpp)
list(TRANSFORM sources PREPEND ${PROJECT_SOURCE_DIR}/src/client/backends/s3/plugin/)
add_library(dexlock_test_aws STATIC EXCLUDE_FROM_ALL ${sources})
target_compile_options(dexlock_test_aws PRIVATE -O0)
target_link_libraries(dexlock_test_aws PRIVATE dexlock_settings dexlock_format OpenSSL::Crypto)
dexlock_reuse_sanitized_headers(dexlock_test_aws)

if(DEXLOCK_UNIT_TESTS)
  add_custom_target(unit_tests)
  unit_tests_of(base protocol)
  unit_tests_of(protocol protocol)
  unit_tests_of(os os protocol)
  unit_tests_of(net net tls)
  unit_tests_of(store store)
  unit_tests_of(server server)
  unit_tests_of(client client server test_aws)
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
  planned_test(sim.run_schedules sim 1500 COMMAND $<TARGET_FILE:engine_tests> --gtest_filter=ScheduledYear.*)
  set(year years 5400 COMMAND $<TARGET_FILE:engine_tests> --gtest_filter=LongScheduledYear)
  planned_test(sim.hourly_year ${year}.Hourly)
  planned_test(sim.first_half_year ${year}.EveryFiveMinutesInFirstHalf)
  planned_test(sim.second_half_year ${year}.EveryFiveMinutesInSecondHalf)
endif()
gtest_program(conformance conformance stores/conformance 600 client server tls)
add_dependencies(conformance_tests dex-lock)
target_sources(conformance_tests PRIVATE stores/conformance/cas_ports.cpp)
target_compile_definitions(conformance_tests PRIVATE DEXLOCK_VERSION="${PROJECT_VERSION}")
# These servers are slow to start, so the tests of each share one process.
foreach(store kubernetes s3)
  planned_test(conformance.${store} conformance 600 COMMAND $<TARGET_FILE:conformance_tests> --gtest_filter=*/${store}
               PROPERTIES SKIP_REGULAR_EXPRESSION "skipped: ")
endforeach()

# Only these files get the path, so that ccache can reuse all others in another checkout.
set_source_files_properties(unit/source_tree.cpp stores/conformance/cas_ports.cpp PROPERTIES
  COMPILE_DEFINITIONS DEXLOCK_SOURCES="${PROJECT_SOURCE_DIR}")

set(tests ${CMAKE_CURRENT_SOURCE_DIR})
set(bin ${PROJECT_BINARY_DIR}/bin)
# Programs that allocate all the time run faster if the C library caches more blocks and uses huge pages.
set(fast_malloc GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.tcache_count=1000)

if(TEST unit.net)
  planned_test(unit.net_without_recvmmsg unit 60
    COMMAND ${tests}/lib/without-calls EPERM recvmmsg $<TARGET_FILE:net_tests> --gtest_filter=*OneTcpEventTest.*)
endif()

# The store program also has to work with the limits of other systems. platforms.other_systems checks the main rules.
foreach(system cygwin hp-ux esxi)
  set(shell $<IF:$<STREQUAL:${system},esxi>,busybox,dash>)
  planned_test(conformance.${system} conformance 600 COMMAND ${tests}/platforms/stand-ins/stand-in ${system}
               $<TARGET_FILE:conformance_tests> --gtest_filter=Homes/*/${shell}:*/ShellStoreRaces.*/${shell})
endforeach()
planned_test(conformance.tools_in_other_shells conformance 1200
             COMMAND $<TARGET_FILE:conformance_tests> --gtest_filter=${tools_in_other_shells})

# With DEXLOCK_LONG, these tests include large cases, and those in `package` build the project again.
set(much_longer groups.reconfigure_large groups.prune cli.schedule cli.script_owners cli.parallel_jobs
    shell_client.direct_mode)

# bats_tests(FOLDER SECONDS) adds a test for each tests/FOLDER/*.bats. Its label is the last part of FOLDER.
function(bats_tests folder seconds)
  get_filename_component(label ${folder} NAME)
  file(GLOB files CONFIGURE_DEPENDS ${tests}/${folder}/*.bats)
  foreach(file ${files})
    get_filename_component(name ${file} NAME_WE)
    set(name ${label}.${name})
    set(long)
    if(name IN_LIST much_longer OR label STREQUAL "package")
      set(long LONG 5400)
    endif()
    # In the other tests of sanitized programs, only the findings of the sanitizers count.
    set(strict)
    read_plan(${name})
    if(DEXLOCK_SANITIZE AND "plain:main" IN_LIST parts)
      set(strict DEXLOCK_SANITIZED=strict)
    endif()
    planned_test(${name} ${label} ${seconds} ${long} COMMAND ${file} FILES ${file} ENVIRONMENT ${strict})
  endforeach()
endfunction()

bats_tests(cli 600)
planned_test(cli.serve_by_epoll cli 600 COMMAND ${tests}/cli/serve_connections.bats
             FILES ${tests}/cli/serve_connections.bats ENVIRONMENT SERVE_IO=epoll)
foreach(folder cli/shell_client stores/groups stores/ssh stores/etcd stores/postgresql stores/kubernetes stores/s3
        failover failover/back_to_work released servers platforms guide harness package)
  bats_tests(${folder} 1200)
endforeach()

set(python ${PROJECT_SOURCE_DIR}/bindings/python)
file(GLOB python_tests CONFIGURE_DEPENDS ${python}/tests/test_*.py)
foreach(file ${python_tests})
  string(REGEX REPLACE ".*/test_(.*)[.]py" "\\1" name ${file})
  planned_test(cli.python_${name} cli 600 COMMAND python3 -m unittest --verbose test_${name} FILES ${file}
               ENVIRONMENT PYTHONPATH=${python} PYTHONDONTWRITEBYTECODE=1 PROPERTIES WORKING_DIRECTORY ${python}/tests)
endforeach()
file(GLOB node_tests CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/bindings/node/test/*.test.js)
foreach(file ${node_tests})
  get_filename_component(name ${file} NAME_WE)
  planned_test(cli.node_${name} cli 600 COMMAND node --test ${file} FILES ${file}
               PROPERTIES WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}/bindings/node)
endforeach()
set(file ${PROJECT_SOURCE_DIR}/bindings/node/test/deployments.js)
planned_test(package.node_deployments package 3600 COMMAND node --test ${file} FILES ${file})

set(store_kinds directory native ssh ssh-dex-lock etcd postgresql kubernetes s3)
file(GLOB scenario_files CONFIGURE_DEPENDS ${tests}/stores/*.bats)
# This scenario can keep every processor busy for minutes, so it runs on one store at a time.
set(longest_queue "a queue that is longer than the store can keep")
foreach(kind ${store_kinds})
  set(run COMMAND ${tests}/stores/run ${kind})
  planned_test(scenarios.${kind} scenarios 1200 LONG 3600 ${run} --except ${longest_queue} FILES ${scenario_files})
  if(NOT DEXLOCK_SANITIZE AND NOT kind STREQUAL ssh)
    planned_test(long-queue.${kind} long-queues 3600 ${run} ${longest_queue})
  endif()
  if(NOT DEXLOCK_SANITIZE)
    # The two halves of the table can run side by side.
    planned_test(options.${kind}.holders options-${kind} 5400 ${run} "holder" --option-pairs)
    planned_test(options.${kind}.others options-${kind} 5400 ${run} "^(?!.*holder)" --option-pairs)
  endif()
endforeach()
planned_test(scenarios.direct scenarios 1200 LONG 3600 COMMAND ${tests}/stores/run direct)
if(DEXLOCK_PLATFORM STREQUAL linux AND NOT DEXLOCK_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  add_subdirectory(platforms/posix)
endif()

# The commands run on separate hosts, under faults. These tests need root.
set(chaos ${tests}/chaos/chaos --bin ${bin} --seed 1)
planned_test(chaos.selftest chaos 900 COMMAND ${tests}/chaos/selftest)
planned_test(chaos.planted chaos 900 COMMAND ${tests}/chaos/planted ${bin})
planned_test(chaos.short chaos 900 COMMAND ${chaos} --seconds 30)
# Only native servers keep a queue, so only this run checks its order.
planned_test(chaos.native chaos 900 COMMAND ${chaos} --kind native --seconds 15)
planned_test(chaos.direct chaos 900 COMMAND ${chaos} --direct --light --seconds 120)
planned_test(chaos.etcd chaos 900 COMMAND ${chaos} --kind etcd --seconds 60)
planned_test(chaos.failovers chaos 900 COMMAND ${tests}/chaos/failovers --bin ${bin} --seed 1)
planned_test(chaos.failovers_pooled chaos 900 COMMAND ${tests}/chaos/failovers --bin ${bin} --seed 1 --pooler)
planned_test(chaos.packages chaos 900 COMMAND ${tests}/chaos/packages --bin ${bin} --seed 1 --seconds 30)
planned_test(chaos.soak_small chaos 900 COMMAND ${tests}/chaos/soak --small ${bin})
planned_test(chaos.soak chaos 3600 COMMAND ${tests}/chaos/soak ${bin})

# Mishaps on every kind of server and through every entry point. These tests need root.
planned_test(mishaps.table mishaps 1200 COMMAND env DEXLOCK_LONG= ${tests}/stores/mishaps/table --short)
planned_test(mishaps.whole_table mishaps 5400 COMMAND ${tests}/stores/mishaps/table)

planned_test(minimal-debian.12 minimal-debian 7200 COMMAND ${tests}/platforms/minimal-debian bookworm)
planned_test(minimal-debian.13 minimal-debian 7200 COMMAND ${tests}/platforms/minimal-debian trixie)

# Debian guests under QEMU. They keep every processor busy, and need root.
set(machines 7200 COMMAND ${tests}/machines/run)
planned_test(machines.jobs machines ${machines} --except "^test_failover")
planned_test(machines.failover machines-failover ${machines} --except "hung_supervisor" "^test_failover")
planned_test(machines.watchdogs machines-watchdogs ${machines} "^test_failover.*hung_supervisor")

add_executable(direct_model sim/model/direct.cpp)
target_link_libraries(direct_model PRIVATE dexlock_settings)
# The models share no code with the product, so its changes cannot affect them.
planned_test(model.direct model 900 COMMAND $<TARGET_FILE:direct_model> 2 2 2)
planned_test(model.lease model 900 COMMAND ${tests}/sim/model/run ENVIRONMENT ${fast_malloc})

function(simulator_test name)
  planned_test(sim.${name} sim 1500 COMMAND $<TARGET_FILE:dex-lock-sim> ${ARGN} ENVIRONMENT ${fast_malloc})
endfunction()

simulator_test(run run --seed 1 --count 1000)
simulator_test(run_etcd run --servers etcd --seed 1 --count 500)
simulator_test(run_postgresql run --servers postgresql --seed 1001 --count 300)
simulator_test(run_kubernetes run --servers kubernetes --seed 1001 --count 300)
simulator_test(run_s3 run --servers s3 --seed 1001 --count 150)
simulator_test(slow run --slow --seed 1 --count 50)
simulator_test(gateways run --gateways --seed 1 --count 60)
foreach(store etcd postgresql kubernetes)
  simulator_test(slow_${store} run --slow --servers ${store} --seed 1 --count 50)
  simulator_test(gateways_${store} run --gateways --servers ${store} --seed 1 --count 60)
endforeach()
simulator_test(failover run --failover --seed 1 --count 200)
foreach(store 3 etcd postgresql kubernetes s3)
  simulator_test(keys_${store} run --keys --servers ${store} --seed 1 --count 40)
endforeach()
simulator_test(bursts run --bursts --seed 1 --count 12)
foreach(store 3 etcd postgresql kubernetes s3)
  simulator_test(dead_waiters_${store} run --dead-waiters --servers ${store} --seed 1 --count 24)
endforeach()
# A reader with --waiting-max finds 23 hung readers that were handed the lock.
simulator_test(dead_waiters_readers run --dead-waiters --seed 184876333517 --count 1)
# Eight readers hang after they were handed the lock, and their tickets hide those of the other hung waiters.
simulator_test(dead_waiters_hidden run --dead-waiters --seed 58574841639 --count 1)
# The survivor evicts a dead successor just before it may pass the other dead waiters.
simulator_test(dead_waiters_eviction run --dead-waiters --servers s3 --seed 46316192219 --count 1)
# Waiters behind a silent one neither disturb its proposal, nor leave a fast ballot undecided.
simulator_test(silent_waiter_prepares run --brief --seed 400507464316 --count 1)
simulator_test(silent_waiter_fast_ballot run --brief --seed 542922970762 --count 1)
# A waiter leaves without a write, and its delayed post then brings its ticket back.
simulator_test(late_post run --clients 24 --seed 680281999744 --count 1)
# A release cannot use its piggybacked promise, and its prepare shows that the next waiter has left.
simulator_test(unusable_promise run --brief --seed 706237342531 --count 1)
# get-lock stalls for longer than its lease after it has decided to report success.
simulator_test(stalled_success run --servers etcd --seed 431750200824 --count 1)
simulator_test(planted planted)
simulator_test(exhaust exhaust --set ci)
foreach(case register-retry register-twice register-three sticky fast-again single forming-wiped ceiling-far
        ceiling-evict files)
  simulator_test(exhaust.${case} exhaust --case ${case})
endforeach()
planned_test(sim.restored_faults_apply sim 300 COMMAND ${PROJECT_SOURCE_DIR}/sim/restored-faults/run --check)
if(NOT DEXLOCK_SANITIZE)
  # These test the checkers of the simulator and of the exhaustive search.
  planned_test(sim.injected_bugs sim 1500 COMMAND $<TARGET_FILE:sim_tests> --gtest_filter=${injected_bugs})
endif()

foreach(rule layers loads names words links format shell python types javascript selftest)
  planned_test(lint.${rule} lint 900 COMMAND ${tests}/lint/${rule} ${PROJECT_SOURCE_DIR})
endforeach()
planned_test(lint.record_fields lint 900 COMMAND ${tests}/lint/record-fields ${PROJECT_SOURCE_DIR} ${CMAKE_CXX_COMPILER})
planned_test(lint.packages lint 900 COMMAND ${tests}/lint/packages ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
planned_test(lint.tidy tidy 1500 COMMAND ${tests}/lint/tidy ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR}
             ENVIRONMENT ${fast_malloc})
