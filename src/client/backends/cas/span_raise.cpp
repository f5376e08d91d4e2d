#include "client/backends/cas/span_raise.hpp"

#include <algorithm>
#include <optional>
#include <ratio>
#include <utility>

#include "base/fields.hpp"
#include "os/duration_text.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kAnnouncementFileBytesMax = 512;

// Returns the time that the file has for this announcement and this boot, or else stores `now`.
Instant first_sight_of_announcement(const StatePath& file, const std::string& id, Instant now) {
  std::string text = "dex-lock-announcement-1 " + id + ' ' + file.host().boot_id() + ' ';
  const std::string saved = file.read_terminated(kAnnouncementFileBytesMax).value_or("");
  const auto clocks = saved.starts_with(text)
                          ? split_fields(std::string_view(saved).substr(text.size()), ' ', 2)
                          : std::nullopt;
  if (clocks && clocks->size() == 2) {
    const auto boot = parse_number((*clocks)[0], INT64_MAX);
    const auto raw = parse_number((*clocks)[1], INT64_MAX);
    if (boot && raw) {
      return {Nanoseconds(*boot), Nanoseconds(*raw)};
    }
  }
  append(text, now.boot.count(), ' ', now.raw.count(), '\n');
  static_cast<void>(file.host().replace(file.path(), text, HostState::Lifetime::until_reboot));
  return now;
}

}  // namespace

bool SpanRaise::has_to_wait(std::chrono::milliseconds span) const {
  const auto& spans = catalog_.root()->spans;
  return spans && spans->state == SpansInUse::State::announced && span > spans->longest &&
         span <= spans->wanted && watch_.announcement_left(runtime_.now()) > Nanoseconds(0);
}

void SpanRaise::raise(std::chrono::milliseconds span, const CasStore::Handler<void>& done) {
  if (has_to_wait(span)) {
    recall([this, span, done] { has_to_wait(span) ? done({}) : raise(span, done); });
    return;
  }
  catalog_.change_root(
      [this, span](CasRoot& root) {
        root = with_span(std::move(root), span, std::string(runtime_.new_client_id().text),
                         stored_wall_time(runtime_));
      },
      [this, span, done](const Result<void>& changed) {
        changed&& has_to_wait(span) ? raise(span, done) : done(changed);
      });
}

// The file's disk may hang, so only the first request waits for it.
void SpanRaise::recall(const std::function<void()>& then) {
  const std::string id = catalog_.root()->spans->announcement;
  if (file_.empty() || std::exchange(recalled_, id) == id) {
    then();
    return;
  }
  const auto on_sight = alive_.only([this, id, then](Instant since) {
    watch_.recall(id, since);
    then();
  });
  runtime_.run_file_task([file = file_, id, now = runtime_.now(), on_sight]() -> Runtime::Task {
    return [on_sight = on_sight, since = first_sight_of_announcement(file, id, now)]() mutable {
      on_sight(since);
    };
  });
}

Error SpanRaise::refusal() const {
  // The time is rounded, because callers print the reason whenever it changes.
  using Steps = std::chrono::duration<std::int64_t, std::deca>;
  const auto left =
      std::chrono::ceil<Steps>(watch_.announcement_left(runtime_.now()) - std::chrono::seconds(1));
  return {Errc::no_quorum,
          "this is the first lock whose timeouts add up to more than " +
              duration_text(catalog_.root()->spans.value_or(SpansInUse{}).longest) +
              ", and the other clients must first learn to wait that long after a failover; this "
              "happens only once, so try again in about " +
              duration_text(std::max(left, Steps(1)))};
}

}  // namespace dexlock
