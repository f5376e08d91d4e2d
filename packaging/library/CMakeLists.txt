# libdexlock, the library that programs use: the folders of src/ as one, with what CMake and pkg-config
# must know to find it. Static, or shared with BUILD_SHARED_LIBS.
set(folders format base protocol platform os net store client)
# An installed library names its dependencies without this machine's paths, unless the linker would not find them.
set(links Threads::Threads ${CMAKE_DL_LIBS})
foreach(library ${LMDB_LIBRARY} ${MD_LIBRARY} ${URING_LIBRARY})
  get_filename_component(directory ${library} DIRECTORY)
  if(directory IN_LIST CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES)
    string(REGEX REPLACE "^.*/lib([a-z]+)[.][^/]*$" "\\1" library ${library})
  endif()
  list(APPEND links ${library})
endforeach()
if(NOT PROJECT_IS_TOP_LEVEL)
  list(APPEND folders tls)
  list(APPEND links OpenSSL::SSL)
endif()
set(abi 3)  # raised when programs would have to be built anew
list(TRANSFORM folders REPLACE "(.+)" "$<TARGET_OBJECTS:dexlock_\\1>" OUTPUT_VARIABLE objects)
add_library(dexlock ${objects})
add_library(dexlock::dexlock ALIAS dexlock)
set_target_properties(dexlock PROPERTIES
  LINKER_LANGUAGE CXX VERSION ${PROJECT_VERSION} SOVERSION ${abi})
target_compile_features(dexlock INTERFACE cxx_std_23)
target_include_directories(dexlock INTERFACE
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_link_libraries(dexlock PRIVATE ${links})
if(BUILD_SHARED_LIBS AND NOT APPLE)  # Apple's linker has no version scripts.
  target_link_options(dexlock PRIVATE LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/shown.map)
endif()
if(DEXLOCK_SANITIZE)
  target_link_options(dexlock PUBLIC -fsanitize=${DEXLOCK_SANITIZE})
endif()
if(NOT PROJECT_IS_TOP_LEVEL)
  foreach(plugin ${DEXLOCK_PLUGIN_TARGETS})
    add_dependencies(dexlock ${plugin})
  endforeach()
  # CMake adds a link directory to a program's run path, and removes it again when it installs the program.
  target_link_directories(dexlock PUBLIC $<BUILD_INTERFACE:${PROJECT_BINARY_DIR}/lib/dex-lock>)
  return()
endif()

include(CMakePackageConfigHelpers)
set(cmake_dir ${CMAKE_INSTALL_LIBDIR}/cmake/dexlock)
set(pkgconfig_dir ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
# From where it lies, so that the installed tree may be moved.
file(RELATIVE_PATH prefix_from_pc /${pkgconfig_dir} /)
string(REGEX REPLACE "/$" "" prefix_from_pc ${prefix_from_pc})
# A static library brings along what it is linked to, and the program's run path, which tells it where plugins are.
set(pc_requires)
set(pc_libs)
if(NOT BUILD_SHARED_LIBS)
  set(pc_requires lmdb libmd)
  if(URING_LIBRARY)
    list(APPEND pc_requires liburing)
  endif()
  list(JOIN pc_requires ", " pc_requires)
  set(pc_libs "-pthread -Wl,-rpath,\${libdir}/dex-lock")
endif()
configure_file(dexlock.pc.in dexlock.pc @ONLY)
configure_file(dexlock-config.cmake.in dexlock-config.cmake @ONLY)
write_basic_package_version_file(dexlock-config-version.cmake COMPATIBILITY SameMajorVersion)

install(TARGETS dexlock EXPORT dexlock)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/include/dexlock TYPE INCLUDE)
install(EXPORT dexlock FILE dexlock-targets.cmake NAMESPACE dexlock:: DESTINATION ${cmake_dir})
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/dexlock-config.cmake
              ${CMAKE_CURRENT_BINARY_DIR}/dexlock-config-version.cmake DESTINATION ${cmake_dir})
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/dexlock.pc DESTINATION ${pkgconfig_dir})
