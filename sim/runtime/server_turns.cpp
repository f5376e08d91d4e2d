// How a simulated server passes requests to the shipped code, and its replies to the network.

#include <algorithm>
#include <charconv>
#include <utility>

#include "protocol/wire/greeting_line.hpp"
#include "server/lock_server.hpp"
#include "sim/base/message_text.hpp"
#include "sim/runtime/server.hpp"
#include "sim/runtime/server_plants.hpp"

namespace dexlock::sim {

struct Server::OutputLine {
  ConnectionId connection = 0;
  std::uint32_t id = 0;  // A handshake has no number.
  std::string_view text;
  bool is_notification = false;
  bool is_inspected = false;
  std::optional<ServerReply> reply{};

  ServerReply& parsed() {
    if (!reply) {
      auto line = parse_reply_line(text);
      INVARIANT(line.has_value());
      reply = std::move(line->reply);
    }
    return *reply;
  }
};

Server::NativeProcess::NativeProcess(Server& server)
    : turns("/store", server.disk_.open(/*forms_batches=*/true),
            {.watches = ServerLimits().watches,
             .watches_of_one = ServerLimits().watches / 2,
             .news_bytes = ServerLimits().unread_bytes},
            {}),
      gathering([&server](Action task) { server.ready_.push_back(std::move(task)); },
                [&server](std::vector<StoreJob> jobs) { server.take_turn(std::move(jobs)); }) {}

void Server::accept(const std::shared_ptr<Connection>& connection, bool creates) {
  if (creates) {
    create_store();
  }
  connections_[connection->number()] = connection;
  add_job({connection->number(), Greet{}});
}

void Server::serve(Connection& connection, NumberedRequest request) {
  add_job({connection.number(), std::move(request)});
  if (!connection.is_open()) {
    add_job({connection.number(), Gone{}});  // The request has arrived after the end of the stream.
  }
}

void Server::forget(std::uint64_t connection) {
  add_job({connection, Gone{}});
  // The client has closed it, but its requests may still arrive until the server resets it.
  std::erase_if(connections_, [](const auto& one) { return one.second.use_count() == 1; });
}

void Server::add_job(StoreJob job) {
  if (!is_up_) {
    return;
  }
  if (native_) {
    native_->gathering.add(std::move(job));
  } else {
    ready_.emplace_back([this, job = std::move(job)] { take_turn({job}); });
  }
  run_ready_tasks();
}

void Server::run_ready_tasks() {
  if (std::exchange(is_running_, true)) {
    return;
  }
  const auto process = native_;  // A task may end the process that is running it.
  while (!ready_.empty() && busy_until_ <= sim_.now()) {
    const Action task = std::move(ready_.front());
    ready_.pop_front();
    task();
  }
  if (!is_up_) {
    ready_.clear();
  } else if (!ready_.empty()) {
    resume_.set(busy_until_);
  }
  is_running_ = false;
}

void Server::take_turn(std::vector<StoreJob> jobs) {
  if (plants_ && jobs.size() > 1) {  // An injected bug changes the disk around a single request.
    for (auto job = jobs.begin(); job != jobs.end() && is_up_; ++job) {
      take_turn({*job});
    }
    return;
  }
  auto* planted = plants_ ? std::get_if<NumberedRequest>(&jobs.front().what) : nullptr;
  Done done;
  std::vector<OutputLine> output;
  const auto work = [&] {
    std::vector<StoreJob> served = jobs;
    if (planted != nullptr) {
      plants_->before(jobs.front().connection, std::get<NumberedRequest>(served.front().what));
    }
    done = native_ ? native_->turns.take(std::move(served)) : answer_over_ssh(served.front());
    if (planted != nullptr) {
      plants_->after(planted->line);
    }
  };
  const auto took = run_turn(work, [&] {
    output = split_output(done);
    for (const StoreJob& job : jobs) {
      inspect(job, output);
    }
  });
  if (!took) {
    return;
  }
  busy_until_ = std::max(busy_until_, sim_.now()) + *took;
  for (OutputLine& line : output) {
    send(line, busy_until_ - sim_.now());
  }
  for (auto& [id, said] : done.said) {
    follow_up(id, said);
  }
}

Done Server::answer_over_ssh(const StoreJob& job) {
  Done done;
  if (std::holds_alternative<Gone>(job.what)) {
    ssh_processes_.erase(job.connection);
    return done;
  }
  LineServer& lines = ssh_processes_.try_emplace(job.connection, disk_).first->second.lines;
  std::string& text = done.said[job.connection].text;
  if (const auto* request = std::get_if<NumberedRequest>(&job.what)) {
    text = lines.answer(*request);
  } else if (identity_.incarnation.empty()) {
    // The shell script reports a missing store without starting dex-lock.
    text = greeting_line(Greeting{
               .format = "files", .boot = BootId{name_}, .sync = "file", .directory = "/store"}) +
           '\n';
  } else {
    text = lines.greet("/store").line;
  }
  return done;
}

std::vector<Server::OutputLine> Server::split_output(const Done& done) const {
  std::vector<OutputLine> output;
  const auto add = [&](ConnectionId connection, std::string_view rest, bool is_notification) {
    while (!rest.empty()) {
      const std::string_view text = rest.substr(0, rest.find('\n'));
      rest.remove_prefix(text.size() + 1);
      std::uint32_t id = 0;
      std::from_chars(text.data(), text.data() + text.size(), id);
      output.push_back({connection, id, text, is_notification});
      sim_.counts.add(Seen::pushes, is_notification ? 1 : 0);
    }
  };
  for (const auto& [connection, said] : done.said) {
    add(connection, said.text, false);
    add(connection, said.news, true);
  }
  return output;
}

// Finds the reply to `job`, and shows it to the checkers.
void Server::inspect(const StoreJob& job, std::vector<OutputLine>& output) {
  const auto* request = std::get_if<NumberedRequest>(&job.what);
  if (request == nullptr) {
    return;
  }
  const auto line = std::ranges::find_if(output, [&](const OutputLine& one) {
    return one.connection == job.connection && one.id == request->id && !one.is_inspected;
  });
  INVARIANT(line != output.end());
  line->is_inspected = true;
  const auto* asked = std::get_if<KeyRequest>(&request->line);
  if (asked != nullptr && plants_) {
    plants_->change_vote(*asked, line->parsed());
  }
  const Connection* connection = find_open(job.connection);
  sim_.trace([&] {
    const auto* answer = std::get_if<Answer>(&line->parsed());
    return name_ + " <- " + (connection != nullptr ? connection->client_name() : "(closed)") + ' ' +
           (asked != nullptr ? asked->key + ' ' + request_text(asked->request)
                             : std::string(verb_of(request->line))) +
           ": " +
           (answer != nullptr ? reply_text(*answer) : std::string(line->text.substr(0, 200)));
  });
  // The server removes the ticket of a closed connection again at once.
  const auto* post = asked != nullptr ? std::get_if<Post>(&asked->request) : nullptr;
  const bool is_dropped = post != nullptr && post->connected && connection == nullptr;
  if ((asked != nullptr && !is_dropped) || std::holds_alternative<BriefBeats>(request->line)) {
    observer_.on_reply(request->line, line->parsed());
  }
}

void Server::send(OutputLine& line, Nanoseconds took) {
  Connection* connection = find_open(line.connection);
  if (connection == nullptr) {
    return;
  }
  if (line.id == 0) {
    connection->write_back(adapt_handshake(line.text) + '\n', took);
  } else if (auto* answer = plants_ ? std::get_if<Answer>(&line.parsed()) : nullptr) {
    plants_->change_answer(line.connection, line.id, *answer);
    if (!line.is_notification || !answer->state.queue || !sim_.planted(Plant::sleepers_not_woken)) {
      connection->reply(line.id, std::move(*answer), took);
    }
  } else if (line.id >= kFirstValueId) {
    connection->reply(line.id, std::move(line.parsed()), took);
  } else {
    connection->write_back(std::string(line.text) + '\n', took);
  }
}

void Server::follow_up(ConnectionId id, Said& said) {
  if (find_open(id) == nullptr) {
    return;
  }
  if (said.end || said.must_reconnect) {
    connections_.extract(id).mapped()->reset("closed the connection");
    return;
  }
  for (NameListing& listing : said.listings) {
    add_job({id, std::move(listing)});
  }
}

std::string Server::adapt_handshake(std::string_view line) const {
  if (kind_ != ServerType::ssh || has_program_) {
    return std::string(line);
  }
  Greeting greeting = parse_greeting_line(line).value();
  greeting.queue = false;
  greeting.format = "files";
  return greeting_line(greeting);
}

Connection* Server::find_open(ConnectionId id) const {
  const auto found = connections_.find(id);
  return found != connections_.end() && found->second->is_open() ? found->second.get() : nullptr;
}

}  // namespace dexlock::sim
