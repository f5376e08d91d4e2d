#include "client/config/config.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <optional>
#include <set>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/fields.hpp"
#include "base/quoted_text.hpp"
#include "base/try.hpp"
#include "client/backends/etcd/rules/etcd_sight.hpp"
#include "client/backends/local/local_backend.hpp"
#include "client/backends/postgresql/schema_option.hpp"
#include "client/backends/postgresql/store_url.hpp"
#include "client/backends/ssh/ssh_command.hpp"
#include "client/config/config_places.hpp"
#include "client/config/data_loss_advice.hpp"
#include "client/config/hidden_config.hpp"
#include "client/config/named_group.hpp"
#include "client/host/local_paths.hpp"
#include "client/host/who_text.hpp"
#include "os/config_file.hpp"
#include "os/duration_text.hpp"

namespace dexlock {
namespace {

using std::filesystem::path;

constexpr std::string_view kServersFile = "lock_servers";
constexpr std::string_view kServersVariable = "DEXLOCK_SERVERS";
constexpr std::string_view kServersOption = "Client option servers";

// The files of one directory, read but not judged.
struct ConfigTexts {
  std::optional<std::string> lock_servers;
  std::optional<std::string> remote_path;
  std::optional<std::string> sshopt;
  std::optional<std::string> options;

  [[nodiscard]] bool is_empty() const {
    return !lock_servers && !remote_path && !sshopt && !options;
  }
};

// `required`: nobody looks elsewhere if there are none.
Result<ConfigTexts> read_texts(const path& dir, bool required) {
  ConfigTexts texts;
  const std::array<std::pair<std::string_view, std::optional<std::string>*>, 4> files{
      {{kServersFile, &texts.lock_servers},
       {"remote_path", &texts.remote_path},
       {"sshopt", &texts.sshopt},
       {"options", &texts.options}}};
  for (const auto& [name, text] : files) {
    TRY_ASSIGN(*text, read_config_file(dir / name));
  }
  const bool is_ours = required || !texts.is_empty();
  for (const auto& [name, text] : files) {
    if (!*text && (is_ours || name == kServersFile)) {
      if (const auto misnamed = misnamed_file(dir, name)) {
        return refuse_config(
            *misnamed,
            fmt::format(
                "is ignored because of its name; rename it to {}, or remove it if it is not needed",
                name));
      }
    }
  }
  return texts;
}

Result<void> add_server(const path& file, std::string_view word,
                        std::vector<ServerEntry>& servers) {
  auto entry = parse_server_entry(word);
  // Nothing is quoted, because the words may be the halves of a password.
  if (!servers.empty() &&
      (!servers.front().address.empty() || (entry && !entry->address.empty()))) {
    return refuse_config(
        file,
        fmt::format("{} cannot be combined with other servers; keep only its URL, and write any "
                    "space in it as %20",
                    (servers.front().address.empty() ? *entry : servers.front())
                        .backend->wording()
                        .product));
  }
  if (!entry) {
    const bool is_list = word.find_first_of(",;") != std::string_view::npos &&
                         !word.starts_with("postgres") && !word.starts_with("etcd") &&
                         !word.contains('=');
    const auto as_list = refuse_entry(word, "separate the servers with spaces only");
    return refuse_config(file, (is_list ? as_list.error() : entry.error()).text);
  }
  const auto same = std::ranges::find_if(
      servers, [&](const ServerEntry& other) { return is_same_place(other, *entry); });
  if (same != servers.end()) {
    return refuse_config(file, fmt::format("lock server {} is listed twice{}; remove one of the "
                                           "entries",
                                           quoted_text(same->shown),
                                           same->shown == entry->shown
                                               ? ""
                                               : fmt::format(" (also as {})", quoted_text(word))));
  }
  if (servers.size() == kServersMax) {
    return refuse_config(
        file, fmt::format("lists more than {} servers; most groups have 3 or 5", kServersMax));
  }
  servers.push_back(std::move(*entry));
  return {};
}

Result<std::vector<std::string>> parse_sshopt(const path& file, std::string_view text) {
  TRY_ASSIGN(const auto lines, config_lines(file, text));
  std::vector<std::string> options;
  for (const ConfigLine& line : lines) {
    TRY_ASSIGN(auto words, config_words(file, line));
    std::ranges::move(words, std::back_inserter(options));
  }
  if (const auto checked = check_sshopt(options); !checked) {
    return refuse_config(file, checked.error().text);
  }
  return options;
}

constexpr std::string_view kKnownOptions =
    "the valid options are: allow_unsynced_store yes|no, fast_ballots yes|no, tls_certificate "
    "FILE, tls_key FILE, tls_authority FILE, etcd_user_file FILE, etcd_prefix PREFIX, etcd_idle "
    "DURATION";

Result<void> set_option(std::string_view key, std::string_view value, Config& config) {
  for (const auto& [name, flag] : {std::pair("allow_unsynced_store", &config.allow_unsynced),
                                   std::pair("fast_ballots", &config.fast_ballots)}) {
    if (key == name) {
      if (value != "yes" && value != "no") {
        return fail(Errc::bad_config, "the value must be yes or no");
      }
      *flag = value == "yes";
      return {};
    }
  }
  for (const auto& [name, where] :
       {std::pair("tls_certificate", &config.tls.certificate),
        std::pair("tls_key", &config.tls.key), std::pair("tls_authority", &config.tls.authority),
        std::pair("etcd_user_file", &config.etcd_user_file)}) {
    if (key == name) {
      *where = std::filesystem::path(config.source) / value;  // an absolute one stays as it is
      return {};
    }
  }
  if (key == "etcd_prefix") {
    if (!value.starts_with('/') || !value.ends_with('/') || value.contains('#')) {
      return fail(Errc::bad_config, "the prefix must begin and end with / and must not contain #");
    }
    if (is_ambiguous_prefix(value)) {
      return fail(Errc::bad_config,
                  "the prefix must not have a component named lock, beat, wait, mark or past, "
                  "because its keys could collide with the keys of a shorter prefix");
    }
    config.etcd_prefix = value;
    return {};
  }
  if (key == "etcd_idle") {
    const auto idle = parse_idle_time(value, std::chrono::seconds(1), "it");
    if (!idle) {
      return fail(Errc::bad_config, idle.error().text);
    }
    config.etcd_idle = *idle;
    return {};
  }
  return fail(Errc::bad_config, "unknown key " + quoted_text(key));
}

Result<void> parse_options(const path& file, std::string_view text, Config& config) {
  TRY_ASSIGN(const auto lines, config_lines(file, text));
  std::set<std::string> seen;
  for (const ConfigLine& line : lines) {
    TRY_ASSIGN(auto words, config_words(file, line));
    while (words.size() > 2 && words.front() == "etcd_idle") {  // A duration may contain spaces.
      words[1] += ' ' + words[2];
      words.erase(words.begin() + 2);
    }
    const auto refuse_line = [&](std::string_view why) {
      return refuse_config(file, line, fmt::format("{}; {}", why, kKnownOptions));
    };
    if (words.size() != 2) {
      return refuse_line("expected a key and a value");
    }
    if (!seen.insert(words.front()).second) {
      return refuse_line("the key is set twice");
    }
    if (const auto done = set_option(words.front(), words.back(), config); !done) {
      return refuse_line(done.error().text);
    }
  }
  return {};
}

Result<void> check_servers_suit(const path& dir, const Config& config) {
  for (const Backend* backend : backends_of(config)) {
    for (const ServerEntry& entry : config.servers) {
      if (entry.backend == backend) {
        TRY(backend->check(entry, config, dir));
      }
    }
  }
  if (config.servers.size() > 1 && !all_servers(config, &Capabilities::changes_members)) {
    return refuse_config(
        dir / kServersFile,
        "an external store cannot be combined with other servers; keep only its address");
  }
  return {};
}

void add_warnings(Config& config) {
  const std::size_t count = config.servers.size();
  if (count == 1 && !any_server(config, &Capabilities::is_local) &&
      !any_server(config, &Capabilities::is_redundant)) {
    config.warnings.push_back(single_server_warning(config.servers.front()));
  }
  if (count % 2 == 0) {
    config.warnings.push_back(
        fmt::format("{} lock servers: this group tolerates no more failures than a group of {}; "
                    "use an odd number of servers",
                    count, count - 1));
  }
}

// If `places` has servers, they replace the file lock_servers.
Result<Config> config_from(const path& dir, const ConfigTexts& texts, const ConfigPlaces& places) {
  const std::optional<std::string>& variable = places.servers;
  const std::string_view origin = places.of_client ? kServersOption : kServersVariable;
  if (!variable && !texts.lock_servers) {
    return refuse_config(
        dir / "lock_servers",
        "is missing; create it and list the lock servers in it, separated by spaces");
  }
  Config config;
  config.of_client = places.of_client;
  std::error_code ignored;
  const path absolute_dir = std::filesystem::absolute(dir, ignored);
  config.source = dir.empty() ? origin : ignored ? dir.native() : absolute_dir.native();
  config.list = variable ? origin : config.source + "/lock_servers";
  TRY_ASSIGN(config.servers, variable ? parse_servers(origin, *variable)
                                      : parse_servers(dir / kServersFile, *texts.lock_servers));
  if (texts.remote_path) {
    TRY_ASSIGN(config.remote_path, parse_remote_path_file(dir / "remote_path", *texts.remote_path));
  }
  if (texts.sshopt) {
    TRY_ASSIGN(config.ssh_options, parse_sshopt(dir / "sshopt", *texts.sshopt));
  }
  if (texts.options) {
    TRY(parse_options(dir / "options", *texts.options, config));
  }
  TRY_ASSIGN(config.group, read_named_group(config.source, places));
  TRY(check_servers_suit(dir, config));
  add_warnings(config);
  return config;
}

Result<Config> explicit_config(const ConfigPlaces& places) {
  const path& dir = *places.explicit_dir;
  if (dir.empty()) {
    return fail(Errc::bad_config,
                "DEXLOCK_CONF is set but empty; unset it or set it to a directory");
  }
  std::error_code error;
  if (!std::filesystem::is_directory(dir, error)) {
    return fail(
        Errc::bad_config,
        fmt::format("{} is set to {}: {}; correct {}it",
                    places.of_client ? "the Client's configuration directory" : "DEXLOCK_CONF",
                    quoted_text(with_passwords_hidden(dir.native())),
                    error ? error.message() : "not a directory",
                    places.of_client ? "" : "or unset "));
  }
  TRY_ASSIGN(const auto texts, read_texts(dir, !places.servers));
  return config_from(dir, texts, places);
}

Result<Config> local_config(const ConfigPlaces& places) {
  if (*places.local != "1") {
    return fail(Errc::bad_config,
                fmt::format("DEXLOCK_LOCAL is {}, but must be 1 or 0", quoted_text(*places.local)));
  }
  if (places.servers || places.explicit_dir) {
    return fail(
        Errc::bad_config,
        fmt::format("DEXLOCK_LOCAL selects local locks, but {} is set too; unset one of them",
                    places.servers ? kServersVariable : "DEXLOCK_CONF"));
  }
  TRY(refuse_local_group(places));
  TRY_ASSIGN(const auto paths, local_paths_for(places));
  Config config;
  config.embedded_default = true;
  config.of_client = places.of_client;
  config.servers.push_back(local_entry(paths.store_dir.native()));
  config.list = places.of_client ? "" : "DEXLOCK_LOCAL";
  return config;
}

// On SSH servers and etcd, the other configuration files say where the locks are.
bool servers_alone_select_locks(const ConfigPlaces& places) {
  return places.servers &&
         std::ranges::none_of(
             parse_servers({}, *places.servers).value_or(std::vector<ServerEntry>()),
             [](const ServerEntry& entry) {
               return entry.backend->place(entry, Config()).directory.has_value();
             });
}

// Another user's home is skipped only if nothing in it could select other locks.
Result<ConfigTexts> search_directory(const path& dir, const ConfigPlaces& places) {
  auto texts = read_texts(dir, false);
  if (texts && texts->is_empty() && !places.servers) {
    TRY(refuse_stray_group(dir));
  }
  const auto foreign = !texts && dir == places.user_dir ? foreign_home_error(places) : std::nullopt;
  if (!foreign) {
    return texts;
  }
  return servers_alone_select_locks(places) ? Result<ConfigTexts>() : std::unexpected(*foreign);
}

// Returns nothing if no place says where the locks are.
Result<std::optional<Config>> first_config(const ConfigPlaces& places) {
  if (places.local) {
    return local_config(places);
  }
  if (places.explicit_dir) {
    return explicit_config(places);
  }
  for (const path& dir : {places.installation_dir, places.user_dir, places.system_dir}) {
    if (dir.empty()) {
      continue;
    }
    TRY_ASSIGN(const auto texts, search_directory(dir, places));
    if (!texts.is_empty() && !texts.lock_servers && !places.servers && dir != places.system_dir &&
        read_lock_selection(places.system_dir, std::nullopt)) {
      return refuse_config(
          dir / kServersFile,
          fmt::format("is missing, and the other files in its directory hide {0}; remove that "
                      "directory, or copy the missing files from {0} into it",
                      places.system_dir.native()));
    }
    if (!texts.is_empty()) {
      return config_from(dir, texts, places);
    }
    if (const auto misplaced = misplaced_list(places, dir); misplaced && !places.servers) {
      return refuse_config(
          *misplaced,
          fmt::format(
              "is ignored in this location; move it to {}, or remove it if it is not needed",
              quoted_text(dir.native(), dir.native().size())));
    }
  }
  if (places.servers) {
    return config_from({}, {}, places);
  }
  TRY(refuse_local_group(places));
  return std::nullopt;
}

// The line names the local store, so that the locks of a trial with DEXLOCK_LOCAL continue.
std::string local_list_advice(ConfigPlaces places) {
  places.local = "1";
  const auto paths = local_paths_for(places);
  if (!paths || places.user_dir.empty()) {
    return {};
  }
  const std::string entry = "dir:" + paths->store_dir.native();
  return fmt::format(
      " | if only this user on this machine needs them, run: mkdir -p {} && echo {} >{}",
      pasteable_word(places.user_dir),
      pasteable_word(entry.contains(' ') ? '"' + entry + '"' : entry),
      pasteable_word(places.user_dir / kServersFile));
}

std::string missing_config_text(const ConfigPlaces& places) {
  const std::string problem = "no lock servers are configured | ";
  if (!places.hidden_user_dir.empty()) {
    return problem +
           fmt::format(
               "this service cannot see {} (ProtectHome=) | list the servers in {}, or set "
               "ProtectHome=read-only",
               places.hidden_user_dir.native(), (places.system_dir / kServersFile).native());
  }
  for (const path& dir : library_config_dirs(places)) {
    if (read_lock_selection(dir, std::nullopt)) {
      return problem + fmt::format(
                           "this program ignores {}, because it is not a command of that "
                           "installation | to use it, set DEXLOCK_CONF={}",
                           (dir / kServersFile).native(), pasteable_word(dir));
    }
  }
  return problem + fmt::format(
                       "if other hosts or users share the locks, copy their list to {}, or set "
                       "DEXLOCK_SERVERS (cron and sudo do not pass it on){} | for a trial, run: "
                       "export DEXLOCK_LOCAL=1",
                       (places.system_dir / kServersFile).native(), local_list_advice(places));
}

}  // namespace

Result<std::vector<ServerEntry>> parse_servers(const path& file, std::string_view text) {
  TRY_ASSIGN(const auto lines, config_lines(file, text));
  std::vector<ServerEntry> servers;
  for (const ConfigLine& line : lines) {
    TRY_ASSIGN(const auto words,
               config_words(file, {line.number, with_password_quotes_encoded(line.text)}));
    for (const std::string& word : words) {
      TRY(add_server(file, word, servers));
    }
  }
  if (servers.empty() && file == kServersOption) {
    return refuse_config(file, "is empty; pass a store's URL or a list of lock servers");
  }
  if (servers.empty()) {
    return refuse_config(file,
                         "is empty; list the lock servers in it, separated by spaces, or remove "
                         "it if another configuration should apply");
  }
  return servers;
}

std::vector<std::string> shown_names(const Config& config) {
  std::vector<std::string> names;
  for (const ServerEntry& entry : config.servers) {
    names.push_back(entry.shown);
  }
  return names;
}

std::vector<const Backend*> backends_of(const Config& config) {
  std::vector<const Backend*> used;
  std::ranges::copy_if(all_backends(), std::back_inserter(used), [&config](const Backend* backend) {
    return std::ranges::count(config.servers, backend, &ServerEntry::backend) > 0;
  });
  return used;
}

bool any_server(const Config& config, bool Capabilities::*capability) {
  return std::ranges::any_of(config.servers, capability, &ServerEntry::capabilities);
}

bool all_servers(const Config& config, bool Capabilities::*capability) {
  return std::ranges::all_of(config.servers, capability, &ServerEntry::capabilities);
}

StoreWording store_wording(const Config& config) {
  return all_servers(config, &Capabilities::changes_members)
             ? StoreWording()
             : config.servers.front().backend->wording();
}

StoreVariables store_variables(const Config& config) {
  const auto uses = [&config](std::string_view scheme) {
    return std::ranges::count(config.servers, find_backend(scheme), &ServerEntry::backend) > 0;
  };
  if (uses("ssh")) {
    return {{"DEXLOCK_SSH"}, {"SSH_AUTH_SOCK", "KRB5CCNAME"}};
  }
  if (uses("postgresql")) {
    return {{"PGHOST", "PGHOSTADDR", "PGPORT", "PGDATABASE", "PGUSER", "PGSERVICE", "PGSERVICEFILE",
             "PGSYSCONFDIR", "PGOPTIONS"},
            {"PGPASSWORD", "PGPASSFILE", "PGSSLMODE", "PGSSLCERT", "PGSSLKEY", "PGSSLROOTCERT",
             "KRB5CCNAME"}};
  }
  if (uses("kubernetes")) {
    return {{},
            {"KUBECONFIG", "KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT",
             "DEXLOCK_SERVICE_ACCOUNT_DIR"}};
  }
  StoreVariables variables;
  if (uses("s3")) {
    for (const std::string suffix :
         {"ACCESS_KEY_ID", "SECRET_ACCESS_KEY", "SESSION_TOKEN", "PROFILE", "DEFAULT_PROFILE",
          "CONFIG_FILE", "SHARED_CREDENTIALS_FILE", "ROLE_ARN", "WEB_IDENTITY_TOKEN_FILE",
          "CONTAINER_CREDENTIALS_RELATIVE_URI", "CONTAINER_CREDENTIALS_FULL_URI",
          "CONTAINER_AUTHORIZATION_TOKEN", "CONTAINER_AUTHORIZATION_TOKEN_FILE", "REGION",
          "DEFAULT_REGION", "CA_BUNDLE"}) {
      variables.login.push_back("AWS_" + suffix);
      variables.login.push_back("DEXLOCK_AWS_" + suffix);
    }
  }
  return variables;
}

bool choose_place(Config& config) {
  return config.servers.front().backend->choose_place(config.servers.front());
}

ChosenPlace chosen_place(const Config& config) {
  return config.servers.front().backend->chosen_place(config.servers.front());
}

Result<void> check_max_timeout(const Config& config, std::chrono::milliseconds length) {
  for (const ServerEntry& entry : config.servers) {
    if (entry.max_timeout.count() > 0 && length > entry.max_timeout) {
      const auto seconds = [](auto time) {
        return std::chrono::ceil<std::chrono::seconds>(time).count();
      };
      return fail(
          Errc::bad_config,
          fmt::format("{0}: the timeout plus the stop timeout is {1}s, but max_timeout is {2}s; "
                      "shorten them, or add max_timeout={1}s to the URL on all clients",
                      entry.shown, seconds(length), seconds(entry.max_timeout)));
    }
  }
  return {};
}

bool is_single_network_address(const Config& config) {
  return config.servers.size() == 1 && config.servers.front().capabilities.balancer_probes > 0;
}

std::string single_server_warning(const ServerEntry& server) {
  return fmt::format(
      "only one lock server ({}): no lock can be acquired while it is down; use 3 servers",
      quoted_text(server.shown));
}

Result<Config> load_config(const ConfigPlaces& places) {
  TRY_ASSIGN(auto found, first_config(places));
  if (!found) {
    return fail(Errc::bad_config, missing_config_text(places));
  }
  Config config = std::move(*found);
  if (places.lock_schema) {
    TRY_ASSIGN(config.servers.front(),
               with_lock_schema(config.servers.front(), *places.lock_schema));
  }
  return config;
}

bool lacks_config(const ConfigPlaces& places) {
  const auto found = first_config(places);
  return found && !found->has_value();
}

std::optional<Config> read_lock_selection(const path& dir,
                                          const std::optional<std::string>& servers) {
  const auto text_of = [&dir](std::string_view name) {
    return read_config_file(dir / name).value_or(std::nullopt);
  };
  const auto list = text_of(kServersFile);
  if (!list && !servers) {
    return std::nullopt;
  }
  const auto remote_path = text_of("remote_path");
  const auto options = text_of("options");
  if (!list && !remote_path && !options) {
    return std::nullopt;
  }
  Config config;
  config.servers =
      parse_servers(dir, servers ? *servers : *list).value_or(std::vector<ServerEntry>());
  if (remote_path) {
    config.remote_path = parse_remote_path_file(dir, *remote_path).value_or(RemotePath());
  }
  static_cast<void>(parse_options(dir, options.value_or(""), config));
  return config;
}

std::string lock_scope_text(const Config& config) {
  if (config.embedded_default) {
    return fmt::format(
        "only user {} on this machine, because {} ({}); to share "
        "locks among all users of a machine, see `man dex-lock`",
        who_here(0, "").user,
        config.list.empty() ? "the Client selects local locks" : config.list + " is set",
        config.servers.front().path);
  }
  return fmt::format("all clients of {} ({})", fmt::join(shown_names(config), " "),
                     config.origin());
}

}  // namespace dexlock
