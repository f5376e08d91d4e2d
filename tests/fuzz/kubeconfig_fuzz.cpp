// The input is a kubeconfig. Errors are one line and reveal no secret, a pinned address selects the
// same locks again, and written settings read back unchanged. The files that it names are imitated.
#include <filesystem>

#include "client/backends/kubernetes/plugin/credential_plugin.hpp"
#include "client/backends/kubernetes/plugin/kube_proxy.hpp"
#include "fuzz/secrets.hpp"
#include "net/http/base64.hpp"

namespace dexlock::fuzz {
namespace {

// At this size, even an input at the limit for aliases stays well below the fuzzer's timeout.
constexpr std::size_t kInputBytesMax = 4096;

void check_server(const KubeContext& context, const std::string& secret) {
  const auto server = parse_http_server(context.server);
  if (!server || !is_namespace_name(context.name_space)) {
    return;
  }
  INVARIANT(is_visible_ascii(server->host_header + server->path_prefix));
  const auto same = parse_http_server(server->url);
  INVARIANT(same && same->url == server->url);
  const KubeAddress pinned = split_kube_address(pinned_address_text(
      {.name_space = context.name_space, .context = context.name, .server = server->url}));
  INVARIANT(pinned.name_space == context.name_space && pinned.context == context.name &&
            pinned.server == server->url);
  if (context.proxy_url.empty()) {
    return;  // The environment would select the proxy.
  }
  if (const auto proxy = choose_kube_proxy(context, *server); !proxy) {
    check_error(proxy.error(), secret);
  } else {
    const std::string shown = proxy->value_or(HttpProxy{}).shown;
    INVARIANT(!shown.empty() && is_one_line(shown) && !shown.contains(secret));
  }
}

Result<KubeContext> read_and_check(const Kubeconfig& roots, const std::string& secret) {
  auto context = read_kube_context(roots, "", [&](const std::filesystem::path& path) {
    return path.native().ends_with(".pem") ? LoginFile(secret) : std::unexpected("it is missing");
  });
  if (!context) {
    check_error(context.error(), secret);
    return context;
  }
  INVARIANT(is_one_line(context->origin() + context->kubectl_option()));
  check_server(*context, secret);
  if (const auto checked = context->check_token(); !checked) {
    check_error(checked.error(), secret);
  }
  if (!context->exec.command.empty()) {
    INVARIANT(context->token.empty() && context->certificate.empty());
    INVARIANT(!plugin_input(*context).contains('\0'));
    check_error(parse_plugin_output(*context, secret, 0).error(), secret);
    check_error(parse_plugin_output(*context, fail(Errc::io, "it failed"), 0).error(), secret);
  }
  return context;
}

YamlNode written_config(const std::string& cluster, const std::string& user) {
  const auto root = YamlNode::parse("written",
                                    "current-context: a\n"
                                    "contexts: [{name: a, context: {cluster: a, user: a}}]\n"
                                    "clusters: [{name: a, cluster: {server: 'https://api.test', " +
                                        cluster + "}}]\nusers: [{name: a, user: {" + user + "}}]");
  INVARIANT(root);
  return *root;
}

// People also paste a secret where a path or base64 is expected.
void check_written_secret(std::string_view input, const std::string& secret) {
  const std::string value = secret + ascii_sample(input) + secret;
  const auto read = [&](const std::string& key, const std::string& text) {
    const std::string setting = key + ": " + quoted_ascii(text);
    return read_and_check({written_config(setting, setting)}, secret).value_or(KubeContext{});
  };
  switch (input.size() % 6) {
    case 0:
      INVARIANT(read("token", value).token == value);
      break;
    case 1:
      INVARIANT(read("client-key-data", to_base64(input)).key == input);
      break;
    case 2:
      read("client-key-data", value);
      break;
    case 3:
      INVARIANT(read("client-key", value).key.empty());
      break;
    case 4:
      INVARIANT(read("tokenFile", value).token.empty());
      break;
    default:
      INVARIANT(read("proxy-url", "http://me:" + value + "@proxy.test").proxy_url.contains(value));
  }
}

}  // namespace

void consume(std::string_view text) {
  const std::string input(text.substr(0, kInputBytesMax));
  const std::string secret = secret_for(input);
  const auto root = YamlNode::parse("folder/config", input);
  if (!root) {
    check_error(root.error(), secret);
    if (const auto longer = YamlNode::parse("config", input + secret); !longer) {
      check_error(longer.error(), secret);
    }
    return;
  }
  const auto alone = read_and_check({*root}, secret);
  // A later file in KUBECONFIG can complete a context, but never changes a complete one.
  const auto merged = read_and_check({*root, written_config("", "token: " + secret)}, secret);
  INVARIANT(!alone || (merged && merged->server == alone->server &&
                       merged->name_space == alone->name_space && merged->token == alone->token));
  check_written_secret(input, secret);
}

}  // namespace dexlock::fuzz
