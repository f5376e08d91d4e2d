#include "client/admin/server_sights.hpp"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "base/server_message.hpp"
#include "client/admin/new_names.hpp"
#include "client/engine/exclusion_notice.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/wire/closed_store.hpp"

namespace dexlock {
namespace {

void show_greeting(const LinkGreeting& greeting, ServerStatus& sight) {
  sight.format = greeting.format;
  sight.sync = greeting.sync;
  sight.directory = greeting.directory;
  sight.incarnation = greeting.identity.incarnation;
  sight.boot = greeting.boot;
  if (greeting.identity.proposed) {
    sight.group = greeting.identity.proposed->id;
    sight.epoch = greeting.identity.proposed->epoch.value;
    sight.members = greeting.identity.proposed->members;
  }
}

std::string problem_of(const Assembly& assembly, std::size_t server) {
  const auto at = std::ranges::find(assembly.problems(), server, &AssemblyProblem::server);
  return at == assembly.problems().end() ? "" : at->text;
}

struct ServerProbe {
  std::optional<std::chrono::nanoseconds> answer;
  ServerFacts facts;
  SelfReport report;
  bool is_unreachable = false;  // The link to an external store stays up while the store is down.

  // A refusal only means that this kind of server does not know the request.
  void note_fault(const Told& told) {
    if (const auto* fault = std::get_if<Fault>(&told);
        fault != nullptr && fault->kind != FaultKind::refused) {
      report.problem = fault->text;
      is_unreachable = fault->kind == FaultKind::unreachable;
    }
  }
};

void ping_server(BlockingQueries& queries, std::size_t index, ServerProbe& probe) {
  if (queries.config().servers[index].capabilities.reports_exclusion) {
    const ConnectionState& server = queries.server(index);
    notify_if_excluded(*server.link, *server.greeting, queries.assembly().group(),
                       queries.remembered_group());
  }
  queries.ask(index, Ping{}, [&queries, &probe, asked = queries.steady_now()](const Told& told) {
    if (std::holds_alternative<Pong>(told)) {
      probe.answer = queries.steady_now() - asked;
    }
    probe.note_fault(told);
  });
}

void warn_if_closed(ServerProbe& probe) {
  const auto where_to = closed_fact_of(probe.facts);
  if (!where_to) {
    return;
  }
  std::string& warning = probe.report.warning;
  if (!mentions_closed_store(warning)) {
    warning += (warning.empty() ? "this server " : "; this server ") + closed_store_text(*where_to);
  }
  warning += "; " + std::string(kGiveUpAdvice);
}

void request_facts(BlockingQueries& queries, std::size_t index, ServerProbe& probe) {
  queries.ask(index, AskFacts{}, [&probe](const Told& told) {
    if (const auto* facts = std::get_if<ServerFacts>(&told)) {
      probe.facts = *facts;
      probe.report = self_report_of(*facts).value_or(probe.report);
      warn_if_closed(probe);
    }
  });
}

// A server that already has a problem is not tested.
void check_writing(BlockingQueries& queries, WriteProbe& write_probe, WriteDenial denial,
                   std::vector<ServerProbe>& probes, ServerChecks& checks) {
  std::vector<std::size_t> candidates;
  for (std::size_t index = 0; index < queries.size(); ++index) {
    if (queries.server(index).connected && probes[index].report.problem.empty()) {
      candidates.push_back(index);
    }
  }
  checks.writes = write_probe.run(queries, candidates);
  for (const std::size_t index : candidates) {
    ServerStatus& status = checks.status.servers[index];
    ServerProbe& probe = probes[index];
    const auto write = checks.writes.find(index);
    if (write == checks.writes.end()) {
      const auto& down = queries.server(index).down;
      status.reachable = false;
      status.votes = false;
      status.trouble = down ? down->text : status.name + ": no answer yet";
    } else if (!write->second &&
               (denial == WriteDenial::is_problem || !write->second.error().is_denied)) {
      probe.report.problem = write->second.error().text;
    } else if ((!write->second || status.incarnation.empty()) &&
               (probe.facts.free_bytes == 0U || probe.facts.free_inodes == 0U)) {
      // Without a store, or without the permission to write, the test has written nothing.
      probe.report.problem = "its disk is full; free up some space";
    }
  }
}

}  // namespace

ServersStatus servers_sight(const BlockingQueries& queries) {
  const Assembly& assembly = queries.assembly();
  ServersStatus sight{.config = queries.config().source,
                      .majority = majority(queries.size()),
                      .usable = assembly.fatal_problem() == nullptr};
  if (assembly.group() && sight.usable) {
    sight.group = assembly.group()->id;
    sight.epoch = assembly.group()->epoch.value;
  } else if (sight.usable) {
    sight.group = queries.remembered_group().value_or("");
  }
  const auto unfinished = assembly.half_entered();
  if (unfinished && sight.usable && sight.group.empty()) {
    sight.group = unfinished->id;
  }
  for (std::size_t index = 0; index < queries.size(); ++index) {
    const ConnectionState& server = queries.server(index);
    ServerStatus one{.name = server.shown, .reachable = server.connected};
    if (server.greeting) {
      show_greeting(*server.greeting, one);
    }
    one.votes = queries.voter(index);
    one.greeting = server.greeted_after;
    if (server.down) {
      one.trouble = server.down->text;
    } else if (!server.connected) {
      one.trouble = server.shown + ": no answer yet";
    } else if (!one.votes) {
      one.trouble = assembly.is_between(index)
                        ? server.shown + ": a membership change has not finished on this server"
                        : problem_of(assembly, index);
    }
    if (server.connected && !one.votes && one.trouble.empty() && !sight.group.empty()) {
      one.trouble = server.shown + ": its store is not active in the group yet; " +
                    (sight.epoch > 1 ? "run dex-lock reconfigure to add it"
                                     : "the next lock request will activate it");
    }
    sight.servers.push_back(std::move(one));
  }
  for (const AssemblyProblem& problem : assembly.problems()) {
    sight.problems.push_back(problem.text);
  }
  if (queries.size() == 1 && queries.server(0).connected) {
    if (auto why = queries.server(0).link->why_blocked(); !why.empty()) {
      sight.problems.push_back(std::move(why));
    }
  }
  if (unfinished && !sight.has_majority()) {
    sight.problems.emplace_back(
        "a membership change has not finished; if this persists, run dex-lock reconfigure again");
  }
  if (auto advice = queries.advice()) {
    sight.problems.push_back(std::move(*advice));
  }
  if (std::string lost = assembly.lost_majority(); !lost.empty()) {
    sight.problems.push_back(std::move(lost));
  }
  return sight;
}

ServerChecks check_servers(BlockingQueries& queries, WriteProbe& write_probe, WriteDenial denial) {
  std::vector<ServerProbe> probes(queries.size());
  for (const auto step : {ping_server, request_facts}) {
    for (std::size_t index = 0; index < queries.size(); ++index) {
      if (queries.server(index).connected) {
        step(queries, index, probes[index]);
      }
    }
    queries.settle();
  }
  // This snapshot comes first, so that a server that connects during the test does not count.
  ServerChecks checks{.status = servers_sight(queries)};
  // The test can leave an object behind, so it spares servers that are not the named group's.
  if (checks.status.usable || !queries.config().group) {
    check_writing(queries, write_probe, denial, probes, checks);
  }
  for (std::size_t index = 0; index < queries.size(); ++index) {
    ServerProbe& probe = probes[index];
    ServerStatus& one = checks.status.servers[index];
    one.reachable = one.reachable && !probe.is_unreachable;
    one.answer = probe.answer;
    one.free_bytes = probe.facts.free_bytes;
    one.bytes = probe.facts.bytes;
    one.free_inodes = probe.facts.free_inodes;
    one.inodes = probe.facts.inodes;
    if (const std::string& problem = probe.report.problem; !problem.empty()) {
      one.votes = false;
      if (one.trouble.empty()) {
        one.trouble = one.name + ": " + without_server_name(problem, one.name);
      }
    }
    checks.reports.push_back(std::move(probe.report));
  }
  return checks;
}

CertificateFinding check_own_certificate(const BlockingQueries& queries) {
  const Config& config = queries.config();
  for (std::size_t index = 0; index < queries.size(); ++index) {
    if (config.servers[index].uses_tls && queries.server(index).connected &&
        !config.tls.certificate.empty()) {
      const auto tls = make_tls(TlsSide::client, config.tls);
      return tls ? judge_certificates(TlsSide::client, (*tls)->dates(),
                                      queries.runtime().wall_now())
                 : CertificateFinding();
    }
  }
  return {};
}

}  // namespace dexlock
