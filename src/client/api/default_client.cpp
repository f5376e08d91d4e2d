#include "client/api/default_client.hpp"

#include <utility>

#include "client/api/async_calls.hpp"
#include "client/api/client_state.hpp"

namespace dexlock {

Client default_client() { return ClientState::make_default(); }

Result<std::unique_ptr<Lease>> Lease::acquire(LeaseOptions options, std::stop_token stop) {
  return default_client().acquire(std::move(options), {}, std::move(stop));
}

Result<std::unique_ptr<Lease>> Lease::try_acquire(LeaseOptions options) {
  return default_client().try_acquire(std::move(options));
}

Result<std::unique_ptr<Lease>> acquire_job(LeaseOptions lease, JobOptions job,
                                           std::stop_token stop) {
  return default_client().acquire(std::move(lease), std::move(job), std::move(stop));
}

Result<std::unique_ptr<Lease>> Lease::acquire_all(LeaseOptions options,
                                                  const std::vector<std::string>& also,
                                                  std::stop_token stop) {
  return default_client().acquire_all(std::move(options), also, std::move(stop));
}

Result<std::unique_ptr<Lease>> Lease::acquire_any(LeaseOptions options,
                                                  const std::vector<std::string>& names,
                                                  std::stop_token stop) {
  return default_client().acquire_any(std::move(options), names, std::move(stop));
}

void Lease::async_acquire(LeaseOptions options, Executor executor, Acquired done,
                          std::stop_token stop) {
  default_client().async_acquire(std::move(options), std::move(executor), std::move(done),
                                 std::move(stop));
}

void async_acquire_job(LeaseOptions options, JobOptions job, Executor executor,
                       Lease::Acquired done, std::stop_token stop) {
  default_client().async_acquire(std::move(options), std::move(job), std::move(executor),
                                 std::move(done), std::move(stop));
}

void async_acquire_all(LeaseOptions options, const std::vector<std::string>& also,
                       Executor executor, Lease::Acquired done, std::stop_token stop) {
  default_client().async_acquire_all(std::move(options), also, std::move(executor), std::move(done),
                                     std::move(stop));
}

void async_acquire_any(LeaseOptions options, const std::vector<std::string>& names,
                       Executor executor, Lease::Acquired done, std::stop_token stop) {
  default_client().async_acquire_any(std::move(options), names, std::move(executor),
                                     std::move(done), std::move(stop));
}

Result<std::unique_ptr<Lease>> Election::campaign(LeaseOptions options, std::string value,
                                                  std::stop_token stop) {
  return default_client().campaign(std::move(options), std::move(value), std::move(stop));
}

Result<std::unique_ptr<Election>> Election::observe(std::string name, OnChange on_change) {
  return default_client().observe(std::move(name), std::move(on_change));
}

Result<LockReservation> reserve_lock(ReserveOptions options, std::stop_token stop) {
  return default_client().reserve(std::move(options), std::move(stop));
}

Result<bool> unreserve_lock(const std::string& name, const std::string& key) {
  return default_client().unreserve(name, key);
}

Result<std::vector<LockReservation>> unreserve_all(const std::string& name) {
  return default_client().unreserve_all(name);
}

Result<std::optional<StoredValue>> read_value(const std::string& name,
                                              std::chrono::milliseconds limit) {
  return default_client().read_value(name, limit);
}

Result<std::optional<LastJob>> last_job(const std::string& name, std::chrono::milliseconds limit) {
  return default_client().last_job(name, limit);
}

Result<std::vector<LockReservation>> list_reservations(const std::string& name,
                                                       std::chrono::milliseconds limit) {
  return default_client().list_reservations(name, limit);
}

Result<JobList> list_jobs(const std::string& name, const std::string& key,
                          std::chrono::milliseconds limit) {
  return default_client().list_jobs(name, key, limit);
}

Result<void> forget_jobs(const std::string& name, const std::string& key) {
  return default_client().forget_jobs(name, key);
}

Result<AskOutcome> ask_holder(const std::string& name, const std::string& message,
                              std::chrono::milliseconds limit) {
  return default_client().ask_holder(name, message, limit);
}

}  // namespace dexlock
