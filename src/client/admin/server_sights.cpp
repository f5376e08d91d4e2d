#include "client/admin/server_sights.hpp"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "client/admin/disk_room.hpp"
#include "client/admin/new_names.hpp"
#include "client/engine/exclusion_notice.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/wire/closed_fact.hpp"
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

// Of the problems of the group, those of one server begin with its name.
std::string problem_of(const Assembly& assembly, const std::string& name) {
  const auto at = std::ranges::find_if(assembly.problems(), [&](const AssemblyProblem& problem) {
    return problem.text.starts_with(name + ": ");
  });
  return at == assembly.problems().end() ? "" : at->text;
}

struct ServerProbe {
  std::optional<std::chrono::nanoseconds> answer;
  ServerFacts facts;
  SelfReport report;

  // A refusal only means that this kind of server does not know the request.
  void note_fault(const Told& told) {
    if (const auto* fault = std::get_if<Fault>(&told);
        fault != nullptr && fault->kind != FaultKind::refused) {
      report.problem = fault->text;
    }
  }
};

void ping_server(BlockingQueries& queries, std::size_t index, ServerProbe& probe) {
  if (queries.config().servers[index].capabilities.reports_exclusion) {
    const Cluster::Connection& server = queries.server(index);
    notify_if_excluded(*server.link, *server.greeting, queries.assembly().group(),
                       queries.cluster().remembered_group());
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
  if (!warning.contains(kRefusesNewNames)) {
    warning += (warning.empty() ? "this server " : "; this server ") +
               std::string(kRefusesNewNames) + *where_to;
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

void check_writing(BlockingQueries& queries, std::size_t index, ServerProbe& probe) {
  const Capabilities& server = queries.cluster().capabilities(index);
  const LinkGreeting& greeting = *queries.server(index).greeting;
  if (self_report_of(probe.facts)) {
    return;  // The server has checked it.
  }
  // A read-only directory on this machine cannot even be opened, so only space is in doubt there.
  const bool worth_trying =
      server.is_local
          ? judged_room(probe.facts.free_bytes, probe.facts.free_inodes).grade != Grade::ok
          : greeting.store.tests_writes;
  const bool exists = server.is_external || !greeting.identity.incarnation.empty();
  // A test that outlasts the limit would make the server count as down.
  if (worth_trying && exists && queries.limits().answer >= server.write_check) {
    queries.ask(index, TryCommit{}, [&probe](const Told& told) { probe.note_fault(told); });
  } else if (probe.facts.free_bytes == 0U) {
    probe.report.problem = "its disk is full; free up some space";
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
    sight.group = queries.cluster().remembered_group().value_or("");
  }
  const auto unfinished = assembly.half_entered();
  if (unfinished && sight.usable && sight.group.empty()) {
    sight.group = unfinished->id;
  }
  for (std::size_t index = 0; index < queries.size(); ++index) {
    const Cluster::Connection& server = queries.server(index);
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
                        : problem_of(assembly, server.shown);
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

ServerChecks check_servers(BlockingQueries& queries) {
  std::vector<ServerProbe> probes(queries.size());
  for (const auto step : {ping_server, request_facts, check_writing}) {
    for (std::size_t index = 0; index < queries.size(); ++index) {
      if (queries.server(index).connected) {
        step(queries, index, probes[index]);
      }
    }
    queries.settle();
  }
  ServerChecks checks{.status = servers_sight(queries)};
  for (std::size_t index = 0; index < queries.size(); ++index) {
    ServerProbe& probe = probes[index];
    ServerStatus& one = checks.status.servers[index];
    one.answer = probe.answer;
    one.free_bytes = probe.facts.free_bytes;
    one.bytes = probe.facts.bytes;
    one.free_inodes = probe.facts.free_inodes;
    one.inodes = probe.facts.inodes;
    if (const std::string& problem = probe.report.problem; !problem.empty()) {
      one.votes = false;
      if (one.trouble.empty()) {
        one.trouble = problem.starts_with(one.name + ": ") ? problem : one.name + ": " + problem;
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
