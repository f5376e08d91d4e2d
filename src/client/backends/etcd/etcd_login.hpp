// Logs a user in to etcd, for all links of a client. Checking a password is expensive for etcd, and
// it finishes the check even if the client has left. See "Logins" in docs/internals/etcd.md.
//
// Invariants:  at most one login is open for each endpoint, except for the one that a holder adds;
//              closing a link does not end a login.
// Threads:     the event loop's.
#pragma once

#include <any>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/backends/etcd/etcd_files.hpp"
#include "client/backends/etcd/rules/service.hpp"
#include "client/engine/runtime.hpp"

namespace dexlock {

using EtcdServiceMaker =
    std::function<Result<std::unique_ptr<EtcdService>>(const EtcdService::Options&)>;

class EtcdLogin {
 public:
  // The links of a client own their login together, and find it here.
  using Slot = std::shared_ptr<std::weak_ptr<EtcdLogin>>;
  // `shared` is ServerLinkUse::shared. If it is null, the link gets a slot of its own.
  [[nodiscard]] static Slot slot_in(std::any* shared);

  EtcdLogin(Runtime& runtime, EtcdAccess access, EtcdServiceMaker make_service);
  EtcdLogin(const EtcdLogin&) = delete;
  EtcdLogin& operator=(const EtcdLogin&) = delete;
  ~EtcdLogin();

  [[nodiscard]] const EtcdAccess& access() const { return access_; }

  // Joins the endpoint's open login, or starts one. For a while after a failure, it only repeats
  // the error. `handler` may be called immediately, and must not use or destroy this object.
  void request_token(std::size_t endpoint, EtcdHandler<std::string> handler);
  // Poll this while the login at `endpoint` is overdue. Returns true if the caller should
  // also try the next endpoint. `time_left` is Link::TimeLeft::of_holder.
  [[nodiscard]] bool on_overdue(std::size_t endpoint, SteadyTime::duration time_left);
  // Returns the token if etcd has issued or accepted it recently.
  [[nodiscard]] std::optional<std::string> recent_token() const;
  void note_accepted(const std::string& token);
  void note_refused(const std::string& token);

 private:
  using Outcome = std::expected<std::string, EtcdTrouble>;
  class Attempt;
  struct Endpoint {
    std::unique_ptr<Attempt> open;
    std::vector<EtcdHandler<std::string>> handlers;
    std::uint32_t failures = 0;
    EtcdTrouble error;
    SteadyTime paused_until = SteadyTime::min();
  };

  void on_outcome(std::size_t endpoint, const Outcome& outcome, SteadyTime::duration took);

  Runtime& runtime_;
  EtcdAccess access_;
  EtcdServiceMaker make_service_;
  std::vector<Endpoint> endpoints_;
  std::optional<std::string> token_;
  SteadyTime accepted_at_;
  bool has_added_login_ = false;  // This is cleared when no login is open.
};

}  // namespace dexlock
