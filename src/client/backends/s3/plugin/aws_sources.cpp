#include "client/backends/s3/plugin/aws_sources.hpp"

#include <strings.h>

#include <algorithm>

#include "base/try.hpp"
#include "client/backends/s3/plugin/aws_issuers.hpp"
#include "client/backends/s3/plugin/aws_profile.hpp"

namespace dexlock {
namespace {

constexpr const char* kAwsInstance = "instance metadata";

struct AwsSource {
  std::string origin;
  std::function<Result<AwsCredentials>()> load;
};

// Returns the first of the variables that is set, or else `fallback`.
std::string aws_setting(const AwsHost& host, std::initializer_list<const char*> variables,
                        const std::string& fallback = {}) {
  for (const char* name : variables) {
    if (std::string value = aws_trimmed(host.variable(name)); !value.empty()) {
      return value;
    }
  }
  return fallback;
}

std::unexpected<Error> unsupported_aws_profile(const std::string& name, const std::string& key) {
  return fail(Errc::bad_config,
              "the AWS profile " + name + " uses " + key +
                  ", which needs the AWS CLI; set AWS_PROFILE to a new profile with this line: | "
                  "credential_process = aws configure export-credentials --profile " +
                  (name.contains(' ') ? '"' + name + '"' : name));
}

Result<AwsSource> aws_machine_source(const AwsHost& host, const AwsProfile& profile) {
  if (!host.variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI").empty() ||
      !host.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI").empty()) {
    return AwsSource{"the container endpoint", [&host] { return aws_container_credentials(host); }};
  }
  if (::strcasecmp(aws_setting(host, {"AWS_EC2_METADATA_DISABLED"}).c_str(), "true") == 0) {
    return fail(Errc::not_permitted,
                "no AWS credentials were found; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, "
                "or set AWS_PROFILE to a profile that has credentials");
  }
  const auto mode = aws_setting(host, {"AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE"},
                                profile["ec2_metadata_service_endpoint_mode"]);
  auto url = aws_setting(host, {"AWS_EC2_METADATA_SERVICE_ENDPOINT"},
                         profile["ec2_metadata_service_endpoint"]);
  if (url.empty()) {
    const bool is_ipv6 = ::strcasecmp(mode.c_str(), "IPv6") == 0;
    url = is_ipv6 ? "http://[fd00:ec2::254]" : "http://169.254.169.254";
  }
  return AwsSource{kAwsInstance, [&host, url] { return aws_instance_credentials(host, url); }};
}

Result<AwsSource> choose_aws_source(const AwsHost& host, const Result<AwsProfile>& selected,
                                    const std::string& region) {
  AwsCredentials keys{aws_setting(host, {"AWS_ACCESS_KEY_ID"}),
                      aws_setting(host, {"AWS_SECRET_ACCESS_KEY"}),
                      aws_setting(host, {"AWS_SESSION_TOKEN"})};
  if (!keys.key_id.empty() || !keys.secret.empty()) {
    return AwsSource{"the environment", [keys] { return keys; }};
  }
  TRY_ASSIGN(const AwsProfile profile, selected);
  if (!profile["role_arn"].empty() && profile["web_identity_token_file"].empty()) {
    return unsupported_aws_profile(profile.name, "role_arn");
  }
  const AwsWebIdentity identity{
      aws_setting(host, {"AWS_WEB_IDENTITY_TOKEN_FILE"}, profile["web_identity_token_file"]),
      aws_setting(host, {"AWS_ROLE_ARN"}, profile["role_arn"]),
      aws_setting(host, {"AWS_ROLE_SESSION_NAME"}, profile["role_session_name"]), region,
      aws_setting(host, {"AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL"}, profile["endpoint_url"])};
  if (!identity.token_file.empty()) {
    return AwsSource{"web identity",
                     [&host, identity] { return aws_web_credentials(host, identity); }};
  }
  keys = {profile["aws_access_key_id"], profile["aws_secret_access_key"],
          profile["aws_session_token"]};
  if (!keys.key_id.empty() || !keys.secret.empty()) {
    keys.is_from_file = true;
    return AwsSource{"the profile " + profile.name, [keys] { return keys; }};
  }
  if (const auto command = profile["credential_process"]; !command.empty()) {
    return AwsSource{"the credential_process of the profile " + profile.name,
                     [&host, command] { return aws_process_credentials(host, command); }};
  }
  for (const char* key : {"sso_session", "sso_start_url", "login_session", "source_profile"}) {
    if (!profile[key].empty()) {
      return unsupported_aws_profile(profile.name, key);
    }
  }
  return aws_machine_source(host, profile);
}

Result<AwsCredentials> load_aws_source(const AwsHost& host, const AwsSource& source) {
  TRY_ASSIGN(AwsCredentials found, source.load());
  if (found.key_id.empty() || found.secret.empty()) {
    return fail(Errc::bad_config,
                "one key is missing; set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY there");
  }
  if (!std::ranges::all_of(found.key_id + found.token, [](char c) { return c > ' ' && c < 127; }) ||
      aws_shown(found.secret) != found.secret) {
    return fail(Errc::bad_config,
                "a key or the token has an invalid character; check for spaces and line breaks");
  }
  if (found.expires_at && *found.expires_at <= host.now()) {
    return fail(Errc::not_permitted, "they have expired; renew them, or correct this host's clock");
  }
  return found;
}

}  // namespace

Result<AwsCredentials> load_aws_credentials(const AwsHost& host, const std::string& origin) {
  const auto profile = read_aws_profile(host);
  const auto region =
      aws_setting(host, {"AWS_REGION", "AWS_DEFAULT_REGION"},
                  profile && !(*profile)["region"].empty() ? (*profile)["region"] : "us-east-1");
  if (!is_aws_word(region, "-_")) {
    return fail(Errc::bad_config,
                "the AWS region is invalid; set AWS_REGION to a name such as eu-west-1");
  }
  TRY_ASSIGN(const AwsSource source, choose_aws_source(host, profile, region));
  if (!origin.empty() && source.origin != origin) {
    return fail(Errc::not_permitted, "the AWS credentials no longer come from " + origin +
                                         "; restore the profile, or restart this program");
  }
  auto found = load_aws_source(host, source);
  if (!found) {
    // Most hosts have no instance metadata, so waiting for it would only hide the missing keys.
    const bool is_guess = origin.empty() && source.origin == kAwsInstance;
    return fail(is_guess ? Errc::not_permitted : found.error().code,
                (is_guess ? "no AWS credentials were found in the environment, a profile or "
                          : "cannot get AWS credentials from ") +
                    source.origin + ": " + found.error().text);
  }
  found->region = region;
  found->origin = source.origin;
  return found;
}

}  // namespace dexlock
