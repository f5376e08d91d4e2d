#include "client/backends/postgresql/plugin/pg_address.hpp"

#include <libpq-fe.h>

#include <algorithm>
#include <cctype>
#include <map>
#include <memory>

#include "net/percent_encoding.hpp"

namespace dexlock {

std::optional<PgSettings> take_pg_settings(PQconninfoOption* options) {
  const std::unique_ptr<PQconninfoOption, void (*)(PQconninfoOption*)> parsed(options,
                                                                              PQconninfoFree);
  if (!parsed) {
    return std::nullopt;
  }
  PgSettings settings;
  for (const PQconninfoOption* option = parsed.get(); option->keyword != nullptr; ++option) {
    if (option->val != nullptr) {
      settings[option->keyword] = option->val;
    }
  }
  return settings;
}

std::vector<std::string> pg_split(char separator, std::string_view text) {
  std::vector<std::string> parts(text.empty() ? 0 : 1);
  for (const char c : text) {
    if (c == separator) {
      parts.emplace_back();
    } else {
      parts.back() += c;
    }
  }
  return parts;
}

namespace {

// libpq's message about a malformed URL could quote the password, so it is not requested.
std::optional<PgSettings> settings_in(const std::string& url) {
  return take_pg_settings(PQconninfoParse(url.c_str(), nullptr));
}

// PostgreSQL ignores the case of a setting's name, and reads - as _.
std::string folded_setting(std::string name) {
  for (char& c : name) {
    c = c == '-' ? '_' : c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  }
  return name;
}

// An unescaped & splits a password, so a name that follows a secret may be a part of it.
Error parameter_error(const std::string& name, bool follows_secret) {
  if (settings_in("postgresql://?" + name + "=1")) {
    return {Errc::bad_config, "the URL parameter " + name + " has an invalid value; write = as " +
                                  "%3D and % as %25"};
  }
  if (follows_secret) {
    return {Errc::bad_config,
            "dex-lock does not know a URL parameter after the password; remove it, "
            "or write & in the password as %26; to see its name, put the password last"};
  }
  return {Errc::bad_config,
          "dex-lock does not know the URL parameter \"" + name +
              "\", which might select other locks or a security setting; correct or remove it"};
}

Result<std::string> decoded_schema(const std::string& value) {
  constexpr std::size_t kNameBytesMax = 63;
  std::string name = settings_in("postgresql://?dbname=" + value).value_or(PgSettings())["dbname"];
  if (name.empty() || name.size() > kNameBytesMax || name.starts_with("pg_") ||
      std::ranges::any_of(name, [](unsigned char c) { return c < ' ' || c == ','; })) {
    return fail(Errc::bad_config,
                "lock_schema is invalid; use the name of one schema, which has 1 to 63 bytes and "
                "does not start with pg_");
  }
  return name;
}

}  // namespace

Result<PgAddress> parse_pg_address(std::string_view url) {
  PgAddress address;
  address.url = url.substr(0, url.find('?'));
  url.remove_prefix(std::min(address.url.size() + 1, url.size()));
  bool follows_secret = false;
  for (const std::string& parameter : pg_split('&', url)) {
    const std::string name = parameter.substr(0, parameter.find('='));
    if (parameter.starts_with("lock_schema=")) {
      const auto schema = decoded_schema(parameter.substr(name.size() + 1));
      if (!schema) {
        return std::unexpected(schema.error());
      }
      if (!address.lock_schema.empty()) {
        return fail(Errc::bad_config, "the URL has lock_schema twice; remove one of them");
      }
      address.lock_schema = *schema;
    } else if (parameter.starts_with("search_path=")) {
      address.search_path = percent_decoded(parameter.substr(name.size() + 1));
    } else if (settings_in("postgresql://?" + parameter)) {
      address.url += (address.url.contains('?') ? '&' : '?') + parameter;
    } else {
      return std::unexpected(parameter_error(name, follows_secret));
    }
    follows_secret = follows_secret || name.contains("password") || name.contains("secret") ||
                     name.contains('%');
  }
  const auto settings = settings_in(address.url);
  if (!settings) {
    return fail(Errc::bad_config,
                "libpq cannot parse the URL; percent-encode special characters, such as % as %25");
  }
  address.has_options = settings->contains("options");
  if (address.search_path && settings->contains("options") &&
      search_path_in(settings->at("options"))) {
    return fail(Errc::bad_config,
                "the URL sets a search path both in options and in another parameter; remove one");
  }
  return address;
}

std::optional<std::string> search_path_in(std::string_view options) {
  std::vector<std::string> words(1);
  for (std::size_t i = 0; i < options.size(); ++i) {
    if (std::isspace(static_cast<unsigned char>(options[i])) == 0) {
      words.back() += options[i] == '\\' && i + 1 < options.size() ? options[++i] : options[i];
    } else if (words.back() != "-c") {
      words.emplace_back();
    }
  }
  std::optional<std::string> path;
  for (const std::string& word : words) {
    const std::string start = folded_setting(word.substr(0, word.find('=') + 1));
    if (start == "_csearch_path=" || start == "__search_path=") {
      path = word.substr(start.size());
    }
  }
  return path;
}

}  // namespace dexlock
