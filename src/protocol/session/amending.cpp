#include "protocol/session/amending.hpp"

#include <algorithm>

#include "protocol/session/release_change.hpp"

namespace dexlock::phases {

NextStep Amending::attempt(Instant now, const Contender& contender,
                           const GrantHistory& history) const {
  // The session runs this function after it has added the promises to the view.
  auto change = [amendment = amendment_, &view = contender.view()](const Record& base,
                                                                   ReleaseSpec spec) {
    if (const auto* dead = std::get_if<ReleaseDead>(&amendment);
        dead != nullptr && view.shows_no_claim(base, dead->token)) {
      const ReleaseDead unused{.client = dead->client, .token = dead->token, .is_unclaimed = true};
      return apply_amendment(unused, base, std::move(spec));
    }
    return apply_amendment(amendment, base, std::move(spec));
  };
  Operation operation{
      .change = with_waiters(std::move(change), release_spec(contender, history, op_),
                             contender.place().departed(now)),
      .want_sticky = false};
  if (const auto* broken = std::get_if<BreakHolder>(&amendment_)) {
    // The prepare fences a token only if a server has shown it, so that a wrong token disturbs no
    // holder. In both cases, the change function decides from what a majority has accepted.
    const bool is_listed =
        std::ranges::any_of(contender.view().states(), [&](const std::optional<State>& state) {
          return state && record_of(*state).find(broken->token) != nullptr;
        });
    operation.intent = is_listed ? Intent::force : Intent::plain;
    operation.victim = broken->token;
  }
  const auto* altered = std::get_if<Alter>(&amendment_);
  operation.open =
      altered != nullptr ? altered->opens : !std::holds_alternative<PutOnHold>(amendment_);
  return Propose{std::move(operation)};
}

NextStep Amending::on_outcome(SessionStep& step, Attempts& attempts, Contender& contender,
                              const Outcome& outcome) const {
  if (const auto* chosen = std::get_if<Chosen>(&outcome)) {
    contender.note_newer_job(chosen->value);  // The client's own request must not supersede it.
    step.report(Amended{chosen->value, has_sent_, chosen->ballot});
    return Finish{};
  }
  if (const auto* declined = std::get_if<DeclinedBy>(&outcome)) {
    step.report(NotAmended{declined->declined, declined->base});
    return Finish{};
  }
  if (lacks_majority(outcome)) {
    attempts.wait_out_outage(step);
  } else {
    attempts.back_off_and_skip_rounds(step.now);  // An amendment has no queue to wait in.
  }
  return Stay{};
}

}  // namespace dexlock::phases
