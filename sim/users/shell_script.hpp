// A script that uses the shell client. The simulator cannot run bindings/sh/bin/get-lock, so this
// is a model of its rules, without the slack that comes from counting whole seconds. After a
// failed call, the work may continue until the stop timeout has passed after the deadline.
//
// Threads: none.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/ops/gateway_call.hpp"
#include "sim/users/user.hpp"

namespace dexlock::sim {

class ShellScript final : public User {
 public:
  ShellScript(Host& host, std::vector<Host*> gateways);

 private:
  using Kind = GatewayCall::Kind;

  // This is the client's state file.
  struct StateFile {
    Kind next = Kind::restart;
    RemoteHold hold;
    FencingToken token;
    Nanoseconds lease{};
    Nanoseconds stop{};
    Instant since;
    std::string series;
    std::uint32_t attempt = 1'000'000;
    std::string abandoned;
  };

  std::optional<Nanoseconds> own_timer() const override;
  void on_own_timer() override;
  void on_killed() override { next_call_ = sim_.now() + step_; }
  void on_rebooted() override;
  void on_healed() override;
  std::string state_text() const override;

  // These return true if the command succeeds.
  bool acquire(Process& process);
  bool renew(Process& process);
  bool release(Process& process);
  bool is_raised(const GatewayReply& reply);
  bool report_held(const GatewayReply& reply);

  // Calls the first gateway. If that fails, the next one becomes the first.
  std::optional<GatewayReply> call(Process& process, GatewayCall request, Nanoseconds limit);
  void await_reply(Process& process, Nanoseconds limit);
  [[nodiscard]] bool may_repeat() const;
  [[nodiscard]] GatewayCall request_for(Kind kind) const;
  void plan_next_call(bool has_succeeded);
  [[nodiscard]] bool renews() const {
    return file_.next == Kind::renew || file_.next == Kind::transfer;
  }
  [[nodiscard]] Nanoseconds lease_left() const;

  std::vector<Host*> gateways_;
  std::chrono::milliseconds step_{};
  bool varies_terms_ = false;
  Terms asked_;
  StateFile file_;
  FencingToken reported_;
  Instant sent_;
  std::uint64_t calls_ = 0;
  std::optional<Result<GatewayReply>> reply_;
  Nanoseconds next_call_{};
  Nanoseconds hold_until_{};
  bool was_repeated_ = false;
  bool releases_ = false;
  bool served_ = false;
};

}  // namespace dexlock::sim
