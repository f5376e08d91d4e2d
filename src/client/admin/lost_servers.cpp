#include "client/admin/lost_servers.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <sstream>
#include <utility>
#include <variant>

#include "base/server_message.hpp"
#include "base/try.hpp"
#include "client/admin/lock_sights.hpp"
#include "client/engine/engine_handle.hpp"
#include "client/ops/blocking_engine.hpp"
#include "client/ops/lock_editor.hpp"
#include "protocol/record/change.hpp"

namespace dexlock {
namespace {

constexpr const char* kLostServersLock = "dex-lock/lost-servers";
// A lost server usually stays silent. It gets this long, plus twice the slowest member's handshake.
constexpr std::chrono::milliseconds kLostServerWait{500};

std::set<std::string> lost_addresses(const Record& record, const std::vector<std::string>& more) {
  std::istringstream value(record.data);
  std::set<std::string> addresses(std::istream_iterator<std::string>(value), {});
  addresses.insert(more.begin(), more.end());
  return addresses;
}

Result<Record> read_lost_servers(BlockingQueries& queries) {
  std::vector<ShownState> states;
  Error error{Errc::no_quorum, "no lock server answered"};
  for (const std::size_t server : queries.voters()) {
    queries.read(server, kLostServersLock, [&, server](const Reply& reply) {
      if (const auto* answer = std::get_if<Answer>(&reply)) {
        states.push_back({answer->state, false, server, queries.runtime().now()});
      } else {
        const auto& fault = std::get<Fault>(reply);
        error = {fault.kind == FaultKind::denied ? Errc::not_permitted : Errc::no_quorum,
                 fault.text};
      }
    });
  }
  queries.settle();
  return states.empty() ? std::unexpected(error) : Result<Record>(newest_shown_record(states));
}

Diagnosis diagnose_lost_server(const std::string& address, const FormerMembers::Visit& visit) {
  using enum FormerMembers::Stage;
  const std::string why =
      visit.error.empty() ? "no answer" : without_server_name(visit.error, address);
  Diagnosis found{.check = "group", .server = address};
  switch (visit.stage) {
    case connecting:
    case unreachable:
      found.text = "this former member cannot be reached from here (" + why + ")";
      break;
    case harmless:
      found.text = "no store at this address grants locks of an earlier epoch";
      break;
    case rival:
      found.grade = Grade::fail;
      found.text = "this former member grants locks too, because it was recovered separately";
      found.remedy = "decide which servers to keep, then stop the others and empty their stores";
      break;
    case returned:
      found.grade = Grade::fail;
      found.text = "this former member has returned with its old locks, and may still grant them";
      found.remedy =
          "if the recovery was only a rehearsal on a copy, stop the rehearsal's servers and leave "
          "this one alone; otherwise, run dex-lock retire " +
          address;
      break;
    case retired:
      found.grade = Grade::warn;
      found.text = "this former member had returned with its old locks, and is now retired";
      found.remedy = "check whether a host with the old lock_servers has run a job on it";
      break;
    case retiring:
    case not_retired:
      found.grade = Grade::fail;
      found.text = "this former member has returned and may still grant locks, because it has " +
                   fmt::format("not confirmed its retirement ({})", why);
      found.remedy = "stop that server, or run dex-lock retire " + address;
      break;
  }
  return found;
}

}  // namespace

Result<void> publish_lost_servers(Runtime& runtime, const ClientContext& context,
                                  const Group& group) {
  const std::vector<std::string> noted = context.memory.members().lost(group.id);
  if (noted.empty() || !may_follow_recovery(group.epoch)) {
    return {};
  }
  const Alter add{.change = [&noted](const Record& base, const ReleaseSpec& spec) {
    Record next = base;
    next.data = fmt::format("{}", fmt::join(lost_addresses(base, noted), " "));
    next.data_token = make_token(spec.epoch, ++next.count);  // A value needs its writer's token.
    next.op = spec.op;
    return base.version > kRecordVersion ? Change::decline(Declined::too_new)
                                         : Change::write_if_room(std::move(next));
  }};
  DrivenEngine handle(runtime, context, blocking_call_options(false, nullptr));
  LockEditor editor(handle.engine(), kLostServersLock);
  const auto outcome = handle.result_of<AmendOutcome>([&](auto done) { editor.amend(add, done); });
  if (!outcome || !std::holds_alternative<Amended>(*outcome)) {
    return fail(
        Errc::no_quorum,
        fmt::format("only this host checks for the lost servers, because their addresses "
                    "could not be added to the value of {}: {}",
                    kLostServersLock,
                    outcome ? why_not(std::get<NotAmended>(*outcome)) : outcome.error().text));
  }
  context.memory.members().note_lost(group.id, {});
  return {};
}

LostServerCheck::LostServerCheck(BlockingQueries& queries, const GroupMembers& saved)
    : queries_(queries), former_(queries.runtime(), queries.config()) {
  const std::vector<std::size_t> voters = queries.voters();
  if (voters.empty() || !queries.capabilities(0).changes_members ||
      !may_follow_recovery(queries.assembly().group()->epoch)) {
    return;
  }
  const ServerIdentity witness = queries.server(voters.front()).greeting->identity;
  const auto record = read_lost_servers(queries);
  read_error_ = record ? "" : record.error().text;
  is_read_denied_ = !record && record.error().code == Errc::not_permitted;
  auto addresses = lost_addresses(record.value_or(Record()), saved.lost(witness.proposed->id));
  addresses.insert(saved.listed().begin(), saved.listed().end());
  SteadyTime::duration slowest{};
  for (std::size_t index = 0; index < queries.size(); ++index) {
    const ConnectionState& server = queries.server(index);
    slowest = std::max(slowest, server.greeted_after.value_or(slowest));
    if (server.connected && needs_retiring(server.greeting->identity, witness)) {
      addresses.insert(server.shown);
    } else {
      addresses.erase(server.shown);
    }
  }
  for (const std::string& address : addresses) {
    if (const auto entry = parse_server_entry(address);
        entry && entry->capabilities.changes_members) {
      // After a recovery was rehearsed on a copy, the stored addresses lead to production.
      const bool is_listed = std::ranges::count(saved.listed(), address) > 0;
      former_.visit(*entry, witness,
                    is_listed ? FormerMembers::Purpose::retire : FormerMembers::Purpose::report);
    } else {
      read_error_ = address + " is not the address of an SSH server, native server or directory";
    }
  }
  handshakes_due_ =
      queries.steady_now() +
      std::min<SteadyTime::duration>(kLostServerWait + 2 * slowest, queries.limits().answer);
}

void LostServerCheck::wait() {
  former_.wait_while(FormerMembers::Stage::connecting, handshakes_due_);
  former_.wait_while(FormerMembers::Stage::retiring,
                     queries_.steady_now() + queries_.limits().answer);
}

std::vector<std::string> LostServerCheck::problems() {
  std::vector<std::string> lines;
  for (const Diagnosis& found : diagnoses()) {
    if (found.grade != Grade::ok && !(found.server.empty() && is_read_denied_)) {
      lines.push_back(fmt::format("{}{}{}; {}", found.server, found.server.empty() ? "" : ": ",
                                  found.text, found.remedy));
    }
  }
  return lines;
}

std::vector<Diagnosis> LostServerCheck::diagnoses() {
  wait();
  std::vector<Diagnosis> found;
  if (!read_error_.empty()) {
    found.push_back(
        {.grade = Grade::warn,
         .check = "group",
         .text = "cannot check every former member: " + read_error_,
         .remedy = fmt::format("make sure that dex-lock value {} prints their addresses",
                               kLostServersLock)});
  }
  for (const auto& [address, visit] : former_.visits()) {
    found.push_back(diagnose_lost_server(address, visit));
  }
  return found;
}

}  // namespace dexlock
