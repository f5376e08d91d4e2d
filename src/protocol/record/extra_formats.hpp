// The name, type and encoding of each ExtraField. docs/internals/record.md describes the texts. The
// functions are defined in the file that uses the field.
//
// Threads: pure functions.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/record/terms.hpp"

namespace dexlock {

struct Departed;
struct LoggedRun;
struct StoredSchedule;

// See older_keys.hpp.
struct OlderJobsFormat {
  using Value = std::vector<std::string>;
  static constexpr std::string_view kName = "older=";
  static std::optional<Value> parse(std::string_view text);
  static std::string print(const Value& value);
};

// See job_schedule.hpp.
struct ScheduleFormat {
  using Value = StoredSchedule;
  static constexpr std::string_view kName = "cron=";
  static std::optional<Value> parse(std::string_view text);
  static std::string print(const Value& value);
};

// See annotations.hpp.
struct RepeatedFormat {
  using Value = bool;
  static constexpr std::string_view kName = "again=";
  static std::optional<Value> parse(std::string_view text);
  static std::string print(const Value& value);
};

// See annotations.hpp.
struct HiddenDepartureFormat {
  using Value = Departed;
  static constexpr std::string_view kName = "lost=";
  static std::optional<Value> parse(std::string_view text);
  static std::string print(const Value& value);
};

// See run_log.hpp. The log is edited as text, so that its entries keep the parts of later versions.
struct RunLogFormat {
  using Value = std::vector<LoggedRun>;
  static constexpr std::string_view kName = "runs=";
  static std::optional<Value> parse(std::string_view text);
};

// See handover_boots.hpp.
struct HandoverBootsFormat {
  using Value = std::vector<std::string>;
  static constexpr std::string_view kName = "boots=";
  static std::optional<Value> parse(std::string_view text);
  static std::string print(const Value& value);
};

// See reservation.hpp.
struct ReservationKeyFormat {
  using Value = std::string;
  static constexpr std::string_view kName = "as=";
  static std::optional<Value> parse(std::string_view text);
  static std::string print(const Value& value);
};

// See job_schedule.hpp.
struct StartMarkFormat {
  using Value = WallTime;
  static constexpr std::string_view kName = "since=";
  static std::optional<Value> parse(std::string_view text);
  static std::string print(const Value& value);
};

// See replacement.hpp.
struct RunTimeFormat {
  using Value = std::chrono::microseconds;
  static std::optional<Value> parse(std::string_view text);
  static std::string print(const Value& value);
};

struct RunStartFormat : RunTimeFormat {
  static constexpr std::string_view kName = "start=";
};

struct RunAgeFormat : RunTimeFormat {
  static constexpr std::string_view kName = "age=";
};

// See replacement.hpp.
struct OrderNumberFormat {
  using Value = std::uint64_t;
  static constexpr std::string_view kName = "order=";
  static std::optional<Value> parse(std::string_view text);
  static std::string print(const Value& value);
};

}  // namespace dexlock
