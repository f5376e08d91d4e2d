# dexlock_install_plugin(NAME) names, places and installs the module dexlock_NAME_plugin. The file name contains the
# version, because programs that were linked against an earlier installation still load that version's plugins.
function(dexlock_install_plugin name)
  set(target dexlock_${name}_plugin)
  # The generator expression keeps a generator with several configurations from adding a subdirectory.
  set_target_properties(${target} PROPERTIES OUTPUT_NAME dexlock_${name}-${PROJECT_VERSION} DEBUG_POSTFIX ""
    LIBRARY_OUTPUT_DIRECTORY $<1:${PROJECT_BINARY_DIR}/${DEXLOCK_PLUGINS}>)
  target_compile_definitions(${target} PRIVATE DEXLOCK_VERSION="${PROJECT_VERSION}")
  target_link_options(${target} PRIVATE ${DEXLOCK_PLUGIN_LINK_OPTIONS})
  if(PROJECT_IS_TOP_LEVEL)
    install(TARGETS ${target} LIBRARY DESTINATION ${DEXLOCK_PLUGINS})
  endif()
endfunction()

# dexlock_store_adapter(NAME LIBRARY...) builds the adapter in the calling folder as the target dexlock_NAME_plugin. It is a
# plugin, so that other commands start without its libraries, but a static program contains it.
function(dexlock_store_adapter name)
  set(target dexlock_${name}_plugin)
  file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/*.cpp)
  if(DEXLOCK_STATIC)
    add_library(${target} STATIC ${sources})
    string(TOUPPER ${name} upper)
    target_compile_definitions(dexlock_client PRIVATE DEXLOCK_${upper}_INSIDE)
    target_link_libraries(dexlock_client PUBLIC ${target})
  else()
    add_library(${target} MODULE ${sources} ${PROJECT_SOURCE_DIR}/src/os/plugin/plugin_version.cpp)
    dexlock_install_plugin(${name})
  endif()
  target_link_libraries(${target} PRIVATE dexlock_settings ${ARGN})
endfunction()

# dexlock_add_stores() defines the plugins of all stores, and lists every plugin in plugin_targets.
macro(dexlock_add_stores)
  file(GLOB backend_plugins CONFIGURE_DEPENDS client/backends/*/plugin/plugin.cmake)
  foreach(plugin ${backend_plugins})
    include(${plugin})
  endforeach()
  get_directory_property(plugin_targets BUILDSYSTEM_TARGETS)
  list(FILTER plugin_targets INCLUDE REGEX "_plugin$")
endmacro()
