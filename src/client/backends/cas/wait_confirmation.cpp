#include "client/backends/cas/wait_confirmation.hpp"

#include <algorithm>
#include <utility>

#include "os/duration_text.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::seconds kConfirmationLimit{2};
constexpr std::chrono::milliseconds kFirstConfirmationPause{15};
constexpr std::chrono::seconds kConfirmationFailureLasts{5};

std::unexpected<Error> unsafe_raise_error(RaiseObstacle obstacle, const CasRoot& root,
                                          const SafeWait& safe) {
  const std::string start = "timeouts that add up to more than " + duration_text(safe.wait) +
                            " are unsafe until every standby has the raised wait after a failover";
  const bool is_whole = root.longest.count() % 1000 == 0;
  const std::string command = "run dex-lock database --failover-wait " +
                              (is_whole ? std::to_string(root.longest.count() / 1000) + "s"
                                        : std::to_string(root.longest.count()) + "ms");
  if (obstacle == RaiseObstacle::hidden_progress) {
    return fail(Errc::not_permitted,
                start +
                    ", and this user cannot see their progress; grant it the role "
                    "pg_read_all_stats, or check that they have caught up and then " +
                    command);
  }
  if (obstacle == RaiseObstacle::absent_standby) {
    return fail(Errc::no_quorum, start + ", and a standby is disconnected; reconnect it, or " +
                                     command + " if it will never be promoted");
  }
  return fail(Errc::no_quorum,
              start + ", and a standby is behind; let it catch up, or shorten the timeouts");
}

}  // namespace

WaitConfirmation::WaitConfirmation(Runtime& runtime, CasStore& store, CasCatalog& catalog)
    : runtime_(runtime),
      store_(store),
      catalog_(catalog),
      next_poll_(runtime, [this] { poll(); }) {}

void WaitConfirmation::confirm(Done done) {
  if (done) {
    waiting_.push_back(std::move(done));
  }
  if (!std::exchange(is_running_, true)) {
    began_ = runtime_.steady_now();
    pause_ = kFirstConfirmationPause;
    poll();
  }
}

void WaitConfirmation::confirm_for_operator(std::chrono::milliseconds checked, Done done) {
  checked_by_operator_ = checked;
  confirm(std::move(done));
}

bool WaitConfirmation::has_just_failed() const {
  return failure_ && runtime_.steady_now() < failed_at_ + kConfirmationFailureLasts;
}

Error WaitConfirmation::refusal() const {
  return failure_.value_or(Error{Errc::no_quorum,
                                 "the wait after a failover has just changed, and may not cover "
                                 "these timeouts yet; try again"});
}

void WaitConfirmation::poll() {
  store_.read(std::string(kCasRootKey), [this](const Result<CasRead>& seen) {
    if (!seen) {
      finish(std::unexpected(seen.error()));
      return;
    }
    const auto root = parse_root(seen->text);
    const auto safe = root ? safe_wait_in(*root, *seen) : std::nullopt;
    // The catalog reports a key that is missing or cannot be parsed.
    if (!root || !safe || (safe->wait == root->longest && !checked_by_operator_)) {
      finish({});
      return;
    }
    const std::string versions = seen->version + ' ' + seen->safe_wait_version + ' ' +
                                 std::to_string(seen->lineage.timeline);
    if (std::exchange(surveyed_versions_, versions) != versions) {
      position_.clear();
    }
    store_.survey_standbys(position_, [this, snapshot = Snapshot{*seen, *root, *safe}](
                                          const Result<CasStore::StandbySurvey>& survey) {
      survey ? on_survey(snapshot, *survey) : finish(std::unexpected(survey.error()));
    });
  });
}

void WaitConfirmation::on_survey(const Snapshot& snapshot, const CasStore::StandbySurvey& survey) {
  const auto& [seen, root, safe] = snapshot;
  position_ = survey.position;
  const RaiseObstacle obstacle = raise_obstacle(root, safe, survey);
  if (safe.wait == root.longest) {
    store(seen, seen.safe_wait_version,
          {safe.wait, safe.timeline, std::max(safe.standbys, survey.connected)}, std::nullopt);
  } else if (obstacle == RaiseObstacle::none ||
             (checked_by_operator_ == root.longest && obstacle != RaiseObstacle::lagging_standby)) {
    store(seen, seen.safe_wait_version, safe,
          SafeWait{root.longest, safe.timeline, survey.connected});
  } else if (obstacle == RaiseObstacle::lagging_standby &&
             (runtime_.steady_now() + pause_ < began_ + kConfirmationLimit ||
              pause_ == kFirstConfirmationPause)) {
    // The first survey may only set the position, so another one follows however slow the store is.
    next_poll_.set_after(std::exchange(pause_, 2 * pause_));
  } else {
    finish(unsafe_raise_error(obstacle, root, safe));
  }
}

// A commit can be visible before a synchronous standby has it. The raise may be such a commit, so
// an acknowledged write of the old value has to replicate it before `next` becomes visible.
void WaitConfirmation::store(const CasRead& seen, const std::string& version, const SafeWait& safe,
                             std::optional<SafeWait> next) {
  store_.write({std::string(kCasSafeWaitKey), version, seen.lineage, safe_wait_text(safe)},
               [this, seen, next](const Result<CasWritten>& written) {
                 if (!written) {
                   finish(std::unexpected(written.error()));
                 } else if (*written) {
                   next ? store(seen, **written, *next, std::nullopt) : finish({});
                 } else if (catalog_.may_retry(began_)) {
                   poll();
                 } else {
                   finish(std::unexpected(contended_error()));
                 }
               });
}

void WaitConfirmation::finish(const Result<void>& result) {
  is_running_ = false;
  checked_by_operator_.reset();
  failed_at_ = runtime_.steady_now();
  failure_ = result ? std::nullopt : std::optional(result.error());
  if (result) {
    catalog_.distrust_root();
  }
  for (const Done& done : std::exchange(waiting_, {})) {
    done(result);
  }
}

}  // namespace dexlock
