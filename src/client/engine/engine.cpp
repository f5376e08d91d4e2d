#include "client/engine/engine.hpp"

#include <utility>

#include "base/try.hpp"

namespace dexlock {
namespace {

ClusterOptions options_for_cluster(const ClientContext& context, const EngineOptions& engine,
                                   const std::optional<FormerGroup>& former) {
  ClusterOptions options = cluster_options(context);
  options.forms_group = engine.forms_group;
  options.retires_servers = engine.retires_servers;
  options.keeper = engine.keeper;
  options.complete_change = engine.complete_change;
  options.forming_refusal = former ? former->refusal : "";
  return options;
}

Result<void> save_group(const ClientContext& context, const ReachedGroup& reached,
                        const EngineOptions& options, bool is_first) {
  TRY_ASSIGN(auto warnings, context.remember(reached));
  if (!is_first) {
    warnings.clear();
  }
  if (auto news = options.reports_changes ? context.memory.news() : std::nullopt) {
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
      cluster_(runtime, options_for_cluster(context_, options_, former_),
               {.on_ready = [this] { on_group_known(); },
                .on_fatal = [this](const Error& error) { on_fatal(error); },
                .on_change =
                    [this](std::size_t server) {
                      users_.notify_all([server](User& user) { user.on_change(server); });
                    }}) {
  if (!options_.may_block && !context_.binding.is_pending()) {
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
  if (!former_ || former_->id == cluster_.group()->id) {
    on_group_accepted();
    return;
  }
  // The reader follows the group, so it must not start inside one of the discovery's handlers.
  runtime_.post(alive_.only([this] {
    notice_reader_.emplace(cluster_, moved_from_lock(former_->id),
                           [this](const auto& record) { on_notice_of_move(record); });
    notice_reader_->read();
  }));
}

// Without a record, the reader tries again. That cannot help if the servers refuse the name.
void Engine::on_notice_of_move(const std::optional<Record>& record) {
  std::size_t refusals = 0;
  for (std::size_t server = 0; server < cluster_.size(); ++server) {
    refusals += cluster_.view(server, moved_from_lock(former_->id)).fault.empty() ? 0U : 1U;
  }
  if (!record && cluster_.size() - refusals >= majority(cluster_.size())) {
    return;
  }
  notice_reader_.reset();
  if (record && is_notice_of_move(*record)) {
    on_group_accepted();
  } else {
    on_fatal({Errc::bad_config, former_->refusal});
  }
}

void Engine::on_group_accepted() {
  is_accepted_ = true;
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
  if (options_.forms_group && is_accepted_ && cluster_.discovery().has_reported_group() &&
      cluster_.servers().voters() > 0) {
    ClientContext context = context_;
    context.binding = {};  // The setting may have been bound to another group since.
    with_files([context, reached = cluster_.discovery().reached(), options = options_] {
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
