#include "client/backends/local/local_session.hpp"

#include <algorithm>
#include <iterator>
#include <span>

#include "base/try.hpp"
#include "os/small_file.hpp"
#include "protocol/wire/sealed_text.hpp"
#include "store/overflow_access.hpp"

namespace dexlock {
namespace {

Told local_fault(const Error& error) {
  return Fault{error.code == Errc::store_gone ? FaultKind::not_member : FaultKind::corrupt,
               error.text};
}

Told answer_without_store(const LocalPlace&, const Ping&) { return Pong{}; }
Told answer_without_store(const LocalPlace& place, const AskFacts&) { return place.facts(); }
Told answer_without_store(const LocalPlace& place, const TryCommit&) {
  const auto creatable = place.is_missing();
  return creatable ? Told(CommitTook{}) : local_fault(creatable.error());
}
template <class Asked>
Told answer_without_store(const LocalPlace&, const Asked&) {
  return Fault{FaultKind::refused, "the store does not exist"};
}

Told answer_from_store(EmbeddedAcceptor& acceptor, const Ping&) {
  const auto identity = acceptor.identity();
  return identity ? Told(Pong{}) : local_fault(identity.error());
}
Told answer_from_store(EmbeddedAcceptor& acceptor, const OneOf<ListKeys, ListLocks> auto& asked) {
  auto names = acceptor.names(asked.where);
  return names ? Told(Keys{std::move(*names), false}) : local_fault(names.error());
}
Told answer_from_store(EmbeddedAcceptor& acceptor, const CloseToNewNames& asked) {
  auto names = acceptor.close_to_new_names(asked);
  return names ? Told(Keys{std::move(*names), false}) : local_fault(names.error());
}
Told answer_from_store(EmbeddedAcceptor& acceptor, const ListHolds& asked) {
  auto holds = acceptor.holds(asked.where, asked.key);
  return holds ? Told(PastHolds{std::move(*holds)}) : local_fault(holds.error());
}
Told answer_from_store(EmbeddedAcceptor& acceptor, const AskFacts&) { return acceptor.facts(); }

Told answer_from_store(EmbeddedAcceptor& acceptor, const AskQuiet& asked) {
  return std::visit([](const auto& told) { return Told(told); },
                    acceptor.quiet(asked.where, asked.key));
}
Told answer_from_store(EmbeddedAcceptor& acceptor, const PruneRequest& asked) {
  return std::visit([](const auto& reply) { return Told(reply); }, acceptor.prune(asked));
}
Told answer_from_store(EmbeddedAcceptor&, const BriefBeats&) {
  return Fault{FaultKind::refused, "this server does not support the query"};
}

Told answer_from_store(EmbeddedAcceptor& acceptor, const ReadSealed& asked) {
  const auto found = acceptor.read_sealed(asked);
  if (!found) {
    return fault_of(found.error());
  }
  SealedRecords sealed{.more = found->more};
  for (const std::string& part : found->parts) {
    auto records = parse_sealed(part);
    if (!records) {
      return Fault{FaultKind::corrupt,
                   "the copy of the locks made for the change of servers is damaged; run "
                   "dex-lock reconfigure again"};
    }
    std::ranges::move(*records, std::back_inserter(sealed.records));
  }
  return sealed;
}
Told answer_from_store(EmbeddedAcceptor& acceptor, const LoadRecords& asked) {
  const LoadRecords* load = &asked;
  const auto done = acceptor.load_records(std::span(&load, 1));
  return done ? Told(Pong{}) : fault_of(done.error());
}
Told answer_from_store(EmbeddedAcceptor& acceptor, const TryCommit&) {
  const auto begun = acceptor.store().steady_now();
  const auto done = acceptor.try_commit();
  return done ? Told(CommitTook{acceptor.store().steady_now() - begun}) : local_fault(done.error());
}

}  // namespace

Result<LinkGreeting> LocalSession::greet(bool creates) {
  auto greeting = open_store(creates);
  if (greeting) {
    return greeting;
  }
  // The store reports a missing permission as an I/O error, but waiting does not cure it.
  const Error& why = greeting.error();
  return fail(is_access_denied(why) ? Errc::not_permitted : why.code,
              place_.shown + ": " + why.text);
}

Result<LinkGreeting> LocalSession::open_store(bool creates) {
  LinkGreeting greeting{.format = "lmdb", .sync = "commit", .directory = place_.directory};
  if (!creates) {
    TRY_ASSIGN(const bool missing, place_.is_missing());
    if (missing) {
      return greeting;
    }
  }
  TRY_ASSIGN(const auto store, place_.open());
  acceptor_ = std::make_unique<EmbeddedAcceptor>(store, /*sole=*/true);
  TRY_ASSIGN(greeting.identity, acceptor_->identity());
  greeting.boot = store->boot();
  return greeting;
}

Reply LocalSession::request(const Where& where, const std::string& name, const Request& request) {
  Reply reply = serve_with_overflow(*acceptor_, where, name, request);
  if (auto* fault = std::get_if<Fault>(&reply)) {
    fault->text = place_.shown + ": " + fault->text;
  }
  return reply;
}

Told LocalSession::ask(const Question& question) {
  Told told = std::visit(
      [&](const auto& asked) {
        return acceptor_ ? answer_from_store(*acceptor_, asked)
                         : answer_without_store(place_, asked);
      },
      question);
  if (auto* fault = std::get_if<Fault>(&told)) {
    fault->text = place_.shown + ": " + fault->text;
  }
  return told;
}

}  // namespace dexlock
