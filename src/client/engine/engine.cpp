#include "client/engine/engine.hpp"

#include <utility>

#include "base/try.hpp"

namespace dexlock {
namespace {

ClusterOptions options_for_cluster(const ClientContext& context, const EngineOptions& engine) {
  ClusterOptions options = cluster_options(context);
  options.forms_group = engine.forms_group;
  options.retires_servers = engine.retires_servers;
  options.pool = engine.pool;
  options.complete_change = engine.complete_change;
  return options;
}

Result<void> save_group(const ClientContext& context, const ReachedGroup& reached,
                        const EngineOptions& options, bool is_first) {
  // Saving the group makes its location a known one, so this has to be read first.
  auto news = options.reports_changes && is_first ? context.memory.news() : std::nullopt;
  TRY_ASSIGN(auto warnings, context.remember(reached));
  if (!is_first) {
    warnings.clear();
  }
  if (options.reports_changes && !news) {
    news = context.memory.members().news();
  }
  if (news) {
    warnings.push_back(std::move(*news));
  }
  for (const std::string& warning : warnings) {
    if (options.on_warning) {
      options.on_warning(warning);
    }
  }
  return {};
}

}  // namespace

Engine::Engine(Runtime& runtime, ClientContext context, EngineOptions options)
    : runtime_(runtime),
      context_(std::move(context)),
      options_(std::move(options)),
      cluster_(runtime, options_for_cluster(context_, options_),
               {.on_ready = [this] { on_group_known(); },
                .on_fatal = [this](const Error& error) { on_fatal(error); },
                .on_change =
                    [this](std::size_t server) {
                      users_.notify_all([server](User& user) { user.on_change(server); });
                    }}) {
  // Saving the group also notes which Kubernetes cluster was used last.
  if (!options_.may_block && context_.memory.knows_place() &&
      !any_server(context_.config, &Capabilities::has_chosen_place)) {
    saved_group_ =
        context_.config.group ? context_.memory.group() : cluster_.servers().remembered_group();
  }
  cluster_.enter(*this);
}

void Engine::open() {
  if (!std::exchange(opened_, true)) {
    cluster_.open();
  }
}

void Engine::enter(User& user) {
  users_.add(user);
  open();
  cluster_.discovery().reconnect_now();
  if (fatal_) {
    user.on_fatal(*fatal_);
  } else if (ready_) {
    user.on_ready();
  }
}

void Engine::with_files(Runtime::FileTask task) {
  if (!options_.may_block) {
    runtime_.run_file_task(std::move(task));
  } else if (auto next = task()) {
    runtime_.post(std::move(next));
  }
}

void Engine::on_group_known() {
  if (!options_.forms_group ||
      (saved_group_ == cluster_.group()->id && !cluster_.discovery().has_moved())) {
    on_group_saved({});
    return;
  }
  const auto then = alive_.only([this](const Result<void>& saved) { on_group_saved(saved); });
  with_files(
      [then, context = context_, reached = cluster_.discovery().reached(), options = options_] {
        return [then = then, saved = save_group(context, reached, options, true)]() mutable {
          then(saved);
        };
      });
}

// A list is saved only when one of its servers votes, because an announced change may never begin.
void Engine::on_new_address() {
  if (options_.forms_group && cluster_.discovery().has_reported_group() &&
      cluster_.servers().voters() > 0) {
    with_files([context = context_, reached = cluster_.discovery().reached(), options = options_] {
      static_cast<void>(save_group(context, reached, options, false));
      return Runtime::Task();
    });
  }
}

void Engine::on_group_saved(const Result<void>& saved) {
  if (!saved) {
    on_fatal(saved.error());
  } else if (!fatal_) {
    ready_ = true;
    users_.notify_all([](User& user) { user.on_ready(); });
  }
}

void Engine::on_fatal(const Error& error) {
  failed_ = true;
  fatal_ = error;
  runtime_.post(alive_.only([this] { pending_releases_.clear(); }));
  users_.notify_all([&error](User& user) { user.on_fatal(error); });
}

}  // namespace dexlock
