#include "server/line_server.hpp"

#include <algorithm>
#include <list>
#include <utility>

#include "protocol/record/lock_name.hpp"
#include "protocol/wire/greeting_line.hpp"
#include "protocol/wire/line_fields.hpp"
#include "protocol/wire/reply_line.hpp"
#include "server/vote_problem.hpp"
#include "store/overflow_access.hpp"

namespace dexlock {
namespace {

// Other requests wait while one slice of names is read.
constexpr std::size_t kNamesInSlice = 1000;

// How many of the first requests load records of the same place.
std::size_t loads_in(std::span<const NumberedRequest> requests) {
  const auto* first = std::get_if<LoadRecords>(&requests.front().line);
  const auto other = std::ranges::find_if_not(requests, [&](const NumberedRequest& request) {
    const auto* load = std::get_if<LoadRecords>(&request.line);
    return first != nullptr && load != nullptr && load->where == first->where;
  });
  return static_cast<std::size_t>(other - requests.begin());
}

}  // namespace

LineServer::Greeted LineServer::greet(const std::filesystem::path& path) {
  const auto identity = acceptor_.identity();
  if (!identity) {
    // Who failed once is about to be started anew.
    return {trouble_line(identity.error(), acceptor_.store().has_failed()), false};
  }
  Greeting greeting{.format = "lmdb",
                    .incarnation = identity->incarnation,
                    .boot = BootId{acceptor_.store().boot()},
                    .sync = "file",
                    .proposed = identity->proposed,
                    .sealed = identity->sealed,
                    .directory = std::filesystem::absolute(path).string(),
                    .queue = true};
  if (identity->proposed && identity->active) {
    greeting.active = Where{*identity->active, identity->incarnation, identity->proposed->epoch};
  }
  return {greeting_line(greeting) + '\n', true};
}

std::string LineServer::answer(std::string_view line) {
  auto parsed = parse_request_line(line);
  if (!parsed) {
    return reply_line(refusal(parsed.error())) + '\n';
  }
  return answer(*parsed);
}

std::string LineServer::answer(const NumberedRequest& request) {
  if (const auto* one = std::get_if<KeyRequest>(&request.line)) {
    Reply reply = serve_with_overflow(acceptor_, one->where, one->key, one->request);
    return std::visit(
               [&](auto& said) {
                 return reply_line({request.id, std::move(said)});
               },
               reply) +
           '\n';
  }
  return std::move(answer(std::span(&request, 1)).front());
}

// Collects the requests about single locks, which the store runs in one transaction.
class LineServer::Batch {
 public:
  Batch(EmbeddedAcceptor& acceptor, WaitQueues* queues) : acceptor_(acceptor), queues_(queues) {}

  // The arguments must stay valid until the next serve(), which writes the reply to `line`.
  void add(std::uint32_t id, const Where& where, const std::string& key, const Request& request,
           std::string& line, WaitQueues::Instead instead = {}) {
    if (auto* fault = std::get_if<Fault>(&instead)) {
      line = reply_line({id, std::move(*fault)}) + '\n';
      return;
    }
    auto* other = std::get_if<Request>(&instead);
    const bool has_queue = queues_ != nullptr && queues_->has(key);
    asked_.push_back({where, key,
                      other != nullptr ? replaced_.emplace_back(std::move(*other)) : request,
                      has_queue ? nullptr : &line, id});
    replies_.push_back({&line, &request});
    if (asked_.size() == Storage::kItemsMax) {
      serve();
    }
  }

  // Returns the stored state after the last request, if that is known.
  std::optional<NamedState> serve() {
    const bool keeps_order = acceptor_.store().in_batch();  // Otherwise, the reads run first.
    std::optional<NamedState> last;
    std::vector<Reply> replies = asked_.empty() ? std::vector<Reply>() : acceptor_.serve(asked_);
    for (std::size_t i = 0; i < replies.size(); ++i) {
      const auto& [line, request] = replies_[i];
      if (!line->empty()) {
        continue;
      }
      if (auto* answer = std::get_if<Answer>(&replies[i]);
          answer != nullptr && queues_ != nullptr) {
        if (keeps_order && i + 1 == replies.size()) {
          last.emplace(asked_[i].name, answer->state);
        }
        queues_->show(asked_[i].name, answer->state, request);
      }
      *line = std::visit(
                  [&](auto& said) {
                    return reply_line({asked_[i].number, std::move(said)});
                  },
                  replies[i]) +
              '\n';
    }
    asked_.clear();
    replies_.clear();
    replaced_.clear();
    return last;
  }

 private:
  struct Wanted {
    std::string* line;
    const Request* request;
  };

  EmbeddedAcceptor& acceptor_;
  WaitQueues* queues_;
  std::vector<EmbeddedAcceptor::Asked> asked_;
  std::vector<Wanted> replies_;
  std::list<Request> replaced_;
};

std::vector<std::string> LineServer::answer(std::span<const NumberedRequest> requests,
                                            std::span<const std::uint64_t> from) {
  static const Request kLook = Read{};
  std::vector<std::string> lines(requests.size());
  Batch batch(acceptor_, queues_);
  const Nanoseconds now = acceptor_.store().steady_now();
  const auto here = from.empty() ? std::nullopt : std::optional(acceptor_.place());
  for (std::size_t at = 0; at < requests.size(); ++at) {
    const auto& [id, line] = requests[at];
    if (here) {
      queues_->heard(from[at], now);
    }
    if (const std::size_t loads = loads_in(requests.subspan(at)); loads > 0) {
      load(requests.subspan(at, loads), std::span(lines).subspan(at, loads));
      at += loads - 1;
    } else if (const auto* one = std::get_if<KeyRequest>(&line)) {
      batch.add(id, one->where, one->key, one->request, lines[at],
                here && *here == one->where ? queues_->apply(from[at], *one, now)
                                            : WaitQueues::Instead());
    } else if (const auto* watched = std::get_if<Watch>(&line)) {
      batch.add(id, watched->where, watched->key, kLook, lines[at]);
    } else {
      lines[at] = answer_other(requests[at]);
    }
  }
  last_shown_ = batch.serve();
  return lines;
}

// All of them share the commits.
void LineServer::load(std::span<const NumberedRequest> requests, std::span<std::string> lines) {
  std::vector<const LoadRecords*> loads;
  for (const NumberedRequest& request : requests) {
    loads.push_back(&std::get<LoadRecords>(request.line));
  }
  const auto done = acceptor_.load_records(loads);
  for (std::size_t i = 0; i < requests.size(); ++i) {
    lines[i] = (done ? reply_line({requests[i].id, Pong{}})
                     : reply_line({requests[i].id, fault_of(done.error())})) +
               '\n';
  }
}

std::string LineServer::read_sealed(std::uint32_t id, const ReadSealed& asked) {
  const auto found = acceptor_.read_sealed(asked);
  return found ? sealed_lines(id, found->parts, found->more)
               : reply_line({id, fault_of(found.error())}) + '\n';
}

std::string LineServer::answer_other(const NumberedRequest& request) {
  const std::uint32_t id = request.id;
  if (const auto* entered = std::get_if<EnterGroup>(&request.line)) {
    return change_group(id, {.kind = GroupStep::Kind::enter, .group = entered->group});
  }
  if (const auto* begun = std::get_if<BeginEpoch>(&request.line)) {
    return change_group(
        id, {.kind = GroupStep::Kind::begin, .group = {.id = begun->group, .epoch = begun->epoch}});
  }
  if (const auto* asked = std::get_if<ReadSealed>(&request.line)) {
    return read_sealed(id, *asked);
  }
  if (const auto* proposed = std::get_if<ProposeGroup>(&request.line)) {
    return change_group(id, {.kind = GroupStep::Kind::propose,
                             .group = {proposed->group, proposed->epoch, proposed->members}});
  }
  if (const auto* activated = std::get_if<ActivateGroup>(&request.line)) {
    return change_group(
        id, {.kind = GroupStep::Kind::activate, .group = {activated->group, activated->epoch, {}}});
  }
  if (const auto* listed = std::get_if<ListKeys>(&request.line)) {
    return list_keys(request, listed->where);
  }
  if (const auto* closed = std::get_if<CloseToNewNames>(&request.line)) {
    const auto done = acceptor_.close_to_new_names(*closed);
    return done ? list_keys(request, closed->where)
                : reply_line({id, Fault{FaultKind::not_member, done.error().text}}) + '\n';
  }
  if (const auto* asked = std::get_if<ListHolds>(&request.line)) {
    return list_holds(id, *asked);
  }
  const auto line_of = [id](const auto& told) { return reply_line({id, told}) + '\n'; };
  if (const auto* asked = std::get_if<AskQuiet>(&request.line)) {
    return std::visit(line_of, acceptor_.quiet(asked->where, asked->key));
  }
  if (const auto* asked = std::get_if<BriefBeats>(&request.line)) {
    return std::visit(line_of, acceptor_.note(*asked));
  }
  if (const auto* asked = std::get_if<PruneRequest>(&request.line)) {
    return std::visit(line_of, acceptor_.prune(*asked));
  }
  if (std::holds_alternative<AskFacts>(request.line)) {
    const SelfReport report = check_health();
    ServerFacts facts = acceptor_.facts();
    add_self_report(facts, report);
    return reply_line({id, std::move(facts)}) + '\n';
  }
  return reply_line({id, Pong{}}) + '\n';
}

SelfReport LineServer::check_health() {
  SelfReport report = report_ ? report_() : SelfReport();
  if (std::string problem = store_problem(); !problem.empty()) {
    report.problem = std::move(problem);
  }
  // This is only a warning, because the locks that have not moved yet still need this server.
  if (const std::string where_to = acceptor_.migration_target(); !where_to.empty()) {
    report.warning.append(report.warning.empty() ? "" : "; ")
        .append("this server refuses new lock names because its locks are migrating " + where_to);
  }
  return report;
}

std::string LineServer::store_problem() {
  const auto identity = acceptor_.identity();
  const auto writable = identity ? writes_.check(acceptor_) : std::unexpected(identity.error());
  return writable ? vote_problem(*identity, expected_) : writable.error().text;
}

std::string LineServer::list_keys(const NumberedRequest& request, const Where& where) {
  std::optional<NameListing> listing = NameListing{request.id, where, ""};
  std::string out = next_names(listing);
  while (listing && !in_slices_) {
    out += next_names(listing);
  }
  if (listing) {
    listings_.insert_or_assign(&request, std::move(*listing));
  }
  return out;
}

std::optional<NameListing> LineServer::take_listing(const NumberedRequest& request) {
  auto found = listings_.extract(&request);
  return found ? std::optional(std::move(found.mapped())) : std::nullopt;
}

std::string LineServer::next_names(std::optional<NameListing>& listing) {
  const std::uint32_t id = listing->id;
  auto names = acceptor_.names_after(listing->where, listing->after, kNamesInSlice);
  if (!names) {
    listing.reset();
    return reply_line({id, Fault{FaultKind::not_member, names.error().text}}) + '\n';
  }
  if (names->size() == kNamesInSlice) {
    listing->after = names->back();
  } else {
    listing.reset();
  }
  std::erase(*names, kSuccessorKey);
  std::string out;
  for (Keys& keys : keys_in_lines(std::move(*names))) {
    keys.more = keys.more || listing.has_value();
    out += reply_line({id, std::move(keys)}) + '\n';
  }
  return out;
}

std::string LineServer::list_holds(std::uint32_t id, const ListHolds& asked) {
  auto holds = acceptor_.holds(asked.where, asked.key);
  if (!holds) {
    return reply_line({id, Fault{FaultKind::not_member, holds.error().text}}) + '\n';
  }
  if (!asked.with_outcomes) {
    for (PastHold& hold : *holds) {
      hold.outcome.reset();  // Older clients cannot read it.
    }
  }
  return reply_line({id, PastHolds{std::move(*holds)}}) + '\n';
}

std::string LineServer::change_group(std::uint32_t id, GroupStep step) {
  const auto known = acceptor_.identity();
  if (step.kind == GroupStep::Kind::activate && known && known->proposed &&
      known->proposed->id == step.group.id && known->proposed->epoch == step.group.epoch) {
    step.group = *known->proposed;  // the members stand in the proposal
  }
  const auto stands = acceptor_.change_group(step);
  if (!stands) {
    const Fault fault = fault_of(stands.error());
    const bool passes = fault.kind == FaultKind::busy || fault.kind == FaultKind::full;
    return reply_line({id, Fault{passes ? fault.kind : FaultKind::refused, fault.text}}) + '\n';
  }
  if (step.kind == GroupStep::Kind::propose || step.kind == GroupStep::Kind::enter) {
    return reply_line({id, GroupStands{stands->id, stands->epoch, stands->members}}) + '\n';
  }
  return reply_line({id, Activated{{stands->id, acceptor_.store().incarnation(), stands->epoch}}}) +
         '\n';
}

std::string trouble_line(const Error& error, bool passes) {
  const char* reason = passes                              ? "later"
                       : error.code == Errc::store_damaged ? "corrupt"
                                                           : "unusable";
  return greeting_line(GreetingTrouble{reason, error.text}) + '\n';
}

}  // namespace dexlock
