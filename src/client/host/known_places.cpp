#include "client/host/known_places.hpp"

#include <utility>

#include "store/digest.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kPlaceBytesMax = 16 * 1024;

std::string digest(const std::string& text) { return sha256_hex(text).substr(0, 32); }

}  // namespace

KnownPlaces::KnownPlaces(StatePath dir, const std::string& hosts, std::string place, Older older)
    : dir_(std::move(dir)),
      prefix_(digest(hosts) + ".place."),
      place_(std::move(place)),
      file_(dir_ / (prefix_ + digest(place_))),
      older_(std::move(older)) {}

bool KnownPlaces::has_used() const { return file_.empty() || file_.exists(); }

Result<void> KnownPlaces::note() const {
  return has_used() ? Result<void>() : file_.replace(place_ + '\n');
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
  for (const auto& file : dir_.host().list(dir_.path())) {
    const std::string name = file.filename();
    if (name.size() == file_.path().filename().native().size() && name.starts_with(prefix_)) {
      const auto text = dir_.host().read(file, kPlaceBytesMax);
      if (text && text->ends_with('\n')) {
        return text->substr(0, text->size() - 1);
      }
    }
  }
  return older_.file.exists() ? std::optional(older_.place) : std::nullopt;
}

}  // namespace dexlock
