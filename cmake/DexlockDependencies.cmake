# Finds everything that the build needs, and reports all missing dependencies in one message.
#
# Besides imported targets, this file sets:
#   DEXLOCK_DEPENDENCY_INCLUDES   the include directories of the libraries that have no target
#   LMDB_LIBRARY, MD_LIBRARY
#   DEXLOCK_ABSEIL_TIME           the libraries that read the time zone database
#   URING_LIBRARY                 empty in a build without liburing
#   DEXLOCK_HAS_ETCD              true if the plugin for etcd is built
#   DEXLOCK_HAS_POSTGRESQL        true if that adapter is built; DEXLOCK_LIBPQ is then its library
#   DEXLOCK_HAS_KUBERNETES        true if that adapter is built; DEXLOCK_LIBYAML is then its library
include(CheckCXXSourceCompiles)

set(DEXLOCK_DEPENDENCY_INCLUDES)
set(dexlock_missing "")

# dexlock_lacks(WHAT PACKAGE) adds a line to the report. PACKAGE is the name that Debian and Ubuntu use.
macro(dexlock_lacks what package)
  string(APPEND dexlock_missing "  ${what} (${package})\n")
endmacro()

# dexlock_find_header(VARIABLE HEADER [FIND_PATH_OPTION...]) also records the header for tests/lint/packages.
if(PROJECT_IS_TOP_LEVEL)
  set(DEXLOCK_FOUND_HEADERS "" CACHE INTERNAL "")
endif()
macro(dexlock_find_header variable header)
  find_path(${variable} ${header} ${ARGN} NO_CACHE)
  if(${variable} AND PROJECT_IS_TOP_LEVEL)
    set_property(CACHE DEXLOCK_FOUND_HEADERS APPEND PROPERTY VALUE ${${variable}}/${header})
  endif()
endmacro()

# dexlock_needs_header(VARIABLE HEADER WHAT PACKAGE [FIND_PATH_OPTION...])
macro(dexlock_needs_header variable header what package)
  dexlock_find_header(${variable} ${header} ${ARGN})
  if(${variable})
    list(APPEND DEXLOCK_DEPENDENCY_INCLUDES ${${variable}})
  else()
    dexlock_lacks("${what}" "${package}")
  endif()
endmacro()

# dexlock_compiles(VARIABLE SOURCE) does not cache a failure, so the check is repeated after the user has fixed its cause.
function(dexlock_compiles variable source)
  if(NOT ${variable})
    unset(${variable} CACHE)
  endif()
  check_cxx_source_compiles("${source}" ${variable})
endfunction()

# dexlock_optional(OPTION WHAT PACKAGES CONSEQUENCE) reports a missing dependency that only OPTION=ON requires.
macro(dexlock_optional option what packages consequence)
  if(${option} STREQUAL AUTO)
    message(NOTICE "dex-lock: ${consequence}, because this dependency is missing: ${what} (${packages})")
  elseif(DEFINED ${option})
    dexlock_lacks("${what}, for ${option}=${${option}}" "${packages}")
  endif()
endmacro()

if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 12)
  dexlock_lacks("g++ 12 or later instead of ${CMAKE_CXX_COMPILER_VERSION}; set CXX and remove the build directory" g++-12)
else()
  dexlock_compiles(dexlock_has_cxx23 "
    #include <expected>
    #include <stop_token>
    int main() { return std::expected<int, int>(std::stop_token().stop_requested()).value(); }")
  if(NOT dexlock_has_cxx23)
    dexlock_lacks("a compiler with std::expected and std::stop_token; set CXX and remove the build directory" g++)
  endif()
endif()
# A newer clang has new warnings, which must not stop a contributor's tests.
if(DEXLOCK_WERROR AND DEXLOCK_CLANG AND NOT CMAKE_CXX_COMPILER_VERSION MATCHES "^19[.]"
   AND NOT "$ENV{DEXLOCK_STRICT}" STREQUAL 1)
  message(NOTICE "dex-lock: warnings are not errors, because clang ${CMAKE_CXX_COMPILER_VERSION} is not version 19")
  set(DEXLOCK_WERROR OFF)
endif()
find_package(Threads REQUIRED)

# Only Boost's headers are used, and not every system installs its CMake files with them.
get_directory_property(inherited_includes INCLUDE_DIRECTORIES)  # The compiler would prefer a Boost in one of these.
dexlock_needs_header(DEXLOCK_BOOST_INCLUDE boost/version.hpp "Boost 1.77 or later" "libboost1.81-dev or libboost-dev"
  HINTS ${inherited_includes} ${Boost_INCLUDE_DIR} ${Boost_ROOT} ${BOOST_ROOT} ENV Boost_ROOT ENV BOOST_ROOT
  PATH_SUFFIXES include)
if(DEXLOCK_BOOST_INCLUDE)
  file(STRINGS ${DEXLOCK_BOOST_INCLUDE}/boost/version.hpp boost_version REGEX "^#define BOOST_LIB_VERSION ")
  string(REGEX REPLACE ".*\"([0-9]+)_([0-9]+).*" "\\1.\\2" boost_version "${boost_version}")
  if(boost_version VERSION_LESS 1.74 OR (boost_version VERSION_LESS 1.77 AND DEXLOCK_TESTS))
    dexlock_lacks("Boost 1.77 or later instead of ${boost_version}" "libboost1.81-dev or libboost-dev")
  elseif(boost_version VERSION_LESS 1.77)
    message(WARNING "dexlock/asio.hpp needs Boost 1.77 or later, but this is ${boost_version}.")
  endif()
endif()

# src/base/format compiles fmt from its headers. A project that includes dex-lock may have its own copy of them.
if(TARGET fmt::fmt-header-only)
  list(APPEND DEXLOCK_DEPENDENCY_INCLUDES $<TARGET_PROPERTY:fmt::fmt-header-only,INTERFACE_INCLUDE_DIRECTORIES>)
else()
  dexlock_needs_header(DEXLOCK_FMT_INCLUDE fmt/format-inl.h fmt libfmt-dev HINTS ${inherited_includes})
endif()

dexlock_needs_header(XXHASH_INCLUDE xxhash.h xxHash libxxhash-dev)

if(DEXLOCK_STATIC)
  set(OPENSSL_USE_STATIC_LIBS ON)
  set(CMAKE_FIND_LIBRARY_SUFFIXES .a)
endif()
find_package(OpenSSL QUIET)
if(NOT OPENSSL_FOUND)
  dexlock_lacks(OpenSSL libssl-dev)
elseif(OPENSSL_VERSION AND OPENSSL_VERSION VERSION_LESS 3)
  dexlock_lacks("OpenSSL 3 or later instead of ${OPENSSL_VERSION}" libssl-dev)
endif()

# The small libraries are linked statically if possible, because loading one takes a fifth of a short command's time.
find_library(LMDB_LIBRARY NAMES liblmdb.a lmdb NO_CACHE)
if(LMDB_LIBRARY)
  dexlock_needs_header(LMDB_INCLUDE lmdb.h LMDB liblmdb-dev)
else()
  dexlock_lacks(LMDB liblmdb-dev)
endif()

find_library(MD_LIBRARY NAMES libmd.a md NO_CACHE)
if(MD_LIBRARY)
  dexlock_needs_header(MD_INCLUDE sha256.h libmd libmd-dev)
else()
  dexlock_lacks(libmd libmd-dev)
endif()

set(URING_LIBRARY "")
if(DEXLOCK_PLATFORM STREQUAL linux AND (DEXLOCK_URING OR NOT DEFINED DEXLOCK_URING))
  dexlock_find_header(URING_INCLUDE liburing.h)
  find_library(uring_file NAMES liburing.a uring NO_CACHE)
  set(uring_is_recent)
  if(URING_INCLUDE AND uring_file)
    # Older releases have no version macro. This function appeared in 2.3.
    file(STRINGS ${URING_INCLUDE}/liburing.h uring_is_recent REGEX io_uring_prep_recv_multishot)
  endif()
  if(uring_is_recent)
    set(URING_LIBRARY ${uring_file})
    list(APPEND DEXLOCK_DEPENDENCY_INCLUDES ${URING_INCLUDE})
  else()
    dexlock_optional(DEXLOCK_URING "liburing 2.3 or later" liburing-dev "`dex-lock serve` will not use io_uring")
  endif()
endif()

dexlock_find_header(NLOHMANN_JSON_INCLUDE nlohmann/json.hpp)
if(NLOHMANN_JSON_INCLUDE)
  list(APPEND DEXLOCK_DEPENDENCY_INCLUDES ${NLOHMANN_JSON_INCLUDE})
elseif(PROJECT_IS_TOP_LEVEL OR (DEXLOCK_KUBERNETES AND NOT DEXLOCK_KUBERNETES STREQUAL AUTO))
  dexlock_lacks(nlohmann-json nlohmann-json3-dev)
else()  # The library itself does not need it.
  message(NOTICE "dex-lock: the adapters for kubernetes:// and s3:// will not be built, because this dependency is "
                 "missing: nlohmann-json (nlohmann-json3-dev)")
  set(DEXLOCK_KUBERNETES OFF)
endif()

if(PROJECT_IS_TOP_LEVEL)
  find_package(CLI11 QUIET)
  if(NOT TARGET CLI11::CLI11)
    dexlock_needs_header(DEXLOCK_CLI11_INCLUDE CLI/CLI.hpp CLI11 libcli11-dev)
    add_library(CLI11::CLI11 INTERFACE IMPORTED)
  endif()

  # Abseil is split into many small libraries. They are listed here with each before those that it uses.
  set(DEXLOCK_ABSEIL_TIME)
  foreach(part time time_zone civil_time strings strings_internal string_view int128 base throw_delegate
               raw_logging_internal)
    unset(archive)
    find_library(archive libabsl_${part}.a NO_CACHE)
    if(archive)
      list(APPEND DEXLOCK_ABSEIL_TIME ${archive})
    endif()
  endforeach()
  if(DEXLOCK_ABSEIL_TIME AND NOT (APPLE AND NOT CMAKE_CROSSCOMPILING))  # On macOS, it also needs a framework.
    dexlock_needs_header(DEXLOCK_ABSEIL_INCLUDE absl/time/time.h Abseil libabsl-dev)
  else()
    find_package(absl CONFIG QUIET)
    set(DEXLOCK_ABSEIL_TIME absl::time)
    if(NOT TARGET absl::time)
      dexlock_lacks(Abseil libabsl-dev)
    endif()
  endif()
endif()

set(DEXLOCK_HAS_ETCD OFF)
if(DEXLOCK_ETCD AND NOT DEXLOCK_STATIC AND NOT DEXLOCK_SANITIZE)
  # Since version 22, protobuf depends on Abseil, and only protobuf's own CMake files say so.
  if(NOT TARGET protobuf::libprotobuf-lite)
    find_package(Protobuf CONFIG QUIET)
  endif()
  if(NOT TARGET protobuf::libprotobuf-lite)
    find_package(Protobuf QUIET)
  endif()
  dexlock_find_header(DEXLOCK_NGHTTP2_HEADER nghttp2/nghttp2.h)
  find_library(DEXLOCK_NGHTTP2_LIBRARY nghttp2 NO_CACHE)
  if(TARGET protobuf::protoc AND TARGET protobuf::libprotobuf-lite AND DEXLOCK_NGHTTP2_HEADER AND DEXLOCK_NGHTTP2_LIBRARY)
    set(DEXLOCK_HAS_ETCD ON)
  else()
    dexlock_optional(DEXLOCK_ETCD "nghttp2 or protobuf" "libnghttp2-dev, libprotobuf-dev, protobuf-compiler"
                     "the plugin for etcd:// servers will not be built")
  endif()
endif()

# dexlock_adapter_needs(NAME LIBRARY HEADER PACKAGE) sets DEXLOCK_HAS_<NAME> and DEXLOCK_LIB<LIBRARY>.
macro(dexlock_adapter_needs name library header package)
  string(TOUPPER ${name} adapter)
  string(TOUPPER DEXLOCK_LIB${library} found)
  set(DEXLOCK_HAS_${adapter} OFF)
  if(DEXLOCK_${adapter})
    dexlock_find_header(${found}_HEADER ${header} PATH_SUFFIXES postgresql pgsql)
    find_library(${found} ${library} NO_CACHE)
    if(${found} AND ${found}_HEADER)
      set(DEXLOCK_HAS_${adapter} ON)
      add_library(dexlock_lib${library} INTERFACE IMPORTED)
      target_include_directories(dexlock_lib${library} INTERFACE ${${found}_HEADER})
      target_link_libraries(dexlock_lib${library} INTERFACE ${${found}})
      set(${found} dexlock_lib${library})
    else()
      dexlock_optional(DEXLOCK_${adapter} lib${library} ${package} "the adapter for ${name}:// will not be built")
    endif()
  endif()
endmacro()
dexlock_adapter_needs(postgresql pq libpq-fe.h libpq-dev)
if(DEXLOCK_HAS_POSTGRESQL)
  file(STRINGS ${DEXLOCK_LIBPQ_HEADER}/libpq-fe.h libpq_pipelining REGEX "define LIBPQ_HAS_PIPELINING")
  if(NOT libpq_pipelining)
    set(DEXLOCK_HAS_POSTGRESQL OFF)
    dexlock_optional(DEXLOCK_POSTGRESQL "libpq 14 or later" libpq-dev "the adapter for postgresql:// will not be built")
  endif()
endif()
dexlock_adapter_needs(kubernetes yaml yaml.h libyaml-dev)

if(DEXLOCK_TESTS)
  find_package(GTest QUIET)
  if(NOT TARGET GTest::gmock)
    dexlock_lacks("GoogleTest and GoogleMock, for DEXLOCK_TESTS=ON" "libgtest-dev, libgmock-dev")
  endif()
endif()

if(dexlock_missing)
  set(kind build)
  if(DEXLOCK_TESTS)
    set(kind quick)
  endif()
  message(FATAL_ERROR
    "dex-lock cannot be built, because these dependencies are missing (Debian's packages are in parentheses):\n"
    "${dexlock_missing}"
    "`packaging/install-packages ${kind}` installs them on Debian and Ubuntu. If it has already run, install the "
    "packages above with `apt-get install` or your system's package manager. If they are installed in another place, "
    "add that place to CMAKE_PREFIX_PATH.")
endif()
