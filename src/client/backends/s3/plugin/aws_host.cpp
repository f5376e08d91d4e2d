#include "client/backends/s3/plugin/aws_host.hpp"

#include <pwd.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <stdexcept>

#include "base/try.hpp"
#include "net/http/http_message.hpp"
#include "net/tls/openssl_tls.hpp"

namespace dexlock {
namespace {

std::string read_aws_variable(const char* name) {
  const char* value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe)
  if (value != nullptr || name != std::string_view("HOME")) {
    return value == nullptr ? "" : value;
  }
  // System services often have no HOME.
  std::array<char, 4096> buffer{};
  passwd entry{};
  passwd* user = nullptr;
  ::getpwuid_r(::geteuid(), &entry, buffer.data(), buffer.size(), &user);
  return user == nullptr ? "" : user->pw_dir;
}

Result<std::string> read_aws_file(const std::string& path) {
  std::error_code error;
  if (path == "/dev/null" || !std::filesystem::exists(path, error)) {
    return "";
  }
  if (std::filesystem::is_regular_file(path, error)) {
    if (const auto text = load_login_file(path)) {
      return *text;
    }
  }
  return fail(Errc::bad_config, "cannot read " + one_line(path) +
                                    "; make it a regular text file that this user can read");
}

Result<HttpResponse> fetch_for_aws(const CasStoreOptions& options, AwsRequest request) try {
  TRY_ASSIGN(HttpRoute route, make_aws_route(request.url, request.may_use_proxy));
  route.source = "the AWS settings";
  route.is_cut_short = [](unsigned, const std::string&) { return false; };  // The caller parses it.
  const std::string path =
      request.url.substr(request.url.find("//") + 2 + route.host_header.size());
  request.headers["Host"] = route.host_header;
  const std::string message = http_message(
      request.method, path.starts_with('/') ? path : '/' + path, request.headers, request.body);
  std::vector<Result<HttpResponse>> outcomes;  // Only the first one counts.
  const auto on_response = [&](const HttpResponse& response) { outcomes.emplace_back(response); };
  const auto on_error = [&](const Error& why) { outcomes.emplace_back(std::unexpected(why)); };
  options.with_loop([&](PluginLoop& loop, const std::function<void()>& step) {
    const Error late{Errc::no_quorum, "no answer in time from " + route.title};
    const auto timer = loop.after(request.timeout, [&] { on_error(late); });
    HttpConnection connection(loop, std::make_shared<HttpRoute>(route),
                              {[&] { connection.send(message, on_response); }, on_error});
    while (outcomes.empty()) {
      step();
    }
  });
  return outcomes.front();
} catch (const std::runtime_error& error) {  // A new loop needs file descriptors.
  return fail(Errc::io, error.what());
}

}  // namespace

AwsHost real_aws_host(const CasStoreOptions& options) {
  return {std::bind_front(fetch_for_aws, options), options.run_program, read_aws_variable,
          read_aws_file};
}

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
  const std::string bundle = trimmed_setting(variable_or_empty("DEXLOCK_AWS_CA_BUNDLE")).empty()
                                 ? "AWS_CA_BUNDLE"
                                 : "DEXLOCK_AWS_CA_BUNDLE";
  route.trust_remedy =
      "check the endpoint, or set " + bundle + " to the file of its certificate authority";
  // MinIO closes the connection after it has refused a write, but does not announce that. The next
  // write on that connection would have an unknown outcome.
  route.server_that_closes_after_refused_put = "MinIO";
  if (url.starts_with("https://")) {
    const std::string file = variable_or_empty(bundle.c_str());
    const std::string authority = read_aws_file(file).value_or("");
    if (authority.empty() && !file.empty()) {
      return fail(
          Errc::bad_config,
          "the file in " + bundle + " is empty or cannot be read; correct or unset the variable");
    }
    const auto tls = make_openssl_https({}, {}, authority);
    if (!tls) {
      return fail(Errc::bad_config, "cannot use " + tls.error().text + "; check " + bundle);
    }
    route.tls = *tls;
  }
  return route;
}

}  // namespace dexlock
