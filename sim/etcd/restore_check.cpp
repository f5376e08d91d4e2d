#include "sim/etcd/restore_check.hpp"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <variant>

#include "client/backends/etcd/etcd_link.hpp"
#include "sim/etcd/etcd_service.hpp"
#include "sim/runtime/forwarding_link.hpp"

namespace dexlock::sim {
namespace {

class RestoreCheck final : public ForwardingLink {
 public:
  RestoreCheck(Process& process, EtcdCluster& cluster, EtcdLinkOptions options, Handlers handlers)
      : ForwardingLink(
            [&](Handlers own) {
              options.make_service = [this, &process, &cluster](const EtcdService::Options& of) {
                return make_simulated_etcd_service(
                    process, cluster, of, [this](std::int64_t revision) { on_revision(revision); });
              };
              return make_etcd_link(process, options, std::move(own));
            },
            std::move(handlers)),
        process_(process),
        sim_(process.sim()),
        store_(cluster.store()),
        seen_(remembered_etcd(options.remembered_file).revision) {}

  void request(const Where& where, const std::string& name, const Request& request,
               ReplyHandler handler) override {
    sim_.counts.add(Seen::requests);
    // A request that was made before the restore may be answered from either history.
    const std::int64_t floor = store_.was_restored() ? seen_ : 0;
    ForwardingLink::request(where, name, request,
                            [this, floor, handler = std::move(handler)](Reply&& reply) {
                              check(reply, floor);
                              handler(std::move(reply));
                            });
  }

 private:
  void on_revision(std::int64_t revision) {
    if (!store_.was_restored()) {
      seen_ = std::max(seen_, revision);
    }
  }

  // Other verdicts can come from the link's cache, and they grant nothing.
  void check(const Reply& reply, std::int64_t floor) {
    sim_.counts.add(Seen::replies);
    const auto* answer = std::get_if<Answer>(&reply);
    if (answer == nullptr || !process_.alive()) {
      return;
    }
    const Verdict verdict = answer->verdict;
    sim_.counts.add(Seen::promises, verdict == Verdict::promise ? 1 : 0);
    sim_.counts.add(Seen::victims_alive, verdict == Verdict::alive ? 1 : 0);
    sim_.counts.add(Seen::beats_gone, verdict == Verdict::gone ? 1 : 0);
    const bool grants =
        verdict == Verdict::promise || verdict == Verdict::accepted || verdict == Verdict::beating;
    if (grants && store_.revision() < floor) {
      sim_.findings.add(sim_.now(), "restored",
                        process_.name() + " has seen revision " + std::to_string(floor) +
                            ", but still uses a cluster at revision " +
                            std::to_string(store_.revision()));
    }
  }

  void on_down(Error why) override {
    if (why.text.contains("restored from a snapshot")) {
      sim_.counts.add(Seen::etcd_refusals);
      if (!store_.was_restored()) {
        sim_.findings.add(sim_.now(), "restored",
                          process_.name() + " refuses a healthy cluster: " + why.text);
      }
    }
    ForwardingLink::on_down(std::move(why));
  }

  Process& process_;
  Simulation& sim_;
  const EtcdStore& store_;
  std::int64_t seen_;
};

}  // namespace

std::unique_ptr<Link> make_checked_etcd_link(Process& process, EtcdCluster& cluster,
                                             const ServerEntry& entry, Link::Handlers handlers,
                                             const ServerLinkUse& use) {
  EtcdAccess access{.service = {.endpoints = entry.endpoints},
                    .user = cluster.token().empty() ? "" : "user"};
  return std::make_unique<RestoreCheck>(process, cluster,
                                        EtcdLinkOptions{.access = [access] { return access; },
                                                        .prefix = std::string(kEtcdPrefix),
                                                        .shown = entry.shown,
                                                        .idle = process.sim().scenario.idle,
                                                        .remembered_file = use.link_state,
                                                        .looks = use.looks,
                                                        .login = EtcdLogin::slot_in(use.shared)},
                                        std::move(handlers));
}

}  // namespace dexlock::sim
