#include "server/name_permissions.hpp"

#include <algorithm>

#include "base/quoted_text.hpp"
#include "os/config_file.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kAll = "*";
constexpr std::size_t kBytesMax = 16 * 1024 * 1024;  // a line for each of very many clients

// What cannot be the name of a client, though it may be meant as one; or nothing.
std::string client_fault(std::string_view name) {
  if (name.starts_with("CN=") || name.starts_with("cn=")) {
    return "write only the common name: " + std::string(name.substr(3));
  }
  return name.ends_with(':') || name.ends_with('=')
             ? "write only the common name, followed by a space and the prefixes"
             : "";
}

std::string prefix_fault(std::string_view prefix) {
  if (prefix == kAll) {
    return "";
  }
  if (prefix.ends_with('*') && LockName::parse(prefix.substr(0, prefix.size() - 1))) {
    return "remove the *; a prefix already matches every lock name that starts with it";
  }
  const auto name = LockName::parse(prefix);
  return name ? "" : name.error().text + "; separate prefixes with spaces only";
}

// Returns true if some prefixes are probably the rest of a name with spaces. A prefix before
// * has no effect, and a number or a capitalized word is more common in a name than as a prefix.
bool seems_to_lack_quotes(const ConfigLine& line, const std::vector<std::string>& prefixes) {
  if (line.text.starts_with('"') || line.text.starts_with('\'') || prefixes.size() < 2) {
    return false;
  }
  const auto is_capitalized = [](const std::string& word) {
    return word.front() >= 'A' && word.front() <= 'Z';
  };
  const auto is_number = [](const std::string& word) {
    return word.find_first_not_of("0123456789") == std::string::npos;
  };
  const std::string& first = prefixes.front();
  return first != kAll && !first.contains('/') &&
         (prefixes.back() == kAll || (is_capitalized(line.text) && is_capitalized(first)) ||
          std::any_of(prefixes.begin(), prefixes.end() - 1, is_number));
}

}  // namespace

Result<NamePermissions> NamePermissions::read(const std::filesystem::path& file) {
  const auto bytes = read_config_file(file, kBytesMax);
  if (!bytes) {
    return std::unexpected(bytes.error());
  }
  return *bytes ? parse(**bytes, file) : refuse_config(file, "is missing");
}

Result<NamePermissions> NamePermissions::parse(std::string_view bytes,
                                               const std::filesystem::path& file) {
  const auto lines = config_lines(file, bytes);
  if (!lines) {
    return std::unexpected(lines.error());
  }
  NamePermissions permissions;
  for (const ConfigLine& line : *lines) {
    auto words = config_words(file, line);
    if (!words) {
      return std::unexpected(words.error());
    }
    const std::string client = words->front();
    words->erase(words->begin());
    const auto refuse_word = [&](const std::string& word, std::string_view why) {
      return refuse_config(file, line, quoted_text(word) + ": " + std::string(why));
    };
    if (const auto fault = client_fault(client); !fault.empty()) {
      return refuse_word(client, fault);
    }
    if (words->empty()) {
      return refuse_word(client, "add lock name prefixes after this name, or * for all locks");
    }
    for (const std::string& prefix : *words) {
      if (const auto fault = prefix_fault(prefix); !fault.empty()) {
        return refuse_word(prefix, fault);
      }
    }
    if (seems_to_lack_quotes(line, *words)) {
      const std::string why =
          "this line would give " + std::string(words->back() == kAll ? "all locks" : "access") +
          " to a client named " + quoted_text(client) +
          ", because a name ends at the first space; put the client's whole name in quotes";
      return refuse_config(file, line, why);
    }
    if (!permissions.prefixes_.emplace(client, std::move(*words)).second) {
      return refuse_word(client,
                         "this name is listed twice; put all of its prefixes on one line, and put "
                         "a name with spaces in quotes");
    }
  }
  return permissions;
}

bool NamePermissions::may_use(const std::string& client, std::string_view lock) const {
  const auto at = prefixes_.find(client);
  return at != prefixes_.end() && std::ranges::any_of(at->second, [&](const std::string& prefix) {
           return prefix == kAll || lock.starts_with(prefix);
         });
}

bool NamePermissions::same_for(const std::string& client, const NamePermissions& other) const {
  const auto here = prefixes_.find(client);
  const auto there = other.prefixes_.find(client);
  if (here == prefixes_.end() || there == other.prefixes_.end()) {
    return here == prefixes_.end() && there == other.prefixes_.end();
  }
  return here->second == there->second;
}

bool NamePermissions::may_list(const std::string& client) const {
  const auto at = prefixes_.find(client);
  return at != prefixes_.end() && std::ranges::find(at->second, kAll) != at->second.end();
}

}  // namespace dexlock
