#include "client/backends/s3/plugin/s3_request.hpp"

#include <fmt/chrono.h>
#include <fmt/ranges.h>
#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "base/text.hpp"
#include "client/backends/cas/rules/store.hpp"
#include "net/http/base64.hpp"
#include "net/http/http_message.hpp"

namespace dexlock {
namespace {

using S3Digest = std::array<unsigned char, SHA256_DIGEST_LENGTH>;

std::string s3_hash(std::string_view text) {
  S3Digest digest{};
  EVP_Digest(text.data(), text.size(), digest.data(), nullptr, EVP_sha256(), nullptr);
  return hex_text(digest);
}

S3Digest s3_hmac(const auto& key, std::string_view text) {
  S3Digest digest{};
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
       reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data(), nullptr);
  return digest;
}

// Returns an empty text if OpenSSL does not offer the algorithm.
std::string s3_base64_digest(std::string_view text, const EVP_MD* algorithm) {
  S3Digest digest{};
  unsigned size = 0;
  if (EVP_Digest(text.data(), text.size(), digest.data(), &size, algorithm, nullptr) != 1) {
    ERR_clear_error();  // TLS on this thread would take the error for its own.
    return {};
  }
  return to_base64({reinterpret_cast<const char*>(digest.data()), size});
}

}  // namespace

bool may_use_s3_region(const S3Address& address, const std::string& region) {
  return is_s3_region(region) &&
         (address.endpoint || s3_partition(region) == s3_partition(address.region));
}

std::string aws_domain(const std::string& region) {
  return region + (region.starts_with("cn-") ? ".amazonaws.com.cn" : ".amazonaws.com");
}

std::string s3_bucket_url(const S3Address& address, const std::string& region) {
  const auto& endpoint = address.endpoint;
  const std::string scheme =
      endpoint && endpoint->url.starts_with("http:") ? "http://" : "https://";
  const std::string place = endpoint ? endpoint->host_header : "s3." + aws_domain(region);
  // Amazon's certificates do not cover a name with dots, and host names ignore case.
  const bool fits_host = ByteSet(kIdAlphabet, "-").has_all(address.bucket);
  const bool is_virtual =
      address.style.empty() ? !endpoint && fits_host : address.style == "virtual";
  return scheme + (is_virtual ? address.bucket + '.' + place : place + '/' + address.bucket);
}

// Some servers store objects as files. A name therefore has no slash, stays below 255 bytes, and is
// never special, as `.`, `xl.meta` or `a__XLDIR__` would be. No lock's name contains `!` or `=`.
std::string s3_object_name(std::string key) {
  if (key.starts_with(kCasLockPrefix)) {
    std::replace(key.begin() + std::ssize(kCasLockPrefix), key.end(), '/', '!');
    key += key.contains('.') || key.ends_with('_') ? "=" : "";
  }
  return key;
}

std::string s3_key_of(std::string name) {
  std::ranges::replace(name, '!', '/');
  std::erase(name, '=');
  return name;
}

S3Request s3_write_request(const S3Address& address, const std::string& key,
                           const std::string& if_match, std::string body) {
  S3Request request{
      .method = "PUT", .object = address.prefix + s3_object_name(key), .body = std::move(body)};
  AwsSettings& headers = request.headers;
  headers[if_match.empty() ? "if-none-match" : "if-match"] = if_match.empty() ? "*" : if_match;
  // A bucket with a default retention requires a checksum. More servers accept MD5 than SHA-256,
  // but a host in FIPS mode has no MD5.
  if (std::string md5 = s3_base64_digest(request.body, EVP_md5()); !md5.empty()) {
    headers["content-md5"] = std::move(md5);
  } else {
    headers["x-amz-checksum-sha256"] = s3_base64_digest(request.body, EVP_sha256());
  }
  if (!address.sse.empty()) {
    headers["x-amz-server-side-encryption"] = address.sse;
  }
  if (!address.kms_key.empty()) {
    headers["x-amz-server-side-encryption-aws-kms-key-id"] = address.kms_key;
  }
  return request;
}

std::string signed_s3_message(S3Request request, const HttpServer& bucket,
                              const std::string& region, const AwsCredentials& credentials,
                              std::time_t now) {
  const std::string time = fmt::format("{:%Y%m%dT%H%M%SZ}", fmt::gmtime(now));
  const std::string day = time.substr(0, 8);
  const std::string scope = day + '/' + region + "/s3/aws4_request";
  const std::string body_hash = s3_hash(request.body);
  std::string path = bucket.path_prefix;
  if (path.empty() || !request.object.empty()) {
    path += '/' + percent_encoded(request.object, "/");
  }
  std::string query;
  for (const auto& [name, value] : request.query) {
    query += fmt::format("{}{}={}", query.empty() ? "" : "&", name, percent_encoded(value));
  }
  request.headers.insert(
      {{"host", bucket.host_header}, {"x-amz-content-sha256", body_hash}, {"x-amz-date", time}});
  if (!credentials.token.empty()) {
    request.headers["x-amz-security-token"] = credentials.token;
  }
  std::string canonical = fmt::format("{}\n{}\n{}\n", request.method, path, query);
  std::string names;
  for (const auto& [name, value] : request.headers) {
    canonical += fmt::format("{}:{}\n", name, value);
    names += (names.empty() ? "" : ";") + name;
  }
  canonical += fmt::format("\n{}\n{}", names, body_hash);
  const S3Digest key = s3_hmac(
      s3_hmac(s3_hmac(s3_hmac("AWS4" + credentials.secret, day), region), "s3"), "aws4_request");
  const S3Digest signature =
      s3_hmac(key, fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", time, scope, s3_hash(canonical)));
  request.headers["Authorization"] =
      fmt::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}",
                  credentials.key_id, scope, names, hex_text(signature));
  if (request.method == "PUT") {
    request.headers["Content-Type"] = "application/octet-stream";
  }
  // A cache could return an old object, and compression could change its ETag.
  request.headers.insert({{"Cache-Control", "no-cache"}, {"Accept-Encoding", "identity"}});
  return http_message(request.method, query.empty() ? path : path + '?' + query, request.headers,
                      request.body);
}

}  // namespace dexlock
