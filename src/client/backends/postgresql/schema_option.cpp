#include "client/backends/postgresql/schema_option.hpp"

#include <algorithm>
#include <string>

#include "base/try.hpp"
#include "client/backends/postgresql/postgresql_backend.hpp"
#include "client/config/url_parts.hpp"
#include "net/percent_encoding.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kSchemaParameter = "lock_schema=";

std::unexpected<Error> refuse_schema_option(const std::string& why) {
  return fail(Errc::bad_config, "the Client's option lock_schema (lockSchema) " + why);
}

}  // namespace

Result<ServerEntry> with_lock_schema(const ServerEntry& entry, std::string_view schema) {
  if (entry.backend != &postgresql_backend()) {
    return refuse_schema_option("only applies to PostgreSQL, but the locks are on " + entry.shown +
                                "; remove the option, or pass a postgresql:// URL");
  }
  if (schema.empty()) {
    return refuse_schema_option("is empty; pass the name of a schema, such as locks");
  }
  const auto parameters = split_url(entry.address).parameters;
  const auto named = std::ranges::find_if(
      parameters, [](std::string_view one) { return one.starts_with(kSchemaParameter); });
  std::string url = entry.address;
  if (named == parameters.end()) {
    append_parameter(url, std::string(kSchemaParameter) + percent_encoded(schema));
  } else if (percent_decoded(named->substr(kSchemaParameter.size())) != schema) {
    return refuse_schema_option("names another schema than the URL " + entry.shown +
                                "; keep only the one that the other clients of your locks use");
  }
  TRY_ASSIGN(auto changed, parse_server_entry(url));
  changed.max_timeout = entry.max_timeout;  // The address does not contain this parameter.
  return changed;
}

}  // namespace dexlock
