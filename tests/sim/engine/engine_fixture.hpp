// A fixture for tests of the client engine in virtual time. It has a group of three native servers,
// and helpers that do what the library's functions and the commands do.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <deque>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "../scripted.hpp"
#include "client/ops/lock_editor.hpp"

namespace dexlock::sim {

using namespace std::chrono_literals;
using testing::HasSubstr;

// Matches a time from `least` to `most`, and prints it in seconds.
MATCHER_P2(IsBetween, least, most, "") {
  *result_listener << "which is " << std::chrono::duration<double>(arg).count() << " s";
  return least <= arg && arg <= most;
}

// One request for a lease, and what has become of it.
struct LeaseRequest {
  Process& process;
  Nanoseconds began;
  std::optional<Nanoseconds> took{};
  LeasePointer lease{};
  std::optional<Errc> error{};
  std::string why{};  // This is the text of the error.
  std::vector<Nanoseconds> losses{};
  std::stop_source stop{};
};

class EngineTest : public Scripted {
 protected:
  // Starts a process on a host of its own.
  Process& new_client() { return start_process(servers); }

  // These three return immediately.
  LeaseRequest& request(Process& process, LeaseOptions options, JobOptions job = {}) {
    LeaseRequest& made = new_request(process, options);
    process.lease_source().start_acquire(options, std::move(job), made.stop.get_token(),
                                         completion_of(made));
    return made;
  }
  LeaseRequest& request_all(Process& process, LeaseOptions options,
                            const std::vector<std::string>& names) {
    options.name = names.front();
    LeaseRequest& made = new_request(process, options);
    process.lease_source().start_acquire_all(options, names, made.stop.get_token(),
                                             completion_of(made));
    return made;
  }
  LeaseRequest& request_any(Process& process, LeaseOptions options,
                            const std::vector<std::string>& names) {
    LeaseRequest& made = new_request(process, options);
    process.lease_source().start_acquire_any(options, names, made.stop.get_token(),
                                             completion_of(made));
    return made;
  }

  // Advances until the request has succeeded or failed.
  LeaseRequest& await(LeaseRequest& made) {
    EXPECT_TRUE(advance_until([&] { return made.took.has_value(); }));
    return made;
  }
  // Makes a request from a new client, and waits for its outcome.
  LeaseRequest& attempt(LeaseOptions options, JobOptions job = {}) {
    return await(request(new_client(), std::move(options), std::move(job)));
  }
  // Like attempt(), but the request must succeed.
  LeaseRequest& hold(LeaseOptions options, JobOptions job = {}) {
    LeaseRequest& made = attempt(std::move(options), std::move(job));
    EXPECT_TRUE(made.lease) << made.why;
    return made;
  }
  // Returns true if a new client gets the lock at its first try, and releases it again.
  bool is_free(const std::string& name) {
    LeaseRequest& made = attempt({.name = name, .try_once = true});
    return made.lease && made.lease->release(1s);
  }

  // Runs an operation in a short process with an engine of its own, as a command does.
  template <class T, class Start>
  Result<T> command(Host& host, const Start& start, bool forms_group = true) {
    Process& process = start_process(host);
    const Nanoseconds began = sim.now();
    Result<T> result =
        DrivenEngine(process, host.context(), Process::call_options(forms_group)).run<T>(start);
    command_took = sim.now() - began;
    process.exit();
    advance(1ms);
    return result;
  }

  Result<AmendOutcome> amend(const std::string& name, const Amendment& amendment) {
    return command<AmendOutcome>(add_host(servers), [&](Engine& engine, auto done) {
      return start_amend(engine, name, amendment, std::move(done));
    });
  }

  void hang(std::size_t count) {
    for (std::size_t index = 0; index < servers.size(); ++index) {
      servers[index]->set_hung(index < count);
    }
  }

  std::vector<Server*> servers = start_group(3);
  Nanoseconds command_took{};

 private:
  LeaseRequest& new_request(Process& process, LeaseOptions& options) {
    LeaseRequest& made = requests_.emplace_back(LeaseRequest{process, sim.now()});
    options.on_lost = [this, &made](const std::string&) { made.losses.push_back(sim.now()); };
    process.at_end.emplace_back([&made] {
      made.stop.request_stop();
      made.lease.reset();
    });
    return made;
  }

  Completion<LeasePointer> completion_of(LeaseRequest& made) {
    return [this, &made](Result<LeasePointer> lease) {
      if (!made.process.alive()) {
        return;
      }
      made.took = sim.now() - made.began;
      if (lease) {
        made.lease = std::move(*lease);
      } else {
        made.error = lease.error().code;
        made.why = lease.error().text;
      }
    };
  }

  std::deque<LeaseRequest> requests_;
};

}  // namespace dexlock::sim
