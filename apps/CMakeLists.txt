# The one program, and the commands that are links to it: it looks at the name it was called by.
# The same layout stands in the build tree (D/bin) and where it is installed (P/bin).
add_executable(dex-lock dex_lock_main.cpp)
target_link_libraries(dex-lock PRIVATE dexlock_cli dexlock_server)
target_link_options(dex-lock PRIVATE ${DEXLOCK_PROGRAM_LINK_OPTIONS})
foreach(plugin ${DEXLOCK_PLUGIN_TARGETS})
  add_dependencies(dex-lock ${plugin})
endforeach()
set_target_properties(dex-lock PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
install(TARGETS dex-lock RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})

# The commands of back-to-work: one more program, in a directory of its own with `conf` and `temp`, and
# links to it. The build tree has the same layout below D.
set(compat ${CMAKE_INSTALL_LIBEXECDIR}/dex-lock/compat)
add_executable(dex-lock-compat dex_lock_compat_main.cpp)
target_link_libraries(dex-lock-compat PRIVATE dexlock_compat)
target_link_options(dex-lock-compat PRIVATE ${DEXLOCK_PROGRAM_LINK_OPTIONS})
set_target_properties(dex-lock-compat PROPERTIES OUTPUT_NAME dex-lock
  RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/${compat})
install(TARGETS dex-lock-compat RUNTIME DESTINATION ${compat})
foreach(link dex-init dex-release dex-show dex-previous dex-server-init)
  add_custom_command(TARGET dex-lock-compat POST_BUILD VERBATIM
    COMMAND ${CMAKE_COMMAND} -E create_symlink dex-lock ${PROJECT_BINARY_DIR}/${compat}/${link})
  install(FILES ${PROJECT_BINARY_DIR}/${compat}/${link} DESTINATION ${compat})
endforeach()
foreach(directory conf temp)
  file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/${compat}/${directory})
  install(DIRECTORY DESTINATION ${compat}/${directory})
endforeach()

# A 32-bit system has two versions of the call. A static program loads no library that could replace it.
if(CMAKE_SYSTEM_NAME STREQUAL Linux AND CMAKE_SIZEOF_VOID_P EQUAL 8 AND NOT DEXLOCK_STATIC)
  foreach(program dex-lock dex-lock-compat)
    target_sources(${program} PRIVATE ${PROJECT_SOURCE_DIR}/src/os/platform/linux/program/real_timers.cpp)
  endforeach()
endif()

# What it knows of itself: manual pages, and completion for shells.
set(share ${PROJECT_BINARY_DIR}/share)
set(completions bash-completion/completions/dex-lock zsh/site-functions/_dex-lock
                fish/vendor_completions.d/dex-lock.fish)
if(NOT CMAKE_CROSSCOMPILING OR CMAKE_CROSSCOMPILING_EMULATOR)  # The program writes them, so it must be able to run.
  add_custom_command(TARGET dex-lock POST_BUILD VERBATIM
    COMMAND ${CMAKE_COMMAND} -E rm -rf ${share}/man/man1
    COMMAND ${CMAKE_COMMAND} -E make_directory ${share}/man/man1
    COMMAND dex-lock manual --man ${share}/man/man1)
  foreach(completion ${completions})
    string(REGEX MATCH "^[a-z]+" shell ${completion})
    get_filename_component(directory ${completion} DIRECTORY)
    add_custom_command(TARGET dex-lock POST_BUILD VERBATIM
      COMMAND ${CMAKE_COMMAND} -E make_directory ${share}/${directory}
      COMMAND sh -c "\"$@\" manual --completion ${shell} >\"$0\"" ${share}/${completion}
              ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:dex-lock>)
    install(FILES ${share}/${completion} DESTINATION ${CMAKE_INSTALL_DATADIR}/${directory})
  endforeach()
  install(DIRECTORY ${share}/man/man1 DESTINATION ${CMAKE_INSTALL_MANDIR})
endif()

foreach(link init-lock get-lock release-lock lock-server-init show-lock)
  add_custom_command(TARGET dex-lock POST_BUILD VERBATIM
    COMMAND ${CMAKE_COMMAND} -E create_symlink dex-lock ${PROJECT_BINARY_DIR}/bin/${link})
  install(FILES ${PROJECT_BINARY_DIR}/bin/${link} DESTINATION ${CMAKE_INSTALL_BINDIR})
  # Both shells look for a file of the command's name; zsh does not.
  foreach(named bash-completion/completions/${link}:dex-lock
                fish/vendor_completions.d/${link}.fish:dex-lock.fish)
    string(REPLACE ":" ";" pair ${named})
    list(GET pair 0 path)
    list(GET pair 1 target)
    get_filename_component(directory ${path} DIRECTORY)
    file(MAKE_DIRECTORY ${share}/${directory})
    file(CREATE_LINK ${target} ${share}/${path} SYMBOLIC)
    install(FILES ${share}/${path} DESTINATION ${CMAKE_INSTALL_DATADIR}/${directory})
  endforeach()
endforeach()

set(documents_list ${PROJECT_SOURCE_DIR}/packaging/documents.txt)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${documents_list})
file(STRINGS ${documents_list} documents REGEX "^[^#]")
set(doc ${CMAKE_INSTALL_DATADIR}/doc/dex-lock)
foreach(path ${documents})
  get_filename_component(directory ${path} DIRECTORY)
  if(IS_DIRECTORY ${PROJECT_SOURCE_DIR}/${path})
    install(DIRECTORY ${PROJECT_SOURCE_DIR}/${path} DESTINATION ${doc}/${directory} USE_SOURCE_PERMISSIONS)
  else()
    install(FILES ${PROJECT_SOURCE_DIR}/${path} DESTINATION ${doc}/${directory})
  endif()
endforeach()
install(DIRECTORY ${PROJECT_SOURCE_DIR}/packaging/systemd DESTINATION ${doc})
