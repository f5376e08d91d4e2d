#include "client/backends/s3/plugin/s3_response.hpp"

#include <gtest/gtest.h>

namespace dexlock::s3_response_test {
namespace {

HttpResponse refusal(unsigned status, const std::string& code) {
  return {status, "<Error><Code>" + code + "</Code><Message>HIDDEN</Message></Error>"};
}

TEST(S3Response, OnlyNoSuchKeyMeansAbsence) {
  EXPECT_TRUE(is_s3_key_absent(refusal(404, "NoSuchKey")));
  EXPECT_FALSE(is_s3_key_absent(refusal(404, "NoSuchBucket")));
  EXPECT_FALSE(is_s3_key_absent(refusal(403, "AccessDenied")));
  EXPECT_FALSE(is_s3_key_absent({404, "Not Found"}));
}

TEST(S3Response, AnEtagMustNameOneVersion) {
  const auto etag = [](const char* text) {
    return s3_etag({.headers = {{"etag", text}}}).value_or("refused");
  };
  EXPECT_EQ(etag("\"a\""), "a");
  EXPECT_EQ(etag("a"), "a");
  for (const char* text : {"", "\"\"", "*", "W/\"a\"", "a,b"}) {
    EXPECT_EQ(etag(text), "refused");
  }
}

TEST(S3Response, ErrorsNameTheCauseAndNoSecret) {
  const auto check = [](unsigned status, const char* code, Errc expected, const char* word) {
    const Error error = s3_error(refusal(status, code), {.token = "HIDDEN"});
    EXPECT_EQ(error.code, expected) << code;
    EXPECT_TRUE(error.text.contains(word) && !error.text.contains("HIDDEN")) << error.text;
  };
  check(404, "NoSuchBucket", Errc::bad_config, "does not exist");
  check(403, "RequestTimeTooSkewed", Errc::not_permitted, "clock");
  check(403, "HIDDEN", Errc::not_permitted, "s3:ListBucket");
  check(400, "ExpiredToken", Errc::not_permitted, "expired");
  check(501, "NotImplemented", Errc::bad_config, "conditional");
  check(503, "SlowDown", Errc::no_quorum, "rate");
  check(502, "", Errc::no_quorum, "502");
}

TEST(S3Response, AListingSkipsTombstonesAndMustBeComplete) {
  const std::string xml =
      "<?xml version='1.0'?><ListBucketResult xmlns='x'><Prefix/>"
      "<Contents><Key>p/lock/a!b</Key><Size>99</Size></Contents>"
      "<Contents><Key>p/lock/gone</Key><Size>34</Size></Contents>"
      "<Contents><Key>p/lock/not/ours</Key><Size>99</Size></Contents>"
      "<IsTruncated>true</IsTruncated><NextContinuationToken>a&amp;b</NextContinuationToken>";
  const auto page = parse_s3_page(xml + "</ListBucketResult>", "p/", "").value();
  EXPECT_EQ(page.keys, std::vector<std::string>{"lock/a/b"});
  EXPECT_EQ(page.next, "a&b");
  EXPECT_FALSE(parse_s3_page(xml, "p/", ""));
  EXPECT_FALSE(parse_s3_page(xml + "</ListBucketResult>", "p/", "a&b"));
}

TEST(S3Response, ADeeplyNestedDocumentIsRefused) {
  for (const char* start :
       {"<a>", "<a x='/>'>", "<a><!-- > </x></x> -->", "<a><?x > </x></x> ?>"}) {
    std::string xml = "<ListBucketResult>";
    for (const char* tag : {start, "</a>"}) {
      for (int depth = 0; depth < 100'000; ++depth) {
        xml += tag;
      }
    }
    EXPECT_FALSE(parse_s3_page(xml + "</ListBucketResult>", "p/", "")) << start;
  }
}

TEST(S3Response, AsksForS3PermissionsOnlyWithoutAnotherCause) {
  const auto check = [](unsigned status, const std::string& code, const std::string& message,
                        const char* advice) {
    const std::string xml = "<Code>" + code + "</Code><Message>" + message + "</Message>";
    const std::string text = s3_error({status, xml}, {}).text;
    EXPECT_TRUE(text.contains(code) && text.contains(message) && text.contains(advice)) << text;
    EXPECT_EQ(text.contains("s3:ListBucket"), advice == std::string_view("s3:ListBucket")) << text;
  };
  const std::string user = "User: arn:aws:sts::1:assumed-role/kms/a is not authorized to perform: ";
  check(403, "AccessDenied", "Access Denied.", "s3:ListBucket");
  check(403, "AccessDenied", user + "s3:PutObject because no identity-based policy allows it",
        "s3:ListBucket");
  check(403, "AccessDenied", user + "kms:Decrypt because no identity-based policy allows it",
        "allow kms:GenerateDataKey");
  check(403, "AccessDenied", user + "s3:PutObject with an explicit deny", "sse=");
  check(403, "AccessDenied", user + "s3:PutObject because no VPC endpoint policy allows it",
        "that cause");
  check(403, "AllAccessDisabled", "All access to this object has been disabled", "that cause");
  check(400, "KMS.DisabledException", "The key is disabled.", "kms_key=");
  check(400, "KMS.ThrottlingException", "You have exceeded the rate of KMS", "try again");
  check(501, "NotImplemented", "KMS is not configured", "sse=");
}

}  // namespace

}  // namespace dexlock::s3_response_test
