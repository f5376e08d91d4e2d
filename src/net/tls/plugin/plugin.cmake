# The plugin that carries OpenSSL, so that the program does not.
set_target_properties(dexlock_tls dexlock_http PROPERTIES POSITION_INDEPENDENT_CODE ON DISABLE_PRECOMPILE_HEADERS ON)
add_library(dexlock_tls_plugin MODULE ${CMAKE_CURRENT_LIST_DIR}/tls_plugin.cpp)
target_link_libraries(dexlock_tls_plugin PRIVATE dexlock_tls)
dexlock_install_plugin(tls)
