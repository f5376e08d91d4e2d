#include "os/platform/library_installations.hpp"

#include <dlfcn.h>

#include <span>
#include <system_error>

namespace dexlock {
namespace {

// The address of this constant identifies the file into which this code was linked.
constexpr char kLibraryAnchor = 0;

// `file` is in PREFIX/lib, PREFIX/lib64 or PREFIX/lib/ARCHITECTURE.
std::filesystem::path prefix_of_library_file(const std::filesystem::path& file) {
  std::error_code ignored;
  const auto above = std::filesystem::weakly_canonical(file, ignored).parent_path().parent_path();
  return above.filename() == "lib" ? above.parent_path() : above;
}

}  // namespace

std::vector<std::filesystem::path> library_search_path() {
  std::vector<std::filesystem::path> directories;
#ifdef __GLIBC__
  Dl_info file{};
  void* handle = nullptr;
  Dl_serinfo size{};
  if (::dladdr1(&kLibraryAnchor, &file, &handle, RTLD_DL_LINKMAP) == 0 ||
      ::dlinfo(handle, RTLD_DI_SERINFOSIZE, &size) != 0) {
    return directories;
  }
  // The list and its texts extend beyond the first structure.
  std::vector<Dl_serinfo> buffer(size.dls_size / sizeof(Dl_serinfo) + 1);
  buffer.front() = size;
  if (::dlinfo(handle, RTLD_DI_SERINFO, buffer.data()) == 0) {
    const Dl_serpath* const first = buffer.front().dls_serpath;
    for (const Dl_serpath& entry : std::span(first, size.dls_cnt)) {
      if (entry.dls_name != nullptr) {
        directories.emplace_back(entry.dls_name);
      }
    }
  }
#endif
  return directories;
}

std::vector<std::filesystem::path> library_installations() {
  std::vector<std::filesystem::path> prefixes;
  Dl_info file{};
  if (::dladdr(&kLibraryAnchor, &file) != 0 && file.dli_fname != nullptr &&
      std::filesystem::path(file.dli_fname).filename().native().starts_with("libdexlock.")) {
    prefixes.push_back(prefix_of_library_file(file.dli_fname));
  }
  for (const auto& directory : library_search_path()) {
    if (directory.filename() == "dex-lock") {
      prefixes.push_back(prefix_of_library_file(directory));
    }
  }
  std::erase_if(prefixes, [](const auto& prefix) { return !prefix.is_absolute(); });
  return prefixes;
}

}  // namespace dexlock
