#include "client/host/known_places.hpp"

#include <system_error>
#include <utility>

#include "client/host/replace_file.hpp"
#include "store/digest.hpp"
#include "system/small_file.hpp"

namespace dexlock {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kPlaceBytesMax = 16 * 1024;

std::string digest(const std::string& text) { return sha256_hex(text).substr(0, 32); }

}  // namespace

KnownPlaces::KnownPlaces(fs::path dir, const std::string& hosts, std::string place, Older older)
    : dir_(std::move(dir)),
      prefix_(digest(hosts) + ".place."),
      place_(std::move(place)),
      file_(dir_ / (prefix_ + digest(place_))),
      older_(std::move(older)) {}

bool KnownPlaces::has_used() const {
  std::error_code ignored;
  return file_.empty() || fs::exists(file_, ignored);
}

Result<void> KnownPlaces::note() const {
  return has_used() ? Result<void>() : replace_file(file_, place_ + '\n');
}

std::optional<std::string> KnownPlaces::news() const {
  const auto before = has_used() ? std::nullopt : former();
  if (!before || *before == place_) {
    return std::nullopt;
  }
  return "this host has switched to a different set of locks on the same lock servers | it now "
         "uses " +
         place_ + " instead of " + *before +
         " | a host with the previous configuration can hold the same lock at the same time | "
         "unless you want that, give every host the same configuration";
}

std::optional<std::string> KnownPlaces::former() const {
  std::error_code error;
  for (fs::directory_iterator at(dir_, error), end; !error && at != end; at.increment(error)) {
    const std::string name = at->path().filename();
    if (name.size() == file_.filename().native().size() && name.starts_with(prefix_)) {
      const auto text = read_small(at->path(), kPlaceBytesMax);
      if (text && text->ends_with('\n')) {
        return text->substr(0, text->size() - 1);
      }
    }
  }
  return fs::exists(older_.file, error) ? std::optional(older_.place) : std::nullopt;
}

}  // namespace dexlock
