#include "cli/text/pruned_outcomes_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <map>

#include "os/moment_text.hpp"
#include "os/wall_time.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kPrunedLinesMax = 20;
constexpr std::size_t kPrunedFamilyMin = 6;

struct PrunedLine {
  std::string text;
  std::size_t locks = 1;
};

// Names are similar if they are equal up to the first slash or digit at or after `from`.
std::string pruned_family(const std::string& name, std::size_t from) {
  const std::size_t end = name.find_first_of("/0123456789", from);
  return end == std::string::npos ? name : name.substr(0, name[end] == '/' ? end + 1 : end) + '*';
}

std::vector<PrunedLine> pruned_lines(const std::vector<PrunedOutcome>& outcomes) {
  const std::string& first = outcomes.front().name;
  const auto common = static_cast<std::size_t>(
      std::ranges::mismatch(first, outcomes.back().name).in1 - first.begin());
  std::map<std::string, std::vector<const PrunedOutcome*>> families;
  for (const PrunedOutcome& outcome : outcomes) {
    families[pruned_family(outcome.name, common)].push_back(&outcome);
  }
  std::vector<PrunedLine> lines;
  for (const auto& [family, members] : families) {
    if (members.size() >= kPrunedFamilyMin) {
      lines.push_back({fmt::format("{} ({} locks)", family, members.size()), members.size()});
      continue;
    }
    for (const PrunedOutcome* one : members) {
      const auto& success = one->last_success;
      lines.push_back({fmt::format("{} (last success: {})", one->name,
                                   success ? moment_text(unix_time_of(*success)) : "never")});
    }
  }
  return lines;
}

}  // namespace

std::string pruned_outcomes_text(const std::vector<PrunedOutcome>& outcomes) {
  if (outcomes.empty()) {
    return "";
  }
  std::string text =
      "  this removes the outcomes that dex-lock check and the job metrics need for:\n";
  std::vector<PrunedLine> lines = pruned_lines(outcomes);
  lines.resize(std::min(lines.size(), kPrunedLinesMax));
  std::size_t unlisted = outcomes.size();
  for (const PrunedLine& line : lines) {
    text += "    " + line.text + '\n';
    unlisted -= line.locks;
  }
  if (unlisted > 0) {
    text += fmt::format("    and {} more\n", unlisted);
  }
  return text + "  to keep a job, pass a longer --idle, or a name pattern that does not match it\n";
}

}  // namespace dexlock
