#include "client/engine/cluster.hpp"

#include <algorithm>
#include <utility>

#include "base/digest.hpp"
#include "client/config/data_loss_advice.hpp"
#include "client/engine/exclusion_notice.hpp"
#include "protocol/record/quorum.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kFirstRetry{200};
constexpr std::chrono::milliseconds kLongestRetry{15000};
constexpr std::uint32_t kRetryDoublings = 7;
// Connecting to a native server is cheap, and in a rolling restart it is needed again very soon.
constexpr std::chrono::milliseconds kLongestSocketRetry{1000};

}  // namespace

ClusterOptions cluster_options(const ClientContext& context) {
  if (context.begins_anew) {
    return {.config = context.config, .remembered_group = {}};
  }
  ClusterOptions options{.config = context.present_config(),
                         .remembered_group = context.memory.group(),
                         .link_state = context.memory.link_state(),
                         .listed = context.config.servers};
  if (options.config.servers != context.config.servers) {
    options.known_epoch = context.memory.members().epoch_of_instead();
  }
  return options;
}

std::string group_digest(std::string_view text) { return sha256_hex(text).substr(0, 24); }

Cluster::Cluster(Runtime& runtime, ClusterOptions options, Handlers handlers)
    : runtime_(runtime),
      options_(std::move(options)),
      handlers_(std::move(handlers)),
      assembly_(shown_names(options_.config), options_.remembered_group, group_digest),
      search_(runtime, options_.config,
              {.on_found = [this](const ServerEntry& entry, const ServerIdentity& found,
                                  Clock::duration took) { on_found(entry, found, took); },
               .on_settled = [this] { on_search_settled(); }}),
      timer_(runtime, [this] { on_timer(); }) {
  assembly_.set_loss_advice(data_loss_advice(options_.config));
  if (options_.config.servers.front().capabilities.hides_group) {
    assembly_.set_external();
  }
  pool_.pool = options_.pool;
  if (options_.listed.empty()) {
    options_.listed = options_.config.servers;
  }
  // A list that this host has saved may name one member twice, and the user cannot correct that.
  has_replaced_addresses_ = options_.listed != options_.config.servers;
  add_known_addresses(options_.listed);
  make_links();
}

void Cluster::make_links() {
  for (Server& server : servers_) {
    server.link->close();
    close_overdue(server);
  }
  servers_ = std::vector<Server>(options_.config.servers.size());
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    servers_[index].shown = options_.config.servers[index].shown;
    servers_[index].call_delay = std::make_shared<ReplyDelay>(options_.assumed_delay);
    servers_[index].link = make_link(index);
    size_windows(index);
  }
  add_known_addresses(options_.config.servers);
}

// The caller makes the new link the server's current one.
std::unique_ptr<Link> Cluster::make_link(std::size_t index) {
  const std::uint64_t id = servers_[index].link_id = ++links_made_;
  Link::Handlers handlers{.call_delay = servers_[index].call_delay};
  handlers.on_greeting = [this, index, id](const LinkGreeting& greeting) {
    servers_[index].link_id == id ? on_greeting(index, greeting)
                                  : on_overdue_greeting(index, id, greeting);
  };
  handlers.on_down = [this, index, id](Error why) {
    servers_[index].link_id == id ? on_link_down(index, std::move(why))
                                  : on_overdue_down(index, id, std::move(why));
  };
  handlers.longest_wait = [this] { return longest_lease_ / 4; };
  if (!options_.passive) {
    handlers.on_silent = [this, index, id](Error why) {
      if (servers_[index].link_id == id) {
        on_silence(index, std::move(why));
      }
    };
  }
  return runtime_.make_link(options_.config, index, std::move(handlers),
                            {.pool = options_.pool != nullptr ? &pool_ : nullptr,
                             .link_state = options_.link_state,
                             .looks = !options_.forms_group,
                             .shared = &shared_by_links_});
}

void Cluster::open() {
  for (Server& server : servers_) {
    open(server);
  }
  schedule_timer();
}

void Cluster::connect(std::size_t index) {
  disconnect(index);
  open(servers_[index]);
}

void Cluster::open(Server& server) {
  server.greeted_after.reset();
  server.opening = true;
  server.opened = runtime_.steady_now();
  // An overdue attempt stays open, so an earlier delay need not postpone the next attempt.
  server.greet_by =
      server.opened + ReplyDelay(options_.assumed_delay).limit(options_.greeting_limit);
  pool_.taken = false;
  server.link->open();
  // A passive cluster's link checks an old greeting before it reports it.
  server.kept = pool_.taken && !options_.passive;
}

void Cluster::disconnect(std::size_t index) {
  Server& server = servers_[index];
  server.connected = false;
  server.opening = false;
  server.announced = false;
  server.group_steps = 0;
  ++server.disconnects;
  std::erase_if(server.late, [&](const auto& one) { return one.second.link_id == server.link_id; });
  server.link->close();
  for (auto& [_, watched] : watched_) {
    watched.asked[index] = false;
  }
  server.watch_changes = 0;
  std::erase_if(server.lane(Traffic::ordinary).backlog,
                [](const Pending& waiting) { return waiting.watch != nullptr; });
  if (size() == 1) {
    fail_unsent_accepts();
  }
}

void Cluster::hand_back_connections() {
  for (Server& server : servers_) {
    if ((server.connected || server.opening) && server.silent == 0 && !told_fatal_) {
      server.link->keep();
    }
  }
}

void Cluster::forget_requests() {
  alive_.forget();
  search_.probe({});
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    drop_requests(index);
  }
}

void Cluster::reconnect_now() {
  for (Server& server : servers_) {
    if (!server.connected && !server.opening) {
      server.open_again = std::min(server.open_again, server.opened + kHurry);
    }
  }
  schedule_timer();
}

Cluster::ServerView Cluster::view(std::size_t index, const std::string& name) const {
  const Server& server = servers_.at(index);
  ServerView view{server.shown, server.greeting, server.down, assembly_.votes(index), "",
                  "",           server.failed_at};
  view.is_silent = server.silent > 0;
  if (!server.pending.empty()) {
    view.unanswered_for = runtime_.steady_now() - server.pending.front().since;
  }
  if (may_be_replaced(index)) {
    view.down.reset();  // The member may answer at another address in a moment.
  }
  if (server.opening || capabilities(index).is_external) {
    view.instead_of_greeting = server.link->instead_of_greeting();
  }
  if (const auto fault = server.faults.find(name);
      server.connected && fault != server.faults.end()) {
    view.fault = fault->second.text;
    if (fault->second.kind == FaultKind::denied) {
      view.down = Error{Errc::not_permitted, view.fault};
    }
  }
  return view;
}

bool Cluster::lacks_queue() const {
  return std::ranges::any_of(servers_, [](const Server& server) {
    return server.greeting && !server.greeting->store.has_queue;
  });
}

bool Cluster::lets_waiters_sleep() const {
  return all_servers(config(), &Capabilities::keeps_waiters) &&
         std::ranges::all_of(servers_, [](const Server& server) {
           return !server.greeting || server.greeting->queue;
         });
}

bool Cluster::pushes() const { return all_servers(config(), &Capabilities::notifies); }

bool Cluster::all_up() const {
  return std::ranges::all_of(servers_, [](const Server& server) {
    return (server.connected || !server.down) && server.silent == 0;
  });
}

bool Cluster::settled() const {
  if (!group() && (complete_at_ || completer_)) {
    return false;  // The group becomes known when its change has been completed.
  }
  return !moves_ && !search_.is_under_way() &&
         std::ranges::all_of(servers_, [](const Server& server) {
           return (server.connected || server.down) && server.group_steps == 0 &&
                  !server.replacement;
         });
}

void Cluster::on_greeting(std::size_t index, const LinkGreeting& greeting) {
  Server& server = servers_[index];
  if (is_outdated(index, greeting.identity)) {
    greet_anew(index, {});
    return;
  }
  if (is_reached_elsewhere(index, greeting.identity.incarnation)) {
    on_down(index, Error{Errc::no_quorum,
                         server.shown + ": this is the same server as another entry in the list"});
    return;
  }
  if (greeting.identity.active) {  // Otherwise, it may be waiting for a write that forms the group.
    close_overdue(server, server.overdue_attempt.id);
  }
  if (server.greeting && (server.greeting->boot != greeting.boot ||
                          server.greeting->identity.incarnation != greeting.identity.incarnation)) {
    close_overdue(server);
  }
  server.replacement.reset();
  server.connected = true;
  server.opening = false;
  server.refuses_many_beats = false;
  server.failures = 0;
  server.silent = 0;
  server.greeting = greeting;
  server.down.reset();
  server.faults.clear();
  server.greeted_after = runtime_.steady_now() - server.opened;
  const bool awaits_voter = has_moved_ && told_ready_ && voters() == 0;
  take_steps(assembly_.on_identity(index, greeting.identity));
  if (awaits_voter && !moves_ && voters() > 0) {
    followers_.notify_all([](Follower& follower) { follower.on_new_address(); });
  }
  if (options_.passive) {
    handlers_.on_change(index);
    return;
  }
  for (std::size_t other = 0; other < servers_.size(); ++other) {
    if (servers_[other].connected && capabilities(other).reports_exclusion) {
      notify_if_excluded(*servers_[other].link, *servers_[other].greeting, group(),
                         options_.remembered_group);
    }
  }
  if (assembly_.is_between(index)) {
    greet_anew(index, has_majority() ? kLongestRetry : kBetweenEpochs);
  }
  if (!moves_ && (server.connected || has_majority())) {
    fail_held_back(index);
  }
}

// A connection from the pool repeats the greeting that an earlier process received. If that names a
// group of another size, it is probably from before a membership change.
bool Cluster::is_outdated(std::size_t index, const ServerIdentity& identity) const {
  return servers_[index].kept && identity.active && identity.proposed &&
         identity.proposed->members.size() != servers_.size();
}

// The end of a connection from the pool says nothing about the server: its epoch may be over.
void Cluster::on_link_down(std::size_t index, Error why) {
  if (servers_[index].kept && servers_[index].connected) {
    hold_back_sent(index, why.text);
    greet_anew(index, {});
  } else {
    on_down(index, std::move(why));
  }
}

void Cluster::on_down(std::size_t index, Error why) {
  Server& server = servers_[index];
  const bool was_connected = server.connected;
  disconnect(index);
  if (server.replacement) {
    replace_address(index, *server.replacement);
    if (server.opening) {
      return;
    }
  }
  assembly_.on_down(index, why.text);
  const bool is_cheap = capabilities(index).reconnects_cheaply && !must_correct(why.code);
  const auto wait = std::min(is_cheap ? kLongestSocketRetry : kLongestRetry,
                             kFirstRetry * (1U << std::min(server.failures, kRetryDoublings)));
  ++server.failures;
  server.failed_at = runtime_.steady_now();
  server.open_again = server.failed_at + wait;
  server.down = std::move(why);
  if (was_connected && !has_majority()) {
    reconnect_now();  // A server that failed earlier may be back.
  }
  follow_group();
  // Requests wait for a better address only if they could not succeed without this server.
  std::size_t usable = 0;
  for (std::size_t other = 0; other < servers_.size(); ++other) {
    usable += takes_requests(other) ? 1U : 0U;
  }
  if (may_be_replaced(index) && usable < majority(servers_.size())) {
    hold_back_sent(index, server.down->text);
  } else {
    fail_pending(index, false, server.down->text);
  }
  check();
  schedule_timer();
  handlers_.on_change(index);
}

void Cluster::take_steps(std::vector<GroupStep> steps) {
  if (!options_.forms_group) {
    std::erase_if(steps, [](const auto& step) { return step.kind != GroupStep::Kind::look; });
  }
  if (!steps.empty() && steps.front().kind == GroupStep::Kind::propose && !address_checked_ &&
      is_single_network_address(options_.config)) {
    check_address(std::exchange(steps, {}));
  }
  for (const GroupStep& step : steps) {
    formed_ = formed_ || step.kind == GroupStep::Kind::propose;
    ++servers_[step.server].group_steps;
    const std::uint64_t disconnects = servers_[step.server].disconnects;
    servers_[step.server].link->change_group(
        step, [this, step, disconnects](const Result<Group>& stands) {
          Server& server = servers_[step.server];
          if (!server.connected || server.disconnects != disconnects) {
            return;
          }
          --server.group_steps;
          if (!stands) {
            on_down(step.server, stands.error());
          } else if (step.kind == GroupStep::Kind::propose && stands->epoch > Epoch{1}) {
            // The group has formed and changed since the handshake, which is now outdated.
            greet_anew(step.server, {});
          } else if (step.kind == GroupStep::Kind::propose) {
            take_steps(assembly_.on_proposed(step.server, *stands));
          } else if (step.kind == GroupStep::Kind::activate) {
            take_steps(assembly_.on_activated(step.server));
          }
        });
    if (options_.passive) {
      servers_[step.server].opening = true;
      handlers_.on_change(step.server);
    }
  }
  if (options_.passive) {
    return;
  }
  follow_group();
  check();
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    if (takes_requests(index)) {
      servers_[index].member = servers_[index].greeting->identity.incarnation;
    }
    flush(index);
  }
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    handlers_.on_change(index);
  }
}

void Cluster::check_address(std::vector<GroupStep> proposals) {
  ++servers_.front().group_steps;
  address_check_ = std::make_unique<SingleAddressCheck>(
      runtime_, options_.config, servers_.front().greeting->identity.incarnation,
      std::max(
          options_.greeting_limit,
          std::chrono::ceil<std::chrono::milliseconds>(
              ReplyDelay::kTolerance * servers_.front().greeted_after.value_or(Clock::duration()))),
      [this, proposals = std::move(proposals),
       opened = servers_.front().opened](const Result<void>& same) {
        Server& server = servers_.front();
        if (!same && !std::exchange(told_fatal_, true)) {
          handlers_.on_fatal(same.error());
        } else if (!told_fatal_ && server.connected && server.opened == opened) {
          --server.group_steps;
          address_checked_ = true;
          take_steps(proposals);
        }
      });
}

// Tells at most once that the group is ready, or that this list must not be used.
void Cluster::check() {
  if (const AssemblyProblem* problem = assembly_.fatal_problem(); problem && !told_fatal_) {
    told_fatal_ = true;
    handlers_.on_fatal(Error{Errc::bad_config, problem->text});
    return;
  }
  // The host saves the new list when the group is ready, and an announced change may never begin.
  const bool has_begun = !has_moved_ || voters() > 0;
  if (group() && has_begun && !moves_ && !told_ready_ && !told_fatal_) {
    told_ready_ = true;
    handlers_.on_ready();
  }
}

void Cluster::schedule_timer() {
  if (options_.passive) {
    return;
  }
  auto soonest = complete_at_.value_or(Clock::time_point::max());
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    const Server& server = servers_[index];
    if (!server.connected) {
      soonest = std::min(soonest, server.opening ? server.greet_by : server.open_again);
    }
    if (server.opening && !is_missing(index)) {
      soonest = std::min(soonest, server.opened + kSlowConnection);
    }
    for (const Pending& pending : server.pending) {
      soonest = std::min(soonest, deadline(server, pending));
    }
    if (is_left_behind(index)) {
      soonest = std::min(soonest, server.opened + kLongestRetry);
    }
  }
  if (soonest < timer_.expiry()) {  // Otherwise, the earlier expiry sets the timer again.
    timer_.set(soonest);
  }
}

void Cluster::on_timer() {
  former_links_.clear();
  const auto now = runtime_.steady_now();
  if (complete_at_ && *complete_at_ <= now) {
    complete_change();
  }
  for (std::size_t index = 0; index < servers_.size(); ++index) {
    Server& server = servers_[index];
    if (is_left_behind(index) && server.opened + kLongestRetry <= now) {
      greet_anew(index, {});
    }
    if (!server.connected && !server.opening && server.open_again <= now) {
      open(server);
    } else if (server.opening && server.greet_by <= now) {
      on_silence(index,
                 Error{Errc::no_quorum,
                       server.shown + ": connected, but received no response from a lock server" +
                           server.link->instead_of_greeting()});
    }
    expire_requests(index);
    fill_windows(index);
  }
  if (std::ranges::any_of(servers_, &Server::opening)) {
    follow_group();  // A connection may have become too slow to wait for.
  }
  search_addresses();
  schedule_timer();
}

}  // namespace dexlock
