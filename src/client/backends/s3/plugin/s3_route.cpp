#include "client/backends/s3/plugin/s3_route.hpp"

#include <fmt/format.h>

#include <stdexcept>

#include "base/try.hpp"
#include "net/http/http_connection.hpp"
#include "net/tls/openssl_tls.hpp"

namespace dexlock {

Result<HttpRoute> make_aws_route(const std::string& url, bool may_use_proxy) {
  const auto server = parse_http_server(url.substr(0, url.find('?')));
  if (!server || !is_visible_ascii(url) ||
      !(url.starts_with("https://") || url.starts_with("http://"))) {
    return fail(Errc::bad_config, "the endpoint's URL is not valid; use https://HOST[:PORT]");
  }
  HttpRoute route{*server};
  if (may_use_proxy) {
    TRY_ASSIGN(route.proxy, choose_http_proxy(route));
  }
  route.title = route.host_header + (route.proxy ? " through the proxy " + route.proxy->shown : "");
  route.source = "the s3:// entry";
  route.trust_remedy =
      "check the endpoint, or set AWS_CA_BUNDLE to the file of its certificate authority";
  if (url.starts_with("https://")) {
    const std::string file = AwsHost::own_variable("AWS_CA_BUNDLE");
    const std::string authority =
        file.empty() ? "" : AwsHost::own_file(file).value_or(std::nullopt).value_or("");
    if (authority.empty() && !file.empty()) {
      return fail(
          Errc::bad_config,
          "the file in AWS_CA_BUNDLE is empty or cannot be read; correct or unset the variable");
    }
    const auto tls = make_openssl_https({}, {}, authority);
    if (!tls) {
      return fail(Errc::bad_config, "cannot use " + tls.error().text + "; check AWS_CA_BUNDLE");
    }
    route.tls = *tls;
  }
  return route;
}

Result<AwsReply> fetch_for_aws(const AwsRequest& request,
                               decltype(CasStoreOptions::with_loop) with_loop) try {
  TRY_ASSIGN(HttpRoute route, make_aws_route(request.url, request.may_use_proxy));
  route.source = "the AWS settings";
  route.is_cut_short = [](unsigned, const std::string&) { return false; };  // The caller parses it.
  const std::string path =
      request.url.substr(request.url.find("//") + 2 + route.host_header.size());
  std::string message =
      fmt::format("{} {}{} HTTP/1.1\r\nHost: {}\r\nContent-Length: {}\r\n", request.method,
                  path.starts_with('/') ? "" : "/", path, route.host_header, request.body.size());
  for (const auto& [name, value] : request.headers) {
    message += fmt::format("{}: {}\r\n", name, value);
  }
  message += "\r\n" + request.body;
  Result<AwsReply> reply = fail(Errc::no_quorum, "no answer in time from " + route.title);
  with_loop([&](PluginLoop& loop, const std::function<void()>& step) {
    bool is_done = false;
    const auto finish = [&](Result<AwsReply> result) {
      if (!std::exchange(is_done, true)) {
        reply = std::move(result);
      }
    };
    const auto on_response = [&](const HttpResponse& response) {
      finish(AwsReply{static_cast<int>(response.status), response.body});
    };
    const auto timer = loop.after(request.timeout, [&] { is_done = true; });
    HttpConnection connection(loop, std::make_shared<HttpRoute>(route),
                              {[&] { connection.send(message, on_response); },
                               [&](const Error& why) { finish(std::unexpected(why)); }});
    while (!is_done) {
      step();
    }
  });
  return reply;
} catch (const std::runtime_error& error) {  // A new loop needs file descriptors.
  return fail(Errc::io, error.what());
}

}  // namespace dexlock
