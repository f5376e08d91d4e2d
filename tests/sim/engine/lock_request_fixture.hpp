// A fixture for the parts of LeaseKeeper. The test plays the keeper: it owns a request for the lock
// "job", and passes the driver's events to the part under test.
#pragma once

#include "client/ops/lock_request.hpp"
#include "engine_fixture.hpp"

namespace dexlock::sim {

class LockRequestTest : public EngineTest {
 protected:
  void TearDown() override {
    request_.reset();
    source_ = {};
    EngineTest::TearDown();
  }

  // Returns a request that has a driver, but has not sent anything yet.
  LockRequest& prepare(LeaseOptions options = {}, JobOptions job = {}) {
    options.name = "job";
    source_ = new_client().lease_source();
    Engine& engine = source_.engine->engine();
    source_.engine->call([&] { engine.open(); });
    advance(1s);
    auto prepared = prepare_lease(engine, *source_.context, options, job.once);
    LockRequest& made = request_.emplace(make_lock_request(
        engine, *source_.context, std::move(prepared), std::move(options), std::move(job)));
    const auto record = [this](const Event& event) { events_.push_back(event); };
    made.driver = std::make_unique<LockDriver>(made.cluster, made.prepared,
                                               LockDriver::Handlers{.on_event = record});
    made.phase = RequestPhase::acquiring;
    return made;
  }

  // Like prepare(), but the lock has been granted.
  LockRequest& acquire(LeaseOptions options = {}, JobOptions job = {}) {
    LockRequest& made = prepare(std::move(options), std::move(job));
    made.driver->acquire(Patience::wait);
    made.facts->note_token(next<Granted>().token);
    made.facts->note_belief(made.session().lease_deadline().value());
    made.phase = RequestPhase::holding;
    return made;
  }

  // Advances until the driver reports an event of this type.
  template <class E>
  E next() {
    const auto is_wanted = [](const Event& event) { return std::holds_alternative<E>(event); };
    events_.clear();
    if (!advance_until([&] { return std::ranges::any_of(events_, is_wanted); })) {
      ADD_FAILURE() << "the event did not arrive";
      return {};
    }
    return std::get<E>(*std::ranges::find_if(events_, is_wanted));
  }

  // Returns a completion that appends the error code, or nothing for a success, to `outcomes`.
  Completion<void> note() {
    return [this](const Result<void>& result) {
      outcomes.push_back(result ? std::nullopt : std::optional(result.error().code));
    };
  }

  using Outcomes = std::vector<std::optional<Errc>>;
  Outcomes outcomes;

 private:
  LeaseSource source_;
  std::optional<LockRequest> request_;
  std::vector<Event> events_;
};

}  // namespace dexlock::sim
