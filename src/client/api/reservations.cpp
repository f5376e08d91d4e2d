// The public functions for reservations. They validate their arguments and start an operation.
#include <memory>
#include <stdexcept>
#include <utility>

#include "base/try.hpp"
#include "client/api/async_calls.hpp"
#include "client/api/engine_for_call.hpp"
#include "client/api/former_group.hpp"
#include "client/api/shared_engine.hpp"
#include "client/api/shared_source.hpp"
#include "client/host/who_text.hpp"
#include "client/ops/reservation_ops.hpp"
#include "client/ops/stored_value.hpp"
#include "dexlock/reservation.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {
namespace {

using Reservations = std::vector<LockReservation>;

std::vector<std::string> names_to_reserve(const ReserveOptions& options) {
  std::vector<std::string> names{options.name};
  names.insert(names.end(), options.any.begin(), options.any.end());
  return names;
}

Result<LeaseSource> source_to_reserve(const ReserveOptions& options, const Client& client) {
  TRY(check_names(names_to_reserve(options)));
  TRY(check_reservation_key(options.key));
  TRY(check_line("the note", options.note));
  TRY(check_lease_options({.sharing = options.sharing}));
  if (options.duration && (options.duration->count() <= 0 || *options.duration > kWallTimeMax)) {
    return fail(Errc::bad_argument,
                "the duration of a reservation must be positive; omit it for one without an end");
  }
  return shared_source(client);
}

Result<Reservations> end_reservations(const std::string& name,
                                      const std::optional<std::string>& key, const Client& client) {
  TRY_ASSIGN(auto context, context_for_lock(name, client));
  const auto call = engine_for_call(context_of_reservations(std::move(context)), name);
  return call->run<Reservations>([&](Engine& engine, auto done) {
    return start_unreserve(engine, name, key, std::move(done));
  });
}

// Returns the engine of the former group. It connects only if it is used.
Result<std::shared_ptr<EngineHandle>> engine_of_former(const ClientContext& context,
                                                       const FormerGroup& former) {
  try {
    return SharedEngine::for_use(EngineUse::any, former_context(context, former), true, nullptr);
  } catch (const std::runtime_error& error) {  // The process is out of threads or descriptors.
    return fail(Errc::io, std::string("cannot end the reservation: ") + error.what());
  }
}

}  // namespace

void LeaseSource::start_reserve(ReserveOptions options, std::stop_token stop,
                                Completion<LockReservation> done, ReserveRules rules) const {
  const auto names = shuffled(names_to_reserve(options));
  const AcquireOne acquire = acquirer(prepare_locks(names), reserve_id_suffix(options));
  const ReserveRequest request{
      std::move(options), names,           with_command(context->who, "reserve"), acquire,
      std::move(stop),    std::move(rules)};
  const auto start = [request](Engine& on, Completion<LockReservation> finished) {
    return dexlock::start_reserve(on, request, std::move(finished));
  };
  start_detached<LockReservation>(engine, start, std::move(done));
}

Result<LockReservation> Client::reserve(ReserveOptions options, std::stop_token stop) const {
  TRY_ASSIGN(const auto source, source_to_reserve(options, *this));
  return wait_outside_callback<LockReservation>(*source.engine, [&](auto done) {
    source.start_reserve(std::move(options), stop, std::move(done));
  });
}

void async_reserve(ReserveOptions options, Executor executor,
                   std::function<void(Result<LockReservation>)> done, std::stop_token stop,
                   ReserveRules rules, const Client& client) {
  auto report = through<LockReservation>(std::move(executor), std::move(done));
  if (const auto source = source_to_reserve(options, client)) {
    source->start_reserve(std::move(options), std::move(stop), std::move(report), std::move(rules));
  } else {
    report(std::unexpected(source.error()));
  }
}

// The error has passed through the public API, which has no field for this cause.
bool may_have_reserved(const Error& error) { return error.text.starts_with(kMayHaveReserved); }

Result<bool> Client::unreserve(const std::string& name, const std::string& key) const {
  TRY(check_reservation_key(key));
  TRY_ASSIGN(const auto ended, end_reservations(name, key, *this));
  return !ended.empty();
}

Result<Reservations> Client::unreserve_all(const std::string& name) const {
  return end_reservations(name, std::nullopt, *this);
}

void async_unreserve(const std::string& name, const std::optional<std::string>& key,
                     Executor executor, std::function<void(Result<Reservations>)> done,
                     const Client& client) {
  auto report = through<Reservations>(std::move(executor), std::move(done));
  const auto source = [&]() -> Result<LeaseSource> {
    TRY(LockName::parse(name));
    TRY(key ? check_reservation_key(*key) : Result<void>());
    return shared_source(client);
  }();
  if (!source) {
    report(std::unexpected(source.error()));
    return;
  }
  const auto start = [name, key](Engine& engine, Completion<Reservations> finished) {
    return start_unreserve(engine, name, key, std::move(finished));
  };
  // This call must not block, so it turns to the former group after it has been refused.
  if (const auto former = source->context->client.former_group()) {
    report = [engine = engine_of_former(source->context->client, *former),
              refusal = former->refusal, start, report](Result<Reservations> ended) {
      if (engine && !ended && ended.error().text == refusal) {
        start_detached<Reservations>(*engine, start, report);
      } else {
        report(std::move(ended));
      }
    };
  }
  start_detached<Reservations>(source->engine, start, std::move(report));
}

void Client::async_reserve(ReserveOptions options, Executor executor, Done<LockReservation> done,
                           std::stop_token stop) const {
  dexlock::async_reserve(std::move(options), std::move(executor), std::move(done), std::move(stop),
                         {}, *this);
}

void Client::async_unreserve(const std::string& name, const std::string& key, Executor executor,
                             Done<bool> done) const {
  auto report = [done = std::move(done)](const Result<Reservations>& ended) {
    done(ended ? Result<bool>(!ended->empty()) : std::unexpected(ended.error()));
  };
  dexlock::async_unreserve(name, key, std::move(executor), std::move(report), *this);
}

}  // namespace dexlock
