#include "client/admin/new_names.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <map>
#include <optional>
#include <set>

#include "base/try.hpp"
#include "client/admin/admin.hpp"
#include "client/admin/blocking_queries.hpp"
#include "client/admin/present_group.hpp"
#include "client/config/named_group.hpp"
#include "client/host/used_groups.hpp"
#include "protocol/record/migration.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/wire/closed_store.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kNamesConnectLimit{10'000};
// A plain-file store needs several seconds to list 100,000 locks.
constexpr std::chrono::milliseconds kNamesAnswerLimit{60'000};
constexpr QueryLimits kNamesConnectLimits{.answer = kNamesConnectLimit,
                                          .connect = kNamesConnectLimit};

// Returns the servers that have reported their token floor. Older servers have none.
Result<std::set<std::size_t>> check_floors(BlockingQueries& queries, const OnPruned& on_pruned) {
  std::set<std::size_t> reported;
  std::optional<Epoch> pruned_in;
  for (const std::size_t server : on_pruned ? queries.voters() : std::vector<std::size_t>()) {
    const Where where = queries.place(server);
    queries.ask(server, PruneRequest{where, ReadFloor{}}, [&, server, where](const Told& told) {
      if (const auto* reply = std::get_if<PruneReply>(&told)) {
        reported.insert(server);
        pruned_in = reply->floor.is_set() ? std::optional(where.epoch) : pruned_in;
      }
    });
  }
  queries.settle();
  if (pruned_in) {
    TRY(on_pruned(*pruned_in));
  }
  return reported;
}

std::vector<std::string> unreachable_servers(const BlockingQueries& queries) {
  std::vector<std::string> lines;
  for (std::size_t server = 0; server < queries.size(); ++server) {
    if (const ConnectionState& one = queries.server(server); !one.connected) {
      lines.push_back(one.down ? one.down->text : one.shown + ": no answer");
    }
  }
  return lines;
}

std::string as_detail_lines(const std::vector<std::string>& lines) {
  return lines.empty() ? "" : fmt::format(" | {}", fmt::join(lines, " | "));
}

// Two groups must never both take over the new names of one group.
Result<void> check_same_destination(BlockingQueries& queries, const std::string& where_to) {
  for (const auto& [server, facts] : queries.facts()) {
    if (const auto note = closed_fact_of(facts);
        note && without_servers(*note) != without_servers(where_to)) {
      return fail(Errc::bad_config,
                  fmt::format("the locks of {} have already been sent {} | finish that move, then "
                              "migrate the locks from there | {}",
                              queries.server(server).shown, *note, kGiveUpAdvice));
    }
  }
  return {};
}

struct Reopening {
  bool has_majority = false;
  std::vector<std::string> failures;

  [[nodiscard]] Result<void> result() const {
    if (failures.empty()) {
      return {};
    }
    return fail(
        Errc::no_quorum,
        fmt::format("{}{} | fix or start these servers and run the command again, or replace them "
                    "with dex-lock reconfigure",
                    has_majority
                        ? "new lock names work again, but some servers may still refuse them"
                        : "too few lock servers could be reopened to new lock names",
                    as_detail_lines(failures)));
  }
};

// Reopens every connected server of the group, whichever epoch it is in.
Reopening reopen_servers(BlockingQueries& queries, const Group& group) {
  queries.set_limits({.answer = kNamesAnswerLimit, .connect = kNamesConnectLimit});
  std::map<std::size_t, std::string> unconfirmed;
  std::size_t members = 0;
  for (std::size_t server = 0; server < queries.size(); ++server) {
    const ConnectionState& one = queries.server(server);
    if (!one.connected || one.greeting->identity.active != group.id ||
        !one.greeting->identity.proposed) {
      continue;
    }
    unconfirmed[server] = one.shown + ": no answer";
    const Where where = queries.place(server);
    queries.ask(server, CloseToNewNames{where, ""}, [&, server, where](const Told& told) {
      if (const auto* fault = std::get_if<Fault>(&told)) {
        unconfirmed[server] = fault->text;
      } else {
        unconfirmed.erase(server);
        members += where.epoch == group.epoch ? 1U : 0U;
      }
    });
  }
  queries.settle();
  Reopening done{.has_majority = members >= majority(group.members.size())};
  for (auto& [server, why] : unconfirmed) {
    done.failures.push_back(std::move(why));
  }
  return done;
}

// This needs neither a majority nor the group's exact list. A closed server cannot change its
// epoch, so reopening it may be the only way to repair the group.
Result<Reopening> reopen_reachable(Runtime& runtime, const ClientContext& context) {
  if (!all_servers(context.config, &Capabilities::closes_to_new_names)) {
    return Reopening{.has_majority = true};
  }
  BlockingQueries current(runtime, context.config, context.memory, kNamesConnectLimits);
  current.connect();
  TRY_ASSIGN(const auto group, group_of_new_list(current));
  const std::vector<std::string> unreachable = unreachable_servers(current);
  if (!group) {
    return Reopening{.failures = unreachable};
  }
  TRY(check_named_group(context.config, group->id));
  Reopening done = reopen_servers(current, *group);
  std::ranges::copy(unreachable, std::back_inserter(done.failures));
  if (current.size() < group->members.size()) {
    done.failures.push_back(fmt::format("lock_servers lists only {} of the group's {} servers",
                                        current.size(), group->members.size()));
  }
  // The client may have followed the group away from a listed server that is to join it again.
  if (current.config().servers != context.config.servers) {
    BlockingQueries listed(runtime, context.config, std::nullopt, kNamesConnectLimits);
    listed.connect();
    std::ranges::copy(reopen_servers(listed, *group).failures, std::back_inserter(done.failures));
  }
  return done;
}

}  // namespace

Result<std::vector<std::string>> close_to_new_names(Runtime& runtime, const ClientContext& context,
                                                    const std::string& where_to,
                                                    const OnPruned& on_pruned) {
  if (!all_servers(context.config, &Capabilities::closes_to_new_names)) {
    const std::string store(store_wording(context.config).product);
    return fail(Errc::bad_config, "cannot use --all, because " + store +
                                      " cannot stop clients from creating locks during the "
                                      "migration; stop all clients of the " +
                                      std::string(store_wording(context.config).unit) +
                                      ", then migrate each lock by name");
  }
  BlockingQueries queries(runtime, context.config, context.memory, kNamesConnectLimits);
  queries.connect();
  const std::size_t quorum = majority(queries.size());
  if (queries.voters().size() < quorum) {
    return fail(
        Errc::no_quorum,
        fmt::format(
            "cannot stop clients from creating locks on the old servers: only {} of {} servers are "
            "available ({} needed){} | start the others, then run the command again",
            queries.voters().size(), queries.size(), quorum,
            as_detail_lines(unreachable_servers(queries))));
  }
  TRY(check_same_destination(queries, where_to));
  queries.set_limits({.answer = kNamesAnswerLimit, .connect = kNamesConnectLimit});
  TRY_ASSIGN(const auto have_floors, check_floors(queries, on_pruned));
  std::size_t done = 0;
  std::set<std::size_t> unchecked;  // These may have raised their floors before they closed.
  std::map<std::string, std::size_t> known;  // by so many of those that are done
  std::string troubles;
  bool too_old = false;
  for (const std::size_t server : queries.voters()) {
    const CloseToNewNames close{queries.place(server), where_to, have_floors.contains(server)};
    queries.ask(server, close, [&, server](const Told& told) {
      const auto* keys = std::get_if<Keys>(&told);
      if (keys != nullptr) {
        ++done;
        if (have_floors.contains(server) ||
            !queries.server(server).greeting->store.checks_floor_on_closing) {
          unchecked.insert(server);
        }
        for (const std::string& name : keys->names) {
          ++known[name];
        }
      } else if (const auto* fault = std::get_if<Fault>(&told)) {
        troubles += " | " + fault->text;
        too_old = too_old || fault->kind == FaultKind::refused;
      }
    });
  }
  queries.settle();
  if (done < quorum) {
    troubles += as_detail_lines(unreachable_servers(queries)) +
                " | some servers may now refuse new lock names, so fix the others and run the "
                "command again | " +
                std::string(kGiveUpAdvice);
    return fail(too_old ? Errc::bad_config : Errc::no_quorum,
                "cannot stop clients from creating locks on the old servers: only " +
                    std::to_string(done) + " of " + std::to_string(queries.size()) +
                    " servers confirmed the change (" + std::to_string(quorum) + " needed)" +
                    troubles);
  }
  TRY_ASSIGN(const auto checked, check_floors(queries, on_pruned));
  // Nothing is pruned unless all servers have a floor, so one closed server is enough to tell.
  if (on_pruned && unchecked.size() == done &&
      std::ranges::none_of(unchecked, [&](std::size_t one) { return checked.contains(one); })) {
    return fail(Errc::no_quorum, "the old lock servers stopped replying; run the command again");
  }
  std::vector<std::string> names;
  for (const auto& [name, by] : known) {
    if (may_be_had(by, done, queries.size())) {
      names.push_back(name);
    }
  }
  return names;
}

Result<void> reopen_to_new_names(Runtime& runtime, const ClientContext& context) {
  TRY_ASSIGN(const auto done, reopen_reachable(runtime, context));
  return done.result();
}

Result<ClosedServers> closed_servers(Runtime& runtime, const ClientContext& context) {
  ClosedServers found;
  if (!all_servers(context.config, &Capabilities::closes_to_new_names)) {
    return found;
  }
  BlockingQueries queries(runtime, context.config, context.memory, kNamesConnectLimits);
  queries.connect();
  if (const AssemblyProblem* problem = queries.assembly().fatal_problem()) {
    return fail(Errc::bad_config, problem->text);
  }
  for (const auto& [server, facts] : queries.facts()) {
    if (auto where_to = closed_fact_of(facts)) {
      found.closed.push_back({queries.server(server).shown, std::move(*where_to)});
    }
  }
  found.unreachable = unreachable_servers(queries);
  return found;
}

Result<void> give_up_migration(Runtime& runtime, const ClientContext& source) {
  if (!all_servers(source.config, &Capabilities::closes_to_new_names)) {
    const std::string store(store_wording(source.config).product);
    return fail(Errc::bad_config,
                "there is nothing to give up, because migrate --all cannot move locks out of " +
                    store + "; run this command with the configuration of the old lock servers");
  }
  TRY_ASSIGN(const auto done, reopen_reachable(runtime, source));
  if (const auto group = source.memory.group();
      group && (done.has_majority || done.failures.empty())) {
    TRY(note_group_moved(source.paths, *group, *group));
  }
  return done.result();
}

}  // namespace dexlock
