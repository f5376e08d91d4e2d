# Fuzzing of everything that reads a text: one libFuzzer program for each NAME_fuzz.cpp. Only the
# preset `asan` comes here; it needs clang.
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  message(FATAL_ERROR "DEXLOCK_FUZZ needs clang; use the preset: cmake --preset asan")
endif()
set(CMAKE_POSITION_INDEPENDENT_CODE OFF)  # else clang finds its precompiled headers made for something else
add_library(dexlock_fuzz_entry OBJECT entry.cpp)
target_link_libraries(dexlock_fuzz_entry PUBLIC dexlock_cli)
target_include_directories(dexlock_fuzz_entry PUBLIC ${PROJECT_SOURCE_DIR}/tests)
target_precompile_headers(dexlock_fuzz_entry PRIVATE ${DEXLOCK_STD_HEADERS} ${DEXLOCK_WORLD_HEADERS})

add_custom_target(fuzz_targets)
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_fuzz.cpp)
if(NOT DEXLOCK_HAS_KUBERNETES)
  list(FILTER sources EXCLUDE REGEX "/(kubeconfig|credential_plugin)_fuzz.cpp$")
endif()
foreach(source ${sources})
  get_filename_component(program ${source} NAME_WE)
  string(REGEX REPLACE "_fuzz$" "" name ${program})
  add_executable(${program} ${source})
  target_precompile_headers(${program} REUSE_FROM dexlock_fuzz_entry)
  target_link_libraries(${program} PRIVATE dexlock_fuzz_entry -fsanitize=fuzzer)
  set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
  add_dependencies(fuzz_targets ${program})
  add_test(NAME fuzz.${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run
           --bin ${PROJECT_BINARY_DIR}/bin --inputs 4000 ${name})
  set_tests_properties(fuzz.${name} PROPERTIES LABELS fuzz TIMEOUT 300)
endforeach()

target_link_libraries(aws_credentials_fuzz PRIVATE dexlock_test_aws)
target_link_libraries(s3_response_fuzz PRIVATE dexlock_test_aws)

# A plugin exports no parsers and has no counters for the fuzzer, so these files are compiled again. None of them can
# start a program or open a socket.
if(DEXLOCK_HAS_KUBERNETES)
  set(parsers credential_plugin.cpp kube_address.cpp kube_proxy.cpp kubeconfig.cpp yaml_limits.cpp yaml_node.cpp)
  list(TRANSFORM parsers PREPEND ${PROJECT_SOURCE_DIR}/src/client/backends/kubernetes/plugin/)
  add_library(dexlock_fuzz_kubernetes STATIC ${parsers} ${PROJECT_SOURCE_DIR}/src/net/http/http_proxy.cpp)
  target_compile_options(dexlock_fuzz_kubernetes PRIVATE -O0)
  target_link_libraries(dexlock_fuzz_kubernetes PRIVATE dexlock_settings ${DEXLOCK_LIBYAML})
  target_link_libraries(kubeconfig_fuzz PRIVATE dexlock_fuzz_kubernetes)
  target_link_libraries(credential_plugin_fuzz PRIVATE dexlock_fuzz_kubernetes)
endif()
