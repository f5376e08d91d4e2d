// The first line is a header's value, and the rest is the body of a response from S3. Errors reveal
// no secret, and nothing from the server can add a header or change the host.

#include "client/backends/s3/plugin/s3_findings.hpp"
#include "client/backends/s3/plugin/s3_response.hpp"
#include "fuzz/secrets.hpp"

namespace dexlock::fuzz {

void consume(std::string_view text) {
  const std::string secret = secret_for(text);
  const std::string header(take_line(text));
  HttpResponse response{.body = std::string(text).insert(text.size() / 2, secret),
                        .headers = {{"etag", header}, {"x-amz-bucket-region", header}}};
  for (const unsigned status : {301U, 403U, 404U, 503U, 400U}) {
    response.status = status;
    check_error(s3_error(response, {.token = secret}), secret);
  }
  const std::string message = "<Message>" + response.body + "</Message>";
  const Error refusal = s3_error({403, message}, {.token = secret});
  check_error(refusal, secret);
  INVARIANT(refusal.text.size() < 1200);
  if (const std::string region = s3_expected_region(response); may_use_s3_region({}, region)) {
    const auto server = parse_http_server(s3_bucket_url({.bucket = "b"}, region));
    INVARIANT(server && server->host.ends_with(".amazonaws.com"));
  }
  if (const auto etag = s3_etag(response)) {
    INVARIANT(!etag->empty() && *etag != "*" && is_one_line(*etag));
  }
  if (const auto page = parse_s3_page(std::string(text), "p/", header)) {
    INVARIANT(page->next.empty() || page->next != header);
    for (const std::string& key : page->keys) {
      INVARIANT(key.starts_with(kCasLockPrefix));
    }
  }
  for (const char* setting : kS3Settings) {
    INVARIANT(is_one_line(judge_s3_setting(setting, {200, std::string(text)}, "p/").text));
  }
}

}  // namespace dexlock::fuzz
