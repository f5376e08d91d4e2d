#include "failover/unit_survey.hpp"

#include <string>
#include <utility>

namespace dexlock {
namespace {

// A unit takes about a kilobyte, and a target can have thousands of dependencies.
constexpr JobOutput kUnitQueryOutput{.bytes_max = 16 << 20, .complaints = false};

UnitReview failed_review(const StepEnd& end) {
  UnitReview review;
  review.complete = false;
  const std::string text =
      "cannot check the dependencies of the package's units, because systemctl show ";
  if (end.timed_out) {
    review.hazards.push_back(text + "took too long: check systemd, or raise status_timeout");
  } else {
    // This is normal where systemd is not running, such as in an image build.
    review.notes.push_back(text + (end.status == 0
                                       ? "printed something unexpected"
                                       : "exited with status " + std::to_string(end.status)));
  }
  return review;
}

}  // namespace

UnitSurvey::UnitSurvey(const PackageSettings& settings, Children& children)
    : resources_(settings.resources),
      limit_(settings.status_timeout),
      children_(children),
      tree_(PackageTree::left_by("DEXLOCK_QUESTION=1", "")) {
  step();
}

// Each query adds at least one unit, so the survey ends.
void UnitSurvey::step() {
  UnitReview review = review_units(resources_, facts_);
  if (facts_.is_complete()) {
    review_ = std::move(review);
    return;
  }
  query_.emplace(
      PackageStep{.label = "show", .words = facts_.command(), .settings = {}, .limit = limit_},
      tree_, std::vector<std::string>{}, children_, kUnitQueryOutput);
}

std::optional<UnitReview> UnitSurvey::go_on() {
  while (query_) {
    const auto end = query_->ended();
    if (!end) {
      break;
    }
    query_.reset();
    if (end->status == 0 && facts_.add(end->output)) {
      step();
    } else {
      review_ = failed_review(*end);
    }
  }
  return review_;
}

std::optional<std::chrono::nanoseconds> UnitSurvey::next_time() const {
  return query_ ? std::optional(query_->next_time()) : std::nullopt;
}

std::vector<int> UnitSurvey::fds() const {
  return query_ ? std::vector<int>{query_->end_fd(), query_->output_fd()} : std::vector<int>{};
}

}  // namespace dexlock
