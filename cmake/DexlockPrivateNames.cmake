# Compiles Boost and fmt under names of our own. Otherwise the linker would merge their inline functions with
# those of a program that uses another version or other settings, and that program would crash. Unlike editing the finished
# archive, renaming with the preprocessor works with every linker and with link-time optimization.
#
# The public headers must therefore never declare a compiled function with a type from these libraries.
# tests/cli/library_guest.bats finds names that are missing here.
set(private_names boost fmt
  # Asio declares these outside its namespace.
  boost_asio_detail_posix_thread_function boost_asio_signal_handler
  boost_asio_handler_alloc_helpers boost_asio_handler_cont_helpers boost_asio_handler_invoke_helpers
  boost_asio_execution_execute_fn boost_asio_prefer_fn boost_asio_query_fn boost_asio_require_fn)
foreach(name ${private_names})
  target_compile_definitions(dexlock_settings INTERFACE ${name}=dexlock_${name})
endforeach()

# Boost computes the paths of some headers with macros, so the new name appears in those paths too.
file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/private_names)
file(CREATE_LINK ${DEXLOCK_BOOST_INCLUDE}/boost ${PROJECT_BINARY_DIR}/private_names/dexlock_boost SYMBOLIC)
target_include_directories(dexlock_settings SYSTEM INTERFACE ${PROJECT_BINARY_DIR}/private_names)

# An enclosing project may define these settings for all its directories, but they are meant for its own copy of Boost.
if(NOT PROJECT_IS_TOP_LEVEL)
  foreach(setting ASIO_DISABLE_EPOLL ASIO_DISABLE_THREADS ASIO_DYN_LINK ASIO_ENABLE_HANDLER_TRACKING ASIO_HAS_IO_URING
                  ASIO_NO_DEPRECATED ASIO_NO_TS_EXECUTORS ASIO_SEPARATE_COMPILATION BEAST_SEPARATE_COMPILATION
                  DISABLE_THREADS)
    target_compile_options(dexlock_settings INTERFACE -UBOOST_${setting})
  endforeach()
endif()
