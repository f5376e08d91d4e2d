// What those who do not hold a lock themselves say and hear by its record: job.hpp.
#include <unistd.h>

#include <algorithm>
#include <boost/asio/steady_timer.hpp>
#include <functional>
#include <optional>
#include <utility>

#include "client/closed_text.hpp"
#include "client/held_text.hpp"
#include "client/host/who_text.hpp"
#include "client/job_text.hpp"
#include "client/one_shot/check_line.hpp"
#include "client/one_shot/operator_call.hpp"
#include "client/one_shot/read_record.hpp"
#include "client/one_shot/stored_value.hpp"
#include "dexlock/job.hpp"
#include "lock/agreement.hpp"
#include "lock/migration.hpp"
#include "lock/older_keys.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;
using RecordChange = std::function<Change(const Record&, const ReleaseSpec&)>;

constexpr milliseconds kLookAgain{250};

// `outcome` of a change, if that is one that the caller has no other words for.
Result<Record> changed(const Result<OperatorCall::Outcome>& outcome) {
  if (!outcome) {
    return std::unexpected(outcome.error());
  }
  if (const auto* declined = std::get_if<NotAmended>(&*outcome)) {
    switch (declined->declined) {
      case Declined::not_held:
        return fail(Errc::lease_lost, "the lock is not held with this token");
      case Declined::held:
        return fail(Errc::bad_argument, "only an exclusive holder can store a value with the lock");
      default:
        return fail(Errc::bad_argument, why_not(*declined));
    }
  }
  return std::get<Amended>(*outcome).record;
}

Result<OperatorCall::Outcome> change_once(OperatorCall& call, RecordChange change) {
  Remarks remarks;
  if (const auto seen = call.view(remarks); !seen) {
    return std::unexpected(seen.error());
  }
  return call.amend(Alter{.change = std::move(change), .opens = true});
}

Result<void> change_record(const std::string& name, RecordChange change) {
  auto call = OperatorCall::open(name);
  if (!call) {
    return std::unexpected(call.error());
  }
  const auto record = changed(change_once(**call, std::move(change)));
  return record ? Result<void>() : std::unexpected(record.error());
}

std::string why_closed(const std::string& name, const Record& record) {
  const Gate& gate = record.gate;
  if (gate.state == GateState::open) {
    return "";
  }
  if (gate.state == GateState::moved || is_note_of_migration(gate.note)) {
    return gate_text(gate);
  }
  return "frozen" + (gate.note.empty() ? "" : ": " + gate.note) + "; run dex-lock unfreeze " +
         name + " to unfreeze it";
}

bool is_asked(const Record& record, const Plea& plea) {
  return std::ranges::any_of(record.holders,
                             [&](const Holder& holder) { return holder.token <= plea.token; });
}

// Looks again and again until those who were asked hold the lock no more, or have answered.
class AnswerWait {
 public:
  AnswerWait(OneShotCall& call, const std::string& name, Plea plea)
      : call_(call),
        name_(name),
        plea_(std::move(plea)),
        reader_(call.loop(), call.cluster(), name,
                [this](const std::optional<Record>& record) { on_record(record); }),
        again_(call.loop()) {}

  AskOutcome wait(Record latest, milliseconds limit) {
    latest_ = std::move(latest);
    call_.again(
        limit, [this] { reader_.read(); }, [](const Event&) {});
    return AskOutcome{.free = !is_asked(latest_, plea_),
                      .holder = held_text(latest_),
                      .answer = has_answer() ? latest_.plea->answer : "",
                      .closed = latest_.is_free() ? why_closed(name_, latest_) : ""};
  }

 private:
  // To this question or a later one: an earlier answer went with the earlier question.
  [[nodiscard]] bool has_answer() const { return latest_.plea && !latest_.plea->answer.empty(); }

  void on_record(const std::optional<Record>& record) {
    if (!record) {
      return;  // it goes on trying
    }
    latest_ = *record;
    if (!is_asked(latest_, plea_) || has_answer()) {
      call_.finish();
      return;
    }
    again_.expires_after(kLookAgain);
    again_.async_wait([this](const boost::system::error_code& error) {
      if (!error) {
        reader_.read();
      }
    });
  }

  OneShotCall& call_;
  std::string name_;
  Plea plea_;
  Record latest_;
  RecordReader reader_;
  boost::asio::steady_timer again_;
};

}  // namespace

Result<JobList> list_jobs(const std::string& name, const std::string& key, milliseconds limit) {
  const auto record = read_record(name, limit);
  if (!record) {
    return std::unexpected(record.error());
  }
  JobList jobs;
  for (const DoneJob& job : record->done) {
    if (key.empty() || job.key == key) {
      jobs.latest.push_back(job_of(job));
    }
  }
  if (key.empty()) {
    jobs.older = older_keys(*record).size();
  } else if (jobs.latest.empty() && has_older_key(*record, key)) {
    jobs.older = 1;
  }
  return jobs;
}

Result<std::vector<JobDone>> jobs_done(const std::string& name, milliseconds limit) {
  auto jobs = list_jobs(name, "", limit);
  if (!jobs) {
    return std::unexpected(jobs.error());
  }
  return std::move(jobs->latest);
}

Result<void> forget_jobs(const std::string& name, const std::string& key) {
  const auto forgotten = change_record(name, [=](const Record& base, const ReleaseSpec& as) {
    return forget_done(base, key, as.op);
  });
  const bool was_never_used = !forgotten && forgotten.error().code == Errc::lease_lost;
  return was_never_used ? Result<void>() : forgotten;
}

Result<AskOutcome> ask_holder(const std::string& name, const std::string& message,
                              milliseconds limit) {
  if (auto fine = check_line("the message", message); !fine) {
    return std::unexpected(fine.error());
  }
  auto call = OperatorCall::open(name);
  if (!call) {
    return std::unexpected(call.error());
  }
  const auto change = [message, who = who_text(who_here(::getpid(), "ask"))](
                          const Record& base, const ReleaseSpec& as) {
    return make_plea(base, {.op = as.op, .who = who, .message = message}, as.epoch);
  };
  const auto outcome = change_once(**call, change);
  const auto* declined = outcome ? std::get_if<NotAmended>(&*outcome) : nullptr;
  if (declined != nullptr && declined->declined == Declined::not_held) {
    return AskOutcome{
        .free = true, .holder = {}, .answer = {}, .closed = why_closed(name, declined->record)};
  }
  auto record = changed(outcome);
  if (!record) {
    return std::unexpected(record.error());
  }
  const Plea plea = *record->plea;
  return AnswerWait((*call)->call(), name, plea).wait(std::move(*record), limit);
}

Result<void> answer_for(const std::string& name, std::uint64_t token, const std::string& text) {
  if (auto fine = check_line("the answer", text); !fine) {
    return fine;
  }
  return change_record(name, [=](const Record& base, const ReleaseSpec& as) {
    return answer_plea(base, FencingToken{token}, text, as.op);
  });
}

Result<void> store_value_for(const std::string& name, std::uint64_t token,
                             const std::string& text) {
  if (auto fits = check_value(text); !fits) {
    return fits;
  }
  return change_record(name, [=](const Record& base, const ReleaseSpec& as) {
    const Holder* holder = base.find(FencingToken{token});
    if (holder == nullptr || holder->mode != Mode::exclusive) {
      return Change::decline(holder == nullptr ? Declined::not_held : Declined::held);
    }
    return store_value(base, holder->client, holder->token, text, as.op);
  });
}

}  // namespace dexlock
