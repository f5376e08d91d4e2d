// A user that holds leases from the shipped library. A subclass decides what the work is, and when
// to request and release the lock.
//
// Threads: none.
#pragma once

#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "protocol/lease/timing.hpp"
#include "sim/users/user.hpp"

namespace dexlock::sim {

class LeaseHolder : public User {
 public:
  using User::User;

 protected:
  enum class Shape { one, all, any };
  struct LeaseRequest {
    Shape shape = Shape::one;
    std::vector<std::string> names;
    LeaseOptions options{};  // request() adds the name, the terms and the mode.
    JobOptions job{};
  };

  // The lease is in `lease_`. It may have too little time left to be of use.
  virtual void on_granted() = 0;
  virtual void on_refused(const Error& error) = 0;
  virtual void on_lost(const std::string& why) = 0;
  // The release, or the withdrawal of the request, is over. It may not have been confirmed.
  virtual void on_released() = 0;
  virtual void on_process_lost() = 0;
  [[nodiscard]] virtual Nanoseconds work_limit() const = 0;

  // Requires a process, and that nothing is held or requested.
  void request(LeaseRequest asked);
  // Releases the lease or withdraws the request.
  void release(bool job_done = false);
  // Exits as a program does, which first waits for the withdrawal of its failed requests.
  void exit_normally();
  void store_value();
  // Passes the outcome of the job to the lease, in the share of jobs that the scenario asks for.
  void note_outcome(int exit_status, bool succeeded);

  // Returns `function`, which does nothing once the process or the present request has ended.
  template <class Function>
  [[nodiscard]] auto while_current(Function function) {
    return [this, function, &process = *process_, request = requests_](auto&&... arguments) {
      if (process.alive() && request == requests_) {
        function(std::forward<decltype(arguments)>(arguments)...);
        rearm();
      }
    };
  }

  [[nodiscard]] StopLadder ladder() const { return stop_ladder(terms_); }
  // Returns the true time at which the lease will be this old, unless it is renewed.
  [[nodiscard]] Nanoseconds true_moment(Nanoseconds since_start) const;

  void track_lease() override;

  std::shared_ptr<AsyncLease> lease_;
  std::string who_;  // This is how the record describes the latest request.

 private:
  // Returns false for a user that ignores the tickets of plain SSH servers.
  [[nodiscard]] virtual bool takes_turns() const;
  Tokens believed() const override;
  void on_killed() final;
  void on_outcome(Result<LeasePointer> outcome);
  void on_release_outcome(const Result<void>& outcome, bool job_done);
  void drop_lease();
  void note_given_up();

  std::uint64_t requests_ = 0;
  std::stop_source withdrawal_;
  bool is_requesting_ = false;
  bool is_releasing_ = false;
  std::vector<std::pair<std::string, ClientId>> clients_;
  Nanoseconds known_start_{};
  std::uint64_t hooked_process_ = 0;
  // This becomes true when the current process exits without a pending release.
  std::shared_ptr<bool> has_exited_cleanly_ = std::make_shared<bool>(false);
};

}  // namespace dexlock::sim
