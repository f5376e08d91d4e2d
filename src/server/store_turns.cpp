#include "server/store_turns.hpp"

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

#include "base/fields.hpp"
#include "protocol/wire/reply_line.hpp"
#include "server/lock_log.hpp"

namespace dexlock {
namespace {

std::string_view failure_word(Errc code) {
  switch (code) {
    case Errc::store_busy:
      return "busy";
    case Errc::store_damaged:
      return "damaged";
    case Errc::store_full:
      return "full";
    case Errc::store_gone:
      return "gone";
    default:
      return "io";
  }
}

}  // namespace

StoreTurns::StoreTurns(std::filesystem::path path, std::shared_ptr<Storage> store,
                       const Limits& limits, Logs logs, LineServer::Report report)
    : path_(std::move(path)),
      limits_(limits),
      logs_(logs),
      acceptor_(std::move(store), false,
                [this](auto transaction) { on_transaction(std::move(transaction)); }),
      queues_({limits.watches, limits.watches_of_one}),
      server_(acceptor_, std::move(report), &queues_),
      watches_(limits.watches, limits.watches_of_one) {}

// Where it fails the next server goes by the ceiling instead.
StoreTurns::~StoreTurns() { static_cast<void>(acceptor_.sync_promises()); }

Done StoreTurns::take(std::vector<StoreJob> jobs) {
  Done done;
  std::vector<NumberedRequest> requests;
  std::vector<ConnectionId> from;
  std::vector<ConnectionId> gone;
  requests.reserve(jobs.size());
  from.reserve(jobs.size());
  for (StoreJob& job : jobs) {
    if (auto* request = std::get_if<NumberedRequest>(&job.what)) {
      requests.push_back(std::move(*request));
      from.push_back(job.connection);
      continue;
    }
    if (std::holds_alternative<Gone>(job.what)) {
      gone.push_back(job.connection);
    } else if (std::holds_alternative<Probe>(job.what)) {
      done.probed = server_.check_health().problem;
    } else if (auto* listing = std::get_if<NameListing>(&job.what)) {
      continue_listing(done.said[job.connection], std::move(*listing));
    } else if (const auto* count = std::get_if<CountSlice>(&job.what)) {
      done.counted = acceptor_.tally(count->after, count->most);
      if (*done.counted && count->after.empty()) {
        (*done.counted)->tickets += queues_.size();
      }
    } else {
      LineServer::Greeted greeted = server_.greet(path_);
      Said& said = done.said[job.connection];
      said.text += greeted.line;
      said.end = !greeted.usable;
    }
  }
  const auto here = acceptor_.place();
  const auto before = std::exchange(place_, here ? std::optional(*here) : std::nullopt);
  if (before && before != place_) {
    for (const ConnectionId id : queues_.connections_with_tickets()) {
      done.said[id].must_reconnect = true;
    }
  }
  if (place_ && watched_in_ != place_) {
    watched_in_ = place_;
    watches_.clear();
    queues_.clear();
  }
  answer_requests(done, requests, from);
  std::ranges::for_each(gone, [&](ConnectionId id) {
    if (queues_.has_tickets(id)) {
      done.said[id].must_reconnect = true;  // It is still open if its permissions have changed.
    }
    denials_.erase(id);
    watches_.remove_all(id);
    queues_.disconnect(id);
  });
  tell_watchers(done);
  done.watches = watches_.size();
  done.transactions = std::exchange(transactions_, {});
  return done;
}

void StoreTurns::answer_requests(Done& done, const std::vector<NumberedRequest>& requests,
                                 const std::vector<ConnectionId>& from) {
  const std::vector<std::string> lines = server_.answer(requests, from);
  auto counted = done.requests.end();  // most are as the one before
  for (std::size_t i = 0; i < lines.size(); ++i) {
    Said& said = done.said[from[i]];
    said.text += lines[i];
    if (std::holds_alternative<AskFacts>(requests[i].line) && denials_.contains(from[i])) {
      said.text.insert(said.text.size() - 1, ' ' + denial_field(denials_.at(from[i])));
    }
    if (auto listing = server_.take_listing(requests[i])) {
      said.listings.push_back(std::move(*listing));
    } else {
      ++said.replies;
    }
    const std::string_view outcome = outcome_of(lines[i]);
    const std::string_view verb = verb_of(requests[i].line);
    if (i == 0 || counted->first.first != verb || counted->first.second != outcome) {
      counted = done.requests.try_emplace({std::string(verb), std::string(outcome)}).first;
    }
    ++counted->second;
    if (logs_.requests) {
      done.log.push_back(line_of_request(requests[i].line, outcome, from[i]));
    }
    keep_watch(from[i], requests[i]);
  }
  if (logs_.changes) {
    for (const auto& transaction : transactions_) {
      for (const auto& [lock, before, after] : transaction.accepted) {
        std::ranges::move(lines_of_change(lock, before, record_of(after)),
                          std::back_inserter(done.log));
      }
    }
  }
}

void StoreTurns::note_denial(ConnectionId connection, std::string why) {
  if (why.empty()) {
    denials_.erase(connection);
  } else {
    denials_[connection] = std::move(why);
  }
}

void StoreTurns::on_transaction(EmbeddedAcceptor::Transaction transaction) {
  server_.note(transaction);
  transactions_.push_back(std::move(transaction));
}

void StoreTurns::continue_listing(Said& said, NameListing listing) {
  std::optional rest(std::move(listing));
  said.text += server_.next_names(rest);
  said.continued = true;
  if (rest) {
    said.listings.push_back(std::move(*rest));
  } else {
    ++said.replies;
  }
}

void StoreTurns::keep_watch(ConnectionId connection, const NumberedRequest& request) {
  if (const auto* watch = std::get_if<Watch>(&request.line)) {
    if (acceptor_.place() != watch->where) {
      return;
    }
    // Where there is no room it goes without: a watch is a hint.
    static_cast<void>(watches_.add({connection, request.id}, *watch));
  } else if (const auto* unwatch = std::get_if<Unwatch>(&request.line)) {
    watches_.remove({connection, unwatch->watch});
  }
}

void StoreTurns::tell_watchers(Done& done) {
  std::map<std::string_view, const State*> changed;  // to what each was changed last
  for (const auto& transaction : transactions_) {
    for (const auto& accepted : transaction.accepted) {
      if (watches_.watched(accepted.name)) {
        changed[accepted.name] = &accepted.after;
      }
    }
  }
  for (const auto& [key, state] : changed) {
    notify(done, key, *state);
  }
  std::set<std::string> requeued = queues_.take_changed();
  std::erase_if(requeued, [&](const std::string& key) {
    return changed.contains(key) || !watches_.watched(key) || !place_;
  });
  for (const std::string& key : requeued) {
    if (const State* stored = server_.last_shown(key)) {
      notify(done, key, *stored);
      continue;
    }
    const Reply reply = acceptor_.serve(*place_, key, Read{});
    if (const auto* answer = std::get_if<Answer>(&reply)) {
      notify(done, key, answer->state);
    }
  }
}

void StoreTurns::notify(Done& done, std::string_view key, const State& stored) {
  std::string line;  // This is the notification without its number.
  for (const Watches::Id& id : watches_.concerned(key, stored, queues_)) {
    if (line.empty()) {
      Answer answer{Verdict::state, stored};
      queues_.show(key, answer.state);
      line = reply_line({std::numeric_limits<std::uint32_t>::max(), std::move(answer)});
      line.erase(0, line.find(' '));
    }
    std::string& news = done.said[id.first].news;
    if (news.size() < limits_.news_bytes) {
      append(news, id.second, line, '\n');
    }
  }
}

void count(const Done& done, ServerMetrics& metrics) {
  for (const auto& [kind, number] : done.requests) {
    metrics.requests[kind] += number;
  }
  for (const EmbeddedAcceptor::Transaction& transaction : done.transactions) {
    if (transaction.failed) {
      ++metrics.commits_failed[failure_word(transaction.failed->code)];
    } else if (transaction.changes > 0) {
      metrics.commit_seconds.add(std::chrono::duration<double>(transaction.took).count());
      metrics.commit_changes.add(static_cast<double>(transaction.changes));
    }
  }
  metrics.watches = done.watches;
}

}  // namespace dexlock
