#include "client/host/host_memory.hpp"

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

#include "base/clock_reading.hpp"
#include "base/digest.hpp"
#include "base/fields.hpp"
#include "client/host/state_file.hpp"
#include "protocol/paxos/ballot.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kSightsMax = 2048;
constexpr std::size_t kGroupFileBytesMax = 256;
constexpr std::uint64_t kBig = std::numeric_limits<std::int64_t>::max();

constexpr std::size_t kSightParts = 7;
constexpr std::size_t kTicketParts = 5;

std::optional<TicketSighting> parse_ticket_sighting(const Fields& p) {
  const auto refresh = parse_number(p[2], kSmallNumberMax);
  const auto boot = parse_clock_reading(p[3]);
  const auto raw = parse_clock_reading(p[4]);
  const ClientId client{p[1]};
  if (p[0] != "ticket" || !is_id_text(client.text) || !refresh || !boot || !raw) {
    return std::nullopt;
  }
  return TicketSighting{client, static_cast<std::uint32_t>(*refresh), Instant{*boot, *raw}};
}

std::optional<SeenLock::Sight> parse_sight(const Fields& p) {
  const auto token = parse_number(p[0], kBig);
  const auto beat = parse_number(p[3], kSmallNumberMax);
  const auto boot = parse_clock_reading(p[5]);
  const auto raw = parse_clock_reading(p[6]);
  const OpId op{p[1]};
  if (!token || !is_id_text(op.text) || !beat || !boot || !raw) {
    return std::nullopt;
  }
  return SeenLock::Sight{GrantId{FencingToken{*token}, op},
                         std::string(p[2]),
                         {static_cast<std::uint32_t>(*beat), BootId{p[4]}, Instant{*boot, *raw}}};
}

std::string digest(const std::string& text) { return sha256_hex(text).substr(0, 32); }

}  // namespace

std::string seen_text(const SeenLock& seen) {
  std::string out = "group " + seen.group + " round " + std::to_string(seen.round) + '\n';
  for (const auto& [grant, incarnation, sighting] : seen.sights) {
    append(out, grant.token.value, ' ', grant.op.text, ' ', incarnation, ' ', sighting.beat, ' ',
           sighting.boot.text, ' ', sighting.since.boot.count(), ' ', sighting.since.raw.count(),
           '\n');
  }
  for (const auto& [client, refresh, since] : seen.tickets) {
    append(out, "ticket ", client.text, ' ', refresh, ' ', since.boot.count(), ' ',
           since.raw.count(), '\n');
  }
  return out;
}

std::optional<SeenLock> parse_seen(std::string_view text) {
  if (!text.ends_with('\n')) {
    return std::nullopt;
  }
  const auto lines = split_fields(text.substr(0, text.size() - 1), '\n', kSightsMax + 1);
  if (!lines) {
    return std::nullopt;
  }
  const auto head = split_fields(lines->front(), ' ', 4);
  const auto round = head && head->size() == 4 ? parse_number((*head)[3], kRoundMax) : std::nullopt;
  if (!round || (*head)[0] != "group" || (*head)[2] != "round") {
    return std::nullopt;
  }
  SeenLock seen{.group = std::string((*head)[1]), .round = *round};
  for (std::size_t i = 1; i < lines->size(); ++i) {
    const Fields parts = split_fields((*lines)[i], ' ', kSightParts).value_or(Fields());
    if (auto sight = parts.size() == kSightParts ? parse_sight(parts) : std::nullopt) {
      seen.sights.push_back(std::move(*sight));
    } else if (auto ticket =
                   parts.size() == kTicketParts ? parse_ticket_sighting(parts) : std::nullopt) {
      seen.tickets.push_back(std::move(*ticket));
    } else {
      return std::nullopt;
    }
  }
  return seen;
}

StatePath HostMemory::group_file(const StatePath& state_dir, const std::string& servers) {
  return state_dir / "groups" / digest(servers);
}

// Unlike the rest this must outlive a reboot, so it has no header of its boot.
std::optional<std::string> HostMemory::group_in(const StatePath& file) {
  const auto group = file.read_terminated(kGroupFileBytesMax);
  return group && is_id_text(*group) ? group : std::nullopt;
}

HostMemory::HostMemory(StatePath state_dir, const std::string& servers,
                       const std::vector<std::string>& formerly,
                       const std::vector<std::string>& listed, const std::string& source)
    : state_dir_(std::move(state_dir)),
      group_file_(group_file(state_dir_, servers)),
      tokens_(group_file_.with_suffix(".tokens")),
      members_(group_file_, listed, source) {
  std::ranges::transform(formerly, std::back_inserter(former_files_),
                         [this](const std::string& text) { return group_file(state_dir_, text); });
}

void HostMemory::use_for_client() { of_client_ = true; }

// In a common file, two groups would erase each other's sightings of one lock name. Single tries
// would then never take over from a dead holder.
StatePath HostMemory::seen_file(const std::string& lock_file) const {
  const auto name =
      of_client_ ? digest(group_file_.path().filename().native() + lock_file) : lock_file;
  return {state_dir_.host(), state_dir_.path().native() + "/seen/" + name};
}

std::optional<std::string> HostMemory::group() const {
  auto group = group_in(group_file_);
  for (const StatePath& file : former_files_) {
    group = group ? group : group_in(file);
  }
  return group;
}

Result<void> HostMemory::remember_group(const Group& group, bool moved) const {
  members_.note(group, moved);
  return group_in(group_file_) == group.id ? Result<void>() : group_file_.replace(group.id + '\n');
}

void HostMemory::forget_former() const {
  for (const StatePath& file : former_files_) {
    file.remove();
  }
  link_state().remove();
  members_.forget();
  tokens_.forget_all();
}

StatePath HostMemory::link_state() const { return group_file_.with_suffix(".etcd"); }

void HostMemory::inherit_tokens(const std::string& servers) {
  inherited_tokens_.emplace(group_file(state_dir_, servers).with_suffix(".tokens"));
}

std::optional<KnownToken> HostMemory::known_token(const std::string& lock_file) const {
  auto own = tokens_.find(lock_file);
  if (!inherited_tokens_ || (own && own->token.value != 0)) {
    return own;
  }
  const auto token = inherited_tokens_->find(lock_file);
  return token && token->group == group().value_or(token->group) ? token : own;
}

std::optional<SeenLock> HostMemory::seen(const std::string& lock_file) const {
  const auto text = read_state_file(seen_file(lock_file));
  auto seen = text ? parse_seen(*text) : std::nullopt;
  if (auto token = known_token(lock_file)) {
    if (!seen || seen->group != token->group) {
      seen = SeenLock{.group = token->group};
    }
    seen->round = std::max(seen->round, token->round);
    seen->token = std::move(*token);
  }
  return seen;
}

void HostMemory::remember_seen(const std::string& lock_file, const SeenLock& seen) const {
  tokens_.note(lock_file, seen.token);
  if (seen.has_observations()) {
    // A failed write only costs waiting time. A full disk is reported where it matters.
    static_cast<void>(write_state_file(seen_file(lock_file), seen_text(seen)));
  } else {
    seen_file(lock_file).remove();
  }
}

}  // namespace dexlock
