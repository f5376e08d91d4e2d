# The plugin that talks to etcd, so that the program needs neither HTTP/2 nor protobuf: built where
# their libraries are.
if(NOT DEXLOCK_HAS_ETCD)
  return()
endif()
set(made_dir ${CMAKE_CURRENT_BINARY_DIR}/etcd_grpc)
set(made ${made_dir}/etcd.pb.cc)
file(MAKE_DIRECTORY ${made_dir})
add_custom_command(OUTPUT ${made} VERBATIM
  DEPENDS ${CMAKE_CURRENT_LIST_DIR}/etcd.proto
  COMMAND protobuf::protoc --proto_path=${CMAKE_CURRENT_LIST_DIR} --cpp_out=${made_dir} etcd.proto)
set_source_files_properties(${made} PROPERTIES COMPILE_OPTIONS -w)
set(here ${CMAKE_CURRENT_LIST_DIR})
add_library(dexlock_etcd_plugin MODULE
  ${here}/grpc_service.cpp ${here}/etcd_stream.cpp ${here}/grpc_channel.cpp ${here}/grpc_session.cpp ${made})
set_target_properties(dexlock_etcd_plugin PROPERTIES UNITY_BUILD OFF)
target_include_directories(dexlock_etcd_plugin SYSTEM PRIVATE ${made_dir} ${DEXLOCK_NGHTTP2_HEADER})
target_link_libraries(dexlock_etcd_plugin PRIVATE dexlock_settings ${DEXLOCK_NGHTTP2_LIBRARY}
  protobuf::libprotobuf-lite dexlock_tls)
dexlock_install_plugin(etcd)
