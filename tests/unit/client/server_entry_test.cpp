#include "client/config/server_entry.hpp"

#include <gtest/gtest.h>

#include <algorithm>

namespace dexlock::server_entry_test {
namespace {

ServerEntry entry(std::string_view text) {
  const auto parsed = parse_server_entry(text);
  EXPECT_TRUE(parsed) << text << ": " << (parsed ? "" : parsed.error().text);
  if (!parsed) {
    return {};
  }
  EXPECT_EQ(parsed->shown, text);
  return *parsed;
}

std::string refusal(std::string_view text) {
  const auto parsed = parse_server_entry(text);
  if (parsed) {
    ADD_FAILURE() << "accepted: " << text << " as " << parsed->user_host << " " << parsed->path;
    return {};
  }
  EXPECT_EQ(parsed.error().code, Errc::bad_config);
  EXPECT_TRUE(parsed.error().text.starts_with("lock server \"")) << parsed.error().text;
  const auto is_plain = [](char c) { return c >= 0x20 && c < 0x7f; };
  EXPECT_TRUE(std::ranges::all_of(parsed.error().text, is_plain));
  return parsed.error().text;
}

void expect_ssh(std::string_view text, std::string_view user_host, std::optional<int> port,
                std::string_view path) {
  const ServerEntry parsed = entry(text);
  EXPECT_EQ(parsed.backend, find_backend("ssh")) << text;
  EXPECT_EQ(parsed.user_host, user_host) << text;
  EXPECT_EQ(parsed.port, port) << text;
  EXPECT_EQ(parsed.path, path) << text;
}

TEST(ServerEntry, ReadsEveryFormOfASshServer) {
  expect_ssh("alpha", "alpha", std::nullopt, "");
  expect_ssh("a.example.org", "a.example.org", std::nullopt, "");
  expect_ssh("ops@alpha", "ops@alpha", std::nullopt, "");
  expect_ssh("ops@alpha:2222", "ops@alpha", 2222, "");
  expect_ssh("alpha:22", "alpha", 22, "");
  expect_ssh("10.0.0.1:65535", "10.0.0.1", 65535, "");
  expect_ssh("[::1]", "::1", std::nullopt, "");
  expect_ssh("[fe80::1%eth0]:22", "fe80::1%eth0", 22, "");
  expect_ssh("ops@[2001:db8::1]:22", "ops@2001:db8::1", 22, "");
  expect_ssh("ops@corp.example@alpha", "ops@corp.example@alpha", std::nullopt, "");
  expect_ssh("CORP\\ops@alpha", "CORP\\ops@alpha", std::nullopt, "");
}

TEST(ServerEntry, ReadsSshUrls) {
  expect_ssh("ssh://alpha", "alpha", std::nullopt, "");
  expect_ssh("ssh://alpha/", "alpha", std::nullopt, "");
  expect_ssh("SSH://alpha", "alpha", std::nullopt, "");
  expect_ssh("ssh://ops@alpha:2222/var/lib/locks", "ops@alpha", 2222, "/var/lib/locks");
  expect_ssh("ssh://[::1]:22/x", "::1", 22, "/x");
  expect_ssh("ssh://alpha/~/locks", "alpha", std::nullopt, "locks");
  expect_ssh("ssh://alpha/it's", "alpha", std::nullopt, "/it's");
}

TEST(ServerEntry, ReadsDirectories) {
  for (const auto* text : {"dir:/a/b", "dir:/a//b/", "dir:///a/b", "DIR:/a/b"}) {
    const ServerEntry parsed = entry(text);
    EXPECT_EQ(parsed.backend, find_backend("dir"));
    EXPECT_EQ(parsed.path, "/a/b") << text;
    EXPECT_TRUE(parsed.user_host.empty());
  }
  EXPECT_EQ(entry("dir:/").path, "/");
  // A relative one would be another store in every working directory.
  for (const auto* text : {"dir:", "dir:a", "dir:./a", "dir:~/a"}) {
    EXPECT_TRUE(refusal(text).contains("must be absolute")) << text;
  }
}

TEST(ServerEntry, ReadsSockets) {
  using Kind = SocketAddress::Kind;
  for (const auto* text : {"unix:/run/x", "unix:///run/x", "UNIX:/run//x"}) {
    const ServerEntry parsed = entry(text);
    EXPECT_EQ(parsed.backend, find_backend("tcp"));
    EXPECT_EQ(parsed.socket.kind, Kind::unix_socket);
    EXPECT_EQ(parsed.socket.path, "/run/x") << text;
    EXPECT_EQ(parsed.socket.shown, text);
  }
  EXPECT_EQ(entry("tls://a.example:7411").socket,
            (SocketAddress{Kind::tls, "", "a.example", 7411, "tls://a.example:7411"}));
  EXPECT_EQ(entry("TCP://[::1]:1").socket,
            (SocketAddress{Kind::tcp, "", "::1", 1, "TCP://[::1]:1"}));
  EXPECT_FALSE(is_same_place(entry("tcp://a:1"), entry("tcp://a:2")));
  EXPECT_FALSE(is_same_place(entry("unix:/a"), entry("unix:/b")));
  EXPECT_TRUE(is_same_place(entry("tcp://a:1"), entry("tls://a:1")));
}

TEST(ServerEntry, RefusesSocketsThatCannotBe) {
  for (const auto* text : {"unix:x", "unix:", "unix:/", "unix:~/x"}) {
    EXPECT_TRUE(refusal(text).contains("must be absolute")) << text;
  }
  EXPECT_TRUE(refusal("unix:/" + std::string(107, 'x')).contains("longer than 107 bytes"));
  for (const auto* text : {"tcp://a", "tls://a:", "tcp://a:0", "tcp://a:65536", "tls://[::1]"}) {
    EXPECT_TRUE(
        refusal(text).contains("the port is missing or invalid; use a port from 1 to 65535"))
        << text;
  }
  EXPECT_TRUE(refusal("tcp://:1").contains("host name is empty"));
  EXPECT_TRUE(refusal("tcp://-x:1").contains("must not begin with -"));
  EXPECT_TRUE(refusal("tls://a:1/x").contains("a port from 1"));
  EXPECT_TRUE(refusal("tls://me@a:1").contains("a host name may contain only letters"));
}

TEST(ServerEntry, AnEtcdClusterIsOneEntryWithItsEndpoints) {
  const auto entry = parse_server_entry("etcds://a:2379,[::1]:1,b.example:2379");
  ASSERT_TRUE(entry) << entry.error().text;
  EXPECT_EQ(entry->backend, find_backend("etcd"));
  EXPECT_TRUE(entry->uses_tls);
  EXPECT_EQ(entry->endpoints, (std::vector<std::string>{"a:2379", "[::1]:1", "b.example:2379"}));
  for (const auto* text :
       {"etcd://a", "etcds://a:1,", "ETCD://a:0", "etcd://", "etcd://a:1,-b:2"}) {
    EXPECT_TRUE(refusal(text).contains("etcd://HOST:PORT,HOST:PORT")) << text;
  }
}

TEST(ServerEntry, NamesKindsThatDoNotExist) {
  for (const auto* text : {"http://a", "://a", "file:///x", "ss://a"}) {
    EXPECT_TRUE(refusal(text).contains("unknown server type")) << text;
  }
}

TEST(ServerEntry, SaysWhereSlashesAreMissing) {
  EXPECT_TRUE(refusal("tcp:host:7411").contains("use tcp://host:7411"));
  EXPECT_TRUE(refusal("TLS:/host:7411").contains("use tls://host:7411"));
  EXPECT_TRUE(refusal("ssh:me@host").contains("use ssh://me@host"));
  EXPECT_EQ(entry("tcp:22").user_host, "tcp") << "a host may be called so";
}

TEST(ServerEntry, RefusesBadPorts) {
  for (const auto* text : {"a:", "a:0", "a:65536", "a:99999999999999999999", "a:-1", "a:+1", "a:2x",
                           "a:0x16", "ssh://a:/x", "[::1]:", "a:22.5"}) {
    EXPECT_TRUE(refusal(text).contains("not a number from 1 to 65535")) << text;
  }
  EXPECT_TRUE(refusal("alpha:.dex-lock").contains("ssh://HOST/PATH"));
}

TEST(ServerEntry, RefusesBadHostsAndUsers) {
  for (const auto* text : {"", "ops@", ":22", "ssh://", "ssh:///x", "ops@:22", "[]:22"}) {
    EXPECT_TRUE(refusal(text).contains("host name is empty")) << text;
  }
  for (const auto* text : {"-oProxyCommand=x", "ops@-x", "ssh://-x/y", "--", "[-::1]"}) {
    EXPECT_TRUE(refusal(text).contains("must not begin with -")) << text;
  }
  for (const auto* text : {"@a", "-l@a", "a;b@c", "a b@c", "root$(id)@c", "x\\@c"}) {
    EXPECT_TRUE(refusal(text).contains("user name before @")) << text;
  }
  for (const auto* text :
       {"a;b", "$(id)", "a|b", "a b", "a'b", "a*", "h\xc3\xb6st", "a%h", "a,b"}) {
    EXPECT_TRUE(refusal(text).contains("a host name may contain only letters")) << text;
  }
  EXPECT_TRUE(refusal("::1").contains("host name is empty"));
  EXPECT_TRUE(refusal("fe80::1").contains("must be enclosed in brackets"));
  EXPECT_TRUE(refusal("[::1").contains("invalid address"));
  EXPECT_TRUE(refusal("[::1]x").contains("invalid address"));
  EXPECT_TRUE(refusal("[alpha]:22").contains("not an IPv6 address"));
  EXPECT_TRUE(refusal("[::1%;x]:22").contains("not an IPv6 address"));
  EXPECT_TRUE(refusal(std::string(256, 'a')).contains("longer than 255"));
}

TEST(ServerEntry, TakesNoListForAPath) {
  for (const char* text : {"dir:/a,dir:/b", "dir:/a;dir:/b", "dir:/a dir:/b", "dir:/a,", "unix:/a,",
                           "unix:/a,unix:/b", "ssh://a/x,ssh://b/x"}) {
    const auto entry = parse_server_entry(text);
    ASSERT_FALSE(entry) << text;
    EXPECT_NE(entry.error().text.find("separate lock servers with spaces"), std::string::npos);
  }
  EXPECT_TRUE(parse_server_entry("dir:/a,b"));
}

TEST(ServerEntry, RefusesControlBytesAndEnormousEntries) {
  for (const auto* text : {"a\x01", "dir:/a\x1b", "ssh://a/b\x7f", "a\nb"}) {
    EXPECT_TRUE(refusal(text).contains("control characters")) << text;
  }
  EXPECT_TRUE(refusal(std::string_view("a\0b", 3)).contains("control characters"));
  EXPECT_TRUE(refusal(std::string(1 << 20, 'a')).contains("longer than"));
  EXPECT_LT(refusal(std::string(1 << 20, '\x1b')).size(), 400U);
}

TEST(ServerEntry, KnowsTheSamePlaceInAnotherSpelling) {
  EXPECT_TRUE(is_same_place(entry("alpha"), entry("ssh://alpha/")));
  EXPECT_TRUE(is_same_place(entry("dir:/a"), entry("dir:///a/")));
  EXPECT_FALSE(is_same_place(entry("alpha"), entry("beta")));
  EXPECT_FALSE(is_same_place(entry("alpha"), entry("alpha:2222")));
  EXPECT_FALSE(is_same_place(entry("alpha"), entry("ops@alpha")));
  EXPECT_FALSE(is_same_place(entry("ssh://alpha/a"), entry("ssh://alpha/b")));
}

}  // namespace
}  // namespace dexlock::server_entry_test
