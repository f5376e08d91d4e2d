#include "client/backends/cas/failover_wait.hpp"

#include <algorithm>
#include <optional>
#include <ratio>
#include <string_view>

#include "base/server_message.hpp"
#include "client/backends/cas/rules/wait_start.hpp"
#include "os/duration_text.hpp"

namespace dexlock {
namespace {

// A client reads the estimate this often, and corrects it only by more than this.
constexpr std::chrono::seconds kWaitEstimatePeriod{5};

// If a witness has shortened the wait, the key continues with the span that the witness read.
std::string witness_prefix(const CasRoot& root) {
  const auto& [timeline, system, database, table] = root.lineage;
  std::string text = wait_start_prefix(root);
  append(text, timeline, ' ', system, ' ', database, ' ', table, ' ');
  return text;
}

std::optional<std::uint64_t> witnessed_span_in(const CasRoot& root, std::string_view text) {
  const std::string prefix = witness_prefix(root);
  if (!text.starts_with(prefix)) {
    return std::nullopt;
  }
  text.remove_prefix(prefix.size());
  return parse_number(text.substr(0, text.find(' ')), 2 * kSmallNumberMax);
}

}  // namespace

// Any write of the root stores the end of the wait. If this one fails, the next request repeats it.
FailoverWait::FailoverWait(const CasPlace& place)
    : place_(place), end_(place.runtime, [this] {
        place_.catalog.change_root([](CasRoot&) {}, [](const Result<void>&) {});
      }) {}

bool FailoverWait::is_blocked() const {
  return place_.catalog.root() && !place_.catalog.root()->settled;
}

std::chrono::milliseconds FailoverWait::stored_time_left() const {
  return remaining_failover_wait(*place_.catalog.root(), seen_.text, place_.wall_time());
}

std::chrono::milliseconds FailoverWait::own_time_left() const {
  return std::chrono::ceil<std::chrono::milliseconds>(
      place_.client.root_watch.wait_left(*place_.catalog.root(), place_.runtime.now()));
}

void FailoverWait::read(const std::function<void()>& then) {
  if (!is_blocked()) {
    then();
    return;
  }
  place_.store.read(kCasWaitKey, [this, then](const Result<CasRead>& seen) {
    seen_ = seen.value_or(seen_);
    then();
  });
}

void FailoverWait::join() {
  if (!is_blocked() || !place_.client.takes_locks) {
    end_.cancel();
    return;
  }
  end_.set_after(own_time_left() + std::chrono::milliseconds(1));
  if (const SteadyTime now = place_.runtime.steady_now(); now >= next_read_) {
    next_read_ = now + kWaitEstimatePeriod;
    read([this] { publish(); });
  }
}

void FailoverWait::publish() {
  const CasRoot& root = *place_.catalog.root();
  RootWatch& watch = place_.client.root_watch;
  if (const auto span = witnessed_span_in(root, seen_.text)) {
    watch.learn(root, std::chrono::milliseconds(*span));
    end_.set_after(own_time_left() + std::chrono::milliseconds(1));
  }
  const auto stored = stored_time_left();
  const auto own = std::min(own_time_left(), root.longest);
  if (is_blocked() && (stored.count() == 0 || own + kWaitEstimatePeriod < stored)) {
    std::string value = wait_start_text(root, place_.wall_time() + own - root.longest);
    if (const auto span = watch.witnessed_span(root)) {
      value.replace(0, wait_start_prefix(root).size(),
                    witness_prefix(root) + std::to_string(span->count()) + ' ');
    }
    place_.store.write({kCasWaitKey, seen_.version, seen_.lineage, value},
                       [](const Result<CasWritten>&) {});
  }
}

std::string FailoverWait::text() const {
  if (!is_blocked()) {
    return {};
  }
  const auto longest = place_.catalog.root()->longest;
  const std::string start = std::string(place_.wording.blocked_after) + ", " + kAllLocksBlocked;
  auto left = stored_time_left();
  if (place_.client.takes_locks) {
    left = std::min(own_time_left(), left.count() > 0 ? left : longest);
  } else if (left.count() == 0) {
    return start + " until one client has waited " + duration_text(longest) +
           "; that wait starts when a client requests a lock";
  }
  // The time is rounded, because callers print the reason whenever it changes.
  using Steps = std::chrono::duration<std::int64_t, std::ratio<5>>;
  return start + " for about " + duration_text(std::max(std::chrono::ceil<Steps>(left), Steps(1))) +
         " more";
}

}  // namespace dexlock
