#include "client/backends/s3/plugin/s3_findings.hpp"

#include <algorithm>

#include "client/backends/s3/plugin/s3_response.hpp"
#include "client/backends/s3/plugin/s3_xml.hpp"

namespace dexlock {
namespace {

// The objects of dex-lock have no tags.
bool s3_rule_applies(const S3Xml& rule, const std::string& prefix) {
  const std::string start = s3_field(rule, "Prefix");
  const auto overlaps = [&](const char* key) {
    return (prefix + key).starts_with(start) || start.starts_with(prefix + key);
  };
  return rule.get("Status", "") != "Disabled" && s3_field(rule, "Key").empty() &&
         std::ranges::any_of(std::array{"root", "registry/", "lock/"}, overlaps);
}

bool s3_rule_removes_objects(const S3Xml& rule) {
  // Objects in the other storage classes stay readable.
  const auto archives = [](const S3Xml* transition) {
    const std::string target = s3_field(*transition, "StorageClass");
    return target == "GLACIER" || target == "DEEP_ARCHIVE";
  };
  return rule.get_child_optional("Expiration.Days") || rule.get_child_optional("Expiration.Date") ||
         std::ranges::any_of(s3_elements(rule, "Transition"), archives);
}

}  // namespace

StoreFinding judge_s3_race(const Result<int>& winners, int writers) {
  if (!winners) {
    return {must_correct(winners.error().code) ? Grade::fail : Grade::warn, "server",
            winners.error().text};
  }
  const std::string count =
      std::to_string(*winners) + " of " + std::to_string(writers) + " racing conditional writes";
  if (*winners > 1) {
    return {Grade::fail, "server", "accepted " + count + ", so a lock can have two holders",
            "use a server that docs/s3.md lists"};
  }
  return {Grade::ok, "server", "honors conditions, and accepted " + count};
}

StoreFinding judge_s3_setting(const std::string& setting, const HttpResponse& response,
                              const std::string& prefix) {
  // A server without the lifecycle API may still expire objects by other means.
  if (response.status == 501 && setting != "lifecycle") {
    return {Grade::ok, "bucket", "the server does not implement " + setting + " settings"};
  }
  const S3Xml xml = parse_s3_xml(response.body);
  const bool is_readable = response.status == 200 && (response.body.empty() || !xml.empty());
  if (!is_readable && response.status != 404) {
    const std::string permission = setting == "lifecycle"    ? "s3:GetLifecycleConfiguration"
                                   : setting == "versioning" ? "s3:GetBucketVersioning"
                                                             : "s3:GetReplicationConfiguration";
    return {Grade::warn, "bucket",
            "the bucket's " + setting + " settings cannot be read (HTTP status " +
                std::to_string(response.status) + "), so they were not checked",
            (response.status == 403 ? "allow " + permission + " on the bucket, or " : "") +
                "compare the settings with \"Protect the objects\" in docs/s3.md"};
  }
  if (setting == "versioning" && s3_field(xml, "Status") == "Enabled") {
    return {Grade::warn, "bucket", "the bucket keeps a version for every renewal of a lock",
            "expire noncurrent versions with a lifecycle rule, and never restore one"};
  }
  for (const S3Xml* rule : s3_elements(xml, "Rule")) {
    if (setting == "replication" && s3_rule_applies(*rule, prefix)) {
      return {Grade::warn, "bucket",
              "the locks are replicated, and a copy does not exclude their holders",
              "let all clients use this bucket, and never replicate into its prefix"};
    }
    if (s3_rule_applies(*rule, prefix) && s3_rule_removes_objects(*rule)) {
      return {
          Grade::fail, "bucket",
          "a lifecycle rule deletes or archives the objects of dex-lock, which can break the locks",
          "limit that rule to other prefixes"};
    }
  }
  return {Grade::ok, "bucket", "no " + setting + " setting endangers the locks"};
}

}  // namespace dexlock
