# The simulator runs the client engine on simulated clocks, networks and disks.
dexlock_folder(sim PURE IN ${CMAKE_CURRENT_SOURCE_DIR} USES dexlock_run_rules dexlock_failover dexlock_server)
target_include_directories(dexlock_sim PUBLIC ${PROJECT_SOURCE_DIR})

add_executable(dex-lock-sim main.cpp)
target_link_libraries(dex-lock-sim PRIVATE dexlock_sim CLI11::CLI11)
set_target_properties(dex-lock-sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
if(DEXLOCK_SIM)
  install(TARGETS dex-lock-sim RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
endif()
