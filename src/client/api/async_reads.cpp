// The asynchronous calls that read a lock's record and report one part of it.
#include <functional>
#include <utility>

#include "client/api/async_calls.hpp"
#include "client/api/current_record.hpp"
#include "client/api/shared_source.hpp"
#include "client/ops/read_record.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {
namespace {

template <class Part>
void read_part(const std::string& name, TimeLimit limit, Executor executor,
               std::function<void(Result<Part>)> done,
               std::function<Result<Part>(const Record&)> part, const Client& client) {
  auto report = through<Part>(std::move(executor), std::move(done));
  const auto parsed = LockName::parse(name);
  const auto source =
      parsed ? shared_source(client, EngineUse::reading) : std::unexpected(parsed.error());
  if (!source) {
    report(std::unexpected(source.error()));
    return;
  }
  start_detached<Record>(
      source->engine,
      [name, limit](Engine& engine, Completion<Record> finished) {
        return start_read(engine, name, limit, std::move(finished));
      },
      [report = std::move(report), part = std::move(part)](const Result<Record>& record) {
        if (record) {
          report(part(*record));
        } else {
          report(std::unexpected(record.error()));
        }
      });
}

}  // namespace

void async_read_value(const std::string& name, TimeLimit limit, Executor executor,
                      std::function<void(Result<std::optional<StoredValue>>)> done,
                      const Client& client) {
  read_part<std::optional<StoredValue>>(name, limit, std::move(executor), std::move(done),
                                        std::bind_front(current_value, name), client);
}

void async_list_reservations(const std::string& name, TimeLimit limit, Executor executor,
                             std::function<void(Result<std::vector<LockReservation>>)> done,
                             const Client& client) {
  read_part<std::vector<LockReservation>>(name, limit, std::move(executor), std::move(done),
                                          std::bind_front(current_reservations, name), client);
}

void async_last_job(const std::string& name, TimeLimit limit, Executor executor,
                    std::function<void(Result<std::optional<LastJob>>)> done,
                    const Client& client) {
  read_part<std::optional<LastJob>>(name, limit, std::move(executor), std::move(done),
                                    std::bind_front(current_last_job, name), client);
}

void Client::async_read_value(const std::string& name, Executor executor,
                              Done<std::optional<StoredValue>> done,
                              std::chrono::milliseconds limit) const {
  dexlock::async_read_value(name, limit, std::move(executor), std::move(done), *this);
}

void Client::async_list_reservations(const std::string& name, Executor executor,
                                     Done<std::vector<LockReservation>> done,
                                     std::chrono::milliseconds limit) const {
  dexlock::async_list_reservations(name, limit, std::move(executor), std::move(done), *this);
}

void Client::async_last_job(const std::string& name, Executor executor,
                            Done<std::optional<LastJob>> done,
                            std::chrono::milliseconds limit) const {
  dexlock::async_last_job(name, limit, std::move(executor), std::move(done), *this);
}

}  // namespace dexlock
