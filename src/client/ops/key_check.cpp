#include "client/ops/key_check.hpp"

#include <chrono>
#include <vector>

#include "client/ops/archived_keys.hpp"
#include "client/ops/record_description.hpp"

namespace dexlock {
namespace {

constexpr TimeLimit kKeyLookupLimit = TimeLimit::at_least(std::chrono::seconds(10));
constexpr std::chrono::seconds kKeyCheckPause{1};

}  // namespace

bool KeyCheck::lets_job_start() {
  if (request_.job.once.empty() || state_ != Stage::idle) {
    return state_ != Stage::running;
  }
  const Record& record = *request_.session().record();
  const std::string archive = key_archive(record).id;
  if (archive.empty() && !is_full_of_keys(record)) {
    return true;
  }
  state_ = Stage::running;
  token_ = request_.session().token();
  granted_ = record;
  wait_.pause_limit();
  if (archive.empty()) {
    make_room();
    return false;
  }
  const auto on_answer = [this](const Result<bool>& is_finished) {
    if (!is_finished) {
      fail_check("find out whether the job is done", is_finished.error());
    } else if (*is_finished) {
      give_back_(Error{Errc::done_already, done_text({.key = request_.job.once})});
    } else if (is_full_of_keys(granted_)) {
      make_room();
    } else {
      pass();
    }
  };
  step_ = start_archive_lookup(request_.engine, request_.name(), archive, request_.job.once,
                               kKeyLookupLimit, on_answer);
  return false;
}

void KeyCheck::cancel() {
  step_.reset();
  retry_.cancel();
  if (std::exchange(state_, Stage::idle) != Stage::idle) {
    wait_.resume_limit();
  }
}

void KeyCheck::make_room() {
  const KeyOverflow overflow = key_overflow(granted_, request_.runtime.new_client_id().text);
  const ArchivedKey finished{
      .finished = token_,
      .at = std::chrono::floor<WallTime>(request_.runtime.wall_now().time_since_epoch())};
  std::vector<RecordWrite> writes;
  writes.reserve(overflow.to_archive.size());
  for (const std::string& hash : overflow.to_archive) {
    writes.push_back(archived_key_write(
        archived_key_name(request_.name(), overflow.archive.id, hash), finished));
  }
  step_ = start_record_writes(request_.engine, std::move(writes),
                              [this, overflow](const Result<void>& outcome) {
                                if (outcome) {
                                  drop(overflow);
                                } else {
                                  fail_check("store its older keys", outcome.error());
                                }
                              });
}

void KeyCheck::drop(const KeyOverflow& overflow) {
  const auto change = [overflow, token = token_](const Record& base, const ReleaseSpec& as) {
    return drop_overflow(base, overflow, token, as.op);
  };
  step_ = start_record_writes(request_.engine, {{request_.name(), change}},
                              [this](const Result<void>& outcome) {
                                if (outcome) {
                                  pass();
                                } else {
                                  fail_check("make room for the job's key", outcome.error());
                                }
                              });
}

void KeyCheck::pass() {
  state_ = Stage::passed;
  on_passed_();
}

// A request that waits out an outage gives the lock back, so that it cannot block a migration.
void KeyCheck::fail_check(const std::string& what, const Error& error) {
  std::string why = "the job was not started, because lock " + request_.name() + " cannot " + what +
                    " | " + error.text;
  if (error.code == Errc::no_quorum || error.code == Errc::lease_lost) {
    retry_.set_after(kKeyCheckPause);
    wait_.resume_limit();
    wait_.on_outage(why);
    return;
  }
  if (error.code == Errc::store_full) {
    why += " | to free the names of old keys, whose jobs can then run again, use dex-lock prune " +
           request_.name() + " --done-keys --idle 90d";
  } else if (error.code == Errc::not_permitted) {
    why += " | allow this client the names that start with " + request_.name() + "+done.";
  }
  give_back_(Error{error.code, std::move(why)});
}

}  // namespace dexlock
