# Fuzzing of everything that reads a text: one libFuzzer program for each NAME_fuzz.cpp. Only the
# preset `asan` comes here; it needs clang.
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  message(FATAL_ERROR "DEXLOCK_FUZZ needs clang; use the preset: cmake --preset asan")
endif()
add_library(dexlock_fuzz_entry OBJECT entry.cpp)
target_link_libraries(dexlock_fuzz_entry PUBLIC dexlock_cli)
target_include_directories(dexlock_fuzz_entry PUBLIC ${PROJECT_SOURCE_DIR}/tests)
dexlock_reuse_sanitized_headers(dexlock_fuzz_entry)

add_custom_target(fuzz_targets)
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_fuzz.cpp)
if(NOT DEXLOCK_HAS_KUBERNETES)
  list(FILTER sources EXCLUDE REGEX "/(kubeconfig|credential_plugin)_fuzz.cpp$")
endif()
foreach(source ${sources})
  get_filename_component(program ${source} NAME_WE)
  string(REGEX REPLACE "_fuzz$" "" name ${program})
  # Only the code of a library can use the precompiled headers of another library.
  add_library(${program}_code OBJECT ${source})
  target_link_libraries(${program}_code PRIVATE dexlock_fuzz_entry)
  dexlock_reuse_sanitized_headers(${program}_code)
  add_executable(${program})
  target_link_libraries(${program} PRIVATE ${program}_code dexlock_fuzz_entry -fsanitize=fuzzer)
  set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
  add_dependencies(fuzz_targets ${program})
  planned_test(fuzz.${name} fuzz 900
               COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run --bin ${PROJECT_BINARY_DIR}/bin --inputs 4000 ${name})
endforeach()

target_link_libraries(aws_credentials_fuzz PRIVATE dexlock_test_aws)
target_link_libraries(s3_response_fuzz PRIVATE dexlock_test_aws)

# A plugin exports no parsers and has no counters for the fuzzer, so these files are compiled again. None of them can
# start a program or open a socket.
if(DEXLOCK_HAS_KUBERNETES)
  set(parsers credential_plugin.cpp kube_address.cpp kube_proxy.cpp kubeconfig.cpp yaml_limits.cpp yaml_node.cpp)
  list(TRANSFORM parsers PREPEND ${PROJECT_SOURCE_DIR}/src/client/backends/kubernetes/plugin/)
  add_library(dexlock_fuzz_kubernetes STATIC ${parsers} ${PROJECT_SOURCE_DIR}/src/net/http/http_proxy.cpp)
  dexlock_reuse_sanitized_headers(dexlock_fuzz_kubernetes)
  target_link_libraries(dexlock_fuzz_kubernetes PRIVATE dexlock_settings ${DEXLOCK_LIBYAML} PUBLIC OpenSSL::Crypto)
  target_link_libraries(kubeconfig_fuzz PRIVATE dexlock_fuzz_kubernetes)
  target_link_libraries(credential_plugin_fuzz PRIVATE dexlock_fuzz_kubernetes)
endif()
