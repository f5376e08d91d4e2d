#include "client/config/personal_address.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "base/text.hpp"

namespace dexlock {
namespace {

// Returns true if `sshopt` names the account, with -l or the option User.
bool names_account(const std::vector<std::string>& sshopt) {
  constexpr std::string_view kLettersWithValue = "bceilmopBDEFIJLPQORSwW";
  for (std::size_t i = 0; i < sshopt.size(); ++i) {
    const std::string& word = sshopt[i];
    const std::size_t letter = word.find_first_of(kLettersWithValue);
    if (letter == std::string::npos) {
      continue;
    }
    const bool is_separate = letter + 1 == word.size() && i + 1 < sshopt.size();
    i += is_separate ? 1U : 0U;
    const std::string value = ascii_lowercase(is_separate ? sshopt[i] : word.substr(letter + 1));
    const bool is_user =
        word[letter] == 'o' && value.substr(0, value.find_first_of("= ")) == "user";
    // Newer versions of ssh expand tokens and variables there, which differ between users.
    if ((word[letter] == 'l' || is_user) && value.find_first_of("%$") == std::string::npos) {
      return true;
    }
  }
  return false;
}

}  // namespace

std::string personal_address_refusal(std::string_view failure, const Config& config,
                                     const std::vector<ServerEntry>& entries) {
  const auto is_personal = [&config](const ServerEntry& entry) {
    // A backend writes a directory as /PATH or ~USER/PATH, unless it depends on the local user.
    const std::string directory = entry.backend->place(entry, config).directory.value_or("/");
    return !directory.starts_with('/') &&
           !(directory.starts_with('~') && entry.shown.contains('@'));
  };
  const auto first = std::ranges::find_if(entries, is_personal);
  if (first == entries.end() || names_account(config.ssh_options)) {
    return {};
  }
  std::vector<std::string> example;
  for (const ServerEntry& entry : config.servers) {
    std::string& text = example.emplace_back(entry.shown);
    if (is_personal(entry)) {
      const std::size_t scheme = text.find("://");
      text.insert(scheme == std::string::npos ? 0 : scheme + 3, "locks@");
    }
  }
  return fmt::format(
      "{}, because {} has no user name, so each user of this machine would get separate locks | "
      "name the account that stores the locks in {}, as in: {} | or set remote_path to an absolute "
      "path | if these servers already have locks, name the account that has them",
      failure, first->shown, config.list, fmt::join(example, " "));
}

}  // namespace dexlock
