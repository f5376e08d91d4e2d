#include "server/server_status.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <utility>

namespace dexlock {

StatusPages::StatusPages(boost::asio::io_context& loop, StatusBoard& board, Ask ask,
                         std::chrono::milliseconds live_limit)
    : board_(board),
      ask_(std::move(ask)),
      live_limit_(live_limit),
      health_(loop, &StatusPages::health_page),
      count_(loop, &StatusPages::metrics_page) {}

HttpPages::Pages StatusPages::pages() {
  return {{"/health",
           {.on_get =
                [this](const HttpRequest&, HttpPages::Answer answer) {
                  ask(health_, {0, Probe{}}, std::move(answer));
                }}},
          {"/live",
           {.on_get =
                [this](const HttpRequest&, const HttpPages::Answer& answer) {
                  answer(live_page());
                  begin(health_, {0, Probe{}});
                }}},
          {"/metrics", {.on_get = [this](const HttpRequest&, HttpPages::Answer answer) {
             begin(health_, {0, Probe{}});
             ask(count_, {0, CountSlice{{}, kTallySlice}}, std::move(answer));
           }}}};
}

void StatusPages::on_probed(std::string problem) {
  problem_ = std::move(problem);
  finish(health_);
}

void StatusPages::on_counted(const Result<EmbeddedAcceptor::Tally>& slice) {
  if (slice) {
    tally_.records += slice->records;
    tally_.held += slice->held;
    tally_.tickets += slice->tickets;
    if (slice->next) {
      ask_({0, CountSlice{*slice->next, kTallySlice}});
      return;
    }
    board_.write([&](ServerMetrics& metrics) {
      metrics.records = tally_.records;
      metrics.held = tally_.held;
      metrics.tickets = tally_.tickets;
    });
  }
  tally_ = {};
  finish(count_);
}

void StatusPages::ask(Round& round, StoreJob job, HttpPages::Answer answer) {
  if (std::max(age(round), store_silent_for()) >= kStoreLimit) {
    answer((this->*round.page)());
    return;
  }
  round.waiting.push_back(std::move(answer));
  begin(round, std::move(job));
}

void StatusPages::begin(Round& round, StoreJob job) {
  if (std::exchange(round.out, true)) {
    return;
  }
  round.since = Clock::now();
  round.limit.expires_after(kStoreLimit);
  round.limit.async_wait([this, &round](const boost::system::error_code& ec) {
    if (!ec) {
      answer_all(round);
    }
  });
  ask_(std::move(job));
}

void StatusPages::answer_all(Round& round) {
  for (const HttpPages::Answer& answer : std::exchange(round.waiting, {})) {
    answer((this->*round.page)());
  }
}

void StatusPages::finish(Round& round) {
  round.out = false;
  round.limit.cancel();
  answer_all(round);
}

StatusPages::Clock::duration StatusPages::age(const Round& round) {
  return round.out ? Clock::now() - round.since : Clock::duration{};
}

StatusPages::Clock::duration StatusPages::store_silent_for() const {
  return std::max(age(health_), board_.store_silent_for());
}

HttpReply StatusPages::health_page() {
  if (stopping_) {
    return {.status = 503, .body = "the server is stopping\n"};
  }
  if (const auto silent = store_silent_for(); silent >= kStoreLimit) {
    return {.status = 503,
            .body = fmt::format("the store has not responded for {} s\n",
                                std::chrono::duration_cast<std::chrono::seconds>(silent).count())};
  }
  if (!problem_.empty()) {
    return {.status = 503, .body = problem_ + '\n'};
  }
  return {.body = "ok\n"};
}

// A restart cures none of the other problems, and would hide that clients miss this server's vote.
HttpReply StatusPages::live_page() const {
  if (const auto silent = store_silent_for(); silent >= live_limit_) {
    return {.status = 503,
            .body = fmt::format("the server has been stuck for {} s\n",
                                std::chrono::duration_cast<std::chrono::seconds>(silent).count())};
  }
  return {.body = "ok\n"};
}

HttpReply StatusPages::metrics_page() {
  ServerMetrics metrics = board_.metrics();
  metrics.healthy = health_page().status == 200;
  return {.type = "text/plain; version=0.0.4; charset=utf-8", .body = metrics_text(metrics)};
}

}  // namespace dexlock
