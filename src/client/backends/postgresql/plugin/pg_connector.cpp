#include "client/backends/postgresql/plugin/pg_connector.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kPgStagger{250};
// A login waits this long for the attempts before it, because the order is the user's preference.
constexpr std::chrono::milliseconds kPgPreference{500};
// A refusal, such as of a wrong password, waits longer, because it ends the user's command.
constexpr std::chrono::milliseconds kPgRefusalDelay{2500};

}  // namespace

PgConnector::PgConnector(PluginLoop& loop, PgLogin login, Handler handler)
    : loop_(loop), login_(std::move(login)), handler_(std::move(handler)), attempts_(1) {
  start_next();
}

void PgConnector::start_next() {
  const auto next = std::ranges::find_if(attempts_, [](const Attempt& one) {
    return one.result ? one.result->has_value() : !one.task;
  });
  if (next == attempts_.end() || next->result) {
    return;
  }
  next->task = PgTask::start(loop_, work_of(next));
  if (next->task) {
    stagger_ = loop_.after(kPgStagger, [this] { start_next(); });
    return;
  }
  stagger_ = loop_.after({}, [this, next] {
    on_result(next, fail(Errc::io, "cannot connect; check the limits on threads and open files"));
  });
}

PgTask::Work PgConnector::work_of(AttemptAt attempt) {
  return
      [this, attempt, login = login_, host = attempt->host](int canceled) -> std::function<void()> {
        if (!host || host->needs_lookup()) {
          return [this, attempt, hosts = host ? pg_addresses(*host) : pg_hosts(login.url)] {
            expand(attempt, hosts);
          };
        }
        return [this, attempt, result = pg_log_in(login, *host, canceled)] {
          on_result(attempt, result);
        };
      };
}

void PgConnector::expand(AttemptAt attempt, const Result<std::vector<PgHost>>& hosts) {
  if (!hosts) {
    on_result(attempt, std::unexpected(hosts.error()));
    return;
  }
  for (const PgHost& host : *hosts) {
    attempts_.insert(attempt, Attempt{host});
  }
  attempts_.erase(attempt);
  start_next();
}

// As in libpq, the first host that accepts or refuses the login decides.
void PgConnector::on_result(AttemptAt attempt, Result<PgSession> result) {
  attempt->task.reset();
  attempt->result = std::move(result);
  const auto first = std::ranges::find_if(attempts_, [](const Attempt& one) {
    return !one.result || one.result->has_value() || must_correct(one.result->error().code);
  });
  if (first == attempts_.end()) {
    finish(fail(attempts_.back().result->error().code, failures()));
    return;
  }
  const auto best = std::find_if(first, attempts_.end(), [](const Attempt& one) {
    return one.result && (one.result->has_value() || must_correct(one.result->error().code));
  });
  if (best == first) {
    finish(*best->result);
    return;
  }
  if (best == attempt) {
    preference_ = loop_.after(best->result->has_value() ? kPgPreference : kPgRefusalDelay,
                              [this, best] { finish(*best->result); });
  }
  start_next();
}

void PgConnector::finish(Result<PgSession> result) {
  stagger_.reset();
  preference_.reset();
  attempts_.clear();
  std::exchange(handler_, nullptr)(std::move(result));
}

std::string PgConnector::failures() const {
  std::string causes;
  std::string remedies;
  for (const Attempt& attempt : attempts_) {
    if (attempt.result && !attempt.result->has_value()) {
      const std::string& text = attempt.result->error().text;
      const std::string cause = text.substr(0, text.rfind(';'));
      const std::string remedy = text.substr(cause.size());
      causes += "; " + cause;
      remedies += remedies.contains(remedy) ? "" : remedy;
    } else if (attempt.task && attempt.host) {
      causes += "; no answer in time from " + attempt.host->shown();
    }
  }
  return remedies.empty() ? "" : causes.substr(2) + remedies;
}

}  // namespace dexlock
