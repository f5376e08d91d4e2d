// Finds the primary among all hosts of a URL and all of their addresses. The attempts start in that
// order and overlap, so a silent address costs little time and a slow one is never abandoned.
//
// Threads: the event loop's. The handler is called once, and may destroy the connector.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/backends/postgresql/plugin/pg_login.hpp"
#include "client/backends/postgresql/plugin/pg_task.hpp"

namespace dexlock {

class PgConnector {
 public:
  using Handler = std::function<void(Result<PgSession>)>;

  PgConnector(PluginLoop& loop, PgLogin login, Handler handler);

  // Describes each attempt so far. The text is empty unless one has failed.
  [[nodiscard]] std::string failures() const;

 private:
  // An attempt logs in, or replaces itself with the hosts of the URL or the addresses of its host.
  struct Attempt {
    std::optional<PgHost> host;
    std::unique_ptr<PgTask> task = {};
    std::optional<Result<PgSession>> result = {};
  };
  using AttemptAt = std::list<Attempt>::iterator;

  void start_next();
  [[nodiscard]] PgTask::Work work_of(AttemptAt attempt);
  void expand(AttemptAt attempt, const Result<std::vector<PgHost>>& hosts);
  void on_result(AttemptAt attempt, Result<PgSession> result);
  void finish(Result<PgSession> result);

  PluginLoop& loop_;
  const PgLogin login_;
  Handler handler_;
  std::list<Attempt> attempts_;
  PluginLoop::Timer stagger_;
  PluginLoop::Timer preference_;
};

}  // namespace dexlock
