#include "client/admin/closed_names.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include "client/admin/blocking_queries.hpp"
#include "lock/migration.hpp"
#include "lock/quorum.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kNamesConnectLimit{10'000};
// A plain-file store needs several seconds to list 100,000 locks.
constexpr std::chrono::milliseconds kNamesAnswerLimit{60'000};

}  // namespace

Result<std::vector<std::string>> close_to_new_names(Runtime& runtime, const ClientContext& context,
                                                    const std::string& where_to) {
  const std::vector<ServerEntry>& servers = context.config.servers;
  if (std::ranges::any_of(
          servers, [](const ServerEntry& one) { return one.kind == ServerEntry::Kind::etcd; })) {
    return fail(Errc::bad_config,
                "cannot use --all, because etcd cannot stop clients from creating locks during the "
                "migration; stop all "
                "clients of the cluster, then migrate each lock by name");
  }
  BlockingQueries queries(runtime, context.config, context.memory,
                          {.answer = kNamesConnectLimit, .connect = kNamesConnectLimit});
  queries.connect();
  queries.set_limits({.answer = kNamesAnswerLimit, .connect = kNamesConnectLimit});
  std::size_t done = 0;
  std::map<std::string, std::size_t> known;  // by so many of those that are done
  std::string troubles;
  bool too_old = false;
  for (std::size_t server = 0; server < queries.size(); ++server) {
    if (!queries.voter(server)) {
      continue;
    }
    queries.ask(server, CloseToNewNames{queries.place(server), where_to}, [&](const Told& told) {
      const auto* keys = std::get_if<Keys>(&told);
      if (keys != nullptr) {
        ++done;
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
  const std::size_t quorum = majority(queries.size());
  if (done < quorum) {
    for (std::size_t server = 0; server < queries.size(); ++server) {
      const auto& down = queries.server(server).down;
      troubles += down ? " | " + down->text : "";
    }
    return fail(too_old ? Errc::bad_config : Errc::no_quorum,
                "cannot stop clients from creating locks on the old servers: only " +
                    std::to_string(done) + " of " + std::to_string(queries.size()) +
                    " servers confirmed the change (" + std::to_string(quorum) + " needed)" +
                    troubles);
  }
  std::vector<std::string> names;
  for (const auto& [name, by] : known) {
    if (may_be_had(by, done, queries.size())) {
      names.push_back(name);
    }
  }
  return names;
}

}  // namespace dexlock
