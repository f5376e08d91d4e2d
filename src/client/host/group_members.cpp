#include "client/host/group_members.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdint>
#include <limits>
#include <utility>

#include "base/fields.hpp"
#include "protocol/record/quorum.hpp"

namespace dexlock {
namespace {

using Addresses = std::vector<std::string>;

constexpr std::size_t kFileBytesMax = std::size_t{16} * 1024;

std::optional<Addresses> read(const StatePath& file, std::size_t most = kServersMax) {
  const auto text = file.read_terminated(kFileBytesMax);
  const auto lines = text ? split_fields(*text, '\n', most) : std::nullopt;
  return lines ? std::optional(Addresses(lines->begin(), lines->end())) : std::nullopt;
}

void write(const StatePath& file, const Addresses& addresses) {
  if (read(file) != addresses) {
    static_cast<void>(file.replace(fmt::format("{}\n", fmt::join(addresses, "\n"))));
  }
}

}  // namespace

GroupMembers::GroupMembers(StatePath list_file, Addresses listed, std::string source)
    : list_file_(std::move(list_file)), listed_(std::move(listed)), source_(std::move(source)) {}

StatePath GroupMembers::beside(std::string_view ending) const {
  return list_file_.with_suffix(fmt::format(".{}", ending));
}

std::optional<Addresses> GroupMembers::of(const std::string& group) const {
  return read(list_file_.parent() / (group + ".servers"));
}

std::optional<Addresses> GroupMembers::instead_of_listed() const {
  auto instead = read(beside("instead"));
  return instead && !std::ranges::is_permutation(*instead, listed_) ? instead : std::nullopt;
}

std::optional<Epoch> GroupMembers::epoch_of_instead() const {
  const auto lines = read(beside("epoch"));
  const auto epoch =
      lines ? parse_number(lines->front(), std::numeric_limits<std::int64_t>::max()) : std::nullopt;
  return epoch ? std::optional(Epoch{*epoch}) : std::nullopt;
}

void GroupMembers::note(const Group& group, bool moved) const {
  if (list_file_.empty()) {
    return;
  }
  // A list that reaches the group may still lack members, so it replaces the saved list only if
  // the group confirms it.
  const bool confirmed = !listed_.empty() && std::ranges::is_permutation(listed_, group.addresses);
  if (confirmed) {
    forget();
  } else if (moved) {
    write(beside("epoch"), {std::to_string(group.epoch.value)});
    write(beside("instead"), group.addresses);
  }
  if (moved || confirmed || !of(group.id)) {
    write(list_file_.parent() / (group.id + ".servers"),
          moved || confirmed ? group.addresses : listed_);
  }
}

Addresses GroupMembers::lost(const std::string& group) const {
  return read(list_file_.parent() / (group + ".lost"), 16 * kServersMax).value_or(Addresses());
}

void GroupMembers::note_lost(const std::string& group, const Addresses& addresses) const {
  const StatePath file = list_file_.parent() / (group + ".lost");
  if (addresses.empty()) {
    file.remove();
  } else {
    write(file, addresses);
  }
}

void GroupMembers::forget() const {
  beside("instead").remove();
  beside("told").remove();
  beside("epoch").remove();
}

std::optional<std::string> GroupMembers::advice() const {
  auto instead = instead_of_listed();
  if (!instead) {
    return std::nullopt;
  }
  std::ranges::sort(*instead);
  return fmt::format("the members of the group of lock servers have changed; update {} to list: {}",
                     source_, fmt::join(*instead, " "));
}

std::optional<std::string> GroupMembers::news() const {
  const auto instead = instead_of_listed();
  if (!instead ||
      std::ranges::is_permutation(read(beside("told")).value_or(Addresses()), *instead)) {
    return std::nullopt;
  }
  write(beside("told"), *instead);
  return advice();
}

}  // namespace dexlock
