#include "client/api/gateway.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "base/try.hpp"
#include "client/api/admission.hpp"
#include "client/api/call_engine.hpp"
#include "client/api/former_group.hpp"
#include "client/api/gateway_request.hpp"
#include "client/host/owner_state.hpp"
#include "client/ops/read_record.hpp"
#include "protocol/record/key_file_name.hpp"

namespace dexlock {
namespace {

std::set<std::string> lock_places(const Config& config) {
  std::set<std::string> places;
  for (const ServerEntry& entry : config.servers) {
    const ServerPlace place = entry.backend->place(entry, config);
    places.insert(place.key + '\n' + place.directory.value_or(""));
  }
  return places;
}

Result<ClientContext> context_of_gateway() {
  auto context = ClientContext::load();
  if (context ? context->config.embedded_default : lacks_config(standard_config_places())) {
    return fail(Errc::bad_config,
                "this gateway has no lock servers configured | copy the client's lock_servers and "
                "remote_path to /etc/dex-lock/ on the gateway");
  }
  return context;
}

// The client's list is only compared. Connecting to it would let a restricted key reach any address
// or directory.
Result<void> check_same_locks(const ClientContext& context, const GatewayRequest& request,
                              Remarks& remarks) {
  const auto is_path = [](const ServerEntry& entry) {
    return entry.capabilities.is_local || !entry.socket.path.empty();
  };
  if (request.has_other_gateways && std::ranges::any_of(context.config.servers, is_path)) {
    return fail(Errc::bad_config,
                "this gateway keeps its locks behind a local path, which is a different place on "
                "each gateway | use lock servers on the network, or list only one gateway");
  }
  Config wanted = context.config;
  TRY_ASSIGN(wanted.servers, parse_servers("the client's lock_servers", request.lock_servers));
  TRY_ASSIGN(wanted.remote_path,
             request.remote_path.empty()
                 ? Result<RemotePath>()
                 : parse_remote_path_file("the client's remote_path", request.remote_path));
  const auto places = lock_places(wanted);
  if (places == lock_places(context.config) || places == lock_places(context.present_config())) {
    return {};
  }
  const auto describe = [differs = wanted.remote_path !=
                                   context.config.remote_path](const Config& config) {
    return fmt::format("{}{}", fmt::join(shown_names(config), " "),
                       differs ? " with remote_path " + config.remote_path.path : "");
  };
  // Once the client knows its group, that ID decides. The lists differ during a membership change.
  if (!request.call.group.empty()) {
    remarks.warnings.push_back(fmt::format(
        "this client's list of servers differs from the gateway's, so it will be "
        "refused {} | gateway: {} | "
        "client: {} | use the same lock_servers and remote_path on both",
        request.is_group_configured ? "without its configured group" : "after its next reboot",
        describe(context.config), describe(wanted)));
    return {};
  }
  return fail(Errc::bad_config,
              fmt::format("this gateway would use other locks than the client | gateway: {} | "
                          "client: {} | use the same lock_servers and remote_path on both",
                          describe(context.config), describe(wanted)));
}

// A client may still expect the group whose locks `migrate --all` has moved to this one.
void follow_move(CallEngine& engine, GatewayCall& call) {
  const ClientContext& context = engine.engine().context();
  if (call.group.empty() || call.group == context.config.expected_group(context.memory.group())) {
    return;
  }
  const auto notice = engine.run<Record>([&call](Engine& on, auto done) {
    return start_read(on, moved_from_lock(call.group), call.limit / 2, std::move(done));
  });
  if (notice && is_notice_of_move(*notice)) {
    call.group = engine.engine().cluster().group()->id;
  }
}

}  // namespace

Result<void> answer_shell_client(std::string_view text, const std::optional<KeeperUse>& keeper,
                                 const std::function<bool(const std::string&)>& send,
                                 Remarks& remarks) {
  TRY_ASSIGN(auto request, parse_gateway_request(text));
  TRY_ASSIGN(auto context, context_of_gateway());
  GatewayCall& call = request.call;
  const bool acquires =
      call.kind == GatewayCall::Kind::acquire || call.kind == GatewayCall::Kind::restart;
  const bool is_of_holder = !acquires && call.kind != GatewayCall::Kind::check;
  if (is_of_holder) {
    context = context_of_held_group(std::move(context), call.group, call.limit / 4);
  }
  Remarks about_lists;
  TRY(check_same_locks(context, request, about_lists));
  const bool expects_group = context.config.group || context.memory.group();
  // A gateway without state must not form a group for a client that requires another. A request
  // never replaces the group that the gateway already expects.
  if (request.is_group_configured && !expects_group) {
    context.config.group = NamedGroup{.id = call.group, .origin = "the client's configuration"};
  }
  TRY(acquires ? admit_request(context) : Result<void>());
  if (acquires || call.kind == GatewayCall::Kind::transfer) {
    OwnerState(context.paths.state(), key_file_name(call.name), kGatewayOwner).remove_stale();
  }
  Remarks about_servers;
  CallEngine engine(
      context, call.name,
      {.forms_group = !request.only_looks, .keeper = keeper, .remarks = &about_servers});
  if (request.only_looks && call.group.empty() && !expects_group) {
    const auto read = [&call](Engine& on, auto done) {
      return start_read(on, call.name, call.limit, std::move(done));
    };
    TRY(engine.run<Record>(read));
    if (!engine.engine().cluster().group()) {
      send(gateway_reply_text({.group = "-"}));
      return {};
    }
  }
  if (!is_of_holder && !request.is_group_configured) {
    follow_move(engine, call);
  }
  TRY_ASSIGN(const auto reply, run_gateway_call(engine.handle(), call, about_servers));
  remarks.warnings = about_servers.warnings;
  std::erase(remarks.warnings, reply.reason);
  std::ranges::move(about_lists.warnings, std::back_inserter(remarks.warnings));
  if (!reply.reason.empty()) {
    remarks.notes.push_back(reply.reason);
  }
  if (!send(gateway_reply_text(reply)) && acquires) {
    // The client cannot have started its work, so other clients need not wait for a whole lease.
    call.kind = GatewayCall::Kind::release;
    call.hold = {reply.hold};
    TRY(run_gateway_call(engine.handle(), call, about_servers));
  }
  return {};
}

}  // namespace dexlock
