# The libraries, from the bottom layer to the top one. docs/internals/design.md explains the layers.
dexlock_folder(base PURE EXCEPT format USES dexlock_format ${MD_LIBRARY})
dexlock_folder(format PURE IN base/format)
dexlock_folder(protocol PURE USES dexlock_base)
dexlock_folder(platform IN os/platform USES dexlock_base ${URING_LIBRARY} Threads::Threads)
dexlock_folder(os EXCEPT platform USES dexlock_platform ${CMAKE_DL_LIBS})
dexlock_folder(tls IN net/tls USES dexlock_format OpenSSL::SSL)
dexlock_folder(http IN net/http USES dexlock_tls)
dexlock_folder(net EXCEPT "(tls|http)" USES dexlock_os)
dexlock_folder(store USES dexlock_os dexlock_protocol ${LMDB_LIBRARY})
# Ninja compiles targets in the order of their definition. The large ones come first, so no processor idles at the end.
dexlock_folder(client USES dexlock_store dexlock_net)

# embed_text(FOLDER FILE FUNCTION HEADER [WHOLE]): a file as a function; cmake/EmbedText.cmake.
function(embed_text folder file function header)
  set(made ${CMAKE_CURRENT_BINARY_DIR}/${function}.cpp)
  set(text ${PROJECT_SOURCE_DIR}/src/${folder}/${file})
  add_custom_command(OUTPUT ${made} VERBATIM
    DEPENDS ${text} ${PROJECT_SOURCE_DIR}/cmake/EmbedText.cmake
    COMMAND ${CMAKE_COMMAND} -DINPUT=${text} -DOUTPUT=${made} -DFUNCTION=${function} -DHEADER=${folder}/${header}
            -DWHOLE=$<STREQUAL:${ARGN},WHOLE> -P ${PROJECT_SOURCE_DIR}/cmake/EmbedText.cmake)
  target_sources(dexlock_${folder} PRIVATE ${made})
  # Without a target of its own, the text and the whole folder would wait for the libraries of lower layers.
  add_custom_target(dexlock_${function} DEPENDS ${made})
  add_dependencies(dexlock_${folder} dexlock_${function})
endfunction()
foreach(script store tools locate systems inspect create tickets group prune)
  embed_text(client backends/ssh/shell/${script}.sh ${script}_program backends/ssh/shell/store_text.hpp)
endforeach()

# Where plugins are looked for: from the program's directory, then where the build is told to install them.
if(PROJECT_IS_TOP_LEVEL)
  set(DEXLOCK_PLUGINS ${CMAKE_INSTALL_LIBDIR}/dex-lock)
  set(plugins ${CMAKE_INSTALL_PREFIX}/${DEXLOCK_PLUGINS})
  file(RELATIVE_PATH from_bin ${CMAKE_INSTALL_FULL_BINDIR} ${plugins})
  file(RELATIVE_PATH from_compat ${CMAKE_INSTALL_FULL_LIBEXECDIR}/dex-lock/compat ${plugins})
  set(plugin_places \"${from_bin}\",\"${from_compat}\",\"${CMAKE_INSTALL_FULL_LIBDIR}/dex-lock\")
else()
  set(DEXLOCK_PLUGINS lib/dex-lock)
  set(plugin_places \"../${DEXLOCK_PLUGINS}\",\"${CMAKE_INSTALL_PREFIX}/${DEXLOCK_PLUGINS}\")
endif()
target_compile_definitions(dexlock_os PRIVATE
  DEXLOCK_VERSION="${PROJECT_VERSION}" DEXLOCK_PLUGIN_PLACES=${plugin_places})

include(DexlockAdapters)
if(DEXLOCK_STATIC OR NOT PROJECT_IS_TOP_LEVEL)  # nothing is installed that could be loaded
  target_compile_definitions(dexlock_net PRIVATE DEXLOCK_TLS_INSIDE)
  target_link_libraries(dexlock_net PUBLIC dexlock_tls)
else()
  include(net/tls/plugin/plugin.cmake)
endif()
if(NOT PROJECT_IS_TOP_LEVEL)
  dexlock_add_stores()
  set(DEXLOCK_PLUGIN_TARGETS ${plugin_targets} PARENT_SCOPE)
  set_directory_properties(PROPERTIES EXCLUDE_FROM_ALL ON)
  return()
endif()
target_compile_definitions(dexlock_client PRIVATE $<$<BOOL:${DEXLOCK_STATIC}>:DEXLOCK_STATIC>)

dexlock_folder(run_rules PURE IN cli/run/rules USES dexlock_base)
dexlock_folder(cli EXCEPT "(back_to_work|jobs|run/rules)" USES dexlock_run_rules dexlock_jobs dexlock_server CLI11::CLI11)
dexlock_folder(jobs IN cli/jobs USES dexlock_failover ${DEXLOCK_ABSEIL_TIME})
embed_text(cli dashboard/dashboard.css dashboard_style dashboard/dashboard_html.hpp WHOLE)
embed_text(cli dashboard/dashboard.js dashboard_script dashboard/dashboard_html.hpp WHOLE)
target_compile_definitions(dexlock_cli PRIVATE
  DEXLOCK_VERSION="${PROJECT_VERSION}" DEXLOCK_DATE="${DEXLOCK_DATE}")
dexlock_folder(server USES dexlock_store dexlock_net)
dexlock_folder(failover USES dexlock_client)

dexlock_folder(compat IN cli/back_to_work USES dexlock_cli)
file(RELATIVE_PATH main_program ${CMAKE_INSTALL_FULL_LIBEXECDIR}/dex-lock/compat ${CMAKE_INSTALL_FULL_BINDIR}/dex-lock)
target_compile_definitions(dexlock_compat PRIVATE DEXLOCK_MAIN_PROGRAM="${main_program}")

dexlock_add_stores()
if(DEXLOCK_SANITIZE)
  dexlock_reuse_sanitized_headers(${plugin_targets})
  set_property(TARGET dexlock_tls dexlock_http PROPERTY DISABLE_PRECOMPILE_HEADERS OFF)
  set_property(TARGET ${plugin_targets} APPEND PROPERTY COMPILE_OPTIONS ${DEXLOCK_UNFUZZED})
  # The unit tests use no external store, so the sanitized program does not depend on their plugins.
  add_custom_target(plugins)
  add_dependencies(plugins ${plugin_targets})
  list(FILTER plugin_targets INCLUDE REGEX tls)
endif()
set(DEXLOCK_PLUGIN_TARGETS ${plugin_targets} PARENT_SCOPE)
