#include "client/api/client_state.hpp"

#include <fmt/format.h>

#include <filesystem>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/try.hpp"
#include "client/api/async_calls.hpp"
#include "client/api/shared_engine.hpp"
#include "client/host/warn.hpp"
#include "client/host/who_text.hpp"
#include "os/of_this_process.hpp"
#include "os/platform/library_installations.hpp"
#include "os/platform/own_pid.hpp"

namespace dexlock {
namespace {

Result<std::optional<std::filesystem::path>> directory_option(
    std::string_view name, const std::optional<std::string>& value) {
  if (!value) {
    return std::nullopt;
  }
  const auto refuse = [name](std::string_view why) {
    return fail(Errc::bad_config,
                fmt::format("the Client's {} {}; pass the path of a directory", name, why));
  };
  if (value->find_first_not_of(" \t\r\n") == std::string::npos) {
    return refuse("is empty");
  }
  if (value->contains('\0') || value->contains("://")) {
    return refuse("is not a path");
  }
  std::error_code error;
  auto absolute = std::filesystem::absolute(*value, error);
  if (error) {
    return refuse("cannot be resolved: " + error.message());
  }
  return absolute;
}

// Returns the conf/ that the commands of this library's installation read. The one next to the
// application belongs to the application, unless dex-lock is installed there too.
std::filesystem::path library_conf(const ConfigPlaces& places) {
  std::error_code ignored;
  if (std::filesystem::exists(places.program_dir / "dex-lock", ignored) &&
      std::filesystem::exists(places.installation_dir, ignored)) {
    return places.installation_dir;
  }
  for (const auto& prefix : library_installations()) {
    if (std::filesystem::exists(prefix / "conf", ignored)) {
      return prefix / "conf";
    }
  }
  return {};
}

Result<ConfigPlaces> places_of_client(const ClientOptions& options) {
  if (options.local == (options.servers || options.config_dir)) {
    return fail(
        Errc::bad_config,
        options.local
            ? "a Client cannot combine local with servers or config_dir; remove one of them"
            : "a Client needs to know where its locks are; set servers, config_dir or local");
  }
  TRY_ASSIGN(auto config_dir, directory_option("config_dir", options.config_dir));
  ConfigPlaces places = default_config_places(std::move(config_dir));
  TRY_ASSIGN(places.state_dir, directory_option("state_dir", options.state_dir));
  places.installation_dir = library_conf(places);
  places.servers = options.servers;
  if (options.local) {
    places.local = "1";
  }
  places.of_client = true;
  return places;
}

std::shared_ptr<const LeaseContext> with_this_holder(ClientContext context) {
  return std::make_shared<LeaseContext>(std::move(context), who_text(who_here(own_pid(), "")));
}

}  // namespace

Result<Client> Client::connect() { return ClientState::connect(standard_config_places()); }

Result<Client> Client::connect(const ClientOptions& options) {
  return connect(options, ExtraClientOptions());
}

Result<Client> Client::connect(const ClientOptions& options, const ClientOptions::Text& group) {
  return connect(options, ExtraClientOptions{.group = group});
}

Result<Client> Client::connect(const ClientOptions& options, const ExtraClientOptions& extra) {
  TRY_ASSIGN(auto places, places_of_client(options));
  places.group = extra.group;
  places.lock_schema = extra.lock_schema;
  return ClientState::connect(places);
}

Result<Client> connect_on_demand() {
  return ClientState::connect(standard_config_places(), ClientState::Connecting::on_demand);
}

Result<Client> ClientState::connect(const ConfigPlaces& places, Connecting connecting) {
  TRY_ASSIGN(auto context, ClientContext::load(places));
  // Connecting sets up a store that has never been used, and this client may only inspect it.
  const bool opens = connecting == Connecting::early &&
                     (!serves_application() || context.config.group || context.memory.group());
  // In a child of fork(), closing the connections would wait for a thread that does not exist.
  const std::shared_ptr<ClientState> state(new ClientState, [](const ClientState* ended) {
    if (ended->process_ == own_pid()) {
      delete ended;
    }
  });
  state->process_ = own_pid();
  state->places_ = places;
  state->context_ = with_this_holder(std::move(context));
  try {
    state->connections_ = SharedEngine::keep_running(state->context_->client, opens);
  } catch (const std::runtime_error& error) {  // The process is out of threads or descriptors.
    return fail(Errc::io, std::string("cannot connect to the lock servers: ") + error.what());
  }
  return Client(state);
}

// The pointer owns nothing, so the default client costs no allocation and works during exit().
Client ClientState::make_default() {
  return Client(std::shared_ptr<void>(std::shared_ptr<void>(), &of_this_process<ClientState>()));
}

Result<std::shared_ptr<const LeaseContext>> ClientState::settings_of(const Client& client) {
  auto* const state = static_cast<ClientState*>(client.state_.get());
  if (state == nullptr) {
    return fail(Errc::bad_argument, "this Client has been moved from; copy it instead");
  }
  if (!state->context_) {
    return nullptr;
  }
  const ClientContext& context = state->context_->client;
  // The kubeconfig was unusable in connect(), and may have been repaired since.
  if (any_server(context.config, &Capabilities::has_chosen_place) &&
      chosen_place(context.config).text.empty()) {
    TRY_ASSIGN(auto reloaded, ClientContext::load(state->places_));
    return with_this_holder(std::move(reloaded));
  }
  return state->process_ == own_pid() ? state->context_ : with_this_holder(context);
}

}  // namespace dexlock
