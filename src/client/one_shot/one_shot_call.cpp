#include "client/one_shot/one_shot_call.hpp"

#include <algorithm>
#include <utility>

#include "client/host/client_id.hpp"
#include "client/inspect/succession.hpp"
#include "client/limits.hpp"
#include "lock/quorum.hpp"
#include "store/shell_acceptor.hpp"
#include "system/longest_wait.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kWitnessLimit{1'000};   // to greet
constexpr std::chrono::milliseconds kTakeoverLimit{2'000};  // then, to agree

}  // namespace

OneShotCall::OneShotCall(const ClientContext& context, std::string name,
                         const std::optional<KeeperUse>& keeper, Aim aim)
    : context_(context), name_(std::move(name)), news_(context.memory.news()), deadline_(loop_) {
  ClusterOptions options = context.cluster_options();
  options.forms_group = aim == Aim::lock;
  if (options.forms_group) {
    options.complete_change = complete_quietly;
  }
  if (keeper) {
    options.pool = &pool_.emplace(*keeper, context.paths.state_dir);
  }
  cluster_ =
      std::make_unique<Cluster>(loop_, std::move(options),
                                Cluster::Handlers{
                                    .on_ready =
                                        [this, aim] {
                                          if (aim == Aim::lock) {
                                            auto noted = context_.remember(cluster_->reached());
                                            if (!noted) {
                                              fail_with(noted.error());
                                              return;
                                            }
                                            warnings_ = std::move(*noted);
                                          }
                                          handlers_.on_ready();
                                        },
                                    .on_fatal = [this](const Error& error) { fail_with(error); },
                                    .on_change =
                                        [this](std::size_t server) {
                                          if (driver_) {
                                            driver_->recall(server);
                                            look_at_witnesses();
                                          }
                                          handlers_.on_change();
                                        },
                                });
}

OneShotCall::~OneShotCall() {
  if (pool_ && !error_) {
    driver_.reset();
    handlers_ = {.on_ready = [] {}, .on_event = [](const Event&) {}, .on_change = [] {}};
    cluster_->forget_requests();
    loop_.restart();
    loop_.poll();  // what is being sent is not left in part
    cluster_->hand_back_connections();
  }
}

bool OneShotCall::run(std::chrono::milliseconds limit, Handlers handlers) {
  handlers_ = std::move(handlers);
  finished_ = false;
  loop_.restart();
  cluster_->open();
  return run_loop(limit);
}

bool OneShotCall::again(std::chrono::milliseconds limit, const std::function<void()>& begin,
                        std::function<void(const Event&)> on_event) {
  handlers_ = Handlers{.on_ready = [] {}, .on_event = std::move(on_event), .on_change = [] {}};
  finished_ = false;
  loop_.restart();
  begin();
  return run_loop(limit);
}

void OneShotCall::switch_to(std::string name) {
  driver_.reset();
  held_by_dead_.reset();
  name_ = std::move(name);
}

bool OneShotCall::run_loop(std::chrono::milliseconds limit) {
  end_within(limit);
  loop_.run();
  return finished_;
}

void OneShotCall::end_within(std::chrono::milliseconds limit) {
  deadline_.expires_after(countable(limit));
  deadline_.async_wait([this](const boost::system::error_code& error) {
    if (!error) {
      loop_.stop();
    }
  });
}

void OneShotCall::tell_the_rest(std::chrono::milliseconds limit) {
  handlers_ = {.on_ready = [] {}, .on_event = [](const Event&) {}, .on_change = [] {}};
  loop_.restart();
  const auto until = std::chrono::steady_clock::now() + limit;
  while (cluster_->awaits_answers() && loop_.run_one_until(until) != 0) {
  }
}

void OneShotCall::finish() {
  finished_ = true;
  loop_.stop();
}

void OneShotCall::finish_unless_dead(const Record& record) {
  if (asked_again_ || !driver_->awaits_witness(record)) {
    finish();
    return;
  }
  held_by_dead_ = record;
  end_within(kWitnessLimit);
}

void OneShotCall::look_at_witnesses() {
  if (!held_by_dead_ || driver_->awaits_witness(*held_by_dead_)) {
    return;
  }
  held_by_dead_.reset();
  asked_again_ = true;
  for (std::size_t server = 0; server < cluster_->size(); ++server) {
    driver_->recall(server);
  }
  end_within(kTakeoverLimit);
  driver_->acquire(Patience::once);
}

void OneShotCall::fail_with(Error error) {
  if (!error_) {
    error_ = std::move(error);
  }
  loop_.stop();
}

LockDriver& OneShotCall::drive(Claim claim, Terms terms, Nanoseconds step, std::string who,
                               const OwnerState& state) {
  return drive({.name = name_,
                .claim = std::move(claim),
                .terms = terms,
                .who = std::move(who),
                .step = step,
                .seen = context_.memory.seen(key_file_name(name_))},
               [&state](const Saved& saved) { return state.save(saved); });
}

LockDriver& OneShotCall::drive_apart(bool queues) {
  return drive({.name = name_,
                .claim = {.client = draw_client_id()},
                .terms = {.lease = kShortestLease},
                .who = {},
                .queues = queues,
                .fences = true,  // whom a holder had to fence is still to be found
                .seen = context_.memory.seen(key_file_name(name_))},
               {});
}

LockDriver& OneShotCall::drive(LockDriverOptions options,
                               std::function<Result<void>(const Saved&)> save) {
  driver_ = std::make_unique<LockDriver>(
      loop_, *cluster_, std::move(options),
      LockDriver::Handlers{.on_event = [this](const Event& event) { handlers_.on_event(event); },
                           .save = std::move(save),
                           .on_save_failed = [this](const Error& error) { fail_with(error); }});
  return *driver_;
}

bool OneShotCall::hopeless() const {
  if (cluster_->may_learn_of_members()) {
    return false;
  }
  std::size_t down = 0;
  for (std::size_t server = 0; server < cluster_->size(); ++server) {
    down += cluster_->view(server, name_).down ? 1U : 0U;
  }
  // Without a group known to be active all servers are needed: it is formed by all of them, or not
  // at all.
  const bool no_majority = cluster_->size() - down < majority(cluster_->size()) ||
                           !cluster_->assembly().lost_majority().empty();
  return no_majority || (!cluster_->group() && cluster_->settled() && down > 0);
}

bool OneShotCall::finds_nothing() const {
  if (!cluster_->settled() || cluster_->group() || cluster_->assembly().fatal_problem()) {
    return false;
  }
  for (std::size_t server = 0; server < cluster_->size(); ++server) {
    if (cluster_->view(server, name_).down) {
      return false;
    }
  }
  return true;
}

Error OneShotCall::why_no_quorum() const {
  if (std::string lost = cluster_->assembly().lost_majority(); !lost.empty()) {
    return Error{Errc::no_quorum, std::move(lost)};
  }
  std::string down;
  bool all_configuration = true;
  bool denied = false;
  std::size_t refused = 0;
  for (std::size_t server = 0; server < cluster_->size(); ++server) {
    const auto view = cluster_->view(server, name_);
    if (view.down) {
      down += " | " + view.down->text;
      const bool is_configuration = must_correct(view.down->code);
      denied = denied || view.down->code == Errc::not_permitted;
      all_configuration = all_configuration && is_configuration;
      refused += is_configuration ? 1U : 0U;
    } else if (!view.greeting) {
      down += " | " + view.shown + ": no answer yet" + view.instead_of_greeting;
      all_configuration = false;
    } else if (!view.fault.empty()) {
      down += " | " + view.fault;
      all_configuration = false;
    }
  }
  // Where a majority has refused, no answer of the others makes another try useful.
  const bool useless = (all_configuration && !down.empty()) ||
                       cluster_->size() - refused < majority(cluster_->size());
  const Errc code = !useless ? Errc::no_quorum : denied ? Errc::not_permitted : Errc::bad_config;
  if (!cluster_->group() && !context_.memory.group()) {
    return Error{code, down.empty() ? cluster_->assembly().waiting_for()
                                    : "some lock servers are unavailable" + down};
  }
  const std::string needed = " (" + std::to_string(majority(cluster_->size())) + " of " +
                             std::to_string(cluster_->size()) + " needed)";
  for (const AssemblyProblem& problem : cluster_->assembly().problems()) {  // who has no vote
    down += " | " + problem.text;
  }
  return Error{code, std::string("too few lock servers ") +
                         (down.empty() ? "answered in time" : "are available") + needed + down};
}

void OneShotCall::collect_warnings(Remarks& remarks) const {
  remarks.warnings.insert(remarks.warnings.end(), warnings_.begin(), warnings_.end());
}

void OneShotCall::collect_remarks(Remarks& remarks) const {
  collect_warnings(remarks);
  if (cluster_->has_moved() && cluster_->group()) {
    static_cast<void>(context_.remember(cluster_->reached()));
  }
  if (const auto news = news_ ? news_ : context_.memory.members().news();
      news && cluster_->group()) {  // once: now they are remembered
    remarks.warnings.push_back(*news);
  }
  for (std::size_t server = 0; server < cluster_->size(); ++server) {
    const auto view = cluster_->view(server, name_);
    if (view.down) {
      remarks.notes.push_back(view.down->text);
    } else if (view.greeting) {
      remarks.notes.push_back(view.shown + ": " + view.greeting->format + " store in " +
                              view.greeting->directory + ", sync " + view.greeting->sync +
                              (view.votes ? "" : ", no vote"));
    }
  }
  for (const AssemblyProblem& problem : cluster_->assembly().problems()) {
    remarks.notes.push_back(problem.text);
  }
  if (pool_ && !pool_->note().empty()) {
    remarks.notes.push_back(pool_->note());
  }
}

void OneShotCall::remember() const {
  if (driver_) {
    context_.memory.remember_seen(key_file_name(name_), driver_->seen());
  }
}

}  // namespace dexlock
