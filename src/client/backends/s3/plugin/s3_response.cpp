#include "client/backends/s3/plugin/s3_response.hpp"

#include <algorithm>
#include <array>
#include <boost/algorithm/string/case_conv.hpp>
#include <utility>

#include "client/backends/s3/plugin/s3_reason.hpp"
#include "client/backends/s3/plugin/s3_xml.hpp"

namespace dexlock {
namespace {

struct S3Cause {
  std::string_view codes;  // Each has a space on both sides. A number is an HTTP status.
  Errc error;
  const char* text;
};

// The first match applies.
constexpr std::array<S3Cause, 9> kS3Causes{{
    {" NoSuchBucket InvalidBucketName ", Errc::bad_config,
     "the bucket does not exist; check its name and the endpoint | if it has never had locks, "
     "create it | if it was deleted, see \"Recover from lost objects\" in docs/s3.md"},
    {" RequestTimeTooSkewed ", Errc::not_permitted,
     "this host's clock differs too much from the server's; correct the clock that is wrong"},
    {" XMinioAdminBucketQuotaExceeded XMinioStorageFull QuotaExceeded 507 ", Errc::store_full,
     "the server is full, or the bucket has reached its quota; raise the quota, or free space "
     "without deleting the objects of dex-lock"},
    {" AuthorizationHeaderMalformed IllegalLocationConstraintException 301 302 308 ",
     Errc::bad_config,
     "the server expects another region or endpoint; set region= and endpoint= in the address to "
     "those of the bucket"},
    {" 307 ", Errc::no_quorum,
     "the server redirected the request; check the endpoint, or wait if the bucket is new"},
    {" 501 ", Errc::bad_config,
     "the server does not implement the request, and may lack conditional writes; use a server "
     "that docs/s3.md lists"},
    {" SlowDown ThrottlingException KMS.ThrottlingException 429 ", Errc::no_quorum,
     "the server is limiting the rate of requests; try again later"},
    {" RequestTimeout IncompleteBody 408 409 499 ", Errc::no_quorum,
     "the server did not complete the request; try again"},
    {" 401 403 ", Errc::not_permitted,
     "permission denied; check the credentials, and allow s3:GetObject and s3:PutObject under the "
     "prefix, and s3:ListBucket on the bucket | if the bucket's policy demands encryption, add "
     "sse= or kms_key= to the address"},
}};

// Returns the cause if the server has named one that the usual advice for its status would miss.
std::optional<S3Cause> named_s3_cause(unsigned status, const std::string& code,
                                      std::string reason) {
  boost::to_lower(reason, std::locale::classic());
  const bool is_denied = status == 401 || status == 403;
  const bool has_kms_code = code.starts_with("KMS.") || code.starts_with("kms:");
  const bool is_refused =
      is_denied || status == 400 || status == 501 || (status == 404 && has_kms_code);
  if (!is_refused || code.contains("Throttling") || code == "RequestTimeTooSkewed" ||
      code == "QuotaExceeded") {
    return std::nullopt;
  }
  // The name of a role or a bucket can contain any word, so the action decides first.
  const bool names_s3_action = reason.contains("perform: s3:");
  if (is_denied && reason.contains("perform: kms:")) {
    return S3Cause{"", Errc::not_permitted,
                   "KMS denied the use of the key; allow kms:GenerateDataKey and kms:Decrypt on "
                   "that key, and check the key's policy"};
  }
  if (!names_s3_action &&
      (has_kms_code || reason.contains("kms") || reason.contains("encryption"))) {
    return S3Cause{"", is_denied ? Errc::not_permitted : Errc::bad_config,
                   "the server refused the encryption settings; check sse= and kms_key= in the "
                   "address, and that the key is enabled and may be used"};
  }
  const bool is_vague = reason.empty() || reason == kS3HiddenWord || reason == "forbidden" ||
                        reason == "access denied" || reason == "access denied.";
  if (!is_denied || is_vague ||
      (names_s3_action && reason.contains("no identity-based policy allows"))) {
    return std::nullopt;
  }
  return S3Cause{"", Errc::not_permitted,
                 reason.contains("explicit deny")
                     ? "a policy forbids the request; check that policy's conditions, and if it "
                       "demands encryption, add sse= or kms_key= to the address"
                     : "permission denied; correct that cause, or ask the bucket's administrator"};
}

}  // namespace

std::string s3_error_code(const HttpResponse& response) {
  return s3_field(parse_s3_xml(response.body), "Code");
}

// An empty condition, a `*` or a list would match other versions too.
Result<std::string> s3_etag(const HttpResponse& response) {
  std::string etag = response.header("etag");
  if (etag.size() >= 2 && etag.starts_with('"') && etag.ends_with('"')) {
    etag = etag.substr(1, etag.size() - 2);
  }
  if (etag.empty() || !is_visible_ascii(etag) || etag.find_first_of("\"*,") != std::string::npos) {
    return fail(Errc::no_quorum,
                "the response has no ETag that conditional writes can use; check that the endpoint "
                "is an S3 server, and that no proxy changes its responses");
  }
  return etag;
}

Result<CasStore::Page> parse_s3_page(const std::string& body, const std::string& prefix,
                                     const std::string& cursor) {
  const S3Xml xml = parse_s3_xml(body);
  const bool has_more = s3_field(xml, "IsTruncated") == "true";
  CasStore::Page page{.next = has_more ? s3_field(xml, "NextContinuationToken") : ""};
  if (xml.count("ListBucketResult") == 0 ||
      (has_more && (page.next.empty() || page.next == cursor))) {
    return fail(Errc::bad_config,
                "the list of objects is incomplete; check that the endpoint is an S3 server with "
                "ListObjectsV2");
  }
  const std::string start = prefix + std::string(kCasLockPrefix);
  for (const S3Xml* object : s3_elements(xml, "Contents")) {
    const std::string name = s3_field(*object, "Key");
    if (name.starts_with(start) && name != start &&
        s3_field(*object, "Size") != std::to_string(kTombstoneBytes)) {
      if (std::string key = s3_key_of(name.substr(prefix.size()));
          prefix + s3_object_name(key) == name) {
        page.keys.push_back(std::move(key));
      }
    }
  }
  return page;
}

bool is_s3_key_absent(const HttpResponse& response) {
  return response.status == 404 && s3_error_code(response) == "NoSuchKey";
}

std::string s3_expected_region(const HttpResponse& response) {
  if (response.status != 301 && response.status != 307 && response.status != 400) {
    return {};
  }
  const std::string region = response.header("x-amz-bucket-region");
  return region.empty() ? s3_field(parse_s3_xml(response.body), "Region") : region;
}

bool s3_rejects_credentials(const HttpResponse& response) {
  constexpr std::array<std::string_view, 6> kCodes{"ExpiredToken",          "InvalidAccessKeyId",
                                                   "InvalidToken",          "InvalidTokenId",
                                                   "SignatureDoesNotMatch", "TokenRefreshRequired"};
  return response.status / 100 == 4 && std::ranges::count(kCodes, s3_error_code(response)) > 0;
}

Error s3_error(const HttpResponse& response, const AwsCredentials& credentials) {
  const std::string status = std::to_string(response.status);
  const std::string code = s3_error_code(response);
  const auto is_quoted = [&code](const std::string& secret) {
    return !secret.empty() && (code.contains(secret) || secret.contains(code));
  };
  const bool is_shown =
      !code.empty() && code.size() <= 40 &&
      std::ranges::all_of(code,
                          [](char c) {
                            return c == '.' || c == ':' || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
                          }) &&
      std::ranges::none_of(std::array{credentials.key_id, credentials.secret, credentials.token},
                           is_quoted);
  std::string detail = " (HTTP status " + status + (is_shown ? ", " + code : "") + ')';
  if (s3_rejects_credentials(response)) {
    // Credentials with an expiry are refreshed, so a later request may succeed.
    const bool has_expired = code == "ExpiredToken";
    return {has_expired && credentials.expires_at ? Errc::no_quorum : Errc::not_permitted,
            "the credentials from " + credentials.origin +
                (has_expired ? " have expired" : " were rejected") + detail +
                "; check or renew them"};
  }
  const std::string reason =
      shown_s3_reason(s3_field(parse_s3_xml(response.body), "Message"), credentials);
  if (!reason.empty()) {
    detail += ": \"" + reason + '"';
  }
  const auto describe = [&detail](const S3Cause& cause) {
    std::string text = cause.text;
    return Error{cause.error, text.insert(text.find(';'), detail)};
  };
  if (const auto cause = named_s3_cause(response.status, code, reason)) {
    return describe(*cause);
  }
  for (const S3Cause& cause : kS3Causes) {
    if (cause.codes.contains(' ' + code + ' ') || cause.codes.contains(' ' + status + ' ')) {
      return describe(cause);
    }
  }
  if (response.status >= 500) {
    return {Errc::no_quorum,
            "the server failed" + detail + "; check its health, or try again later"};
  }
  return {Errc::bad_config,
          "the response is unexpected" + detail +
              "; check that the endpoint is an S3 server, and that it uses the right one of "
              "https:// and http://"};
}

}  // namespace dexlock
