#include "client/backends/s3/plugin/aws_host.hpp"

#include <pwd.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "client/backends/s3/plugin/aws_profile.hpp"

namespace dexlock {

std::string AwsHost::own_variable(const char* name) {
  const char* value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe)
  if (value != nullptr || name != std::string_view("HOME")) {
    return value == nullptr ? "" : value;
  }
  // System services often have no HOME.
  std::array<char, 4096> buffer{};
  passwd entry{};
  passwd* user = nullptr;
  ::getpwuid_r(::geteuid(), &entry, buffer.data(), buffer.size(), &user);
  return user == nullptr ? "" : user->pw_dir;
}

Result<std::optional<std::string>> AwsHost::own_file(const std::string& path) {
  constexpr std::uintmax_t kBytesMax = 16 << 20;
  std::error_code error;
  if (path == "/dev/null" || !std::filesystem::exists(path, error)) {
    return std::nullopt;
  }
  if (const auto size = std::filesystem::file_size(path, error); !error && size <= kBytesMax) {
    std::string text(size, '\0');
    if (std::ifstream(path).read(text.data(), std::ssize(text))) {
      return text;
    }
  }
  return fail(Errc::bad_config, "cannot read " + aws_shown(path) +
                                    "; make it a regular text file that this user can read");
}

}  // namespace dexlock
