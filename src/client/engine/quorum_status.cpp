#include "client/engine/quorum_status.hpp"

#include <algorithm>
#include <utility>

#include "protocol/record/quorum.hpp"

namespace dexlock {
namespace {

// An operation that has given up names the servers that have kept it waiting for this long.
constexpr std::chrono::milliseconds kNoticeableWait{500};

struct ServerProblems {
  std::string lines;  // Each starts with " | ".
  std::size_t count = 0;
  std::size_t down = 0;
  std::size_t misconfigured = 0;
  std::size_t faulty = 0;  // These respond, but cannot change the lock.
  std::size_t silent = 0;  // These have timed out, or have not answered yet.
  bool denied = false;
};

ServerProblems server_problems(const Cluster& cluster, const std::string& name,
                               const Session* session, Nanoseconds overdue = Nanoseconds::max()) {
  ServerProblems found;
  for (std::size_t server = 0; server < cluster.size(); ++server) {
    const auto view = cluster.view(server, name);
    const GroupServer& one = cluster.servers()[server];
    const auto& sent = one.requests.windows().in_flight();
    if (view.down) {
      found.lines += " | " + view.down->text;
      ++found.down;
      found.silent += one.state.down && one.state.has_timed_out ? 1U : 0U;
      found.misconfigured += must_correct(view.down->code) ? 1U : 0U;
      found.denied = found.denied || view.down->code == Errc::not_permitted;
    } else if (one.state.retry_cause) {
      found.lines += " | " + one.state.retry_cause->text;
    } else if (view.greeting && !view.fault.empty()) {
      found.lines += " | " + view.fault;
      ++found.faulty;
    } else if (!view.greeting || one.requests.is_silent() ||
               (!sent.empty() && cluster.runtime().steady_now() - sent.front().since > overdue) ||
               (session != nullptr && !session->states()[server])) {
      // The link to an external store can also explain a wait after the handshake.
      const bool explains = one.state.opening || one.connection.capabilities().times_its_calls;
      found.lines += " | " + view.shown + ": no answer yet" +
                     (explains ? one.state.link->instead_of_greeting() : "");
      ++found.silent;
    } else {
      continue;
    }
    ++found.count;
  }
  return found;
}

enum class Timeouts { count, ignore };

bool has_too_many_down(const Cluster& cluster, const std::string& name, SteadyTime since,
                       Timeouts timeouts) {
  if (cluster.discovery().may_learn_of_members()) {
    return false;
  }
  std::size_t down = 0;
  for (std::size_t server = 0; server < cluster.size(); ++server) {
    const auto view = cluster.view(server, name);
    const ConnectionState& state = cluster.servers()[server].state;
    const bool is_ignored = timeouts == Timeouts::ignore && state.down && state.has_timed_out;
    down += view.down && view.failed_at >= since && !is_ignored ? 1U : 0U;
  }
  // Forming a group takes all servers.
  return cluster.size() - down < majority(cluster.size()) ||
         cluster.discovery().has_lost_majority() ||
         (!cluster.group() && cluster.discovery().settled() && down > 0);
}

}  // namespace

bool is_quorum_hopeless(const Cluster& cluster, const std::string& name, SteadyTime since) {
  return has_too_many_down(cluster, name, since, Timeouts::count);
}

bool is_quorum_refused(const Cluster& cluster, const std::string& name, SteadyTime since) {
  return has_too_many_down(cluster, name, since, Timeouts::ignore);
}

bool had_transient_error(const Cluster& cluster, const std::string& name,
                         SteadyTime::duration took) {
  const auto has_error = [&name](const GroupServer& server) {
    return !server.state.down && may_be_transient(server.requests.fault_of(name));
  };
  return is_quick_error(took, cluster.load().reply_delay()) &&
         std::ranges::any_of(cluster.servers(), has_error) && !is_quorum_hopeless(cluster, name);
}

bool may_only_be_slow(const Cluster& cluster, const std::string& name) {
  const ServerProblems found = server_problems(cluster, name, nullptr);
  return cluster.load().may_still_answer() && !cluster.discovery().has_lost_majority() &&
         cluster.size() - found.faulty - found.misconfigured >= majority(cluster.size());
}

bool has_outage(const Cluster& cluster, const std::string& name) {
  return cluster.size() - server_problems(cluster, name, nullptr).count < majority(cluster.size());
}

bool has_explained_outage(const Cluster& cluster, const std::string& name) {
  const ServerProblems found = server_problems(cluster, name, nullptr);
  return cluster.size() - (found.count - found.silent) < majority(cluster.size());
}

std::optional<Error> permanent_error(const Cluster& cluster, const std::string& name) {
  std::size_t usable = cluster.size();
  Errc code = Errc::store_full;
  for (const GroupServer& server : cluster.servers()) {
    const Fault* fault = server.state.connected ? server.requests.fault_of(name) : nullptr;
    if (fault != nullptr && (fault->is_permanent || fault->kind == FaultKind::corrupt)) {
      --usable;
      code = fault->is_permanent ? code : Errc::store_damaged;
    }
  }
  if (usable >= majority(cluster.size())) {
    return std::nullopt;
  }
  return Error{code, explain_no_quorum(cluster, name).text};
}

std::string server_problem_lines(const Cluster& cluster, const std::string& name,
                                 Nanoseconds overdue) {
  std::string lines = server_problems(cluster, name, nullptr, overdue).lines;
  for (const AssemblyProblem& problem : cluster.servers().assembly().problems()) {
    lines += " | " + problem.text;
  }
  return lines;
}

std::string explain_replaced_store(const Cluster& cluster) {
  if (!cluster.servers().capabilities(0).hides_group) {
    return {};
  }
  const AssemblyProblem* fatal = cluster.servers().assembly().fatal_problem();
  std::string text = fatal != nullptr ? fatal->text : cluster.servers().assembly().lost_majority();
  // A holder prints only the first line of a loss.
  for (auto at = text.find(" | "); at != std::string::npos; at = text.find(" | ", at)) {
    text.replace(at, 2, ";");
  }
  return text;
}

bool has_never_formed(const Cluster& cluster, const std::string& name) {
  return cluster.discovery().settled() && !cluster.group() &&
         cluster.servers().assembly().fatal_problem() == nullptr &&
         !cluster.servers().assembly().half_entered() &&
         server_problems(cluster, name, nullptr).down == 0;
}

// The user of an external store has no reason to know of groups.
std::string explain_no_group(const Cluster& cluster) {
  const bool has_problem = !cluster.servers().capabilities(0).changes_members &&
                           server_problems(cluster, {}, nullptr).count > 0;
  return has_problem ? explain_no_quorum(cluster, {}).text
                     : cluster.servers().assembly().waiting_for();
}

Error explain_no_quorum(const Cluster& cluster, const std::string& name, const Session* session) {
  if (std::string lost = cluster.servers().assembly().lost_majority(); !lost.empty()) {
    return Error{Errc::no_quorum, std::move(lost)};
  }
  ServerProblems found = server_problems(cluster, name, session);
  if (!cluster.servers().capabilities(0).hides_group) {
    found.lines = server_problems(cluster, name, session, kNoticeableWait).lines;
  }
  const std::size_t needed = majority(cluster.size());
  // Trying again is useless if a majority has refused, or if nothing else is wrong.
  const bool useless = (found.count > 0 && found.misconfigured == found.count) ||
                       cluster.size() - found.misconfigured < needed;
  const Errc refusal = found.denied ? Errc::not_permitted : Errc::bad_config;
  const Errc code = useless ? refusal : Errc::no_quorum;
  if (const ServerEntry& store = cluster.config().servers.front();
      store.capabilities.hides_group && (found.count > 0 || cluster.group())) {
    if (found.count > 0) {
      return Error{code, found.lines.substr(std::string_view(" | ").size())};
    }
    std::string cause = cluster.servers()[0].state.link->instead_of_greeting();
    if (cause.empty()) {
      cause = "; check the server's load" + std::string(store.backend->wording().slow_write_hint);
    }
    return Error{code, store.shown + ": a write did not finish in time" + cause};
  }
  if (!cluster.group() && !cluster.servers().remembered_group()) {
    return Error{code, found.count == 0 ? cluster.servers().assembly().waiting_for()
                                        : "some lock servers are unavailable" + found.lines};
  }
  const auto& without_vote = cluster.servers().assembly().problems();
  for (const AssemblyProblem& problem : without_vote) {
    found.lines += " | " + problem.text;
  }
  const bool all_usable = found.faulty == 0 && found.misconfigured == 0 && without_vote.empty();
  const char* const state = !all_usable      ? "are available"
                            : found.down > 0 ? "are reachable"
                                             : "have answered";
  return Error{code, std::string("too few lock servers ") + state + " (" + std::to_string(needed) +
                         " of " + std::to_string(cluster.size()) + " needed)" + found.lines};
}

std::vector<std::string> describe_servers(const Cluster& cluster, const std::string& name) {
  std::vector<std::string> lines;
  for (std::size_t server = 0; server < cluster.size(); ++server) {
    const auto view = cluster.view(server, name);
    if (view.down) {
      lines.push_back(view.down->text);
    } else if (view.greeting) {
      lines.push_back(view.shown + ": " + view.greeting->format + " store in " +
                      view.greeting->directory + ", sync " + view.greeting->sync +
                      (cluster.servers().assembly().votes(server) ? "" : ", no vote"));
    }
  }
  for (const AssemblyProblem& problem : cluster.servers().assembly().problems()) {
    lines.push_back(problem.text);
  }
  return lines;
}

}  // namespace dexlock
