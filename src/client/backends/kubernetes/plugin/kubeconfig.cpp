#include "client/backends/kubernetes/plugin/kubeconfig.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <initializer_list>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/try.hpp"
#include "client/backends/kubernetes/plugin/kube_address.hpp"
#include "net/http/base64.hpp"

namespace dexlock {
namespace {

Result<std::string> read_kube_file(const std::filesystem::path& path, const std::string& what) {
  LoginFile file = load_login_file(path);
  if (!file) {
    return fail(Errc::bad_config, "cannot read " + what + " " + path.string() + ": " +
                                      file.error() + "; check the path and its permissions");
  }
  return std::move(*file);
}

// The setting may be a pasted key or token, so it is quoted only if it ends like a file's name.
Result<std::string> file_setting(const YamlNode& entry, const std::string& key,
                                 const std::string& inline_key, const KubeFileLoader& load) {
  const std::filesystem::path path = entry[key].path();
  LoginFile file = load(path);
  if (file) {
    return std::move(*file);
  }
  const bool is_name =
      std::ranges::any_of(std::array{".crt", ".key", ".pem", "/token"},
                          [&](const char* end) { return path.native().ends_with(end); });
  return fail(Errc::bad_config,
              entry[key].file_and_line() + ": cannot read " + key +
                  (is_name ? " " + one_line(path.string()) : "") + ": " + file.error() +
                  "; check the path and its permissions" +
                  (is_name ? "" : ", or use " + inline_key + " if this value is not a path"));
}

// `kind` is context, cluster or user. If one file repeats a name, kubectl takes the last entry or
// refuses the file, depending on its version. Users do not select locks, so their first entry wins.
Result<YamlNode> named_entry(const Kubeconfig& roots, const std::string& kind,
                             const std::string& name) {
  for (const YamlNode& root : roots) {
    std::vector<YamlNode> entries = root[kind + "s"].items();
    if (kind != "user") {
      std::ranges::reverse(entries);
    }
    for (const YamlNode& entry : entries) {
      if (entry["name"].text() == name) {
        return entry[kind];
      }
    }
  }
  return fail(Errc::bad_config, "the " + kind + " \"" + one_line(name) + "\" is not defined in " +
                                    kubeconfig_names(roots) +
                                    "; list the names with kubectl config get-" + kind + "s");
}

// Reading a list or an unexpanded {{template}} as empty would select the default instead.
Result<std::string> name_setting(const YamlNode& entry, const std::string& key) {
  if (entry[key].has_children()) {
    return fail(Errc::bad_config,
                entry.file() + ": " + key + " is a list or a mapping; replace it with a name");
  }
  return entry[key].text();
}

Error no_current_context(const Kubeconfig& roots) {
  for (const YamlNode& root : roots) {
    if (!root.text().empty() || !root.items().empty()) {
      return {Errc::bad_config, root.file() +
                                    " is not a kubeconfig, because it has no keys; if it is in "
                                    "base64 or in quotes, decode it"};
    }
  }
  const bool is_empty = std::ranges::none_of(roots, &YamlNode::has_children);
  return {Errc::bad_config,
          "the kubeconfig " + kubeconfig_names(roots) + " has no current context" +
              (is_empty ? ", because it is empty; write it again, or correct KUBECONFIG"
                        : "; add ?context=NAME to the address")};
}

// Ignoring one of these settings would mean another identity than kubectl uses.
Result<void> refuse_settings(const YamlNode& entry, std::initializer_list<const char*> keys) {
  for (const char* key : keys) {
    const YamlNode value = entry[key];
    if (!value.text().empty() || value.has_children()) {
      return fail(Errc::bad_config, entry.file() + " uses " + key +
                                        ", which dex-lock does not support; use a context for the "
                                        "same cluster without it, or connect "
                                        "through kubectl proxy");
    }
  }
  return {};
}

Result<std::string> pem_setting(const YamlNode& entry, const std::string& key,
                                const KubeFileLoader& load) {
  if (std::string data = entry[key + "-data"].text(); !data.empty()) {
    if (data.contains("-----BEGIN ")) {  // Some tools use !!binary as the only layer of base64.
      return data;
    }
    if (auto decoded = from_base64(data)) {
      return std::move(*decoded);
    }
    return fail(Errc::bad_config,
                entry.file() + ": " + key + "-data is not valid base64; correct the kubeconfig");
  }
  return entry[key].text().empty() ? std::string() : file_setting(entry, key, key + "-data", load);
}

Result<KubeExec> exec_setting(const YamlNode& exec) {
  const std::string command = exec["command"].text();
  if (command.empty() || exec["interactiveMode"].text() == "Always") {
    return fail(Errc::bad_config,
                exec.file() +
                    ": exec needs a command that can run without a terminal; set its command, and "
                    "set interactiveMode to Never or IfAvailable");
  }
  KubeExec made{.command = {command.contains('/') ? exec["command"].path().string() : command},
                .api_version = exec["apiVersion"].text(),
                .install_hint = exec["installHint"].text(),
                .wants_cluster = exec["provideClusterInfo"].is_true()};
  for (const YamlNode& argument : exec["args"].items()) {
    made.command.push_back(argument.text());
  }
  for (const YamlNode& variable : exec["env"].items()) {
    made.settings.push_back(variable["name"].text() + "=" + variable["value"].text());
  }
  return made;
}

Result<void> add_cluster(KubeContext& context, const YamlNode& cluster,
                         const KubeFileLoader& load) {
  if (cluster["proxy-url"].has_children()) {
    return fail(Errc::bad_config,
                cluster.file() + ": proxy-url is a list or a mapping; replace it with a URL");
  }
  context.proxy_url = cluster["proxy-url"].text();
  if (cluster["insecure-skip-tls-verify"].is_true()) {
    return fail(Errc::bad_config,
                cluster.file() +
                    " sets insecure-skip-tls-verify, but dex-lock always verifies the server; set "
                    "certificate-authority instead");
  }
  context.server_name = cluster["tls-server-name"].text();
  TRY_ASSIGN(context.authority, pem_setting(cluster, "certificate-authority", load));
  return {};
}

Result<void> add_user(KubeContext& context, const YamlNode& user, const KubeFileLoader& load) {
  TRY(refuse_settings(user,
                      {"auth-provider", "username", "as", "as-uid", "as-groups", "as-user-extra"}));
  TRY_ASSIGN(context.certificate, pem_setting(user, "client-certificate", load));
  TRY_ASSIGN(context.key, pem_setting(user, "client-key", load));
  context.token = user["token"].text();
  if (!user["tokenFile"].text().empty()) {
    TRY_ASSIGN(context.token, file_setting(user, "tokenFile", "token", load));
  }
  context.token = trimmed_setting(context.token);
  if (context.token.empty() && context.certificate.empty() && user["exec"].has_children()) {
    TRY_ASSIGN(context.exec, exec_setting(user["exec"]));
  }
  return {};
}

}  // namespace

std::string KubeContext::origin() const {
  return name.empty() ? "the pod's service account"
                      : "the kubeconfig context \"" + one_line(name) + "\"";
}

std::string KubeContext::kubectl_option() const {
  std::string quoted;
  for (const char c : one_line(name)) {
    quoted += c == '\'' ? std::string(R"('\'')") : std::string{c};
  }
  return name.empty() ? "" : " --context '" + quoted + "'";
}

Result<void> KubeContext::check_token() const {
  if (!is_visible_ascii(token)) {
    return fail(Errc::bad_config, "the token of " + origin() +
                                      " contains a space or an invalid character; replace it");
  }
  return {};
}

Result<Kubeconfig> read_kubeconfig(const std::vector<std::filesystem::path>& files,
                                   bool is_optional) {
  Kubeconfig roots;
  for (const std::filesystem::path& file : files) {
    // If all files are missing, the last one is reported.
    std::error_code error;
    if (std::filesystem::exists(file, error) || error ||
        (!is_optional && roots.empty() && &file == &files.back())) {
      TRY_ASSIGN(const std::string text, read_kube_file(file, "the kubeconfig"));
      TRY_ASSIGN(YamlNode root, YamlNode::parse(file, text));
      roots.push_back(std::move(root));
    }
  }
  return roots;
}

std::string kubeconfig_names(const Kubeconfig& roots) {
  std::string names;
  for (const YamlNode& root : roots) {
    names += (names.empty() ? "" : ", ") + root.file();
  }
  return names;
}

Result<KubeContext> find_kube_context(const Kubeconfig& roots, std::string name) {
  for (const YamlNode& root : roots) {
    if (name.empty()) {
      TRY_ASSIGN(name, name_setting(root, "current-context"));
    }
  }
  if (name.empty()) {
    return std::unexpected(no_current_context(roots));
  }
  TRY_ASSIGN(const YamlNode entry, named_entry(roots, "context", name));
  TRY_ASSIGN(const YamlNode cluster, named_entry(roots, "cluster", entry["cluster"].text()));
  KubeContext context{.name = name, .server = cluster["server"].text()};
  TRY_ASSIGN(context.name_space, name_setting(entry, "namespace"));
  return context;
}

Result<KubeContext> read_kube_context(const Kubeconfig& roots, const std::string& name,
                                      const KubeFileLoader& load) {
  TRY_ASSIGN(KubeContext context, find_kube_context(roots, name));
  TRY_ASSIGN(const YamlNode entry, named_entry(roots, "context", context.name));
  TRY_ASSIGN(const YamlNode cluster, named_entry(roots, "cluster", entry["cluster"].text()));
  TRY(add_cluster(context, cluster, load));
  if (!entry["user"].text().empty()) {
    TRY_ASSIGN(const YamlNode user, named_entry(roots, "user", entry["user"].text()));
    TRY(add_user(context, user, load));
  }
  return context;
}

std::string service_account_namespace(const std::filesystem::path& directory) {
  return trimmed_setting(read_kube_file(directory / "namespace", "the file").value_or(""));
}

Result<KubeContext> read_service_account(const std::filesystem::path& directory,
                                         std::string server) {
  KubeContext context{.server = std::move(server)};
  for (const auto& [file, field] : {std::pair("token", &context.token),
                                    {"ca.crt", &context.authority},
                                    {"namespace", &context.name_space}}) {
    const auto text = read_kube_file(directory / file, "the service account's file");
    if (!text) {
      return fail(Errc::bad_config,
                  text.error().text + ", and set automountServiceAccountToken: true in the pod");
    }
    *field = trimmed_setting(*text);
  }
  return context;
}

}  // namespace dexlock
