#include "client/engine/semaphore_room.hpp"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>

#include "base/fields.hpp"
#include "base/plural.hpp"
#include "client/host/who_text.hpp"
#include "protocol/record/record_extensions.hpp"
#include "protocol/record/record_text.hpp"
#include "protocol/record/reservation.hpp"

namespace dexlock {
namespace {

// The rest of a record is for the previous holder, the last outcome, and a request or a freeze.
constexpr std::size_t kBytesForHolders = kRecordBytesMax - 1024;
// Reservations also leave room for the lease of the next `reserve`, and for one more grant.
constexpr std::size_t kBytesForReservations = kBytesForHolders - 1024;
// A holder's token, operation, mode, drift, ticket and separators take at most this many bytes.
constexpr std::size_t kFixedHolderBytes = 19 + kIdBytesMax + 1 + 4 + 10 + 11;

Error semaphore_too_large(const Claim& claim, std::size_t room, const std::string& why) {
  const std::string largest = std::to_string(room * claim.weight);
  const std::string fewest = std::to_string((claim.capacity + room - 1) / room);
  return {Errc::bad_argument,
          "a semaphore of " + std::to_string(claim.capacity) + " can never be filled with " +
              plural(claim.weight, "permit") + " for each client, because " + why +
              " | the largest total that works is " + largest + ": use --of " + largest +
              " in every client, or the option 'of' in a library | if other clients take more "
              "permits, keep the total and use --permits " +
              fewest +
              " for this one"
              " | to admit more clients, divide them among several lock names"};
}

bool exceeds_room(const Claim& claim, std::size_t room) {
  return claim.mode == Mode::semaphore && claim.capacity > std::uint64_t{room} * claim.weight;
}

}  // namespace

std::size_t holders_max_of(const Config& config) {
  std::size_t most = kHoldersMax;
  for (const ServerEntry& entry : config.servers) {
    most = std::min(most, entry.capabilities.holders_max.value_or(kHoldersMax));
  }
  return most;
}

// The speed of a store varies, so it lowers the advice but never causes a refusal.
Result<void> check_holder_room(const Cluster& cluster, const Claim& claim,
                               std::chrono::milliseconds timeout) {
  const std::size_t most = holders_max_of(cluster.config());
  if (!exceeds_room(claim, most) || std::string_view(claim.client.text).contains(kReserveIdMark)) {
    return {};
  }
  const std::size_t room =
      std::min(most, cluster.load().holders_that_can_renew(timeout).value_or(most));
  return std::unexpected(
      semaphore_too_large(claim, room,
                          "a lock on these servers has room for " + plural(room, "holder") +
                              (room < most ? " at their current speed, or up to " +
                                                 std::to_string(most) + " with a longer timeout"
                                           : "")));
}

Result<void> check_reservation_room(Reservation wanted) {
  if (wanted.mode != Mode::semaphore) {
    return {};
  }
  const Claim claim{
      .client = {}, .mode = wanted.mode, .weight = wanted.weight, .capacity = wanted.capacity};
  if (wanted.renewal) {
    wanted.renewal->mark.assign(kRenewalMarkDigits, '0');
    wanted.who = shortened_who(std::move(wanted.who), kRenewedWhoBytesMax);
  }
  Record record{.op = OpId{"op"}, .reservations = {wanted}};
  const std::size_t with_one = record_text(record).size();
  record.reservations.push_back(std::move(wanted));
  const std::size_t each = record_text(record).size() - with_one;
  const std::size_t room = std::min(kReservationsMax, kBytesForReservations / each);
  if (!exceeds_room(claim, room)) {
    return {};
  }
  return std::unexpected(
      semaphore_too_large(claim, room,
                          "a lock has room for " + plural(room, "reservation") +
                              (room < kReservationsMax ? " with a key and a note this long" : "")));
}

std::string who_within_share(std::string who, const Claim& claim, const Terms& terms) {
  if (claim.mode != Mode::semaphore) {
    return who;
  }
  // The claim time of a handover can grow to the length of the lease.
  std::string others;
  append(others, claim.client.text, claim.weight, terms.lease.count(), terms.stop.count(),
         std::max(terms.claim, terms.lease).count());
  const std::uint64_t share = std::max<std::uint64_t>(
      std::uint64_t{kBytesForHolders} * claim.weight / std::max(claim.capacity, 1U),
      kBytesForHolders / kHoldersMax);
  return shortened_who(std::move(who), share - kFixedHolderBytes - others.size());
}

}  // namespace dexlock
