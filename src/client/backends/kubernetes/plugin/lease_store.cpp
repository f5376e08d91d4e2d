// The compare-and-swap store in the Leases of one Kubernetes namespace. Each key is one Lease.
#include <array>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.hpp"
#include "client/backends/cas/rules/store.hpp"
#include "client/backends/kubernetes/plugin/kube_api.hpp"
#include "client/backends/kubernetes/plugin/lease_object.hpp"
#include "client/backends/kubernetes/plugin/lease_watch.hpp"
#include "net/percent_encoding.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kLeaseTextBytesMax = 250'000;  // All annotations together may have 256 KiB.
constexpr std::size_t kLeaseSlugBytesMax = 36;       // The whole name then fits into 63 bytes.
constexpr std::string_view kLeaseListQuery = "?labelSelector=dex-lock/kind%3Dlock&limit=250";

struct LeaseVerb {
  const char* name;
  Grade level;
  const char* consequence;
};
constexpr std::array<LeaseVerb, 6> kLeaseVerbs{{
    {"get", Grade::fail, "locks cannot be read"},
    {"create", Grade::fail, "new locks cannot be acquired"},
    {"update", Grade::fail, "locks cannot be acquired"},
    {"list", Grade::warn, "commands that list locks fail"},
    {"watch", Grade::warn, "waiters have to poll"},
    {"delete", Grade::warn, "dex-lock prune fails"},
}};

// Returns lowercase words, each with a hyphen in front.
std::string lease_slug(std::string_view name) {
  std::string slug = "-";
  for (const char c : name.substr(0, kLeaseSlugBytesMax)) {
    if (is_ascii_alphanumeric(c)) {
      slug += static_cast<char>(c | 0x20);
    } else if (!slug.ends_with('-')) {
      slug += '-';
    }
  }
  return slug.substr(0, slug.find_last_not_of('-') + 1);
}

// Returns an empty text unless the reply is a Lease.
std::string lease_version(const Result<KubeReply>& reply, unsigned status) {
  const bool is_lease =
      reply && reply->status == status && json_text_at(reply->body, {"kind"}) == "Lease";
  return is_lease ? version_of_lease(reply->body) : "";
}

// A 404 from a proxy, or for the namespace, says nothing about the Lease.
bool is_lease_absent(const Result<KubeReply>& reply) {
  return reply && reply->status == 404 &&
         json_text_at(reply->body, {"details", "kind"}) == "leases";
}

// The registry makes it safe to delete a lock's Lease. Nothing does that for the other Leases.
std::string edited_lease_text(const std::string& key, const std::string& name,
                              const KubeContext& context) {
  if (key.starts_with(kCasLockPrefix)) {
    return "the Lease " + name +
           " was edited, and has lost its annotations | stop the tool that edits it, and the jobs "
           "that use this lock | if no other Lease was deleted or restored, you can reset the "
           "lock, which loses its value, freeze, reservations and finished jobs: run kubectl "
           "delete lease " +
           name + " --namespace " + context.name_space + context.kubectl_option();
  }
  return "the Lease " + name +
         " belongs to another program or was edited | if dex-lock has never "
         "worked in this namespace, use another namespace on all clients | otherwise, do not "
         "delete or "
         "restore this Lease, because a lock could get two holders; see \"Recover from lost "
         "Leases\" in docs/kubernetes.md";
}

class LeaseStore final : public CasStore {
 public:
  LeaseStore(const CasStoreOptions& options, std::shared_ptr<PluginLoop> loop)
      : loop_(std::move(loop)), digest_(options.digest), api_(options, *loop_) {}

  // A read without a resourceVersion is linearizable.
  void read(const std::string& key, Handler<CasRead> handler) override {
    const std::string name = name_of(key);
    api_.call({"GET", '/' + name}, [=, this](const Result<KubeReply>& reply) {
      const std::string version = lease_version(reply, 200);
      if (version.empty()) {
        is_lease_absent(reply) ? handler(CasRead{}) : handler(failure(reply));
        return;
      }
      const nlohmann::json& annotations = json_at(reply->body, {"metadata", "annotations"});
      if (json_text_at(annotations, {kLeaseKeyAnnotation}) == key) {
        handler(CasRead{version, json_text_at(annotations, {kLeaseTextAnnotation})});
      } else {
        handler(fail(Errc::bad_config, edited_lease_text(key, name, api_.access()->context)));
      }
    });
  }

  void write(CasWrite change, Handler<CasWritten> handler) override {
    if (change.text && change.text->size() > kLeaseTextBytesMax) {
      loop_->soon(alive_.only([handler] {
        handler(fail(Errc::store_full,
                     "the state does not fit into a Lease; use fewer holders and waiters"));
      }));
      return;
    }
    const bool deletes = !change.text;
    const bool creates = !deletes && change.version.empty();
    const std::string name = name_of(change.key);
    api_.call({deletes ? "DELETE" : (creates ? "POST" : "PUT"), creates ? "" : '/' + name,
               deletes ? lease_deletion_body(change.version) : lease_body(name, change)},
              [=, this, handler = std::move(handler)](const Result<KubeReply>& reply) {
                std::string version = lease_version(reply, creates ? 201 : 200);
                if (!version.empty() || (deletes && reply && reply->status == 200)) {
                  handler(CasWritten(std::move(version)));
                } else if (is_lease_absent(reply) || (reply && reply->status == 409)) {
                  handler(CasWritten());
                } else {
                  handler(failure(reply));
                }
              });
  }

  void list(const CasRange& range, Handler<Page> handler) override {
    const std::string cursor = range.cursor;
    const std::string rest = cursor.empty() ? "" : "&continue=" + percent_encoded(cursor);
    api_.call({"GET", std::string(kLeaseListQuery) + rest}, [=,
                                                             this](const Result<KubeReply>& reply) {
      Page page{.next = reply ? json_text_at(reply->body, {"metadata", "continue"}) : ""};
      if (reply && reply->status == 410 && !cursor.empty()) {
        // The snapshot has expired. The server may offer to continue in the current one.
        page.next.empty() ? list({.with_values = range.with_values}, handler)
                          : handler(std::move(page));
      } else if (reply && json_text_at(reply->body, {"kind"}) == "LeaseList") {
        for (const nlohmann::json& lease : json_at(reply->body, {"items"})) {
          std::string key = json_text_at(lease, {"metadata", "annotations", kLeaseKeyAnnotation});
          if (key.starts_with(kCasLockPrefix)) {
            if (range.with_values) {
              page.values.push_back(listed_value(key, lease));
            }
            page.keys.push_back(std::move(key));
          }
        }
        handler(std::move(page));
      } else {
        handler(failure(reply));
      }
    });
  }

  void listen(const std::string& mailbox, Listener listener) override {
    watch_.emplace(*loop_, api_, mailbox, std::move(listener));
  }

  void set_role(Role role) override { api_.set_holding(role == Role::holder); }
  [[nodiscard]] std::string why_waiting() const override { return api_.why_waiting(); }
  [[nodiscard]] bool awaits_credentials() const override { return api_.awaits_credentials(); }

  void examine(Handler<std::vector<StoreFinding>> handler) override {
    api_.call({"GET", "/version", {}, false}, [this, handler](const Result<KubeReply>& reply) {
      if (!reply) {
        handler(failure(reply));
        return;
      }
      const KubeAccess& access = *api_.access();
      const std::string version = json_text_at(reply->body, {"gitVersion"});
      review(0,
             {{Grade::ok, "server",
               "Kubernetes " + (version.empty() ? "" : version + " ") + "at " + access.route() +
                   ", namespace " + access.context.name_space + ", using " + access.origin()}},
             handler);
    });
  }

 private:
  [[nodiscard]] std::unexpected<Error> failure(const Result<KubeReply>& reply) const {
    return std::unexpected(api_.error_of(reply));
  }

  // A copy of a lock's Lease under another name is listed without a value.
  [[nodiscard]] CasRead listed_value(const std::string& key, const nlohmann::json& lease) const {
    if (json_text_at(lease, {"metadata", "name"}) != name_of(key)) {
      return {};
    }
    return {version_of_lease(lease),
            json_text_at(lease, {"metadata", "annotations", kLeaseTextAnnotation}), 0, ""};
  }

  [[nodiscard]] std::string name_of(std::string_view key) const {
    if (!key.starts_with(kCasLockPrefix)) {
      return key == kCasRootKey ? "dex-lock" : "dex-lock" + lease_slug(key);
    }
    key.remove_prefix(kCasLockPrefix.size());
    return "dex-lock" + lease_slug(key) + '-' + digest_(key).substr(0, 16);
  }

  // Asks the server whether this user has the verbs from `index` on.
  void review(std::size_t index, std::vector<StoreFinding> found,
              const Handler<std::vector<StoreFinding>>& handler) {
    if (index == kLeaseVerbs.size()) {
      if (found.size() == 1) {
        found.push_back(
            {Grade::ok, "access", "may get, list, watch, create, update and delete Leases"});
      }
      handler(std::move(found));
      return;
    }
    const LeaseVerb verb = kLeaseVerbs[index];
    const std::string body =
        R"({"spec":{"resourceAttributes":{"group":"coordination.k8s.io","resource":"leases",)"
        R"("namespace":")" +
        api_.access()->context.name_space + R"(","verb":")" + verb.name + "\"}}}";
    api_.call({"POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", body, false},
              [=, this](const Result<KubeReply>& reply) mutable {
                if (!reply || reply->status != 201) {
                  found.push_back({Grade::warn, "access",
                                   "cannot check the permissions: " + api_.error_of(reply).text});
                  handler(std::move(found));
                  return;
                }
                if (json_at(reply->body, {"status", "allowed"}) != true) {
                  found.push_back(
                      {verb.level, "access",
                       std::string("may not ") + verb.name + " Leases, so " + verb.consequence,
                       std::string("add the verb ") + verb.name +
                           " to the Role, as in docs/kubernetes.md"});
                }
                review(index + 1, std::move(found), handler);
              });
  }

  const std::shared_ptr<PluginLoop> loop_;
  std::string (*const digest_)(std::string_view);
  KubeApi api_;
  std::optional<LeaseWatch> watch_;
  Alive alive_;
};

}  // namespace

extern "C" [[gnu::visibility("default")]] void dexlock_kubernetes_pin(const std::string& address,
                                                                      Result<std::string>& pinned) {
  pinned = KubeLogin::pin(address);
}

extern "C" [[gnu::visibility("default")]] void dexlock_kubernetes_make(
    const CasStoreOptions& options, const std::shared_ptr<PluginLoop>& loop,
    std::unique_ptr<CasStore>& made) {
  made = std::make_unique<LeaseStore>(options, loop);
}

}  // namespace dexlock
