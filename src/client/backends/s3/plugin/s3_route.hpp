// Prepares connections to S3 and to the endpoints that issue credentials.
//
// Threads: any. The functions block.
#pragma once

#include "client/backends/cas/rules/store.hpp"
#include "client/backends/s3/plugin/aws_host.hpp"
#include "net/http/http_route.hpp"

namespace dexlock {

// Applies AWS_CA_BUNDLE and the proxy variables.
[[nodiscard]] Result<HttpRoute> make_aws_route(const std::string& url, bool may_use_proxy);
[[nodiscard]] Result<AwsReply> fetch_for_aws(const AwsRequest& request,
                                             decltype(CasStoreOptions::with_loop) with_loop);

}  // namespace dexlock
