#include "client/backends/kubernetes/plugin/lease_object.hpp"

#include <cstddef>
#include <string_view>

namespace dexlock {
namespace {

constexpr std::size_t kLeaseHolderBytesMax = 200;
constexpr std::size_t kLeaseAnnotationBytesMax = 255 * 1024;  // This leaves 1 KiB for the key.
constexpr const char* kLeaseManagerLabel = "app.kubernetes.io/managed-by";
// A restored Lease would repeat tokens.
constexpr const char* kLeaseBackupLabel = "velero.io/exclude-from-backup";

// A version has these three lines. Each is a list of JSON members.
enum class VersionLine { preconditions, labels, annotations };

std::string version_line(std::string_view version, VersionLine line) {
  for (int skipped = 0; skipped < static_cast<int>(line); ++skipped) {
    version.remove_prefix(version.find('\n') + 1);
  }
  return std::string(version.substr(0, version.find('\n')));
}

// Returns the members that other tools have added, each with a comma in front.
std::string foreign_members(const nlohmann::json& map) {
  std::string members;
  for (const auto& member : map.items()) {
    const std::string& key = member.key();
    const auto* value = member.value().get_ptr<const std::string*>();
    if (value != nullptr && key != kLeaseManagerLabel && !key.starts_with("dex-lock/") &&
        !key.starts_with(kLeaseWakePrefix)) {
      members += ',' + json_literal(key) + ':' + json_literal(*value);
    }
  }
  return members;
}

std::string lease_labels(const CasWrite& change) {
  std::string labels = json_literal(kLeaseManagerLabel) + R"(:"dex-lock","dex-lock/kind":)" +
                       json_literal(change.key.substr(0, change.key.find('/'))) +
                       version_line(change.version, VersionLine::labels);
  if (const std::string backup = json_literal(kLeaseBackupLabel); !labels.contains(backup)) {
    labels += ',' + backup + R"(:"true")";
  }
  for (const std::string& mailbox : change.mailboxes) {
    labels +=
        ',' + json_literal(kLeaseWakePrefix + mailbox) + ":\"" + std::to_string(change.news) + '"';
  }
  return labels;
}

// Other annotations are dropped if they leave no room, because a renewal must not fail over them.
std::string lease_annotations(const CasWrite& change) {
  const std::string others = version_line(change.version, VersionLine::annotations);
  return json_literal(kLeaseKeyAnnotation) + ':' + json_literal(change.key) + ',' +
         json_literal(kLeaseTextAnnotation) + ':' + json_literal(*change.text) +
         (others.size() + change.text->size() <= kLeaseAnnotationBytesMax ? others : "");
}

}  // namespace

std::string version_of_lease(const nlohmann::json& lease) {
  const std::string uid = json_text_at(lease, {"metadata", "uid"});
  const std::string version = json_text_at(lease, {"metadata", "resourceVersion"});
  if (uid.empty() || version.empty()) {
    return {};
  }
  return R"("uid":)" + json_literal(uid) + R"(,"resourceVersion":)" + json_literal(version) + '\n' +
         foreign_members(json_at(lease, {"metadata", "labels"})) + '\n' +
         foreign_members(json_at(lease, {"metadata", "annotations"}));
}

std::string lease_preconditions(const std::string& version) {
  // Without any preconditions, a deletion would be unconditional.
  return version.empty() ? R"("uid":"")" : version_line(version, VersionLine::preconditions);
}

// The empty entry in managedFields turns off the server's tracking of fields, which is slow.
std::string lease_body(const std::string& name, const CasWrite& change) {
  std::string body = R"({"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{)";
  if (!change.version.empty()) {
    body += lease_preconditions(change.version) + R"(,"managedFields":[{}],)";
  }
  body += R"("name":")" + name + R"(","labels":{)" + lease_labels(change) + R"(},"annotations":{)" +
          lease_annotations(change) + R"(}},"spec":{)";
  if (!change.holder.empty()) {
    body += R"("holderIdentity":)" + json_literal(change.holder.substr(0, kLeaseHolderBytesMax));
  }
  return body + "}}";
}

}  // namespace dexlock
