// A Client takes locks on the lock servers that you name. Start reading here: this header includes
// everything that an application needs.
//
//   auto client = dexlock::Client::connect({.servers = database_url});
//   if (!client) return report(client.error().text);
//   auto lease = client->acquire({.name = "migrate", .wait = std::chrono::minutes(10)});
//   if (!lease) return report(lease.error().text);
//   migrate((*lease)->lost_token());  // Destroying the lease releases the lock.
//
// A held lock is a Lease, which a background thread renews. If the servers cannot be reached for
// LeaseOptions::timeout, the lease is lost, and your work must stop. Watch Lease::lost_token(), or
// check Lease::holds() before each step. Lease::token() grows with every holder, so a resource that
// remembers the highest token can refuse the late writes of an earlier holder.
//
// Calls return their errors in a Result. Error::text is a message for people, and never contains a
// password. Besides the errors that it lists, any call can fail with:
//
//   bad_argument   The call is invalid, and nothing was sent.
//   bad_config     The settings are wrong, or the servers contradict them.
//   not_permitted  A server refused the login or the lock's name.
//   no_quorum      Too few servers replied in time. You can try again.
//   io             The operating system refused something on this host.
//
// Threads: any number of threads may use one Client. Callbacks such as on_lost run on the
// background thread. They must return quickly, and must not throw or make a blocking call.
#pragma once

#include <chrono>
#include <concepts>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "dexlock/api.hpp"
#include "dexlock/election.hpp"
#include "dexlock/error.hpp"
#include "dexlock/job.hpp"
#include "dexlock/lease.hpp"
#include "dexlock/lock_info.hpp"
#include "dexlock/outcome.hpp"
#include "dexlock/reservation.hpp"
#include "dexlock/value.hpp"
#include "dexlock/warnings.hpp"

namespace dexlock {

// Says where the locks are. Set `servers`, `config_dir` or both, or else set `local`. An empty
// string or a null pointer is an error, so a missing setting never gives you local locks.
//
// The variables DEXLOCK_SERVERS, DEXLOCK_CONF, DEXLOCK_LOCAL and DEXLOCK_GROUP are ignored. A
// store's own variables, such as PGHOST and KUBECONFIG, apply to all clients of the process.
struct ClientOptions {
  // An optional string that also accepts the result of std::getenv().
  struct Text : std::optional<std::string> {
    Text() = default;
    Text(const char* text) : optional(text != nullptr ? text : "") {}
    template <std::convertible_to<std::optional<std::string>> T>
    requires(!std::convertible_to<T, const char*>) Text(T text) : optional(std::move(text)) {}
  };

  // A store's URL, or lock servers separated by spaces. You get the same locks as a command that
  // has this text in DEXLOCK_SERVERS. Other configuration files, such as `options`, still apply.
  // If your commands find them through DEXLOCK_CONF, pass that directory as `config_dir`.
  Text servers{};
  // The only directory from which configuration files are read. Unless you set `servers`, it must
  // contain the file lock_servers.
  Text config_dir{};
  // Selects local locks, which only exclude processes on this host with the same state directory.
  bool local = false;
  // The directory for local locks and for what this host has learned about servers. The default is
  // DEXLOCK_STATE, or the user's own directory. With `local`, it gives a test locks of its own.
  Text state_dir{};
};

// These options are a separate argument of Client::connect(), because programs that were linked
// with an earlier version depend on the size of ClientOptions.
struct ExtraClientOptions {
  // The PostgreSQL schema of the lock table, like ?lock_schema=NAME in the URL. Without it, the
  // client uses the database's table. Requests fail with bad_config if only other schemas have one.
  ClientOptions::Text lock_schema{};
  // The group that the servers must belong to, by the ID that `dex-lock doctor` prints. Requests
  // fail with bad_config if the servers are empty or belong to another group.
  ClientOptions::Text group{};
};

// A Client keeps its connections open, so create it once and reuse it. Copies are cheap and share
// the connections. Destroying a Client never releases a lock: its leases, observers and pending
// calls continue, and the connections close after the last of them.
//
// A child of fork() may use an inherited Client, but must not use or destroy an inherited Lease.
// A worker should create its own Client, after any change of user, to keep its connections open.
class DEXLOCK_API Client {
 public:
  // The default time limit of the calls that only read.
  static constexpr std::chrono::milliseconds kReadLimit{10'000};

  // Checks the options and reads the configuration. If this host has used the servers before, it
  // also starts to connect in the background. It does not wait, so the first request reports a
  // server that is down or a password that is wrong.
  //
  // The options and the configuration files are read only now. To change them, create another
  // Client. Each lease stays with the settings under which it was requested. A store may read its
  // own variables and files at any time, so write a complete URL, with absolute paths in it.
  [[nodiscard]] static Result<Client> connect(const ClientOptions& options);

  // Also takes the PostgreSQL schema, the group, or both.
  [[nodiscard]] static Result<Client> connect(const ClientOptions& options,
                                              const ExtraClientOptions& extra);

  // This is short for `connect(options, {.group = group})`.
  [[nodiscard]] static Result<Client> connect(const ClientOptions& options,
                                              const ClientOptions::Text& group);

  // Takes the settings from the environment and the configuration files instead. If they name no
  // servers, the call fails. Calls without a Client, such as Lease::acquire(), share its
  // connections.
  [[nodiscard]] static Result<Client> connect();

  // Locks

  // Waits for the lock `options.name` for up to `options.wait`, or indefinitely if that is not set.
  // Locks are not reentrant: a second request waits even if this thread holds the lock.
  //
  // After an error, you do not hold the lock. The error is held_by_other if the lock stayed busy,
  // and outcome_unknown if `stop` ended the wait. Options in `job` add done_already (`once`),
  // superseded (`replace`, `replaceable`, `latest`) and line_full (`waiting_max`).
  [[nodiscard]] Result<std::unique_ptr<Lease>> acquire(LeaseOptions options, JobOptions job = {},
                                                       std::stop_token stop = {}) const;

  // Works like acquire(), but fails with held_by_other instead of waiting for a live holder.
  [[nodiscard]] Result<std::unique_ptr<Lease>> try_acquire(LeaseOptions options,
                                                           JobOptions job = {}) const;

  // Acquires `options.name` and all of `also`, or none of them. The locks are taken in the order of
  // their names, so two such calls cannot deadlock. The lease is lost as soon as any of its locks
  // is. Fails like acquire(), or with lease_lost if a lock was lost during the wait for the others.
  [[nodiscard]] Result<std::unique_ptr<Lease>> acquire_all(LeaseOptions options,
                                                           const std::vector<std::string>& also,
                                                           std::stop_token stop = {}) const;

  // Acquires whichever of `names` is free first, and ignores `options.name`. Lease::tokens() shows
  // which lock you got. Fails like acquire().
  [[nodiscard]] Result<std::unique_ptr<Lease>> acquire_any(LeaseOptions options,
                                                           const std::vector<std::string>& names,
                                                           std::stop_token stop = {}) const;

  // Returns the holders and waiters of a lock. It acquires nothing, and creates nothing in the
  // store. A lock that has never been used is free. If the lock's state cannot be known, the call
  // fails: with store_damaged for a damaged lock, with bad_config if the lock has moved, and with
  // bad_config or no_quorum if the store was reset or belongs to another group.
  [[nodiscard]] Result<LockInfo> inspect(const std::string& name,
                                         std::chrono::milliseconds limit = kReadLimit) const;

  // Jobs
  //
  // To run a job once among all hosts, pass its key to acquire() in JobOptions::once, do the work,
  // call note_job_done(), and release the lease. Later requests with that key get done_already. If
  // the holder dies or loses the lock before the release, the next request runs the job again.

  // Returns the finished jobs of the lock, or only the job `key` if that is not empty.
  [[nodiscard]] Result<JobList> list_jobs(const std::string& name, const std::string& key = {},
                                          std::chrono::milliseconds limit = kReadLimit) const;

  // Lets the job `key` run again. An empty key resets all jobs of the lock, and removes its
  // schedule. After outcome_unknown, list_jobs() shows whether the change was made.
  [[nodiscard]] Result<void> forget_jobs(const std::string& name, const std::string& key) const;

  // Returns the latest outcome that note_outcome() or `dex-lock run` has stored, if there is one.
  [[nodiscard]] Result<std::optional<LastJob>> last_job(
      const std::string& name, std::chrono::milliseconds limit = kReadLimit) const;

  // Asks the holder to release the lock, and waits until it has done so, it has answered, or
  // `limit` has passed. The holder receives `message` in JobOptions::on_wanted, and may ignore it.
  // After outcome_unknown, the request may have been delivered.
  [[nodiscard]] Result<AskOutcome> ask_holder(const std::string& name, const std::string& message,
                                              std::chrono::milliseconds limit) const;

  // Values

  // Returns the latest value that a holder has stored with Lease::set_value(), if there is one. It
  // does not take the lock, and never misses a value whose write was confirmed before this call.
  [[nodiscard]] Result<std::optional<StoredValue>> read_value(
      const std::string& name, std::chrono::milliseconds limit = kReadLimit) const;

  // Reservations

  // Waits for the lock, and then keeps it for `options.key`, even after this process has exited.
  // To work under the reservation, acquire the lock with LeaseOptions::reservation_key. Repeating
  // the call extends the reservation, and never shortens it. Fails like acquire(). After
  // outcome_unknown, the reservation may exist, and you can safely call reserve() or unreserve().
  [[nodiscard]] Result<LockReservation> reserve(ReserveOptions options,
                                                std::stop_token stop = {}) const;

  // Ends the reservation of `key`, and returns false if there was none. Running work keeps its
  // lease. After outcome_unknown, you can safely repeat the call.
  [[nodiscard]] Result<bool> unreserve(const std::string& name, const std::string& key) const;

  // Ends the reservations of all keys, and returns them. Fails like unreserve().
  [[nodiscard]] Result<std::vector<LockReservation>> unreserve_all(const std::string& name) const;

  // Returns the lock's reservations that have not expired according to this host's clock.
  [[nodiscard]] Result<std::vector<LockReservation>> list_reservations(
      const std::string& name, std::chrono::milliseconds limit = kReadLimit) const;

  // Elections

  // Waits until this process is the leader, and publishes `value`, such as its address. The lease
  // is the leadership: stop leading when it is lost, and release it to resign. Fails like acquire()
  // or Lease::set_value(), and you are then not the leader.
  [[nodiscard]] Result<std::unique_ptr<Lease>> campaign(LeaseOptions options, std::string value,
                                                        std::stop_token stop = {}) const;

  // Follows an election until you destroy the result, and returns without waiting. `on_change`
  // first receives the current leader or none, and then each change that is observed. A dead leader
  // is shown until another candidate takes over. Election::trouble() reports unreachable servers.
  [[nodiscard]] Result<std::unique_ptr<Election>> observe(std::string name,
                                                          Election::OnChange on_change = {}) const;

  // Asynchronous calls
  //
  // Each of these works like the blocking call of the same name, but does not wait for the servers.
  // It gives `executor` exactly one function, which calls `done` with the result. After an early
  // error, that happens before the call returns. Lease::async_release() releases a lock without
  // waiting, and asio.hpp offers coroutines.

  template <class T>
  using Done = std::function<void(Result<T>)>;

  void async_acquire(LeaseOptions options, Executor executor, Lease::Acquired done,
                     std::stop_token stop = {}) const;
  void async_acquire(LeaseOptions options, JobOptions job, Executor executor, Lease::Acquired done,
                     std::stop_token stop = {}) const;
  void async_acquire_all(LeaseOptions options, const std::vector<std::string>& also,
                         Executor executor, Lease::Acquired done, std::stop_token stop = {}) const;
  void async_acquire_any(LeaseOptions options, const std::vector<std::string>& names,
                         Executor executor, Lease::Acquired done, std::stop_token stop = {}) const;
  void async_inspect(const std::string& name, Executor executor, Done<LockInfo> done,
                     std::chrono::milliseconds limit = kReadLimit) const;
  void async_last_job(const std::string& name, Executor executor, Done<std::optional<LastJob>> done,
                      std::chrono::milliseconds limit = kReadLimit) const;
  void async_read_value(const std::string& name, Executor executor,
                        Done<std::optional<StoredValue>> done,
                        std::chrono::milliseconds limit = kReadLimit) const;
  void async_reserve(ReserveOptions options, Executor executor, Done<LockReservation> done,
                     std::stop_token stop = {}) const;
  void async_unreserve(const std::string& name, const std::string& key, Executor executor,
                       Done<bool> done) const;
  void async_list_reservations(const std::string& name, Executor executor,
                               Done<std::vector<LockReservation>> done,
                               std::chrono::milliseconds limit = kReadLimit) const;
  void async_campaign(LeaseOptions options, std::string value, Executor executor,
                      Lease::Acquired done, std::stop_token stop = {}) const;

 private:
  friend class ClientState;
  explicit Client(std::shared_ptr<void> state) : state_(std::move(state)) {}

  std::shared_ptr<void> state_;
};

}  // namespace dexlock
