#include "client/config/named_group.hpp"

#include <fmt/format.h>

#include <cstddef>
#include <string_view>
#include <utility>

#include "base/text.hpp"
#include "base/try.hpp"
#include "os/config_file.hpp"
#include "protocol/record/ids.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kNamedGroupFile = "group";

std::string group_setting_name(const ConfigPlaces& places) {
  return places.of_client ? "the Client's option group" : "DEXLOCK_GROUP";
}

// The text is never quoted, because it may be a URL with a password.
Result<NamedGroup> parse_named_group(const std::string& origin, std::string_view text) {
  TRY_ASSIGN(const auto lines, config_lines(origin, text));
  std::string id =
      lines.size() == 1 ? ascii_lowercase(config_value(origin, lines.front()).value_or("")) : "";
  if (!is_id_text(id)) {
    return refuse_config(
        origin, fmt::format("{}; write only the group's ID there, or remove it and run dex-lock "
                            "doctor to see the ID",
                            lines.empty() ? "is empty" : "is not one word of letters and digits"));
  }
  return NamedGroup{.id = std::move(id), .origin = origin};
}

// An application's conf/ may have an unrelated file with such a name.
bool contains_group_id(const std::filesystem::path& file) {
  constexpr std::size_t kUsualIdLength = 24;
  const auto group =
      parse_named_group(file, read_config_file(file).value_or(std::nullopt).value_or(""));
  return group && group->id.size() == kUsualIdLength;
}

}  // namespace

Result<std::optional<NamedGroup>> read_named_group(const std::filesystem::path& dir,
                                                   const ConfigPlaces& places) {
  if (places.group) {
    return parse_named_group(group_setting_name(places), *places.group);
  }
  if (places.servers) {
    return std::nullopt;
  }
  TRY_ASSIGN(const auto text, read_config_file(dir / kNamedGroupFile));
  if (text) {
    return parse_named_group(dir / kNamedGroupFile, *text);
  }
  if (const auto other = misnamed_file(dir, kNamedGroupFile); other && contains_group_id(*other)) {
    return refuse_config(*other, "is ignored because of its name; rename it to group");
  }
  return std::nullopt;
}

Result<void> refuse_stray_group(const std::filesystem::path& dir) {
  if (contains_group_id(dir / kNamedGroupFile)) {
    return refuse_config(dir / kNamedGroupFile,
                         "names a group, but its directory has no lock_servers; list the group's "
                         "servers there, or move the file next to their list");
  }
  return {};
}

Result<void> refuse_local_group(const ConfigPlaces& places) {
  if (places.group) {
    return fail(Errc::bad_config,
                fmt::format("{0} is set, but {1} | configure the group's lock servers, or remove "
                            "{0} to use local locks",
                            group_setting_name(places),
                            places.local ? "local locks are selected too"
                                         : "no lock servers are configured"));
  }
  return {};
}

Result<void> check_named_group(const Config& config, const std::string& found) {
  if (config.group && config.group->id != found) {
    return fail(Errc::bad_config,
                fmt::format("the lock servers belong to group {0}, but {1} names group {2} | check "
                            "their addresses and remote_path | if you mean these servers, run the "
                            "command again with DEXLOCK_GROUP={0}",
                            found, config.group->origin, config.group->id));
  }
  return {};
}

Diagnosis examine_named_group(const Config& config, const std::string& found) {
  if (const auto same = check_named_group(config, found); !same) {
    return {.grade = Grade::fail, .check = "identity", .text = same.error().text};
  }
  if (config.group) {
    return {.check = "identity", .text = config.group->origin + " names this group"};
  }
  const std::filesystem::path dir = std::filesystem::path(config.list).parent_path();
  return {.check = "identity",
          .text = "to refuse every other group, " +
                  (dir.empty() ? "set DEXLOCK_GROUP=" + found
                               : fmt::format("put this line in {}: {}",
                                             (dir / kNamedGroupFile).native(), found))};
}

}  // namespace dexlock
