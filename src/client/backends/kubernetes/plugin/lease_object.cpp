#include "client/backends/kubernetes/plugin/lease_object.hpp"

#include <cstddef>
#include <utility>

namespace dexlock {
namespace {

constexpr std::size_t kLeaseHolderBytesMax = 200;
constexpr std::size_t kLeaseAnnotationBytesMax = 255 * 1024;  // This leaves 1 KiB for the key.
constexpr const char* kLeaseManagerLabel = "app.kubernetes.io/managed-by";
// A restored Lease would repeat tokens.
constexpr const char* kLeaseBackupLabel = "velero.io/exclude-from-backup";

// Returns the labels or annotations that other tools have added.
nlohmann::json foreign_members(const nlohmann::json& map) {
  auto members = nlohmann::json::object();
  for (const auto& member : map.items()) {
    const std::string& key = member.key();
    if (member.value().is_string() && key != kLeaseManagerLabel && !key.starts_with("dex-lock/") &&
        !key.starts_with(kLeaseWakePrefix)) {
      members[key] = member.value();
    }
  }
  return members;
}

// A version is the JSON of the metadata that a write must repeat.
nlohmann::json metadata_in(const std::string& version) {
  auto metadata = nlohmann::json::parse(version, nullptr, false);
  return metadata.is_object() ? std::move(metadata) : nlohmann::json::object();
}

void add_lease_labels(nlohmann::json& labels, const CasWrite& change) {
  labels[kLeaseManagerLabel] = "dex-lock";
  labels["dex-lock/kind"] = change.key.substr(0, change.key.find('/'));
  labels.emplace(kLeaseBackupLabel, "true");
  for (const std::string& mailbox : change.mailboxes) {
    labels[kLeaseWakePrefix + mailbox] = std::to_string(change.news);
  }
}

// Other annotations are dropped if they leave no room, because a renewal must not fail over them.
void add_lease_annotations(nlohmann::json& annotations, const CasWrite& change) {
  if (json_text(annotations).size() + change.text->size() > kLeaseAnnotationBytesMax) {
    annotations.clear();
  }
  annotations[kLeaseKeyAnnotation] = change.key;
  annotations[kLeaseTextAnnotation] = *change.text;
}

}  // namespace

std::string version_of_lease(const nlohmann::json& lease) {
  const std::string uid = json_text_at(lease, {"metadata", "uid"});
  const std::string version = json_text_at(lease, {"metadata", "resourceVersion"});
  if (uid.empty() || version.empty()) {
    return {};
  }
  return json_text({{"uid", uid},
                    {"resourceVersion", version},
                    {"labels", foreign_members(json_at(lease, {"metadata", "labels"}))},
                    {"annotations", foreign_members(json_at(lease, {"metadata", "annotations"}))}});
}

// Without a version, the uid is empty and matches no Lease, so a deletion is never unconditional.
std::string lease_deletion_body(const std::string& version) {
  const nlohmann::json metadata = metadata_in(version);
  nlohmann::json body;
  body["preconditions"] = {{"uid", json_text_at(metadata, {"uid"})},
                           {"resourceVersion", json_at(metadata, {"resourceVersion"})}};
  return json_text(body);
}

std::string lease_body(const std::string& name, const CasWrite& change) {
  nlohmann::json body{{"apiVersion", "coordination.k8s.io/v1"},
                      {"kind", "Lease"},
                      {"spec", nlohmann::json::object()}};
  nlohmann::json& metadata = body["metadata"] = metadata_in(change.version);
  if (!change.version.empty()) {
    metadata.emplace("uid", "unknown");  // An unreadable version must not match any Lease.
    // The empty entry turns off the server's tracking of fields, which is slow.
    metadata["managedFields"].push_back(nlohmann::json::object());
  }
  metadata["name"] = name;
  add_lease_labels(metadata["labels"], change);
  add_lease_annotations(metadata["annotations"], change);
  if (!change.holder.empty()) {
    body["spec"]["holderIdentity"] = change.holder.substr(0, kLeaseHolderBytesMax);
  }
  return json_text(body);
}

}  // namespace dexlock
