#include "client/backends/s3/plugin/aws_sources.hpp"

#include <strings.h>

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <nlohmann/json.hpp>

#include "base/try.hpp"
#include "client/backends/s3/plugin/aws_profile.hpp"
#include "client/backends/s3/plugin/aws_variables.hpp"
#include "client/backends/s3/plugin/s3_response.hpp"
#include "client/backends/s3/plugin/s3_xml.hpp"
#include "net/no_proxy.hpp"

namespace dexlock {
namespace {

constexpr const char* kAwsInstance = "instance metadata";

// An error of `load` gives the cause and the remedy, and the caller adds the origin.
struct AwsSource {
  std::string origin;
  std::function<Result<AwsCredentials>()> load;
};

Result<AwsCredentials> aws_reply_fields(const std::function<std::string(const char*)>& field,
                                        const char* token_name, const std::string& remedy) {
  AwsCredentials found{field("AccessKeyId"), field("SecretAccessKey"), field(token_name),
                       parse_expiry_time(field("Expiration"))};
  if (found.key_id.empty() || found.secret.empty()) {
    return fail(Errc::not_permitted, "it returned no AccessKeyId and SecretAccessKey; " + remedy);
  }
  if (!found.expires_at && !field("Expiration").empty()) {
    return fail(Errc::not_permitted, "their Expiration is not an RFC 3339 time; " + remedy);
  }
  return found;
}

Result<AwsCredentials> aws_json_reply(const std::string& text, const char* token_name,
                                      const std::string& remedy) {
  const auto root = nlohmann::json::parse(text, nullptr, false);
  if (root.contains("Version") && root["Version"] != 1) {
    return fail(Errc::not_permitted, "their Version is not 1; " + remedy);
  }
  const auto field = [&root](const char* name) -> std::string {
    const auto found = root.find(name);
    if (found == root.end() || found->is_null()) {
      return "";
    }
    return found->is_string() ? found->get<std::string>() : "\n";  // No field accepts a newline.
  };
  return aws_reply_fields(field, token_name, remedy);
}

Result<std::string> call_aws_issuer(const AwsHost& host, const AwsRequest& request,
                                    const std::string& remedy) {
  for (const auto& [name, value] : request.headers) {
    if (one_line(value) != value) {
      return fail(Errc::not_permitted, "the token is not a single line of text; " + remedy);
    }
  }
  const auto reply = host.fetch(request);
  if (!reply) {
    // The HTTP client's own advice helps only with certificates and proxies.
    const std::string why = one_line(reply.error().text);
    const auto end = request.url.starts_with("http://") ? why.find("; ") : why.size();
    return fail(reply.error().code == Errc::io ? Errc::no_quorum : reply.error().code,
                why.substr(0, end) + "; " + remedy);
  }
  if (reply->status == 200) {
    return trimmed_setting(reply->body);
  }
  // A reply can repeat the token, so only well-known codes are shown.
  const std::string code = s3_field(parse_s3_xml(reply->body), "Code");
  const bool is_busy = code == "Throttling" || code == "IDPCommunicationError";
  const bool is_known = is_busy || code == "AccessDenied" || code == "InvalidIdentityToken" ||
                        code == "ExpiredTokenException" || code == "ValidationError";
  const bool may_pass = is_busy || reply->status >= 500 || reply->status == 429;
  return fail(may_pass ? Errc::no_quorum : Errc::not_permitted,
              "the endpoint returned HTTP status " + std::to_string(reply->status) +
                  (is_known ? " (" + code + "); " : "; ") + remedy);
}

// The path is not shown, because a common mistake is to give the token instead.
Result<std::string> read_aws_token(const AwsHost& host, const std::string& path) {
  std::string token = trimmed_setting(host.read_file(host.expanded(path)).value_or(""));
  if (token.empty()) {
    return fail(Errc::not_permitted,
                "the token file is missing, empty or unreadable; check its path and permissions");
  }
  return token;
}

bool is_aws_container_url(const std::string& url) {
  constexpr std::array kHosts{"localhost", "::1", "169.254.170.2", "169.254.170.23",
                              "fd00:ec2::23"};
  const auto name = parse_http_server(url.substr(0, url.find('?'))).value_or(HttpServer()).host;
  const bool is_local = std::ranges::count(kHosts, name) > 0 || is_in_network(name, "127.0.0.0/8");
  return url.starts_with("https://") || (url.starts_with("http://") && is_local);
}

Result<AwsCredentials> aws_process_credentials(const AwsHost& host, const std::string& command) {
  const std::string remedy = "run that command yourself to see its output";
  auto words = split_aws_command(command);
  if (words.empty() || words[0].contains('=') || (words.size() == 1 && words[0].contains(" -"))) {
    return fail(Errc::bad_config,
                "the command is invalid; start it with a program, and check its quotes");
  }
  words[0] = host.expanded(words[0]);
  const auto output = host.run_program(words, {});
  if (!output) {
    // The parentheses hold the program's stderr, which can contain secrets.
    const std::string& why = output.error().text;
    return fail(must_correct(output.error().code) ? Errc::not_permitted : Errc::no_quorum,
                one_line(why.substr(0, why.find(" ("))) + "; " + remedy);
  }
  return aws_json_reply(*output, "SessionToken", remedy);
}

Result<AwsCredentials> aws_web_credentials(const AwsHost& host, const AwsProfile& profile,
                                           const std::string& token_file,
                                           const std::string& region) {
  const std::string remedy = "check the token file, the role's trust policy and the STS endpoint";
  const auto role = host.setting({"AWS_ROLE_ARN"}, profile["role_arn"]);
  const auto session =
      host.setting({"AWS_ROLE_SESSION_NAME"}, profile.get("role_session_name", "dex-lock"));
  if (role.empty()) {
    return fail(Errc::bad_config, "no role is given; set AWS_ROLE_ARN");
  }
  TRY_ASSIGN(const auto token, read_aws_token(host, token_file));
  const std::string amazon = "https://sts." + aws_domain(region) + '/';
  const AwsRequest request{.method = "POST",
                           .url = host.setting({"AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL"},
                                               profile.get("endpoint_url", amazon)),
                           .headers = {{"Content-Type", "application/x-www-form-urlencoded"}},
                           .body = "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=" +
                                   percent_encoded(role) +
                                   "&RoleSessionName=" + percent_encoded(session) +
                                   "&WebIdentityToken=" + percent_encoded(token),
                           .may_use_proxy = true,
                           .timeout = std::chrono::seconds(30)};
  TRY_ASSIGN(const auto body, call_aws_issuer(host, request, remedy));
  const S3Xml xml = parse_s3_xml(body);
  return aws_reply_fields([&xml](const char* name) { return trimmed_setting(s3_field(xml, name)); },
                          "SessionToken", remedy);
}

Result<AwsCredentials> aws_container_credentials(const AwsHost& host) {
  const std::string remedy = "check the AWS_CONTAINER_* variables and the role of the task or pod";
  const std::string path = host.variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
  AwsRequest request{.url = path.empty() ? host.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI")
                                         : "http://169.254.170.2" + path,
                     .timeout = std::chrono::seconds(30)};
  if (!is_aws_container_url(request.url)) {
    return fail(Errc::bad_config,
                "its URL must use HTTPS, loopback or the address of ECS or EKS; " + remedy);
  }
  std::string token = host.setting({"AWS_CONTAINER_AUTHORIZATION_TOKEN"});
  if (const auto file = host.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); !file.empty()) {
    TRY_ASSIGN(token, read_aws_token(host, file));
  }
  if (!token.empty()) {
    request.headers["Authorization"] = token;
  }
  TRY_ASSIGN(const auto json, call_aws_issuer(host, request, remedy));
  return aws_json_reply(json, "Token", remedy);
}

Result<AwsCredentials> aws_instance_credentials(const AwsHost& host, const AwsProfile& profile) {
  const std::string remedy =
      "set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY | "
      "On EC2, give the instance a role, and a metadata hop limit of 2 for containers";
  const auto mode = host.setting({"AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE"},
                                 profile["ec2_metadata_service_endpoint_mode"]);
  const bool is_ipv6 = ::strcasecmp(mode.c_str(), "IPv6") == 0;
  const char* usual = is_ipv6 ? "http://[fd00:ec2::254]" : "http://169.254.169.254";
  auto endpoint = host.setting({"AWS_EC2_METADATA_SERVICE_ENDPOINT"},
                               profile.get("ec2_metadata_service_endpoint", usual));
  endpoint.erase(endpoint.find_last_not_of('/') + 1);
  const AwsRequest login{.method = "PUT",
                         .url = endpoint + "/latest/api/token",
                         .headers = {{"X-aws-ec2-metadata-token-ttl-seconds", "60"}},
                         .timeout = std::chrono::seconds(2)};
  AwsRequest request{.url = endpoint + "/latest/meta-data/iam/security-credentials/"};
  TRY_ASSIGN(request.headers["X-aws-ec2-metadata-token"], call_aws_issuer(host, login, remedy));
  TRY_ASSIGN(const auto role, call_aws_issuer(host, request, remedy));
  if (role.empty() || percent_encoded(role, "+=,@") != role) {
    return fail(Errc::not_permitted, "the endpoint returned no role; " + remedy);
  }
  request.url += role;
  TRY_ASSIGN(const auto json, call_aws_issuer(host, request, remedy));
  return aws_json_reply(json, "Token", remedy);
}

std::unexpected<Error> unsupported_aws_profile(const std::string& name, const std::string& key) {
  return fail(Errc::bad_config,
              "the AWS profile " + name + " uses " + key +
                  ", which needs the AWS CLI; set AWS_PROFILE to a new profile with this line: | "
                  "credential_process = aws configure export-credentials --profile " +
                  (name.contains(' ') ? '"' + name + '"' : name));
}

Result<AwsSource> choose_aws_source(const AwsHost& host, const Result<AwsProfile>& selected,
                                    const std::string& region) {
  AwsCredentials keys{host.setting({"AWS_ACCESS_KEY_ID"}), host.setting({"AWS_SECRET_ACCESS_KEY"}),
                      host.setting({"AWS_SESSION_TOKEN"})};
  if (!keys.key_id.empty() || !keys.secret.empty()) {
    return AwsSource{"the environment", [keys] { return keys; }};
  }
  TRY_ASSIGN(const AwsProfile profile, selected);
  if (!profile["role_arn"].empty() && profile["web_identity_token_file"].empty()) {
    return unsupported_aws_profile(profile.name, "role_arn");
  }
  const auto token_file =
      host.setting({"AWS_WEB_IDENTITY_TOKEN_FILE"}, profile["web_identity_token_file"]);
  if (!token_file.empty()) {
    return AwsSource{"web identity",
                     [=] { return aws_web_credentials(host, profile, token_file, region); }};
  }
  // The AWS CLI prefers single sign-on to the profile's keys and its credential_process.
  if (!profile["sso_account_id"].empty() || !profile["sso_role_name"].empty()) {
    return unsupported_aws_profile(profile.name, "single sign-on");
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
  if (!host.variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI").empty() ||
      !host.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI").empty()) {
    return AwsSource{"the container endpoint", [&host] { return aws_container_credentials(host); }};
  }
  if (::strcasecmp(host.setting({"AWS_EC2_METADATA_DISABLED"}).c_str(), "true") == 0) {
    return fail(Errc::not_permitted,
                "no AWS credentials were found; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, "
                "or set AWS_PROFILE to a profile that has credentials");
  }
  return AwsSource{kAwsInstance, [=] { return aws_instance_credentials(host, profile); }};
}

Result<AwsCredentials> load_aws_source(const AwsHost& host, const AwsSource& source) {
  TRY_ASSIGN(AwsCredentials found, source.load());
  if (found.key_id.empty() || found.secret.empty()) {
    return fail(Errc::bad_config,
                "one key is missing; set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY there");
  }
  if (!is_visible_ascii(found.key_id + found.token) || one_line(found.secret) != found.secret) {
    return fail(Errc::bad_config,
                "a key or the token has an invalid character; check for spaces and line breaks");
  }
  if (found.expires_at && *found.expires_at <= host.now()) {
    return fail(Errc::not_permitted, "they have expired; renew them, or correct this host's clock");
  }
  return found;
}

Result<AwsCredentials> find_aws_credentials(const AwsHost& host, const std::string& origin,
                                            bool is_own) {
  const auto profile = read_aws_profile(host);
  const auto region = host.setting({"AWS_REGION", "AWS_DEFAULT_REGION"},
                                   profile.value_or(AwsProfile()).get("region", "us-east-1"));
  if (!is_s3_region(region)) {
    return fail(Errc::bad_config,
                "the AWS region is invalid; set AWS_REGION to a name such as eu-west-1");
  }
  TRY_ASSIGN(AwsSource source, choose_aws_source(host, profile, region));
  source.origin += is_own ? " (DEXLOCK_AWS_*)" : "";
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

}  // namespace

Result<AwsCredentials> load_aws_credentials(const AwsHost& host, const std::string& origin) {
  const bool is_own = has_own_aws_credentials(host);
  auto found = find_aws_credentials(with_own_aws_variables(host), origin, is_own);
  if (!found && is_own) {
    // The advice must name the variables that have an effect.
    boost::replace_all(found.error().text, " AWS_", " DEXLOCK_AWS_");
    found.error().text +=
        " | a DEXLOCK_AWS_ variable is set, so plain AWS_ credentials are ignored";
  } else if (!found &&
             !host.setting({"DEXLOCK_AWS_REGION", "DEXLOCK_AWS_DEFAULT_REGION"}).empty()) {
    boost::replace_all(found.error().text, " AWS_REGION", " DEXLOCK_AWS_REGION");
  }
  return found;
}

}  // namespace dexlock
