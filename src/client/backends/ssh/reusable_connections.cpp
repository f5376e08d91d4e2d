#include "client/backends/ssh/reusable_connections.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "base/fields.hpp"
#include "client/backends/connection_purpose.hpp"
#include "client/backends/ssh/keeper/keeper_message.hpp"

namespace dexlock {
namespace {

// A server that has left more requests than this unanswered is hanging.
constexpr std::size_t kExpectedMax = 16;

// LAST:EXPECTED,EXPECTED|SEEN
std::string unfinished_text(const Unfinished& unfinished) {
  return fmt::format("{}:{}|{}", unfinished.last, fmt::join(unfinished.expected, ","),
                     unfinished.seen);
}

std::optional<Unfinished> parse_unfinished(std::string_view text) {
  const auto bar = std::min(text.find('|'), text.size());
  const std::string seen(text.substr(std::min(bar + 1, text.size())));
  text = text.substr(0, bar);
  const auto colon = std::min(text.find(':'), text.size());
  const auto last = parse_number(text.substr(0, colon), kSmallNumberMax);
  if (!last || colon == text.size()) {
    return std::nullopt;
  }
  Unfinished unfinished{.last = static_cast<std::uint32_t>(*last), .seen = seen};
  text.remove_prefix(colon + 1);
  const auto parts = split_fields(text, ',', kExpectedMax);
  if (text.empty() || !parts) {
    return text.empty() ? std::optional(unfinished) : std::nullopt;
  }
  for (const std::string_view part : *parts) {
    const auto number = parse_number(part, kSmallNumberMax);
    if (!number) {
      return std::nullopt;
    }
    unfinished.expected.push_back(static_cast<std::uint32_t>(*number));
  }
  return unfinished;
}

std::uint64_t earliest_recent_login(std::chrono::seconds now) {
  return now < kReusedAgeMax ? 0 : static_cast<std::uint64_t>((now - kReusedAgeMax).count()) + 1;
}

}  // namespace

ReusableConnections::ReusableConnections(ConnectionPool* pool, std::string command)
    : pool_(pool), command_(std::move(command)) {}

bool ReusableConnections::is_recent(const KeptConnection& kept, std::chrono::seconds now) {
  return kept.since >= earliest_recent_login(now);
}

std::optional<ReusableConnection> ReusableConnections::take_for_request(
    const std::string& destination, std::chrono::seconds now) const {
  return destination.empty() ? std::nullopt : take("*/" + destination, earliest_recent_login(now));
}

std::optional<ReusableConnection> ReusableConnections::take_for_group(
    const std::string& group) const {
  return take(group + "/*", 0);
}

std::optional<ReusableConnection> ReusableConnections::take_pending(
    const std::string& destination) const {
  return take(fmt::format("{}/{}", kNotGreeted, destination.empty() ? "*" : destination), 0);
}

std::optional<ReusableConnection> ReusableConnections::take(const std::string& pattern,
                                                            std::uint64_t since) const {
  auto kept = pool_ != nullptr ? pool_->take(command_ + '/' + pattern, since) : std::nullopt;
  if (!kept) {
    return std::nullopt;
  }
  const std::string text = std::exchange(kept->rest, {});
  std::string_view rest = text;
  const auto started = take_number(rest, kSmallNumberMax);
  const auto end = rest.find('/', 1);
  const auto unfinished = parse_unfinished(rest.substr(end + 1));
  if (!started || end == std::string_view::npos || !unfinished) {
    return std::nullopt;
  }
  return ReusableConnection{.kept = std::move(*kept),
                            .destination = std::string(rest.substr(1, end - 1)),
                            .started = std::chrono::seconds(*started),
                            .unfinished = *unfinished};
}

void ReusableConnections::keep(ReusableConnection connection, const std::string& group) const {
  if (pool_ == nullptr || connection.unfinished.expected.size() > kExpectedMax) {
    return;
  }
  KeptConnection& kept = connection.kept;
  kept.rest = fmt::format("{}/{}/{}", connection.started.count(), connection.destination,
                          unfinished_text(connection.unfinished));
  const std::string key =
      fmt::format("{}/{}/{}", command_, kept.greeting == kNotGreeted ? kept.greeting : group,
                  connection.destination);
  pool_->keep(key, std::move(kept));
}

}  // namespace dexlock
