#include "client/ops/read_record.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "client/engine/quorum_status.hpp"
#include "client/engine/record_reader.hpp"
#include "client/ops/lock_operation.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kPollInterval{250};
// A caller's limit can be too long to add to a point in time.
constexpr std::chrono::milliseconds kLongestPatientRead = std::chrono::hours(1);

class RecordRead final : public LockOperation {
 public:
  RecordRead(Engine& engine, std::string name, TimeLimit limit, Nanoseconds awaits_slow_servers,
             std::function<bool(const Record&)> is_final, Completion<Record> done)
      : LockOperation(engine, std::move(name), Memory::ignore),
        limit_(limit),
        awaits_slow_servers_(awaits_slow_servers),
        done_(std::move(done)),
        is_final_(std::move(is_final)),
        read_again_(engine.runtime(), [this] { reader_->read(); }) {}

  void start() {
    const auto begin = [this] {
      reader_.emplace(cluster(), name(), [this](const auto& record) { on_record(record); });
      reader_->read();
    };
    const auto on_change = [this] {
      if (!renew_old_handshakes() && has_never_formed(cluster(), name())) {
        on_record(Record{});
      }
    };
    run_step({.limit = limit_,
              .begin = begin,
              .on_change = on_change,
              .ends_if_hopeless = !is_final_,
              .awaits_slow_servers = awaits_slow_servers_},
             [this](bool) {
               complete(done_, record_ ? Result<Record>(*record_) : std::unexpected(failure()));
             });
  }

 private:
  // Without a record, the reader tries again by itself.
  void on_record(const std::optional<Record>& record) {
    if (!record) {
      check_refusals();
      return;
    }
    record_ = record;
    if (!is_final_ || !reader_ || is_final_(*record)) {
      end_step();
    } else {
      read_again_.set_after(
          std::max(kPollInterval, cluster().config().servers.front().capabilities.min_poll));
    }
  }

  TimeLimit limit_;
  Nanoseconds awaits_slow_servers_;
  Completion<Record> done_;
  std::function<bool(const Record&)> is_final_;
  std::optional<Record> record_;
  std::optional<RecordReader> reader_;
  Timer read_again_;
};

}  // namespace

OperationHandle start_read(Engine& engine, std::string name, TimeLimit limit,
                           Completion<Record> done, std::function<bool(const Record&)> is_final) {
  return start_operation<RecordRead>(engine, std::move(name), limit, Nanoseconds(),
                                     std::move(is_final), std::move(done));
}

OperationHandle start_patient_read(Engine& engine, std::string name, TimeLimit limit,
                                   Completion<Record> done) {
  const auto wait = limit.may_grow() ? kSlowLoginLimit : std::min(limit.least, kLongestPatientRead);
  return start_operation<RecordRead>(engine, std::move(name), limit, wait, nullptr,
                                     std::move(done));
}

}  // namespace dexlock
