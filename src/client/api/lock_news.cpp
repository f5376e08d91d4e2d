#include "dexlock/lock_news.hpp"

#include <map>
#include <utility>

#include "base/try.hpp"
#include "client/api/shared_engine.hpp"
#include "client/config/client_context.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {
namespace {

// Works on the loop of its connections.
class ConnectedNews final : public LockNews, private Engine::User {
 public:
  ConnectedNews(const ClientContext& context, OnNews on_news)
      : on_news_(std::move(on_news)), shared_(SharedEngine::of(context)) {
    shared_->call([this] { shared_->engine().enter(*this); });
  }

  ~ConnectedNews() override {
    shared_->call([this] {
      shared_->engine().leave(*this);
      for (const auto& [name, seen] : seen_) {
        shared_->engine().cluster().unwatch(name, client_);
      }
    });
  }

  Result<void> listen(const std::set<std::string>& names) override {
    for (const std::string& name : names) {
      TRY(LockName::parse(name));
    }
    shared_->call([&] { change(names); });
    return {};
  }

 private:
  void on_ready() override {
    ready_ = true;
    for (const auto& [name, seen] : seen_) {
      watch(name);
    }
  }

  void change(const std::set<std::string>& names) {
    std::erase_if(seen_, [&](const auto& one) {
      const bool gone = !names.contains(one.first);
      if (gone) {
        shared_->engine().cluster().unwatch(one.first, client_);
      }
      return gone;
    });
    for (const std::string& name : names) {
      if (seen_.emplace(name, Ballot{}).second && ready_) {
        watch(name);
      }
    }
  }

  // Each server tells of a change: one that does is enough, mostly. One that was left behind may
  // tell of a higher ballot than that of the value that was chosen.
  void watch(const std::string& name) {
    shared_->engine().cluster().watch(
        name, client_, [this, name](std::size_t, const Answer& answer) {
          if (std::exchange(seen_[name], answer.state.accepted) != answer.state.accepted) {
            on_news_();
          }
        });
  }

  const OnNews on_news_;
  const std::shared_ptr<SharedEngine> shared_;
  const ClientId client_ = shared_->engine().runtime().new_client_id();
  // Only of the loop:
  bool ready_ = false;
  std::map<std::string, Ballot> seen_;  // the value that was told of last, by lock
};

}  // namespace

Result<std::unique_ptr<LockNews>> LockNews::open(OnNews on_news) {
  TRY_ASSIGN(const auto context, ClientContext::load());
  return std::make_unique<ConnectedNews>(context, std::move(on_news));
}

}  // namespace dexlock
