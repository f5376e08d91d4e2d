#include "client/backends/s3/plugin/aws_issuers.hpp"

#include <arpa/inet.h>

#include <algorithm>
#include <cstring>
#include <nlohmann/json.hpp>

#include "base/try.hpp"
#include "client/backends/s3/plugin/aws_profile.hpp"

namespace dexlock {
namespace {

std::optional<std::time_t> parse_aws_time(std::string text) {
  std::ranges::replace(text, 'T', ' ');
  std::tm parts{};
  std::tm zone{};
  const char* rest = ::strptime(text.c_str(), "%Y-%m-%d %H:%M:%S", &parts);
  const char* sign = rest == nullptr ? nullptr : std::strpbrk(rest, "+-");
  std::string digits = sign == nullptr ? "0000" : sign + 1;
  std::erase(digits, ':');
  if (rest == nullptr || digits.size() < 4 ||
      ::strptime(digits.insert(2, ":").c_str(), "%H:%M", &zone) == nullptr) {
    return std::nullopt;
  }
  const int offset = zone.tm_hour * 3600 + zone.tm_min * 60;
  return ::timegm(&parts) + (sign != nullptr && *sign == '-' ? offset : -offset);
}

Result<AwsCredentials> aws_reply_fields(const std::function<std::string(const char*)>& field,
                                        const char* token_name, const std::string& remedy) {
  AwsCredentials found{field("AccessKeyId"), field("SecretAccessKey"), field(token_name),
                       parse_aws_time(field("Expiration"))};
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

std::string aws_sts_field(std::string_view xml, const std::string& name) {
  const auto start = xml.find('<' + name + '>');
  xml.remove_prefix(start == std::string::npos ? xml.size() : start + name.size() + 2);
  return xml.contains('<') ? aws_trimmed(xml.substr(0, xml.find('<'))) : "";
}

Result<std::string> call_aws_issuer(const AwsHost& host, const AwsRequest& request,
                                    const std::string& remedy) {
  for (const auto& [name, value] : request.headers) {
    if (aws_shown(value) != value) {
      return fail(Errc::not_permitted, "the token is not a single line of text; " + remedy);
    }
  }
  const auto reply = host.fetch(request);
  if (!reply) {
    // The HTTP client's own advice helps only with certificates and proxies.
    const std::string why = aws_shown(reply.error().text);
    const auto end = request.url.starts_with("http://") ? why.find("; ") : why.size();
    return fail(reply.error().code == Errc::io ? Errc::no_quorum : reply.error().code,
                why.substr(0, end) + "; " + remedy);
  }
  if (reply->status == 200) {
    return aws_trimmed(reply->body);
  }
  // A reply can repeat the token, so only well-known codes are shown.
  const std::string code = aws_sts_field(reply->body, "Code");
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
  const auto file = host.read_file(aws_home_path(host, path));
  std::string token = file ? aws_trimmed(file->value_or("")) : "";
  if (token.empty()) {
    return fail(Errc::not_permitted,
                "the token file is missing, empty or unreadable; check its path and permissions");
  }
  return token;
}

std::string aws_form_value(std::string_view text) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  std::string value;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    value += is_aws_word({&c, 1}, "-._") ? std::string{c}
                                         : std::string{'%', kDigits[byte / 16], kDigits[byte % 16]};
  }
  return value;
}

bool is_aws_container_url(const std::string& url) {
  if (!url.starts_with("http://")) {
    return url.starts_with("https://");
  }
  std::string name = url.substr(7, url.find('/', 7) - 7);
  if (const auto end = name.find_last_not_of("0123456789"); end < name.size() && name[end] == ':') {
    name.resize(end);
  }
  in_addr address{};
  return name == "localhost" || name == "[::1]" || name == "169.254.170.2" ||
         name == "169.254.170.23" || name == "[fd00:ec2::23]" ||
         (name.starts_with("127.") && ::inet_pton(AF_INET, name.c_str(), &address) == 1);
}

}  // namespace

bool is_aws_word(std::string_view text, std::string_view others) {
  return std::ranges::all_of(text, [others](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           others.contains(c);
  });
}

Result<AwsCredentials> aws_process_credentials(const AwsHost& host, const std::string& command) {
  const std::string remedy = "run that command yourself to see its output";
  auto words = split_aws_command(command);
  if (words.empty() || words[0].contains('=') || (words.size() == 1 && words[0].contains(" -"))) {
    return fail(Errc::bad_config,
                "the command is invalid; start it with a program, and check its quotes");
  }
  words[0] = aws_home_path(host, words[0]);
  const auto output = host.run_program(words, {});
  if (!output) {
    // The parentheses hold the program's stderr, which can contain secrets.
    const std::string& why = output.error().text;
    return fail(must_correct(output.error().code) ? Errc::not_permitted : Errc::no_quorum,
                aws_shown(why.substr(0, why.find(" ("))) + "; " + remedy);
  }
  return aws_json_reply(*output, "SessionToken", remedy);
}

Result<AwsCredentials> aws_web_credentials(const AwsHost& host, const AwsWebIdentity& identity) {
  const std::string remedy = "check the token file, the role's trust policy and the STS endpoint";
  if (identity.role.empty()) {
    return fail(Errc::bad_config, "no role is given; set AWS_ROLE_ARN");
  }
  TRY_ASSIGN(const auto token, read_aws_token(host, identity.token_file));
  const std::string amazon = "https://sts." + identity.region + ".amazonaws.com" +
                             (identity.region.starts_with("cn-") ? ".cn/" : "/");
  const AwsRequest request{
      .method = "POST",
      .url = identity.endpoint.empty() ? amazon : identity.endpoint,
      .headers = {{"Content-Type", "application/x-www-form-urlencoded"}},
      .body = "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=" +
              aws_form_value(identity.role) + "&RoleSessionName=" +
              aws_form_value(identity.session.empty() ? "dex-lock" : identity.session) +
              "&WebIdentityToken=" + aws_form_value(token),
      .may_use_proxy = true,
      .timeout = std::chrono::seconds(30)};
  TRY_ASSIGN(const auto xml, call_aws_issuer(host, request, remedy));
  return aws_reply_fields([&xml](const char* name) { return aws_sts_field(xml, name); },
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
  std::string token = aws_trimmed(host.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN"));
  if (const auto file = host.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); !file.empty()) {
    TRY_ASSIGN(token, read_aws_token(host, file));
  }
  if (!token.empty()) {
    request.headers["Authorization"] = token;
  }
  TRY_ASSIGN(const auto json, call_aws_issuer(host, request, remedy));
  return aws_json_reply(json, "Token", remedy);
}

Result<AwsCredentials> aws_instance_credentials(const AwsHost& host, std::string endpoint) {
  const std::string remedy =
      "set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY | "
      "On EC2, give the instance a role, and a metadata hop limit of 2 for containers";
  endpoint.erase(endpoint.find_last_not_of('/') + 1);
  const AwsRequest login{.method = "PUT",
                         .url = endpoint + "/latest/api/token",
                         .headers = {{"X-aws-ec2-metadata-token-ttl-seconds", "60"}},
                         .timeout = std::chrono::seconds(2)};
  AwsRequest request{.url = endpoint + "/latest/meta-data/iam/security-credentials/"};
  TRY_ASSIGN(request.headers["X-aws-ec2-metadata-token"], call_aws_issuer(host, login, remedy));
  TRY_ASSIGN(const auto role, call_aws_issuer(host, request, remedy));
  if (role.empty() || !is_aws_word(role, "+=,.@_-")) {
    return fail(Errc::not_permitted, "the endpoint returned no role; " + remedy);
  }
  request.url += role;
  TRY_ASSIGN(const auto json, call_aws_issuer(host, request, remedy));
  return aws_json_reply(json, "Token", remedy);
}

}  // namespace dexlock
