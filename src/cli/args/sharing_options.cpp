#include "cli/args/sharing_options.hpp"

#include <CLI/CLI.hpp>
#include <string>

#include "cli/text/complain.hpp"

namespace dexlock {
namespace {

constexpr std::uint32_t kPermitsMax = 1'000'000;

}  // namespace

void SharingOptions::add_to(CLI::App& app) {
  auto* shared =
      app.add_flag("--shared", shared_, "share the lock with other clients that use --shared");
  auto* permits = app.add_option("--permits", permits_, "acquire this many permits instead of one")
                      ->check(CLI::Range(std::uint32_t{1}, kPermitsMax));
  auto* of = app.add_option("--of", of_,
                            "use the lock as a semaphore with this many permits; all clients must "
                            "use the same number")
                 ->check(CLI::Range(std::uint32_t{1}, kPermitsMax));
  permits->needs(of)->excludes(shared);
  of->excludes(shared);
}

std::optional<Sharing> SharingOptions::read() const {
  if (shared_) {
    return Sharing{.mode = Sharing::Mode::shared};
  }
  if (of_ == 0) {
    return Sharing{};
  }
  const std::uint32_t permits = permits_ == 0 ? 1 : permits_;
  if (permits > of_) {
    complain("--permits " + std::to_string(permits) + " must not be greater than --of " +
             std::to_string(of_));
    return std::nullopt;
  }
  return Sharing{.mode = Sharing::Mode::permits, .permits = permits, .of = of_};
}

}  // namespace dexlock
