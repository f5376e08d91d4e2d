// The terms and limits of a grant. Code that only passes records along includes this header instead
// of record.hpp, so that a new field of the record does not affect it.
//
// Threads: plain values.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "protocol/record/ids.hpp"

namespace dexlock {

struct Holder;
struct Record;

enum class Mode { exclusive, shared, semaphore };

// What a holder was promised; in the record, so that peers need no common configuration.
struct Terms {
  std::chrono::milliseconds lease{};  // T: without a fresh majority for that long the lock is lost
  std::chrono::milliseconds stop{};   // T2: then the loser has this long to stop its work
  std::chrono::milliseconds claim{};  // Tc: the lease of a hand-over that nobody has claimed yet
  std::uint32_t drift_ppm{};          // rho of the holder's clock, parts per million
  friend bool operator==(const Terms&, const Terms&) = default;
};

// What a client asks for.
struct Claim {
  ClientId client;
  Mode mode = Mode::exclusive;
  std::uint32_t weight = 1;
  std::uint32_t capacity = 1;
  friend bool operator==(const Claim&, const Claim&) = default;
};

// One grant. The token alone does not name it: a value that was never chosen may show the same
// token for another client.
struct GrantId {
  FencingToken token;
  OpId op;
  friend auto operator<=>(const GrantId&, const GrantId&) = default;
};

// This is a time since 1970 on some client's wall clock. It never decides who holds a lock.
using WallTime = std::chrono::milliseconds;

inline constexpr std::uint32_t kRecordVersion = 1;
inline constexpr std::uint32_t kDriftPpmMax = 500'000;  // no clock is that bad; keeps sums small
inline constexpr std::size_t kHoldersMax = 64;
inline constexpr std::size_t kWhoBytesMax = 160;    // escaped
inline constexpr std::size_t kNoteBytesMax = 200;   // escaped
inline constexpr std::size_t kDataBytesMax = 2048;  // escaped
inline constexpr std::size_t kDoneJobsMax = 16;
inline constexpr std::size_t kJobKeyBytesMax = 100;  // escaped
inline constexpr std::size_t kReservationsMax = 64;
inline constexpr std::size_t kReservationKeyBytesMax = 100;  // escaped
inline constexpr std::size_t kHostBytesMax = 64;             // escaped
// This is in the year 2223. A time point in nanoseconds can still hold it.
inline constexpr WallTime kWallTimeMax{8'000'000'000'000};
inline constexpr std::size_t kRecordBytesMax = 12288;  // leaves room for the rest of a 16 KiB line

}  // namespace dexlock
