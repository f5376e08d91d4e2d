#include "os/plugin.hpp"

#include <dlfcn.h>
#include <fmt/format.h>

#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>

#include "os/platform/library_installations.hpp"
#include "os/platform/machine.hpp"

namespace dexlock {
namespace {

// Null: dlerror() says why.
void* opened(const char* file) {
  constexpr int kHow = RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE;
  const auto search_path = library_search_path();  // A later call would clear dlerror().
  // Where LD_LIBRARY_PATH says, and the run path, which programs with a static libdexlock have.
  if (void* const found = ::dlopen(file, kHow)) {
    return found;
  }
  // An installed tree may have been moved: from where the library lies that this code is in, and
  // from where the program lies.
  Dl_info here{};
  const bool known = ::dladdr(kPluginVersion, &here) != 0;
  const auto library = std::filesystem::path(known ? here.dli_fname : "").parent_path();
  std::error_code error;
  const auto program = own_program().parent_path();
  const std::initializer_list<std::filesystem::path> places{library / "dex-lock",
                                                            DEXLOCK_PLUGIN_PLACES};
  for (const auto& from : places) {
    // Of a program dladdr() tells the name it was called by: never from the working directory.
    const auto place = program / from / file;
    if (place.is_absolute() && std::filesystem::exists(place, error)) {
      return ::dlopen(place.c_str(), kHow);
    }
  }
  // A sanitizer intercepts dlopen(), which then ignores the program's run path.
  for (const auto& directory : search_path) {
    const auto place = directory / file;
    if (place.is_absolute() && std::filesystem::exists(place, error)) {
      return ::dlopen(place.c_str(), kHow);
    }
  }
  return nullptr;
}

// A plugin may bring OpenSSL along, for example through libpq. Its cleanup at exit would free
// memory that a background thread may still use. Only the first initialization can turn that off.
void disable_openssl_cleanup(void* library) {
  constexpr std::uint64_t kInitNoAtexit = 0x80000;
  using Init = int (*)(std::uint64_t, const void*);
  if (const auto init = reinterpret_cast<Init>(::dlsym(library, "OPENSSL_init_crypto"))) {
    init(kInitNoAtexit, nullptr);
  }
}

std::string_view place_of(const void* symbol, std::string_view file) {
  Dl_info place{};
  return symbol != nullptr && ::dladdr(symbol, &place) != 0 ? place.dli_fname : file;
}

}  // namespace

Result<void*> plugin_function(const Plugin& plugin, const char* function) {
  const auto refused = [&](std::string_view why, std::string_view remedy) {
    return fail(Errc::bad_config, fmt::format("{}: {}; {}", plugin.purpose, why, remedy));
  };
  const std::string file = fmt::format("libdexlock_{}-{}.so", plugin.name, DEXLOCK_VERSION);
  void* const library = opened(file.c_str());
  if (library == nullptr) {
    const std::string_view why = ::dlerror();
    return why.starts_with(file)  // and not its place, or another library
               ? refused(fmt::format("{} was not found in the library search path", file),
                         fmt::format("{}, or add its directory to LD_LIBRARY_PATH", plugin.remedy))
               : refused(why, plugin.remedy);
  }
  using Version = const char* (*)();
  void* const version_symbol = ::dlsym(library, kPluginVersion);
  const auto version = reinterpret_cast<Version>(version_symbol);
  void* const found = ::dlsym(library, function);
  if (version == nullptr || found == nullptr || std::string_view(version()) != DEXLOCK_VERSION) {
    return refused(fmt::format("{} belongs to another version of dex-lock",
                               place_of(version_symbol != nullptr ? version_symbol : found, file)),
                   "install the same version of dex-lock and the plugin");
  }
  disable_openssl_cleanup(library);
  return found;
}

}  // namespace dexlock
