#include "os/platform/open_files.hpp"

#include <fcntl.h>

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <string_view>
#include <system_error>

#include "os/platform/files.hpp"

namespace dexlock {
namespace {

bool is_private_input(const std::filesystem::path& fdinfo) {
  constexpr std::size_t kBytesMax = 4096;
  constexpr std::string_view kLabel = "flags:\t";
  const std::string text = read_small(fdinfo, kBytesMax).value_or("");
  const auto at = text.find(kLabel);
  unsigned flags = 0;
  if (at != std::string::npos) {
    std::from_chars(text.data() + at + kLabel.size(), text.data() + text.size(), flags, 8);
  }
  return (flags & (O_CLOEXEC | O_WRONLY | O_RDWR)) == O_CLOEXEC;
}

}  // namespace

std::optional<std::vector<InputFile>> private_input_files(pid_t pid) {
  const std::filesystem::path process = "/proc/" + std::to_string(pid);
  std::vector<InputFile> files;
  std::error_code error;
  for (std::filesystem::directory_iterator at(process / "fd", error), end; !error && at != end;
       at.increment(error)) {
    const std::string number = at->path().filename();
    std::error_code failed;
    InputFile file{.path = std::filesystem::read_symlink(at->path(), failed)};
    if (failed == std::errc::permission_denied) {
      return std::nullopt;
    }
    if (is_private_input(process / "fdinfo" / number) &&
        std::filesystem::is_regular_file(at->path(), failed)) {
      std::from_chars(number.data(), number.data() + number.size(), file.descriptor);
      files.push_back(std::move(file));
    }
  }
  if (error) {
    return std::nullopt;
  }
  std::ranges::sort(files, {}, &InputFile::descriptor);
  return files;
}

}  // namespace dexlock
