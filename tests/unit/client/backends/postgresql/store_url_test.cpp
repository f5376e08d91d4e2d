#include "client/backends/postgresql/store_url.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/config/config.hpp"
#include "dexlock/maintenance.hpp"

namespace dexlock::store_url_test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

ServerEntry entry(std::string_view text) {
  const auto parsed = parse_server_entry(text);
  EXPECT_TRUE(parsed) << text << ": " << (parsed ? "" : parsed.error().text);
  return parsed.value_or(ServerEntry{});
}

std::string refusal(std::string_view list) {
  const auto parsed = parse_servers("DEXLOCK_SERVERS", list);
  EXPECT_FALSE(parsed) << list;
  return parsed ? "" : parsed.error().text;
}

TEST(StoreUrl, IgnoresTheDriverInAnSqlAlchemyUrl) {
  const std::string rest = "://app:it's@db/app?sslmode=require";
  for (const std::string scheme : {"postgresql+psycopg2", "postgres+psycopg_async"}) {
    EXPECT_EQ(parse_servers("list", scheme + rest).value(),
              parse_servers("list", "postgresql" + rest).value());
  }
  EXPECT_THAT(refusal("mysql+pymysql://db/app"), HasSubstr("unknown server type"));
}

// Returns the parameters that reach the adapter.
std::string translated(const std::string& query, const std::string& scheme = "postgresql") {
  const std::string address = entry(scheme + "://db/app?" + query).address;
  EXPECT_EQ(entry(address).address, address);
  return address.contains('?') ? address.substr(address.find('?') + 1) : "";
}

TEST(StoreUrl, TheUsualUrlsOfDriversEqualThePlainOne) {
  for (const std::string_view url :
       {"postgresql://db/app?schema=public&pgbouncer=true&connection_limit=1",
        "postgres://db/app?supa=base-pooler.x&workaround=supabase-pooler.vercel",
        "postgis://db/app?pool=5&encoding=unicode&schema_search_path=public,postgis",
        "postgresql+asyncpg://db/app?prepared_statement_cache_size=0",
        "postgresql://db/app?lock_schema_check=strict",
        "postgres://db/app?pool_max_conns=10&search_path=%22$user%22,+public",
        "jdbc:postgresql://db/app?currentSchema=PUBLIC&ssl=false&targetServerType=primary"}) {
    const ServerEntry parsed = entry(url);
    const std::string plain = "postgresql://db/app";
    EXPECT_EQ(parsed.shown, plain) << url;
    EXPECT_EQ(postgresql_destination(parsed), plain) << url;
    EXPECT_EQ(parsed.address, url.contains("path=") || url.contains("chema=")
                                  ? plain + "?search_path=public"
                                  : plain);
  }
}

TEST(StoreUrl, ASearchPathHasItsOwnSavedState) {
  for (const std::string name : {"schema", "currentSchema", "search_path", "schema_search_path"}) {
    const ServerEntry parsed = entry("postgresql://db/app?password=sesame&" + name + "=staging");
    EXPECT_EQ(parsed.shown, "postgresql://db/app?search_path=staging");
    EXPECT_EQ(postgresql_destination(parsed), parsed.shown);
  }
  EXPECT_EQ(translated("schema=Public"), "search_path=%22Public%22");
  EXPECT_EQ(translated("currentSchema=a,+public,,"), "search_path=a,public");
  EXPECT_THAT(refusal("postgresql://db/app?schema=public&search_path=a"), HasSubstr("remove one"));
}

TEST(StoreUrl, TlsIsNeverWeakerThanInTheDriver) {
  for (const auto& [query, expected] : std::vector<std::pair<std::string, std::string>>{
           {"ssl=true", "sslmode=verify-full"},
           {"ssl=1&sslmode=disable", "sslmode=verify-full"},
           {"sslmode=require&ssl=true", "sslmode=require"},
           {"ssl=true&sslfactory=org.postgresql.ssl.NonValidatingFactory", "sslmode=require"},
           {"sslmode=verify-full&ssl=false", "sslmode=verify-full"},
           {"sslmode=verify-full&ssl=require", "sslmode=verify-full"},
           {"ssl=verify-ca", "sslmode=verify-ca"},
           {"sslmode=no-verify", "sslmode=require"},
           {"sslaccept=strict&sslmode=require&sslcert=ca", "sslrootcert=ca&sslmode=verify-full"},
           {"sslmode=require&sslaccept=accept_invalid_certs", "sslmode=require"},
           {"channelBinding=require", "channel_binding=require"}}) {
    EXPECT_EQ(translated(query), expected) << query;
  }
  for (const std::string query : {"ssl=maybe", "sslidentity=a.p12", "sslfactory=com.example.Pins",
                                  "pool=5?sslmode=require"}) {
    EXPECT_THAT(refusal("postgresql://db/app?" + query), HasSubstr("cannot use the URL parameter"));
  }
}

TEST(StoreUrl, ReadsTheValuesOfJdbc) {
  EXPECT_EQ(translated("user=a@b&password=c+d%2B=&options=-c+x=1", "jdbc:postgresql"),
            "user=a@b&password=c%20d%2B%3D&options=-c%20x%3D1");
  EXPECT_EQ(entry("jdbc:postgresql://db/app?user=app&password=sesame&ssl=true").shown,
            "postgresql://db/app?user=app");
}

TEST(StoreUrl, PassesLibpqsUrlsOn) {
  for (const std::string_view url :
       {"postgresql://", "postgresql:///app", "postgresql://app@db/app", "postgresql://db:5433",
        "postgresql://app@[2001:db8::1]:5433,db2/app", "postgresql://%2Frun%2Fpostgresql/app",
        "postgresql:///app?host=/run/postgresql&user=a@b", "postgresql://?service=locks"}) {
    const ServerEntry parsed = entry(url);
    EXPECT_EQ(parsed.backend, find_backend("postgresql"));
    EXPECT_EQ(parsed.address, url);
    EXPECT_EQ(parsed.shown, url);
    EXPECT_EQ(parsed.max_timeout, std::chrono::minutes(5));
  }
  EXPECT_EQ(entry("postgres://app@db/app").address, "postgresql://app@db/app");
}

TEST(StoreUrl, TakesMaxTimeoutOutOfTheUrl) {
  const ServerEntry parsed = entry("postgresql://db/app?max_timeout=90s&sslmode=require");
  EXPECT_EQ(parsed.max_timeout, std::chrono::seconds(90));
  EXPECT_EQ(parsed.address, "postgresql://db/app?sslmode=require");
  EXPECT_THAT(refusal("postgresql://db/app?max_timeout=soon"), HasSubstr("max_timeout"));
  EXPECT_THAT(refusal("postgresql://db/app?max_timeout=0"), HasSubstr("max_timeout"));
}

TEST(StoreUrl, ShowsNoPassword) {
  for (const std::string_view url :
       {"postgresql://app:sesame@db/app", "postgresql://app:se:sa%40me@db/app",
        "postgresql://app@db/app?password=sesame", "postgresql://app@db/app?sslpassword=sesame",
        "postgresql://app@db/app?pass%77ord=sesame",
        "postgresql://app@db/app?password=a&host=sesame"}) {
    const ServerEntry parsed = entry(url);
    EXPECT_EQ(parsed.shown, "postgresql://app@db/app");
    EXPECT_EQ(parsed.address, url);
  }
}

TEST(StoreUrl, RefusesAMalformedUrlWithoutQuotingItsPassword) {
  for (const std::string_view list : {"postgresql://app:open@sesame@db/app",
                                      "postgresql://app:sesame/open@db/app",
                                      "postgresql://app:12/sesame@db/app",
                                      "postgresql://app:sesame?open@db/app",
                                      "postgresql://app:12?sesame=1@db/app",
                                      "postgresql://app:sesame open@db/app",
                                      "postgresql://app:12 sesame@db/app",
                                      "postgresql://app:sesame",
                                      "postgresql:/app:sesame@db",
                                      "postgresql://db/app?password=open&sesame",
                                      "postgresql+://app:sesame@db/app",
                                      "jdbc:postgresql:app?password=sesame",
                                      "jdbc:postgresql://db/app;password=sesame",
                                      "postgresql://db/app?password=open&ssl=sesame",
                                      "password=sesame host=db",
                                      "app:sesame@db/app",
                                      "host1 postgresql://app:sesame@db/app",
                                      "host1,postgresql://app:sesame@db/app",
                                      "kubernetes://app:sesame@ns",
                                      "kubernetes://ns?token=sesame",
                                      "postgresql://db/app&password=sesame",
                                      "postgresql://db/app?user=app;password=sesame",
                                      "postgresql://db/app?user=app?password=sesame",
                                      "postgresql://db/app?max_timeout=1m;password=sesame"}) {
    EXPECT_THAT(refusal(list), Not(HasSubstr("sesame")));
  }
  EXPECT_THAT(refusal("postgresql://app:sesame@db/" + std::string(20000, 'x')),
              Not(HasSubstr("sesame")));
  EXPECT_THAT(refusal("postgresql://app:sesame" + std::string(20000, 'x')),
              Not(HasSubstr("sesame")));
}

TEST(StoreUrl, HidesThePasswordInOtherFormsOfConnectionStrings) {
  for (const std::string_view list : {"Host=db;Password=sesame",
                                      "Server=db:1;PWD=a@sesame;",
                                      "User ID=app;Password=open sesame",
                                      "'host=db password = sesame'",
                                      "password = sesame",
                                      "PGPASSWORD=sesame psql",
                                      R"({"password":"sesame"})",
                                      "db:5432:app:app:sesame",
                                      "db:5432:app:app:a@sesame",
                                      "jdbc:mysql://db/app?Password=sesame",
                                      "postgresql+asyncpg://app:sesame open@db",
                                      "DATABASE_URL=postgres://app:sesame@db",
                                      "mysql://app:sesame open@db",
                                      "redis://:sesame@db",
                                      "mysql://app:sesame;pwd=1@db",
                                      "tcp://app:sesame@db:1",
                                      "ssh://app:sesame/x@db",
                                      "etcd:app:sesame@db",
                                      "etcd://app:sesame@db:1",
                                      "postgresql://app:x@sesame?y=z@db/app",
                                      "postgresql://app:x@a/sesame?y=z@db/app",
                                      "postgresql://db/app;Pwd=sesame",
                                      "postgresql://Host=db;Password=sesame@x",
                                      "postgresql://db/app?user=app;Password=sesame",
                                      "postgresql:///?dbname=postgres://app:sesame@db"}) {
    EXPECT_THAT(refusal(list), Not(HasSubstr("sesame")));
  }
}

TEST(StoreUrl, KeepsQuotesInsideAPassword) {
  const auto address = [](const std::string& rest) {
    return parse_servers("DEXLOCK_SERVERS", "postgresql://" + rest).value().front().address;
  };
  EXPECT_EQ(address("app:a'b'c@db/app"), "postgresql://app:a%27b%27c@db/app");
  EXPECT_EQ(address("db/app?password=a''b # it's new"), "postgresql://db/app?password=a%27%27b");
  EXPECT_EQ(address("app:'abc'@db/app"), "postgresql://app:abc@db/app");
  EXPECT_EQ(address("db/app?password='a b'"), "postgresql://db/app?password=a b");
}

TEST(StoreUrl, AcceptsALongTokenAndAlwaysShowsTheSchema) {
  EXPECT_EQ(
      entry("postgresql://db/app?password=" + std::string(4000, 'x') + "&lock_schema=a").shown,
      "postgresql://db/app?lock_schema=a");
}

TEST(StoreUrl, HidesThePasswordOfAUrlThatWasGivenAsADirectory) {
  constexpr const char* kUrl = "postgresql://app:sesame@db/app";
  EXPECT_THAT(load_config({.explicit_dir = kUrl}).error().text, HasSubstr("app:***@db"));
  Remarks remarks;
  EXPECT_THAT(migrate_lock({.name = "job", .from = kUrl, .to = kUrl}, remarks).error().text,
              HasSubstr("app:***@db"));
}

TEST(StoreUrl, ReadsANamespaceAndAContext) {
  for (const std::string_view url :
       {"kubernetes://", "kubernetes://my-namespace", "kubernetes://?context=admin@prod",
        "kubernetes://jobs?context=arn:aws:eks:eu-west-1:1:cluster/prod"}) {
    EXPECT_EQ(entry(url).backend, find_backend("kubernetes"));
    EXPECT_EQ(entry(url).address, url);
  }
  EXPECT_EQ(entry("kubernetes://jobs/").address, "kubernetes://jobs");
  for (const std::string_view url :
       {"kubernetes://Jobs", "kubernetes://api:6443/jobs", "kubernetes://jobs?contxt=a",
        "kubernetes://jobs?context=", "kubernetes://a/../b", "k8s://jobs", "kubernetes:jobs"}) {
    EXPECT_THAT(refusal(url), HasSubstr("kubernetes://"));
  }
}

TEST(StoreUrl, MustBeTheOnlyEntry) {
  EXPECT_THAT(refusal("kubernetes://a kubernetes://b"),
              HasSubstr("Kubernetes cannot be combined with other servers"));
  EXPECT_THAT(refusal("host1 host2 postgresql://db/app"),
              HasSubstr("PostgreSQL cannot be combined with other servers"));
}

}  // namespace
}  // namespace dexlock::store_url_test
