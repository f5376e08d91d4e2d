#include "kubernetes/kubeconfig.hpp"

#include <yaml.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdio>
#include <initializer_list>
#include <memory>
#include <span>
#include <string_view>
#include <system_error>
#include <utility>

#include "kubernetes/base64.hpp"
#include "lock/try.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kKubeFileBytesMax = std::size_t{16} << 20U;

Result<std::string> read_kube_file(const std::filesystem::path& path, const std::string& what) {
  const auto unreadable = [&](const std::string& why) {
    return fail(Errc::bad_config, "cannot read " + what + " " + path.string() + ": " + why +
                                      "; check the path and its permissions");
  };
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(
      std::fopen(path.c_str(), "re"), [](std::FILE* open) { return std::fclose(open); });
  std::string text;
  std::array<char, 4096> chunk{};
  while (file && std::feof(file.get()) == 0 && std::ferror(file.get()) == 0) {
    text.append(chunk.data(), std::fread(chunk.data(), 1, chunk.size(), file.get()));
    if (text.size() > kKubeFileBytesMax) {
      return unreadable("it is larger than 16 MiB");
    }
  }
  if (!file || std::ferror(file.get()) != 0) {
    return unreadable(std::generic_category().message(errno));
  }
  return text;
}

std::string without_spaces_around(const std::string& text) {
  const auto first = text.find_first_not_of(" \t\r\n");
  return first == std::string::npos
             ? ""
             : text.substr(first, text.find_last_not_of(" \t\r\n") + 1 - first);
}

struct YamlFile {
  YamlFile() = default;
  YamlFile(const YamlFile&) = delete;
  YamlFile& operator=(const YamlFile&) = delete;
  ~YamlFile() { yaml_document_delete(&document); }

  std::filesystem::path path;
  yaml_document_t document{};
};

// A missing node, or one of another type than expected, reads as empty.
struct YamlNode {
  std::shared_ptr<YamlFile> file;
  const yaml_node_t* node = nullptr;

  [[nodiscard]] bool is(yaml_node_type_t type) const {
    return node != nullptr && node->type == type;
  }
  [[nodiscard]] YamlNode numbered(int index) const {
    return {file, yaml_document_get_node(&file->document, index)};
  }

  [[nodiscard]] std::string text() const {
    if (!is(YAML_SCALAR_NODE)) {
      return {};
    }
    const auto& scalar = node->data.scalar;
    std::string value(scalar.value, scalar.value + scalar.length);
    const bool is_null =
        scalar.style == YAML_PLAIN_SCALAR_STYLE && (value == "null" || value == "~");
    return is_null ? std::string() : value;
  }

  [[nodiscard]] bool is_true() const {
    const std::string value = text();
    return value == "true" || value == "True" || value == "TRUE" || value == "yes";
  }

  [[nodiscard]] std::span<const yaml_node_pair_t> pairs() const {
    return is(YAML_MAPPING_NODE)
               ? std::span(node->data.mapping.pairs.start, node->data.mapping.pairs.top)
               : std::span<yaml_node_pair_t>();
  }

  [[nodiscard]] YamlNode operator[](std::string_view key) const {
    for (const yaml_node_pair_t& pair : pairs()) {
      if (numbered(pair.key).text() == key) {
        return numbered(pair.value);
      }
    }
    return {file};
  }

  [[nodiscard]] std::vector<YamlNode> items() const {
    std::vector<YamlNode> all;
    if (is(YAML_SEQUENCE_NODE)) {
      const auto& indexes = node->data.sequence.items;
      for (const int index : std::span(indexes.start, indexes.top)) {
        all.push_back(numbered(index));
      }
    }
    return all;
  }

  // A relative path starts at the directory of the kubeconfig.
  [[nodiscard]] std::filesystem::path path() const { return file->path.parent_path() / text(); }
};

Result<YamlNode> read_yaml(const std::filesystem::path& path) {
  TRY_ASSIGN(const std::string text, read_kube_file(path, "the kubeconfig"));
  const auto file = std::make_shared<YamlFile>();
  file->path = path;
  yaml_parser_t parser;
  if (yaml_parser_initialize(&parser) == 0) {
    return fail(Errc::io, "out of memory while reading the kubeconfig");
  }
  yaml_parser_set_input_string(&parser, reinterpret_cast<const unsigned char*>(text.data()),
                               text.size());
  const bool is_valid = yaml_parser_load(&parser, &file->document) != 0;
  const std::size_t line = parser.problem_mark.line + 1;
  yaml_parser_delete(&parser);
  if (!is_valid) {
    return fail(Errc::bad_config, path.string() + ":" + std::to_string(line) +
                                      ": this is not valid YAML; correct the kubeconfig");
  }
  return YamlNode{file, yaml_document_get_root_node(&file->document)};
}

// `kind` is context, cluster or user.
Result<YamlNode> named_entry(const std::vector<YamlNode>& roots, const std::string& kind,
                             const std::string& name) {
  std::string searched;
  for (const YamlNode& root : roots) {
    for (const YamlNode& entry : root[kind + "s"].items()) {
      if (entry["name"].text() == name) {
        return entry[kind];
      }
    }
    searched += (searched.empty() ? "" : ", ") + root.file->path.string();
  }
  return fail(Errc::bad_config, "the " + kind + " \"" + name + "\" is not defined in " + searched +
                                    "; list the names with kubectl config get-" + kind + "s");
}

// Ignoring one of these settings would mean another route or another identity than kubectl uses.
Result<void> refuse_settings(const YamlNode& entry, std::initializer_list<const char*> keys) {
  for (const char* key : keys) {
    const YamlNode value = entry[key];
    if (!value.text().empty() || !value.pairs().empty() || !value.items().empty()) {
      return fail(Errc::bad_config,
                  entry.file->path.string() + " uses " + key +
                      ", which dex-lock does not support; use a context without it, or connect "
                      "through kubectl proxy");
    }
  }
  return {};
}

Result<std::string> pem_setting(const YamlNode& entry, const std::string& key) {
  if (const std::string data = entry[key + "-data"].text(); !data.empty()) {
    if (auto decoded = from_base64(data)) {
      return std::move(*decoded);
    }
    return fail(Errc::bad_config, entry.file->path.string() + ": " + key +
                                      "-data is not valid base64; correct the kubeconfig");
  }
  return entry[key].text().empty() ? std::string() : read_kube_file(entry[key].path(), key);
}

Result<KubeExec> exec_setting(const YamlNode& exec) {
  const std::string command = exec["command"].text();
  if (command.empty() || exec["interactiveMode"].text() == "Always") {
    return fail(Errc::bad_config,
                exec.file->path.string() +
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

Result<void> add_cluster(KubeContext& context, const YamlNode& cluster) {
  TRY(refuse_settings(cluster, {"proxy-url"}));
  if (cluster["insecure-skip-tls-verify"].is_true()) {
    return fail(Errc::bad_config,
                cluster.file->path.string() +
                    " sets insecure-skip-tls-verify, but dex-lock always verifies the server; set "
                    "certificate-authority instead");
  }
  context.server = cluster["server"].text();
  context.server_name = cluster["tls-server-name"].text();
  TRY_ASSIGN(context.authority, pem_setting(cluster, "certificate-authority"));
  return {};
}

Result<void> add_user(KubeContext& context, const YamlNode& user) {
  TRY(refuse_settings(user,
                      {"auth-provider", "username", "as", "as-uid", "as-groups", "as-user-extra"}));
  TRY_ASSIGN(context.certificate, pem_setting(user, "client-certificate"));
  TRY_ASSIGN(context.key, pem_setting(user, "client-key"));
  context.token = user["token"].text();
  if (!user["tokenFile"].text().empty()) {
    TRY_ASSIGN(context.token, read_kube_file(user["tokenFile"].path(), "tokenFile"));
  }
  context.token = without_spaces_around(context.token);
  if (context.token.empty() && context.certificate.empty() && !user["exec"].pairs().empty()) {
    TRY_ASSIGN(context.exec, exec_setting(user["exec"]));
  }
  return {};
}

}  // namespace

Result<KubeContext> read_kubeconfig(const std::vector<std::filesystem::path>& files,
                                    std::string name) {
  std::vector<YamlNode> roots;
  for (const std::filesystem::path& file : files) {
    // Missing files are skipped. If all are missing, the last one is reported.
    std::error_code error;
    if (std::filesystem::exists(file, error) || error ||
        (roots.empty() && &file == &files.back())) {
      TRY_ASSIGN(YamlNode root, read_yaml(file));
      name = name.empty() ? root["current-context"].text() : name;
      roots.push_back(std::move(root));
    }
  }
  if (name.empty()) {
    return fail(Errc::bad_config,
                "the kubeconfig has no current context; add ?context=NAME to the address, or run "
                "kubectl config use-context");
  }
  TRY_ASSIGN(const YamlNode entry, named_entry(roots, "context", name));
  KubeContext context{.name = name, .name_space = entry["namespace"].text()};
  TRY_ASSIGN(const YamlNode cluster, named_entry(roots, "cluster", entry["cluster"].text()));
  TRY(add_cluster(context, cluster));
  if (!entry["user"].text().empty()) {
    TRY_ASSIGN(const YamlNode user, named_entry(roots, "user", entry["user"].text()));
    TRY(add_user(context, user));
  }
  return context;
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
    *field = without_spaces_around(*text);
  }
  return context;
}

}  // namespace dexlock
