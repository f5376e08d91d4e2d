#include "client/admin/first_use_check.hpp"

#include <optional>
#include <variant>
#include <vector>

#include "base/digest.hpp"
#include "client/backends/backend.hpp"
#include "client/engine/single_address_check.hpp"

namespace dexlock {
namespace {

void rehearse_new_stores(BlockingQueries& queries, std::map<std::size_t, std::string>& problems) {
  constexpr std::size_t kNameLength = 16;
  const std::string call(queries.runtime().new_client_id().text);
  std::vector<std::size_t> tested;
  for (std::size_t index = 0; index < queries.size(); ++index) {
    const ServerEntry& entry = queries.config().servers[index];
    const ConnectionState& server = queries.server(index);
    if (!server.connected || !server.greeting->identity.incarnation.empty() ||
        !entry.capabilities.changes_members || entry.capabilities.is_local) {
      continue;
    }
    // Two stores with different paths may be in the same parent directory.
    const std::string path = entry.backend->place(entry, queries.config()).directory.value_or("");
    tested.push_back(index);
    queries.ask(index, TryCommit{sha256_hex(call + path).substr(0, kNameLength)},
                [&problems, index](const Told& told) {
                  if (const auto* fault = std::get_if<Fault>(&told)) {
                    problems.emplace(index, fault->text);
                  }
                });
  }
  queries.settle();
  for (const std::size_t index : tested) {
    queries.ask(index, TryCommit{}, [](const Told&) {});  // This removes the temporary store.
  }
  queries.settle();
}

std::optional<std::string> find_load_balancer(BlockingQueries& queries) {
  const ConnectionState& server = queries.server(0);
  if (!is_single_network_address(queries.config()) || !server.connected) {
    return std::nullopt;
  }
  std::optional<Result<void>> result;
  const SingleAddressCheck check(queries.runtime(), queries.config(),
                                 server.greeting->identity.incarnation, queries.limits().answer,
                                 [&result](const Result<void>& same) { result = same; });
  queries.runtime().run_until([&] { return result || queries.stopped(); });
  return result && !*result ? std::optional(result->error().text) : std::nullopt;
}

}  // namespace

std::map<std::size_t, std::string> check_first_use(BlockingQueries& queries) {
  std::map<std::size_t, std::string> problems;
  rehearse_new_stores(queries, problems);
  if (auto balancer = find_load_balancer(queries)) {
    problems.emplace(0, std::move(*balancer));
  }
  return problems;
}

}  // namespace dexlock
