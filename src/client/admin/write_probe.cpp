#include "client/admin/write_probe.hpp"

#include <fmt/format.h>

#include <variant>

#include "base/server_message.hpp"
#include "client/backends/backend.hpp"

namespace dexlock {
namespace {

WriteResult write_result_of(const Told& told, const std::string& server) {
  if (const auto* took = std::get_if<CommitTook>(&told)) {
    return took->time;
  }
  const auto* fault = std::get_if<Fault>(&told);
  if (fault == nullptr) {
    return std::unexpected(WriteFailure{"sent an invalid response to a test write"});
  }
  const bool is_denied = fault->kind == FaultKind::denied;
  return std::unexpected(WriteFailure{
      (is_denied ? "this user cannot take locks: " : "") + without_server_name(fault->text, server),
      is_denied});
}

WriteResult overdue_write(const BlockingQueries& queries, std::size_t index, std::string cause) {
  if (cause.empty()) {
    cause = fmt::format("; check the server's load{}",
                        queries.config().servers[index].backend->wording().slow_write_hint);
  }
  return std::unexpected(WriteFailure{
      fmt::format("a test write did not finish within {:g} s{}",
                  std::chrono::duration<double>(queries.limits().answer).count(), cause)});
}

}  // namespace

std::map<std::size_t, WriteResult> WriteProbe::run(BlockingQueries& queries,
                                                   std::span<const std::size_t> servers) {
  std::erase_if(recent_,
                [&](const auto& entry) { return entry.second.expires <= queries.steady_now(); });
  std::map<std::size_t, WriteResult> results;
  std::map<std::size_t, std::string> tested;
  for (const std::size_t index : servers) {
    const ConnectionState& server = queries.server(index);
    const std::string store = server.shown + ' ' + server.greeting->identity.incarnation;
    if (const auto recent = recent_.find(store); recent != recent_.end()) {
      results.emplace(index, recent->second.result);
      continue;
    }
    tested.emplace(index, store);
    queries.ask(index, TryCommit{}, [&results, &server, index](const Told& told) {
      results.emplace(index, write_result_of(told, server.shown));
    });
  }
  queries.settle();
  for (const auto& [index, store] : tested) {
    if (const auto& cause = queries.timeout_cause(index)) {
      results.emplace(index, overdue_write(queries, index, *cause));
    }
    if (const auto found = results.find(index); found != results.end()) {
      recent_.emplace(store, Recent{found->second, queries.steady_now() + reuse_for_});
    }
  }
  return results;
}

}  // namespace dexlock
