#include "sim/forming/forming_client.hpp"

#include <algorithm>
#include <array>

#include "lock/quorum.hpp"

namespace dexlock::sim {
namespace {

std::string digest_of_list(std::string_view text) {
  std::uint64_t hash = 14695981039346656037U;
  for (const char c : text) {
    hash = (hash ^ static_cast<unsigned char>(c)) * 1099511628211U;
  }
  return "g" + std::to_string(hash);
}

}  // namespace

FormingClient::FormingClient(std::size_t index, std::vector<FormingServer*> list,
                             FormingContext& context)
    : list_(std::move(list)), context_(context), name_("c" + std::to_string(index)) {
  for (std::size_t i = list_.size(); i > 1; --i) {
    std::swap(list_[i - 1], list_[context.random.below(i)]);
  }
}

void FormingClient::note(const std::string& text) {
  context_.note(name_ + '.' + std::to_string(process_), text);
}

std::string FormingClient::describe() const {
  std::string text = name_ + (remembered_ ? " (remembers " + *remembered_ + ")" : "");
  if (!assembly_) {
    return text + " has no process";
  }
  text += assembly_->group() ? " has group " + assembly_->group()->id
                             : " waits: " + assembly_->waiting_for();
  for (const AssemblyProblem& problem : assembly_->problems()) {
    text += "; problem: " + problem.text;
  }
  return text;
}

void FormingClient::start() {
  if (assembly_) {
    return;
  }
  ++process_;
  began_healed_ = context_.healed;
  if (!context_.healed && happens(context_.random, context_.scenario.forgetful)) {
    remembered_.reset();
  }
  std::vector<std::string> names;
  for (std::size_t server = 0; server < list_.size(); ++server) {
    names.push_back(name_ + "s" + std::to_string(server));
  }
  const bool ignored = context_.planted(Plant::group_memory_ignored);
  assembly_ = std::make_unique<Assembly>(
      std::move(names), ignored ? std::optional<std::string>() : remembered_, digest_of_list);
  servers_.assign(list_.size(), Server{});
  votes_.clear();
  note("begins");
  for (std::size_t server = 0; server < list_.size(); ++server) {
    connect(server);
  }
  poll(process_);
}

void FormingClient::end_process() {
  assembly_.reset();
  unanswered_.clear();
}

void FormingClient::kill() {
  if (!assembly_) {
    return;
  }
  note("is killed");
  context_.counts.add(Seen::kills);
  end_process();
  context_.after(between(context_.random, Nanoseconds(1), context_.scenario.down_max),
                 [this] { start(); });
}

void FormingClient::heal() {
  served_ = refused_ = false;
  votes_.clear();
  if (happens(context_.random, 500'000)) {
    end_process();
  }
  if (!assembly_) {
    start();
  }
}

Nanoseconds FormingClient::delay() {
  const bool slow = !context_.healed && happens(context_.random, context_.scenario.slow_message);
  return between(context_.random, Nanoseconds(1000),
                 slow ? context_.scenario.slow_max : context_.scenario.delay_max);
}

bool FormingClient::lost() {
  return !context_.healed && happens(context_.random, context_.scenario.lose);
}

void FormingClient::connect(std::size_t server) {
  servers_[server].connection = ++connections_;
  ask(server, FormingRequest{});
}

// A request that was sent arrives, whatever becomes of the client; its answer is heard only by the
// process and on the connection that sent it.
void FormingClient::ask(std::size_t server, FormingRequest request) {
  const std::uint64_t process = process_;
  const std::uint64_t connection = servers_[server].connection;
  const std::uint64_t number = ++asked_;
  unanswered_.insert(number);
  context_.counts.add(Seen::requests);
  const auto is_heard = [this, process, connection, server, number] {
    return assembly_ && process == process_ && servers_[server].connection == connection &&
           unanswered_.erase(number) != 0;
  };
  context_.after(context_.scenario.patience, [this, is_heard, server] {
    if (is_heard()) {
      lose(server, "no answer in time");
    }
  });
  if (lost()) {
    return;
  }
  context_.after(delay(), [this, is_heard, server, request = std::move(request)] {
    const auto reply = list_[server]->serve(request);
    if (!reply || lost()) {
      return;
    }
    context_.counts.add(Seen::replies);
    context_.after(delay(), [this, is_heard, server, request, reply = *reply] {
      if (is_heard()) {
        hear(server, request, reply);
      }
    });
  });
}

void FormingClient::hear(std::size_t server, const FormingRequest& request,
                         const FormingReply& reply) {
  if (!reply.done) {
    lose(server, "it refuses");
    return;
  }
  switch (request.kind) {
    case FormingRequest::Kind::greet:
      servers_[server].connected = true;
      servers_[server].incarnation = reply.identity.incarnation;
      take_steps(assembly_->on_identity(server, reply.identity));
      break;
    case FormingRequest::Kind::propose:
      if (context_.planted(Plant::group_activated_unseen) &&
          reply.identity.proposed == request.group) {
        ask(server, {FormingRequest::Kind::activate, servers_[server].incarnation, request.group});
      }
      take_steps(assembly_->on_proposed(server, *reply.identity.proposed));
      break;
    case FormingRequest::Kind::activate:
      take_steps(assembly_->on_activated(server));
      break;
    case FormingRequest::Kind::vote:
      votes_.insert(server);
      if (votes_.size() >= majority(list_.size())) {
        context_.counts.add(Seen::forming_majorities);
        served_ = served_ || context_.healed;
      }
      break;
  }
}

void FormingClient::lose(std::size_t server, const std::string& why) {
  note("loses server " + std::to_string(server) + ": " + why);
  servers_[server].connected = false;
  servers_[server].connection = ++connections_;
  assembly_->on_down(server, why);
  const std::uint64_t process = process_;
  context_.after(between(context_.random, Nanoseconds(1), context_.scenario.poll),
                 [this, process, server] {
                   if (assembly_ && process == process_ && !servers_[server].connected) {
                     connect(server);
                   }
                 });
}

void FormingClient::take_steps(const std::vector<GroupStep>& steps) {
  for (const GroupStep& step : steps) {
    const bool proposes = step.kind == GroupStep::Kind::propose;
    note((proposes ? "proposes " : "activates ") + step.group.id + " on " +
         std::to_string(step.server));
    if (proposes) {
      context_.judge.on_formed_anew(name_, remembered_, context_.now());
    }
    ask(step.server, {proposes ? FormingRequest::Kind::propose : FormingRequest::Kind::activate,
                      servers_[step.server].incarnation, step.group});
  }
  check();
}

void FormingClient::check() {
  if (const AssemblyProblem* problem = assembly_->fatal_problem()) {
    note("says: " + problem->text);
    context_.counts.add(Seen::forming_refusals);
    refused_ = refused_ || began_healed_;
    end_process();
    context_.after(between(context_.random, context_.scenario.poll, context_.scenario.poll * 10),
                   [this] { start(); });
    return;
  }
  if (assembly_->group()) {
    context_.judge.on_used(name_, remembered_, assembly_->group()->id, context_.now());
    if (!remembered_) {
      note("has group " + assembly_->group()->id);
    }
    remembered_ = assembly_->group()->id;
  }
}

void FormingClient::poll(std::uint64_t process) {
  if (!assembly_ || process != process_) {
    return;
  }
  if (context_.healed && !began_healed_ && reported()) {
    end_process();  // what it saw of stores that were wiped since is old: it is started again
    start();
    return;
  }
  ask_for_votes();
  context_.after(between(context_.random, context_.scenario.poll / 2, context_.scenario.poll),
                 [this, process] { poll(process); });
}

void FormingClient::ask_for_votes() {
  for (std::size_t server = 0; server < servers_.size(); ++server) {
    if (servers_[server].connected && assembly_->votes(server)) {
      ask(server, {FormingRequest::Kind::vote, servers_[server].incarnation, *assembly_->group()});
    }
  }
}

}  // namespace dexlock::sim
