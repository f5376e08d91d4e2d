#include "client/backends/cas/rules/stored_lock.hpp"

#include <utility>

#include "base/fields.hpp"
#include "protocol/wire/durable_text.hpp"
#include "protocol/wire/soft_lists.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kLockHeader = "dex-lock-1";
constexpr std::size_t kLockFields = 11;

std::optional<std::vector<QueuedTicket>> parse_queue(std::string_view text) {
  std::vector<QueuedTicket> queue;
  const auto entries = split_fields(text, ',', kCasQueueMax);
  if (text == "-" || !entries) {
    return entries ? std::optional(queue) : std::nullopt;
  }
  for (const std::string_view entry : *entries) {
    const std::string_view mailbox = entry.substr(0, entry.find('='));
    auto ticket = mailbox == entry ? std::nullopt : parse_ticket(entry.substr(mailbox.size() + 1));
    if (!ticket || !is_id_text(mailbox)) {
      return std::nullopt;
    }
    queue.push_back({std::move(*ticket), std::string(mailbox)});
  }
  return queue;
}

}  // namespace

std::string stored_lock_text(const StoredLock& lock) {
  constexpr std::size_t kUsualBytes = 768;
  std::string text;
  text.reserve(kUsualBytes);
  append(text, kLockHeader, ' ', lock.generation, ' ', lock.serial, ' ', lock.news, ' ',
         lock.registered.count, ' ', lock.registered.longest.count(), ' ', lock.active_at.count(),
         ' ');
  append_durable(text, lock.durable);
  append(text, ' ', beats_text(lock.beats), ' ');
  for (const QueuedTicket& queued : lock.queue) {
    append(text, &queued == lock.queue.data() ? "" : ",", queued.mailbox, '=');
    append_ticket(text, queued.ticket);
  }
  text += lock.queue.empty() ? "- " : " ";
  lock.history.append_to(text);
  return text;
}

std::optional<StoredLock> parse_stored_lock(std::string_view text) {
  const auto fields = split_fields(text, ' ', kLockFields);
  if (!fields || fields->size() != kLockFields || fields->front() != kLockHeader) {
    return std::nullopt;
  }
  const Fields& part = *fields;
  const auto generation = parse_number(part[1], kGenerationMax);
  const auto serial = parse_number(part[2], INT64_MAX);
  const auto news = parse_number(part[3], INT64_MAX);
  const auto count = parse_number(part[4], kTokenCountMax);
  const auto longest = parse_number(part[5], 2 * kSmallNumberMax);
  const auto active_at = parse_number(part[6], INT64_MAX);
  auto durable = parse_durable(part[7]);
  auto beats = parse_beats(part[8]);
  auto queue = parse_queue(part[9]);
  if (!generation || *generation == 0 || !serial || !news || !count || !longest || !active_at ||
      !durable || !beats || !queue) {
    return std::nullopt;
  }
  return StoredLock{.generation = *generation,
                    .serial = *serial,
                    .news = *news,
                    .registered = {*count, std::chrono::milliseconds(*longest)},
                    .active_at = std::chrono::milliseconds(*active_at),
                    .durable = std::move(*durable),
                    .beats = std::move(*beats),
                    .queue = std::move(*queue),
                    .history = StoredHistory::parse(part[10])};
}

}  // namespace dexlock
