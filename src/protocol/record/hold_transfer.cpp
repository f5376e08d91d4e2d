#include "protocol/record/hold_transfer.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

namespace dexlock {
namespace {

constexpr std::size_t kHoldIdBytes = 24;
constexpr std::size_t kHoldSeriesBytes = 17;
constexpr char kGenerationMark = 'g';

}  // namespace

ClientId RemoteHold::client() const {
  return ClientId{id + kGenerationMark + std::to_string(generation)};
}

std::optional<std::uint32_t> RemoteHold::generation_of(const ClientId& other) const {
  const std::string text = other.text;
  if (!text.starts_with(id + kGenerationMark)) {
    return std::nullopt;
  }
  std::uint32_t number = 0;
  const char* const end = text.data() + text.size();
  const auto read = std::from_chars(text.data() + id.size() + 1, end, number);
  return read.ec == std::errc() && read.ptr == end ? std::optional(number) : std::nullopt;
}

bool is_hold_id(std::string_view text) { return text.size() == kHoldIdBytes && is_id_text(text); }

bool is_abandoned(const ClientId& client, std::string_view abandoned) {
  const std::string text = client.text;
  const RemoteHold hold{.id = text.substr(0, kHoldIdBytes)};
  return is_hold_id(abandoned) && hold.id.starts_with(abandoned.substr(0, kHoldSeriesBytes)) &&
         hold.id <= abandoned && hold.generation_of(client).has_value();
}

Change transfer_hold(const Record& base, const RemoteHold& hold, FencingToken token,
                     const ReleaseSpec& spec) {
  if (base.version > kRecordVersion) {
    return Change::decline(Declined::too_new);
  }
  if (const Holder* mine = base.find(hold.client()); mine != nullptr && mine->op == spec.op) {
    return Change::write(base);
  }
  Record next = base;
  // After `dex-lock break`, a stale ticket can get generation 0 listed again, with another token.
  const auto holder = std::ranges::find_if(next.holders, [&](const Holder& one) {
    const auto generation = hold.generation_of(one.client);
    return generation && *generation < hold.generation && (*generation > 0 || one.token == token);
  });
  if (holder == next.holders.end()) {
    return Change::decline(Declined::not_held);
  }
  if (next.count >= kTokenCountMax) {
    return Change::decline(Declined::used_up);
  }
  if (make_token(spec.epoch, next.count + 1) <= token) {
    return Change::decline(Declined::set_back);
  }
  next.last = Departed{holder->token, holder->client, EndKind::released, false, holder->who};
  next.op = spec.op;
  holder->token = make_token(spec.epoch, ++next.count);
  holder->client = hold.client();
  holder->op = spec.op;
  // With a ticket and no heartbeat, the new token would have only the short lease of a handover.
  holder->ticket.reset();
  return Change::write_if_room(std::move(next));
}

Change release_hold(const Record& base, const RemoteHold& hold, ReleaseSpec spec,
                    std::string_view abandoned) {
  const auto belongs = [&](const ClientId& client) {
    return hold.generation_of(client).has_value() || is_abandoned(client, abandoned);
  };
  const auto holder = std::ranges::find_if(base.holders, belongs, &Holder::client);
  spec.client = holder == base.holders.end() ? hold.client() : holder->client;
  spec.keep_unfenced = false;
  std::erase_if(spec.waiting, [&](const Ticket& ticket) { return belongs(ticket.claim.client); });
  return release(base, std::move(spec));
}

}  // namespace dexlock
