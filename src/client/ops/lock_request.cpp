#include "client/ops/lock_request.hpp"

#include <algorithm>
#include <utility>

#include "client/host/who_text.hpp"
#include "client/ops/record_description.hpp"
#include "protocol/lease/timing.hpp"
#include "protocol/record/job_client.hpp"
#include "protocol/record/key_file_name.hpp"

namespace dexlock {

LeasePreparation prepare_lease(Engine& engine, const LeaseContext& context,
                               const LeaseOptions& options, std::string_view job_key) {
  LeasePreparation prepared{.client = job_client(engine.runtime().new_client_id(), job_key),
                            .seen_file = key_file_name(options.name)};
  prepared.seen =
      engine.seen().find(prepared.seen_file, context.client.memory, engine.runtime().steady_now());
  prepared.has_saved_state = prepared.seen.has_value();
  if (options.work) {
    engine.runtime().host_state().mark_holder(context.client.paths.state_dir, prepared.client,
                                              *options.work);
  }
  return prepared;
}

LockRequest make_lock_request(Engine& engine, const LeaseContext& context,
                              LeasePreparation preparation, LeaseOptions options, JobOptions job) {
  LockDriverOptions prepared{
      .name = options.name,
      .setup = {.claim = claim_of(preparation.client, options.sharing),
                .terms = {options.timeout, options.stop_timeout, claim_lease(options.timeout),
                          kDriftPpm},
                .who = with_command(context.who, options.command),
                .sticky_promises = !options.fifo,
                .queues = true,
                .takes_turns = context.takes_turns && !options.try_once,
                .fences = options.fences,
                .job = job.once,
                .reservation_key = options.reservation_key,
                .waiting_max = options.try_once ? std::nullopt : job.waiting_max,
                .listens = job.on_wanted != nullptr,
                .replaceable = job.replaceable || job.replace || job.latest,
                .saves_promise = false,
                .poll_min = engine.cluster().config().servers.front().capabilities.min_poll,
                .command = context.command},
      .seen = std::move(preparation.seen)};
  auto facts = std::make_shared<LeaseFacts>(engine.runtime(), options.on_lost);
  if (options.sharing.mode == Sharing::Mode::exclusive) {
    preparation.enclosing.clear();
  }
  return {engine,
          std::move(options),
          std::move(job),
          std::move(prepared),
          preparation.has_saved_state,
          std::move(facts),
          nullptr,
          {},
          std::move(preparation.enclosing)};
}

bool LockRequest::is_nested_in(const Record& record) const {
  const auto is_holder = [&](std::uint64_t token) {
    return record.find(FencingToken{token}) != nullptr;
  };
  return std::ranges::any_of(enclosing, is_holder) && compatible(record, prepared.setup.claim);
}

// Servers that have left a renewal unanswered have already used part of their time.
OperationDeadline LockRequest::deadline_for(TimeLimit limit) const {
  const Terms& terms = prepared.setup.terms;
  Nanoseconds silence{};
  if (was_granted()) {
    silence =
        std::min(tolerated_silence(terms.lease), stop_ladder(terms).degraded_at - facts->elapsed());
  }
  limit.most = std::min(limit.most, 2 * terms.lease);
  return {cluster, name(), limit, silence};
}

}  // namespace dexlock
