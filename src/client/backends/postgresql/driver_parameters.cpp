#include "client/backends/postgresql/driver_parameters.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>

#include "base/text.hpp"
#include "base/try.hpp"
#include "net/percent_encoding.hpp"

namespace dexlock {
namespace {

enum class DriverUse {
  ignore,       // The parameter can neither select other locks nor weaken security.
  rename,       // libpq has the same parameter under the name in `text`.
  path,         // The value is a search path.
  schema,       // The value is the case-sensitive name of one schema.
  tls,          // sslmode is at least `text`, or at least the value if `text` is empty.
  default_tls,  // sslmode is verify-full, unless another parameter requires TLS in its own way.
  refuse,       // `text` says what to do.
};

struct DriverRule {
  std::string_view names;   // These are separated by spaces, as are the values.
  std::string_view values;  // If this is empty, the rule applies to every value.
  DriverUse use;
  std::string_view text = {};
};

constexpr std::string_view kSslModesByStrength =
    "disable allow prefer require verify-ca verify-full";

// The first rule that matches applies.
constexpr auto kDriverRules = std::to_array<DriverRule>({
    // This asks for the only behavior that dex-lock has.
    {"lock_schema_check", "strict", DriverUse::ignore},
    // Prisma
    {"schema", "", DriverUse::schema},
    {"pgbouncer connection_limit pool_timeout socket_timeout statement_cache_size "
     "max_connection_lifetime max_idle_connection_lifetime",
     "", DriverUse::ignore},
    {"sslaccept", "accept_invalid_certs", DriverUse::ignore},
    {"sslaccept", "", DriverUse::tls, "verify-full"},
    {"sslidentity", "", DriverUse::refuse,
     "convert that file to PEM, and pass sslcert and sslkey, with the authority in sslrootcert"},
    // Supabase and Vercel
    {"supa workaround", "", DriverUse::ignore},
    // Rails
    {"schema_search_path schema_order", "", DriverUse::path},
    {"adapter encoding pool max_connections min_connections checkout_timeout idle_timeout timeout "
     "reaping_frequency reconnect prepared_statements statement_limit advisory_locks min_messages",
     "", DriverUse::ignore},
    // SQLAlchemy, psycopg and asyncpg
    {"prepared_statement_cache_size prepare_threshold async_fallback command_timeout", "",
     DriverUse::ignore},
    {"ssl", kSslModesByStrength, DriverUse::tls},
    // node-postgres
    {"ssl sslmode", "no-verify", DriverUse::tls, "require"},
    {"uselibpqcompat query_timeout connectionTimeoutMillis idleTimeoutMillis keepAlive", "",
     DriverUse::ignore},
    // pgx, which passes any setting on to the server
    {"search_path", "", DriverUse::path},
    {"pool_max_conns pool_min_conns pool_min_idle_conns pool_max_conn_lifetime "
     "pool_max_conn_lifetime_jitter pool_max_conn_idle_time pool_health_check_period "
     "default_query_exec_mode statement_cache_capacity description_cache_capacity "
     "statement_cache_mode prefer_simple_protocol statement_timeout lock_timeout "
     "idle_in_transaction_session_timeout timezone TimeZone",
     "", DriverUse::ignore},
    // JDBC
    {"currentSchema", "", DriverUse::path},
    {"ApplicationName loginTimeout connectTimeout socketTimeout cancelSignalTimeout tcpKeepAlive "
     "tcpNoDelay targetServerType loadBalanceHosts hostRecheckSeconds prepareThreshold "
     "preparedStatementCacheQueries preparedStatementCacheSizeMiB preferQueryMode autosave "
     "cleanupSavepoints reWriteBatchedInserts defaultRowFetchSize binaryTransfer stringtype "
     "assumeMinServerVersion escapeSyntaxCallMode logServerErrorDetail logUnclosedConnections "
     "loggerLevel loggerFile charSet characterEncoding useUnicode serverTimezone",
     "", DriverUse::ignore},
    {"readOnly", "false", DriverUse::ignore},
    {"channelBinding", "", DriverUse::rename, "channel_binding"},
    {"gssEncMode", "", DriverUse::rename, "gssencmode"},
    {"sslfactory", "org.postgresql.ssl.LibPQFactory", DriverUse::ignore},
    {"sslfactory", "org.postgresql.ssl.NonValidatingFactory", DriverUse::tls, "require"},
    {"sslfactory", "org.postgresql.ssl.DefaultJavaSSLFactory", DriverUse::tls, "verify-full"},
    {"sslfactory sslhostnameverifier socketFactory", "", DriverUse::refuse,
     "it names a Java class, so replace it with sslmode=verify-full and sslrootcert=FILE"},
    // JDBC and node-postgres verify the server after ssl=true, although libpq would not.
    {"ssl", "true 1", DriverUse::default_tls},
    {"ssl", "false 0", DriverUse::ignore},
    {"ssl", "", DriverUse::refuse, "replace it with sslmode, as in sslmode=verify-full"},
});

// Counts from 1, and returns 0 if the word is missing.
std::size_t place_among(std::string_view words, std::string_view word) {
  for (std::size_t place = 1; !words.empty(); ++place) {
    if (take_until(words, ' ') == word) {
      return place;
    }
  }
  return 0;
}

std::string_view stronger_sslmode(std::string_view a, std::string_view b) {
  return place_among(kSslModesByStrength, a) >= place_among(kSslModesByStrength, b) ? a : b;
}

std::unexpected<Error> refuse_driver_parameter(std::string_view name, std::string_view advice) {
  return fail(Errc::bad_config,
              fmt::format("dex-lock cannot use the URL parameter \"{}\"; {}", name, advice));
}

// Any path that starts with public selects the same locks, so it is shortened to that schema.
std::string own_search_path(std::string text) {
  std::ranges::replace(text, '\'', '"');  // Rails passes the text to SET, which takes both quotes.
  std::string path;
  std::string_view first;
  for (std::string_view left = text; !left.empty();) {
    const std::string_view name = trimmed(take_until(left, ','));
    path += (path.empty() || name.empty() ? "" : ",") + std::string(name);
    first = first.empty() && name != "$user" && name != "\"$user\"" ? name : first;
  }
  return ascii_lowercase(first) == "public" || first == "\"public\"" ? "public" : path;
}

class DriverTranslation {
 public:
  Result<void> add(std::string_view name, const std::string& encoded) {
    std::string value = encoded;
    std::ranges::replace(value, '+', ' ');
    value = percent_decoded(value);
    const auto rule = std::ranges::find_if(kDriverRules, [&](const DriverRule& one) {
      return place_among(one.names, name) > 0 &&
             (one.values.empty() || place_among(one.values, value) > 0);
    });
    if (rule == kDriverRules.end()) {
      stated_mode_ = name == "sslmode" ? value : stated_mode_;
      kept_.push_back(fmt::format("{}={}", name, encoded));
      return {};
    }
    if (encoded.contains('=')) {  // The value could hide a parameter that matters.
      return refuse_driver_parameter(name, "write & between parameters, and = in a value as %3D");
    }
    is_prisma_strict_ = is_prisma_strict_ || (name == "sslaccept" && rule->use == DriverUse::tls);
    return apply(*rule, name, value);
  }

  std::vector<std::string> finish() && {
    const auto is = [](std::string_view start) {
      return [start](const std::string& parameter) { return parameter.starts_with(start); };
    };
    // Prisma's sslcert is the authority, and libpq's is the client's certificate.
    if (const auto authority = std::ranges::find_if(kept_, is("sslcert="));
        is_prisma_strict_ && authority != kept_.end() &&
        std::ranges::none_of(kept_, is("sslkey=")) &&
        std::ranges::none_of(kept_, is("sslrootcert="))) {
      authority->insert(3, "root");
    }
    std::string_view mode = stronger_sslmode(stated_mode_, least_mode_);
    if (verifies_by_default_ && stronger_sslmode(mode, "require") != mode) {
      mode = "verify-full";
    }
    if (mode != stated_mode_) {
      std::erase_if(kept_, is("sslmode="));
      kept_.push_back(fmt::format("sslmode={}", mode));
    }
    if (path_ && !path_->empty()) {
      kept_.insert(kept_.begin(), "search_path=" + percent_encoded(*path_, ","));
    }
    return std::move(kept_);
  }

 private:
  Result<void> apply(const DriverRule& rule, std::string_view name, const std::string& value) {
    switch (rule.use) {
      case DriverUse::ignore:
        break;
      case DriverUse::rename:
        kept_.push_back(fmt::format("{}={}", rule.text, percent_encoded(value)));
        break;
      case DriverUse::path:
        return set_path(name, value);
      case DriverUse::schema:
        if (value.find_first_of(",'\"") != std::string::npos) {
          return refuse_driver_parameter(name, "name one schema, without quotes");
        }
        return set_path(name, value.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_") ==
                                      std::string::npos
                                  ? value
                                  : '"' + value + '"');
      case DriverUse::tls:
        least_mode_ =
            std::string(stronger_sslmode(least_mode_, rule.text.empty() ? value : rule.text));
        break;
      case DriverUse::default_tls:
        verifies_by_default_ = true;
        break;
      case DriverUse::refuse:
        return refuse_driver_parameter(name, rule.text);
    }
    return {};
  }

  Result<void> set_path(std::string_view name, const std::string& text) {
    const std::string path = own_search_path(text);
    if (path_.value_or(path) != path) {
      return refuse_driver_parameter(name, "another parameter names other schemas, so remove one");
    }
    if (std::ranges::any_of(path, is_control)) {
      return refuse_driver_parameter(name, "remove the control characters from its value");
    }
    path_ = path;
    return {};
  }

  std::vector<std::string> kept_;
  std::optional<std::string> path_;
  std::string stated_mode_;
  std::string least_mode_;
  bool verifies_by_default_ = false;
  bool is_prisma_strict_ = false;
};

}  // namespace

Result<std::vector<std::string>> translate_driver_parameters(
    const std::vector<std::string_view>& parameters, bool is_jdbc) {
  DriverTranslation translation;
  for (std::string_view rest : parameters) {
    const std::string_view name = take_until(rest, '=');
    // Unlike libpq, JDBC reads + as a space, and allows = in a value.
    const bool is_free_text = name == "options" || name.ends_with("password");
    std::string value;
    for (const char c : rest) {
      const bool is_special = is_jdbc && (c == '+' || (c == '=' && is_free_text));
      value += !is_special ? std::string{c} : c == '+' ? "%20" : "%3D";
    }
    TRY(translation.add(name, value));
  }
  return std::move(translation).finish();
}

}  // namespace dexlock
