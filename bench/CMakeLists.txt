# One program per bench/*_bench.cpp, in D/bin beside dex-lock. Never run by ctest: figures are read,
# not asserted. tests/ has the one client of the shell store that needs no ssh.
file(GLOB benches CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_bench.cpp)
foreach(source ${benches})
  get_filename_component(bench ${source} NAME_WE)
  add_executable(${bench} ${source})
  target_include_directories(${bench} PRIVATE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/tests)
  target_link_libraries(${bench} PRIVATE dexlock_client)
  set_target_properties(${bench} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
endforeach()

# peers_bench measures the other lock services whose client libraries are there
# (packaging/install-packages bench).
target_sources(peers_bench PRIVATE peer/dex_lock.cpp peer/messages.cpp peer/waiters.cpp peer/bare_kubernetes.cpp
  peer/bare_s3.cpp)
target_link_libraries(peers_bench PRIVATE OpenSSL::SSL)
set_target_properties(peers_bench PROPERTIES UNITY_BUILD OFF)  # each peer has its own hold()

# dexlock_peer(SOURCE DEFINITION HEADER LIBRARY)
function(dexlock_peer source definition header library)
  find_path(${definition}_HEADER ${header} PATH_SUFFIXES postgresql)
  find_library(${definition}_LIBRARY ${library})
  if(${definition}_HEADER AND ${definition}_LIBRARY)
    target_sources(peers_bench PRIVATE ${source})
    target_compile_definitions(peers_bench PRIVATE ${definition})
    target_include_directories(peers_bench SYSTEM PRIVATE ${${definition}_HEADER})
    target_link_libraries(peers_bench PRIVATE ${${definition}_LIBRARY})
  endif()
endfunction()
dexlock_peer(peer/redlock.cpp DEXLOCK_BENCH_REDIS hiredis/hiredis.h hiredis)
dexlock_peer(peer/zookeeper.cpp DEXLOCK_BENCH_ZOOKEEPER zookeeper/zookeeper.h zookeeper_mt)
dexlock_peer(peer/bare_postgresql.cpp DEXLOCK_BENCH_POSTGRESQL libpq-fe.h pq)

find_package(gRPC CONFIG QUIET)
find_package(Protobuf QUIET)
if(gRPC_FOUND AND TARGET gRPC::grpc_cpp_plugin AND TARGET protobuf::protoc)
  set(generated ${CMAKE_CURRENT_BINARY_DIR}/etcd.pb.cc ${CMAKE_CURRENT_BINARY_DIR}/etcd.grpc.pb.cc)
  add_custom_command(OUTPUT ${generated} VERBATIM
    DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/peer/etcd.proto
    COMMAND protobuf::protoc --proto_path=${CMAKE_CURRENT_SOURCE_DIR}/peer
            --cpp_out=${CMAKE_CURRENT_BINARY_DIR} --grpc_out=${CMAKE_CURRENT_BINARY_DIR}
            --plugin=protoc-gen-grpc=$<TARGET_FILE:gRPC::grpc_cpp_plugin> etcd.proto)
  set_source_files_properties(${generated} PROPERTIES COMPILE_OPTIONS -w)
  target_sources(peers_bench PRIVATE peer/etcd.cpp ${generated})
  target_include_directories(peers_bench SYSTEM PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
  target_compile_definitions(peers_bench PRIVATE DEXLOCK_BENCH_ETCD)
  target_link_libraries(peers_bench PRIVATE gRPC::grpc++ protobuf::libprotobuf)
endif()
