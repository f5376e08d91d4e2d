#include "protocol/record/reservation.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "protocol/paxos/acceptor.hpp"
#include "protocol/paxos/token_floor.hpp"
#include "protocol/record/agreement.hpp"
#include "protocol/record/migration.hpp"
#include "protocol/record/record_fields.hpp"
#include "protocol/record/record_text.hpp"

namespace dexlock::reservation_test {
namespace {

using namespace std::chrono_literals;

using At = std::chrono::system_clock::time_point;

constexpr WallTime kNoon = 1'800'000'000s;

Claim permits(const std::string& client, std::uint32_t weight, std::uint32_t capacity) {
  return {ClientId{client}, Mode::semaphore, weight, capacity};
}

AcquireSpec asking(const Claim& claim, const std::string& key = "", WallTime now = kNoon) {
  return {.claim = claim,
          .op = OpId{std::string(claim.client.text)},
          .epoch = Epoch{1},
          .reservation_key = key,
          .now = now};
}

ReleaseSpec leaving(const std::string& client, std::vector<Ticket> waiting = {}) {
  return {.client = ClientId{client},
          .epoch = Epoch{1},
          .op = {"leave"},
          .waiting = std::move(waiting),
          .now = kNoon};
}

Ticket ticket_for(const Claim& claim) { return {.number = 1, .claim = claim}; }

// Makes a reservation in the three steps that `dex-lock reserve` takes.
Record with_reservation(const Record& base, const Reservation& wanted) {
  const Claim claim{{"reserver"}, wanted.mode, wanted.weight, wanted.capacity};
  const Record held = acquire(base, asking(claim, wanted.key)).next.value();
  const Record made =
      reserve(held, wanted, held.holders.back().token, leaving("reserver")).next.value();
  return release(made, leaving("reserver")).next.value();
}

Record staging() {
  return with_reservation(
      {}, {.key = "ci 7", .since = kNoon, .until = kNoon + 2h, .who = "ann@ci", .note = "v4,2"});
}

Reservation slot(const std::string& key, std::uint32_t weight, std::uint32_t capacity) {
  return {.key = key, .mode = Mode::semaphore, .weight = weight, .capacity = capacity};
}

Record renewed_staging() {
  return with_reservation({}, {.key = "ci",
                               .since = kNoon,
                               .until = kNoon + 2min,
                               .who = "ann@ci",
                               .renewal = ReservationRenewal{.length = 2min}});
}

Record renewed_by(const Record& base, const std::string& op) {
  Reservation wanted = base.reservations.at(0);
  wanted.renewal = ReservationRenewal{.length = 2min};
  return reserve(base, wanted, std::nullopt, {.op = OpId{op}, .now = kNoon}).next.value();
}

TEST(RenewedReservation, KeepsTheEightPartsAndTheEndTimeThatReleasedVersionsRead) {
  const Record record = renewed_staging();
  const std::string text = record_text(record);
  EXPECT_TRUE(
      text.ends_with(";res=open,ci:x:1:1:1800000000000:1800000120000:ann@ci%20renewed/120000/0/" +
                     record.reservations.at(0).renewal.value().mark + ":"))
      << text;
  EXPECT_EQ(parse_record(text), record);
}

TEST(RenewedReservation, FitsWithTheLongestDescription) {
  const Record record =
      with_reservation({}, {.key = "ci",
                            .until = kWallTimeMax,
                            .who = std::string(kWhoBytesMax, 'a'),
                            .renewal = ReservationRenewal{24h, kWallTimeMax, ""}});
  EXPECT_EQ(parse_record(record_text(record)), record);
}

TEST(RenewedReservation, IsNotDroppedByAnyClock) {
  const Record record = renewed_staging();
  const WallTime late = kNoon + 24h;
  EXPECT_FALSE(acquire(record, asking({ClientId{"other"}}, "", late)).next);
  ReleaseSpec spec = leaving("job", {ticket_for({ClientId{"other"}})});
  spec.now = late;
  const Record held = acquire(record, asking({ClientId{"job"}}, "ci", late)).next.value();
  const Record released = release(held, spec).next.value();
  EXPECT_TRUE(released.is_free());
  EXPECT_EQ(released.reservations, record.reservations);
  EXPECT_FALSE(arrive(record, {.from = "a", .to = "b"}, OpId{"move"}, late).next);
  EXPECT_FALSE(is_disposable(record));
  EXPECT_EQ(with_state_of({}, record).reservations, record.reservations);
}

TEST(RenewedReservation, ARepeatedRenewalDoesNotRestoreAnEarlierMark) {
  const Record first = renewed_by(renewed_staging(), "slow");
  const Record again = renewed_by(renewed_by(first, "next"), "slow");
  EXPECT_NE(again.reservations.at(0).renewal, first.reservations.at(0).renewal);
}

TEST(Reservation, AdmitsOnlyItsKeyUntilItExpires) {
  EXPECT_FALSE(acquire(staging(), asking({{"bob"}})).next);
  EXPECT_FALSE(acquire(staging(), asking({{"bob"}, Mode::shared}, "ci 8")).next);
  EXPECT_FALSE(acquire(staging(), asking({{"bob"}}, "", kNoon + 2h - 1ms)).next);
  EXPECT_EQ(acquire(staging(), asking({{"job"}}, "ci 7")).next.value().reservations.size(), 1U);
  EXPECT_TRUE(
      acquire(staging(), asking({{"bob"}}, "", kNoon + 2h)).next.value().reservations.empty());
}

TEST(Reservation, NeverAddsAHolder) {
  const Record running = acquire(staging(), asking({{"job"}}, "ci 7")).next.value();
  EXPECT_FALSE(acquire(running, asking({{"second"}}, "ci 7")).next);
  EXPECT_FALSE(acquire(running, asking({{"bob"}}, "", kNoon + 100h)).next);
}

TEST(Reservation, ItsOwnerGoesAheadOfTheQueueAndNobodyElseGetsAHandover) {
  const std::vector queue{ticket_for({{"bob"}})};
  const Record running = acquire_in_turn(staging(), asking({{"job"}}, "ci 7"), queue).next.value();
  EXPECT_EQ(running.holders.at(0).client, ClientId{"job"});
  const Record released = release(running, leaving("job", queue)).next.value();
  EXPECT_TRUE(released.is_free());
  EXPECT_EQ(unreserve(released, {"ci 8"}, leaving("ops", queue)).next, released);
  EXPECT_EQ(unreserve(released, {"ci 7"}, leaving("ops", queue)).next.value().holders.at(0).client,
            ClientId{"bob"});
}

TEST(Reservation, NeedsALeaseUnlessItIsExtended) {
  EXPECT_FALSE(reserve({}, {.key = "a"}, std::nullopt, leaving("x")).next);
  EXPECT_FALSE(reserve(staging(), {.key = "a"}, FencingToken{1}, leaving("x")).next);
  EXPECT_FALSE(reserve(staging(), slot("ci 7", 1, 2), std::nullopt, leaving("x")).next);
  const auto extended = [](const Record& base, std::optional<WallTime> until) {
    return reserve(base, {.key = "ci 7", .since = kNoon + 1s, .until = until}, std::nullopt,
                   leaving("x"))
        .next.value();
  };
  const Reservation longer = extended(staging(), kNoon + 3h).reservations.at(0);
  EXPECT_EQ(longer.until, kNoon + 3h);
  EXPECT_EQ(longer.since, kNoon);
  EXPECT_EQ(longer.note, "v4,2");
  EXPECT_EQ(extended(staging(), kNoon + 1h).reservations.at(0).until, kNoon + 2h);
  EXPECT_FALSE(extended(extended(staging(), std::nullopt), kNoon + 1h).reservations.at(0).until);
}

TEST(Reservation, IsIndependentOfAFreeze) {
  const Record frozen = hold(staging(), "disks", {"freeze"}).next.value();
  EXPECT_EQ(acquire(frozen, asking({{"job"}}, "ci 7")).declined, Declined::gate_closed);
  EXPECT_EQ(unreserve(frozen, {"ci 7"}, leaving("ops")).next.value().gate, frozen.gate);
  EXPECT_EQ(lift(frozen, leaving("ops")).next.value().reservations, staging().reservations);
  EXPECT_EQ(parse_record(record_text(frozen)), frozen);
}

TEST(Reservation, KeepsItsPermitsAndCountsThemOnce) {
  Record record = with_reservation(with_reservation({}, slot("a", 2, 4)), slot("b", 1, 4));
  EXPECT_FALSE(acquire(record, asking(permits("x", 2, 4))).next);
  EXPECT_FALSE(acquire(record, asking(permits("x", 1, 5))).next);
  EXPECT_FALSE(acquire(record, asking({{"x"}}, "a")).next);
  record = acquire(record, asking(permits("a1", 1, 4), "a")).next.value();
  record = acquire(record, asking(permits("x", 1, 4))).next.value();
  EXPECT_FALSE(acquire(record, asking(permits("y", 1, 4))).next);
  record = acquire(record, asking(permits("a2", 1, 4), "a")).next.value();
  EXPECT_FALSE(acquire(record, asking(permits("a3", 1, 4), "a")).next);
  EXPECT_TRUE(acquire(record, asking(permits("b1", 1, 4), "b")).next);
  EXPECT_FALSE(is_kept_out(record, permits("y", 1, 4), "", kNoon));
  EXPECT_TRUE(is_kept_out(record, permits("y", 2, 4), "", kNoon));
  EXPECT_EQ(parse_record(record_text(record)), record);
}

TEST(Reservation, AWaiterThatIsKeptOutDoesNotBlockTheFreePermits) {
  const Record record = with_reservation({}, slot("a", 1, 2));
  const std::vector queue{ticket_for({{"writer"}}), ticket_for(permits("y", 1, 2))};
  const Record held = acquire_in_turn(record, asking(permits("x", 1, 2)), {queue[0]}).next.value();
  EXPECT_EQ(release(held, leaving("x", queue)).next.value().holders.at(0).client, ClientId{"y"});
}

TEST(Reservation, IsRefusedBeforeItWouldLeaveNoRoomForAHolder) {
  for (const std::size_t note_bytes : {std::size_t{0}, kNoteBytesMax}) {
    Record record;
    for (Change made = Change::write({}); made.next;) {
      record = release(*made.next, leaving("reserver")).next.value();
      Reservation wanted = slot("host" + std::to_string(record.count), 1, 100);
      wanted.note = std::string(note_bytes, 'n');
      const Record held = acquire(record, asking(permits("reserver", 1, 100))).next.value();
      made = reserve(held, wanted, held.holders.back().token, leaving("reserver"));
    }
    EXPECT_EQ(record.reservations.size() == kReservationsMax, note_bytes == 0);
    AcquireSpec job = asking(permits("job", 1, 100), "host0");
    job.who = std::string(kWhoBytesMax, 'w');
    EXPECT_TRUE(acquire(record, job).next);
  }
}

TEST(Reservation, CannotChangeOnceAMigrationMayHaveCopiedIt) {
  const Migration move{.from = "old", .to = "new"};
  const Record running = acquire(staging(), asking({{"job"}}, "ci 7")).next.value();
  const Record draining = leave(running, move, {"move"}).next.value();
  EXPECT_TRUE(unreserve(draining, {"ci 7"}, leaving("ops")).next);
  const Record drained = release(draining, leaving("job")).next.value();
  EXPECT_EQ(unreserve(drained, {"ci 7"}, leaving("ops")).declined, Declined::gate_closed);
  EXPECT_EQ(reserve(drained, {.key = "ci 7"}, std::nullopt, leaving("x")).declined,
            Declined::gate_closed);
}

// An older client sends the same request, and must stay out.
TEST(Reservation, KeepsServersFromGrantingEvenAFreePermitByAFastBallot) {
  Durable durable = absent_record(Epoch{1});
  durable.value = with_reservation({}, slot("a", 1, 2));
  SoftState soft;
  const Fast request{.asker = ticket_for(permits("x", 1, 2)), .op = {"fast"}};
  EXPECT_EQ(apply(durable, soft, BootId{"boot"}, request).verdict, Verdict::low);
  durable.value.edit().reservations.clear();
  EXPECT_EQ(apply(durable, soft, BootId{"boot"}, request).verdict, Verdict::accepted);
}

TEST(Reservation, KeepsALockFromBeingPruned) {
  EXPECT_FALSE(is_disposable(staging()));
  EXPECT_TRUE(is_disposable(unreserve(staging(), {"ci 7"}, leaving("ops")).next.value()));
}

const std::string kOlderGate =
    ";g=hold:moving%20here%2C%20from%20group%20%28none%29%3A%20this%20lock%20is%20reserved%3B%20"
    "upgrade%20dex-lock%20to%20see%20by%20whom";
const std::string kRunField = ";run=3:1:failed:1700000000000:1500:1690000000000:web1";
const std::string kReservedField = ";res=hold:disks,ci%207:x:1:1:1700000000000:-:ann@ci:v4%2C2";

TEST(ReservationText, ReadsAndWritesTheSample) {
  const std::string text = "1;n=3;o=op" + kOlderGate + kRunField + kReservedField + ";older=x";
  const Record record = parse_record(text).value();
  EXPECT_EQ(record.gate, (Gate{GateState::hold, "disks"}));
  EXPECT_EQ(record.reservations,
            (std::vector<Reservation>{
                {.key = "ci 7", .since = 1'700'000'000s, .who = "ann@ci", .note = "v4,2"}}));
  EXPECT_EQ(record.last_run,
            (LastJob{3, {1, false, At(1'700'000'000s), 1500ms, "web1"}, At(1'690'000'000s)}));
  EXPECT_EQ(record_text(record), text);
}

TEST(ReservationText, AnUnreadableFieldKeepsTheLockClosed) {
  const std::string text = "1;n=3;o=op" + kOlderGate + kReservedField + ":later";
  const Record record = parse_record(text).value();
  EXPECT_TRUE(is_arriving(record.gate));
  EXPECT_EQ(record_text(record), text);
}

TEST(ReservationText, AForcedUnfreezeOfAnOlderVersionEndsIt) {
  const std::string text = "1;n=3;o=op" + kRunField + kReservedField;
  const Record record = parse_record(text).value();
  EXPECT_EQ(record_text(record), text);
  const Record again = with_reservation(record, {.key = "next"});
  EXPECT_TRUE(again.later_fields.empty());
  EXPECT_EQ(parse_record(record_text(again)), again);
}

Record after_run(const Record& base, const JobOutcome& outcome) {
  ReleaseSpec spec = leaving("job");
  spec.outcome = outcome;
  spec.outcome_token = FencingToken{base.count + 1};
  return release(acquire(base, asking({{"job"}})).next.value(), spec).next.value();
}

TEST(Outcome, OnlyASuccessMovesTheLastSuccess) {
  Record record = after_run({}, {1, false, At(kNoon), 1s, "a"});
  EXPECT_FALSE(record.last_run->last_success);
  record = after_run(record, {0, true, At(kNoon + 9000h), 2s, "fast"});
  record = after_run(record, {0, true, At(kNoon), 2s, "b"});
  record = after_run(record, {0, false, At(kNoon + 1h), 2s, "c"});
  EXPECT_EQ(record.last_run->last_success, At(kNoon + 2s));
  EXPECT_EQ(record.last_run->token, 4U);
  EXPECT_TRUE(is_disposable(record));
}

TEST(Outcome, IsNotStoredByAHolderThatWasRemoved) {
  const Record held = acquire({}, asking({{"job"}})).next.value();
  const Record broken = break_holder(held, FencingToken{1}, leaving("ops")).next.value();
  ReleaseSpec spec = leaving("job");
  spec.outcome = JobOutcome{0, true, At(kNoon), 1s, "a"};
  spec.outcome_token = FencingToken{1};
  EXPECT_EQ(release(broken, spec).next, broken);
  const Record handed_back =
      passed_on(broken, leaving("ops", {ticket_for({{"job"}})})).next.value();
  EXPECT_FALSE(release(handed_back, spec).next.value().last_run);
}

TEST(Outcome, NeverMakesARecordUnreadable) {
  const Record odd = after_run({}, {255, true, At(-1s), WallTime::max(), std::string(300, ' ')});
  EXPECT_EQ(parse_record(record_text(odd)), odd);
  const Record full{.later_fields = {"x=" + std::string(kRecordBytesMax - 120, 'x')}};
  const Record released =
      after_run(full, {0, true, At(kNoon), 1s, std::string(kHostBytesMax, 'h')});
  EXPECT_TRUE(released.is_free());
  EXPECT_TRUE(can_be_read_back(released));
}

}  // namespace
}  // namespace dexlock::reservation_test
