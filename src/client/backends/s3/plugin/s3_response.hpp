// Interprets the responses of an S3 server.
//
// Never does: quote the server's message unfiltered. It can repeat the key ID and the token.
// Threads:    pure functions.
#pragma once

#include "client/backends/s3/plugin/s3_request.hpp"
#include "client/backends/s3/rules/bucket.hpp"
#include "net/http/http_connection.hpp"

namespace dexlock {

// Returns the code of an error, or an empty text.
[[nodiscard]] std::string s3_error_code(const HttpResponse& response);

// Returns the ETag without quotes. It fails unless the ETag can serve as a condition. An
// ETag is opaque: with KMS encryption, it is not a digest of the body.
[[nodiscard]] Result<std::string> s3_etag(const HttpResponse& response);
// Returns the keys of the locks in a listing, without those that have a tombstone.
[[nodiscard]] Result<CasStore::Page> parse_s3_page(const std::string& body,
                                                   const std::string& prefix,
                                                   const std::string& cursor);
[[nodiscard]] bool is_s3_key_absent(const HttpResponse& response);
// Returns an empty text unless the request was refused because of its region.
[[nodiscard]] std::string s3_expected_region(const HttpResponse& response);
[[nodiscard]] bool s3_rejects_credentials(const HttpResponse& response);
[[nodiscard]] Error s3_error(const HttpResponse& response, const AwsCredentials& credentials);

}  // namespace dexlock
