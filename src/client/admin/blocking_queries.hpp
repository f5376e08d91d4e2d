// ServerQueries for a command that is written as a blocking sequence. Each wait drives the runtime.
//
// Threads: one, which drives the runtime. Any thread may call stop().
#pragma once

#include <atomic>
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "client/host/host_memory.hpp"
#include "client/ops/server_queries.hpp"
#include "os/longest_wait.hpp"

namespace dexlock {

class BlockingQueries : public ServerQueries {
 public:
  // With this host's `memory`, connect() follows a group that has moved. Without it, the list is
  // used as it stands. `keeper` may be null.
  BlockingQueries(Runtime& runtime, Config config, std::optional<HostMemory> memory,
                  const QueryLimits& limits, KeeperAccess* keeper = nullptr)
      : ServerQueries(runtime, options_of(std::move(config), memory, keeper), limits),
        memory_(std::move(memory)) {
    repeat_reads();
  }

  // A server that this call does not wait for may still connect during a later wait.
  void connect() {
    start_connecting(memory_.has_value());
    run_until(all_connected(memory_.has_value()));
    if (const auto there = memory_ ? assembly().moved_to() : std::nullopt;
        there && move_to(*there)) {
      memory_->members().note(*there, true);
      run_until(all_connected(true));
    }
  }
  void settle() { run_until(all_answered()); }
  void pause(std::chrono::milliseconds length) {
    run_until([this, end = steady_now() + countable(length)] { return has_reached(end); });
  }

  // Returns the facts of every connected server that reports any, by the server's index.
  [[nodiscard]] std::map<std::size_t, ServerFacts> facts() {
    std::map<std::size_t, ServerFacts> found;
    for (std::size_t index = 0; index < size(); ++index) {
      if (server(index).connected) {
        ask(index, AskFacts{}, [&found, index](const Told& told) {
          if (const auto* reported = std::get_if<ServerFacts>(&told)) {
            found.emplace(index, *reported);
          }
        });
      }
    }
    settle();
    return found;
  }

  // See ServerQueries::wait().
  void run_until(Condition condition) {
    bool holds = false;
    wait(std::move(condition), [&holds] { holds = true; });
    runtime().run_until([&] { return holds || stopped_; });
    if (!holds) {
      stopped_ = true;
      cancel();
    }
  }

  // Ends the current wait and every later one immediately.
  void stop() {
    stopped_ = true;
    runtime().post([] {});
  }
  [[nodiscard]] bool stopped() const { return stopped_; }

  // Returns a line that says what to write instead of the configured list, if that is outdated.
  [[nodiscard]] std::optional<std::string> advice() const {
    return memory_ ? memory_->members().advice() : std::nullopt;
  }

 private:
  static ClusterOptions options_of(Config listed, const std::optional<HostMemory>& memory,
                                   KeeperAccess* keeper) {
    auto expected = memory ? listed.expected_group(memory->group()) : std::nullopt;
    return {.config = std::move(listed),
            .remembered_group = std::move(expected),
            .link_state = memory ? memory->link_state() : StatePath(),
            .keeper = keeper};
  }

  std::optional<HostMemory> memory_;
  std::atomic<bool> stopped_ = false;
};

}  // namespace dexlock
