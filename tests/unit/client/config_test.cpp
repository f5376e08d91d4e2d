#include "client/config/config.hpp"

#include <gtest/gtest.h>
#include <stdlib.h>

#include "client/config/hidden_config.hpp"
#include "os/config_file.hpp"
#include "scratch_directory.hpp"
#include "store/embedded_store.hpp"

namespace dexlock::config_test {
namespace {

class ConfigTest : public ::testing::Test {
 protected:
  ConfigTest() { ::setenv("DEXLOCK_STATE", (scratch_.path() / "state").c_str(), 1); }
  ~ConfigTest() override { ::unsetenv("DEXLOCK_STATE"); }

  void put(const std::string& name, std::string_view text) { (void)scratch_.write(name, text); }

  [[nodiscard]] ConfigPlaces places() const {
    return {.explicit_dir = {},
            .installation_dir = scratch_.path() / "installation",
            .user_dir = scratch_.path() / "user",
            .system_dir = scratch_.path() / "system"};
  }

  Config loaded() {
    const auto config = load_config(places());
    EXPECT_TRUE(config) << (config ? "" : config.error().text);
    return config ? *config : Config{};
  }

  static std::string refusal(const ConfigPlaces& from) {
    const auto config = load_config(from);
    if (config) {
      ADD_FAILURE() << "accepted";
      return {};
    }
    EXPECT_EQ(config.error().code, Errc::bad_config);
    EXPECT_FALSE(config.error().text.contains('\n'));
    return config.error().text;
  }
  std::string refusal() { return refusal(places()); }

  std::vector<std::string> hidden(const ConfigPlaces& from) {
    const auto config = load_config(from);
    EXPECT_TRUE(config) << (config ? "" : config.error().text);
    std::vector<std::string> problems;
    for (const IgnoredConfig& ignored :
         ignored_configs(from, config.value_or(Config{}), scratch_.path() / "state")) {
      problems.push_back(ignored.problem);
    }
    return problems;
  }

  std::vector<std::string> shown() {
    std::vector<std::string> out;
    for (const auto& server : loaded().servers) {
      out.push_back(server.shown);
    }
    return out;
  }

  ScratchDirectory scratch_;
};

using Words = std::vector<std::string>;

TEST_F(ConfigTest, AVariableStandsForTheListAlone) {
  ConfigPlaces from = places();
  from.servers = "host1 host2\thost3";
  const auto alone = load_config(from);
  ASSERT_TRUE(alone) << alone.error().text;
  EXPECT_EQ(alone->servers.size(), 3U);
  EXPECT_EQ(alone->source, "DEXLOCK_SERVERS");
  put("user/lock_servers", "other\n");
  put("user/remote_path", "/srv/locks\n");
  const auto beside = load_config(from);
  ASSERT_TRUE(beside) << beside.error().text;
  EXPECT_EQ(beside->servers.size(), 3U);
  EXPECT_EQ(beside->remote_path.path, "/srv/locks");
  EXPECT_EQ(beside->list, "DEXLOCK_SERVERS");
  from.servers = " ";
  EXPECT_TRUE(refusal(from).contains("DEXLOCK_SERVERS")) << refusal(from);
}

TEST_F(ConfigTest, WithoutAnyOnlyTheVariableSelectsTheLocalStore) {
  EXPECT_TRUE(refusal().starts_with("no lock servers are configured | "));
  EXPECT_TRUE(lacks_config(places()));
  ConfigPlaces from = places();
  from.local = "1";
  EXPECT_FALSE(lacks_config(from));
  const Config config = load_config(from).value();
  EXPECT_TRUE(config.embedded_default);
  EXPECT_EQ(config.source, "");
  ASSERT_EQ(config.servers.size(), 1U);
  EXPECT_EQ(config.servers[0].backend, find_backend("dir"));
  EXPECT_EQ(config.servers[0].path, (scratch_.path() / "state" / "store").native());
  EXPECT_TRUE(config.warnings.empty());
}

TEST_F(ConfigTest, TheFirstPlaceThatHoldsAnythingWins) {
  put("system/lock_servers", "s1 s2 s3");
  EXPECT_EQ(shown(), (Words{"s1", "s2", "s3"}));
  put("user/lock_servers", "u1 u2 u3");
  EXPECT_EQ(shown(), (Words{"u1", "u2", "u3"}));
  put("installation/lock_servers", "i1 i2 i3");
  EXPECT_EQ(shown(), (Words{"i1", "i2", "i3"}));
  EXPECT_EQ(loaded().source, (scratch_.path() / "installation").native());
  put("named/lock_servers", "n1 n2 n3");
  ConfigPlaces from = places();
  from.explicit_dir = scratch_.path() / "named";
  EXPECT_EQ(load_config(from)->servers[0].shown, "n1");
}

TEST_F(ConfigTest, AHiddenListCountsOnlyIfItSelectsOtherLocks) {
  struct Case {
    std::string_view user;
    std::string_view system;
    bool differ;
  };
  for (const auto& [user, system, differ] : {
           Case{"a b c", "d e f", true},
           Case{"a b c", "# ours\nc b\n'a'", false},
           Case{"a b c", "a:22 ssh://b/~/.dex-lock/ ssh://c", false},
           Case{"a b c", "a b d", false},
           Case{"a b c", "a d e", true},
           Case{"me@a", "you@a", true},
           Case{"ssh://me@a/srv/x", "ssh://you@a/srv/x", false},
           Case{"dir:/a", "dir:/b", true},
           Case{"dir:/a", "", true},
           Case{"postgresql://u@h/d", "postgresql://u:secret@h/d", false},
           Case{"postgresql://u@h/d", "postgresql://u@h/d?lock_schema=other", true},
           Case{"s3://bucket/a", "s3://bucket/b", true},
           Case{"kubernetes://a", "kubernetes://a?context=other", true},
       }) {
    SCOPED_TRACE(std::string(user) + " hides " + std::string(system));
    put("user/lock_servers", user);
    put("system/lock_servers", system);
    EXPECT_EQ(hidden(places()).size(), differ ? 1U : 0U);
  }
}

TEST_F(ConfigTest, AHiddenListDoesNotCountIfBothDirectoriesNameOneGroup) {
  put("user/lock_servers", "a b c");
  put("system/lock_servers", "d e f");
  put("user/group", "9faa000e1fef561403937ac6");
  EXPECT_EQ(hidden(places()).size(), 1U);
  put("system/group", "557ec7cd9577a932fd78d2da");
  EXPECT_EQ(hidden(places()).size(), 1U);
  put("system/group", "9faa000e1fef561403937ac6");
  EXPECT_EQ(hidden(places()), Words{});
}

TEST_F(ConfigTest, HiddenSettingsCountIfTheySelectLocks) {
  put("user/lock_servers", "a b c");
  put("system/lock_servers", "a b c");
  put("system/sshopt", "-i key");
  EXPECT_EQ(hidden(places()), Words{});
  put("system/remote_path", "/srv/locks");
  ASSERT_EQ(hidden(places()).size(), 1U);
  EXPECT_TRUE(hidden(places())[0].starts_with(places().system_dir.native() +
                                              " is ignored because " + places().user_dir.native()));
  ConfigPlaces from = places();
  from.servers = "d e f";
  EXPECT_EQ(hidden(from).size(), 1U);
  from.servers = "tcp://d:1";
  EXPECT_EQ(hidden(from), Words{});
  from.servers = "etcd://d:1";
  EXPECT_EQ(hidden(from), Words{});
  put("system/options", "etcd_prefix /other/");
  EXPECT_EQ(hidden(from).size(), 1U);
  from = places();
  from.explicit_dir = from.user_dir;
  EXPECT_EQ(hidden(from), Words{});
  put("installation/lock_servers", "d e f");
  EXPECT_EQ(hidden(places()).size(), 2U);
}

TEST_F(ConfigTest, ADirectoryWithoutAListNamesTheListThatItHides) {
  put("user/sshopt", "-i key");
  put("system/lock_servers", "a b c");
  EXPECT_TRUE(refusal().contains("hide " + places().system_dir.native())) << refusal();
}

TEST_F(ConfigTest, PlacesWithoutOneOfItsFilesAreNoConfiguration) {
  put("installation/readme", "x");
  put("user/lock_servers", "a b c");
  EXPECT_EQ(shown(), (Words{"a", "b", "c"}));
}

TEST_F(ConfigTest, ReadsServersWithBlanksLinesAndComments) {
  put("user/lock_servers", "# ours\n alpha\tops@beta:2222 # old\r\n\n   ssh://gamma/x  #delta\n#e");
  EXPECT_EQ(shown(), (Words{"alpha", "ops@beta:2222", "ssh://gamma/x"}));
}

TEST_F(ConfigTest, HasDefaultsForTheRest) {
  put("user/lock_servers", "a b c");
  const Config config = loaded();
  EXPECT_EQ(config.remote_path, RemotePath{});
  EXPECT_TRUE(config.ssh_options.empty());
  EXPECT_FALSE(config.allow_unsynced);
  EXPECT_TRUE(config.fast_ballots);
  EXPECT_FALSE(config.embedded_default);
  EXPECT_TRUE(config.warnings.empty());
}

TEST_F(ConfigTest, ReadsTheOtherFiles) {
  put("user/lock_servers", "a b c");
  put("user/remote_path", "# where\n  ~/it's \"here\"  \r\n");
  put("user/sshopt", "# key\n-i '/my keys/id'\n-o Compression=no\n");
  put("user/options", "# all\nallow_unsynced_store yes # for now\nfast_ballots no\n");
  const Config config = loaded();
  EXPECT_EQ(config.remote_path.path, "it's \"here\"");
  EXPECT_EQ(config.ssh_options, (Words{"-i", "/my keys/id", "-o", "Compression=no"}));
  EXPECT_TRUE(config.allow_unsynced);
  EXPECT_FALSE(config.fast_ballots);
}

TEST_F(ConfigTest, ABlankListIsAnErrorAndNotTheNextPlace) {
  put("system/lock_servers", "s1 s2 s3");
  for (const std::string_view text : {"", " \n\t\n", "# none\n", "#a b c"}) {
    put("user/lock_servers", text);
    const std::string why = refusal();
    EXPECT_TRUE(why.contains("user/lock_servers") && why.contains("is empty")) << why;
  }
}

TEST_F(ConfigTest, AMissingListBesideOtherFilesIsAnError) {
  put("system/lock_servers", "s1 s2 s3");
  for (const auto* name : {"remote_path", "sshopt", "options"}) {
    put(std::string("user/") + name, "");
    const std::string why = refusal();
    EXPECT_TRUE(why.contains("user/lock_servers") && why.contains("is missing")) << why;
    std::filesystem::remove_all(scratch_.path() / "user");
  }
}

TEST_F(ConfigTest, AnExplicitPlaceIsTheOnlyOne) {
  put("user/lock_servers", "a b c");
  ConfigPlaces from = places();
  from.explicit_dir = "";
  EXPECT_TRUE(refusal(from).contains("set but empty"));
  from.explicit_dir = scratch_.path() / "absent";
  EXPECT_TRUE(refusal(from).contains("DEXLOCK_CONF is set to"));
  from.explicit_dir = scratch_.path() / "user" / "lock_servers";
  EXPECT_TRUE(refusal(from).contains("not a directory"));
  std::filesystem::create_directory(scratch_.path() / "hollow");
  from.explicit_dir = scratch_.path() / "hollow";
  EXPECT_TRUE(refusal(from).contains("hollow/lock_servers\": is missing"));
}

TEST_F(ConfigTest, NamesFileAndEntryThatAreWrong) {
  put("user/lock_servers", "a b etcd://c:1");
  const std::string why = refusal();
  EXPECT_TRUE(why.contains("user/lock_servers")) << why;
  EXPECT_TRUE(why.contains("\"etcd://c:1\" is an etcd cluster and cannot be combined")) << why;
  put("user/lock_servers", "a b -x");
  EXPECT_TRUE(refusal().contains("\"-x\""));
  put("user/lock_servers", std::string_view("a b c\0d", 7));
  EXPECT_TRUE(refusal().contains("NUL bytes"));
  put("user/lock_servers", "a b c\x1b");
  EXPECT_TRUE(refusal().contains("control characters"));
}

TEST_F(ConfigTest, ServersUnderTlsNeedWhatIsShownToThem) {
  put("user/lock_servers", "tls://a:1 tls://b:1 tls://c:1");
  EXPECT_TRUE(refusal().contains("\"tls://a:1\" needs tls_certificate, tls_key and tls_authority"));
  put("user/options", "tls_certificate my.pem\ntls_key /keys/my.pem\n");
  EXPECT_TRUE(refusal().contains("needs tls_certificate, tls_key and tls_authority"));
  put("user/options",
      "tls_certificate my.pem\ntls_key /keys/my.pem\ntls_authority ../ca.pem # signs\n");
  const auto config = load_config(places());
  ASSERT_TRUE(config) << config.error().text;
  EXPECT_EQ(config->tls.certificate, scratch_.path() / "user" / "my.pem");
  EXPECT_EQ(config->tls.key, "/keys/my.pem");
  EXPECT_EQ(config->tls.authority, scratch_.path() / "user" / "../ca.pem");
}

TEST_F(ConfigTest, OneServerHasOneVote) {
  put("user/lock_servers", "a b a");
  EXPECT_TRUE(refusal().contains("\"a\" is listed twice"));
  put("user/lock_servers", "a b ssh://a");
  EXPECT_TRUE(refusal().contains("\"a\" is listed twice (also as \"ssh://a\")"));
}

TEST_F(ConfigTest, HasAtMost15Servers) {
  std::string list;
  for (int i = 1; i <= 15; ++i) {
    list += "s" + std::to_string(i) + " ";
  }
  put("user/lock_servers", list);
  EXPECT_EQ(loaded().servers.size(), 15U);
  put("user/lock_servers", list + "s16");
  EXPECT_TRUE(refusal().contains("more than 15"));
}

TEST_F(ConfigTest, WarnsOfCountsThatGiveNothing) {
  const auto warnings = [&](std::string_view list) {
    put("user/lock_servers", list);
    return loaded().warnings;
  };
  EXPECT_TRUE(warnings("a b c").empty());
  EXPECT_TRUE(warnings("dir:/a").empty());
  ASSERT_EQ(warnings("a").size(), 1U);
  EXPECT_TRUE(warnings("a")[0].contains("only one lock server"));
  ASSERT_EQ(warnings("a b c d").size(), 1U);
  EXPECT_TRUE(warnings("a b c d")[0].contains(
      "4 lock servers: this group tolerates no more failures than a group of 3"));
  EXPECT_EQ(warnings("a b").size(), 1U);
}

TEST_F(ConfigTest, RefusesBadRemotePaths) {
  put("user/lock_servers", "a b c");
  put("user/remote_path", "\n# x\n");
  EXPECT_TRUE(refusal().contains("remote_path\": is empty"));
  put("user/remote_path", "a\nb\n");
  EXPECT_TRUE(refusal().contains("more than one line"));
  put("user/remote_path", "a\x1b[2J");
  EXPECT_TRUE(refusal().contains("control characters"));
}

TEST_F(ConfigTest, ReadsFilesAsEditorsSaveThem) {
  const std::string mark(kByteOrderMark);
  put("user/lock_servers", mark + "s1 s2 s3\r\n");
  put("user/remote_path", mark + "/srv/locks\r\n");
  put("user/sshopt", mark + "-i /srv/key # ours\r\n");
  put("user/options", mark + "fast_ballots no\r\ntls_key \"/my keys/key\"\r\n");
  EXPECT_EQ(shown(), (Words{"s1", "s2", "s3"}));
  EXPECT_EQ(loaded().remote_path.path, "/srv/locks");
  EXPECT_EQ(loaded().ssh_options, (Words{"-i", "/srv/key"}));
  EXPECT_FALSE(loaded().fast_ballots);
  EXPECT_EQ(loaded().tls.key, "/my keys/key");
}

TEST_F(ConfigTest, SaysHowServersAreSeparated) {
  for (const auto* list :
       {"s1,s2,s3", "s1, s2, s3", "s1;s2;s3", "a:1,b:2", "tcp://a:1,tcp://b:2"}) {
    put("user/lock_servers", list);
    EXPECT_TRUE(refusal().ends_with("\": separate the servers with spaces only")) << refusal();
  }
}

TEST_F(ConfigTest, RefusesAnSshOptionAndItsValueInOneWord) {
  put("user/lock_servers", "a b c");
  put("user/sshopt", "\"-i /srv/key\"");
  EXPECT_TRUE(refusal().contains("quotes an option and its value as one argument")) << refusal();
  put("user/sshopt", "\"-o Compression=no\"");  // ssh understands it
  EXPECT_EQ(loaded().ssh_options, (Words{"-o Compression=no"}));
}

TEST_F(ConfigTest, RefusesBadSshOptions) {
  put("user/lock_servers", "a b c");
  put("user/sshopt", "-i x\n-o 'open");
  EXPECT_TRUE(refusal().contains("sshopt\": line 2: "));
  put("user/sshopt", std::string_view("-i \0x", 5));
  EXPECT_TRUE(refusal().contains("sshopt\": contains NUL bytes"));
  put("user/sshopt", "-i \x1bx");
  EXPECT_TRUE(refusal().contains("sshopt\": line 1: control characters"));
}

TEST_F(ConfigTest, RefusesUnknownKeysAndNamesTheKnownOnes) {
  put("user/lock_servers", "a b c");
  put("user/options", "allow_unsynced_store no\ntimeout 30\n");
  const std::string why = refusal();
  EXPECT_TRUE(why.contains("user/options")) << why;
  EXPECT_TRUE(why.contains("line 2: unknown key \"timeout\"")) << why;
  EXPECT_TRUE(why.contains("allow_unsynced_store yes|no")) << why;
  put("user/options", "allow_unsynced_store maybe");
  EXPECT_TRUE(refusal().contains("line 1: the value must be yes or no"));
  for (const auto* text :
       {"allow_unsynced_store", "allow_unsynced_store yes no", "allow_unsynced_store #yes"}) {
    put("user/options", text);
    EXPECT_TRUE(refusal().contains("line 1: expected a key and a value")) << text;
  }
  put("user/options", "allow_unsynced_store no\nallow_unsynced_store yes\n");
  EXPECT_TRUE(refusal().contains("line 2: the key is set twice"));
}

TEST_F(ConfigTest, WhatLooksLikeAListOfServersIsNeverPassedOver) {
  put("system/lock_servers", "s1 s2 s3");
  for (const auto* name :
       {"lock_servers.txt", "LOCK_SERVERS", "lock-servers", "Lock Servers.conf"}) {
    put(std::string("user/") + name, "a b c");
    const std::string why = refusal();
    EXPECT_TRUE(why.contains(name) && why.contains("rename it to lock_servers")) << why;
    std::filesystem::remove_all(scratch_.path() / "user");
  }
  for (const auto* name :
       {"lock_servers.bak", "lock_servers~", ".lock_servers.swp", "options.txt"}) {
    put(std::string("user/") + name, "a b c");
  }
  EXPECT_EQ(shown(), (Words{"s1", "s2", "s3"}));
}

TEST_F(ConfigTest, WhatLooksLikeAnotherPartOfItIsNotPassedOverEither) {
  put("user/lock_servers", "a b c");
  put("user/remote_path.txt", "/srv/locks");
  EXPECT_TRUE(refusal().contains("rename it to remote_path"));
  put("user/remote_path", "/srv/locks");
  EXPECT_EQ(loaded().remote_path.path, "/srv/locks");
}

TEST_F(ConfigTest, AListInADirectoryBesideTheRightOneIsNamed) {
  ConfigPlaces from = places();
  from.user_dir = scratch_.path() / ".config" / "dex-lock";
  from.program_dir = scratch_.path() / "opt";
  EXPECT_TRUE(lacks_config(from));
  for (const auto* name :
       {".config/dexlock/lock_servers", "opt/conf/lock_servers", "opt/lock_servers"}) {
    put(name, "a b c");
    const std::string why = refusal(from);
    EXPECT_TRUE(why.contains(name) && why.contains("move it to")) << why;
    std::filesystem::remove(scratch_.path() / name);
  }
}

TEST_F(ConfigTest, UnusableFilesAreNeverPassedOver) {
  put("system/lock_servers", "s1 s2 s3");
  std::filesystem::create_directories(scratch_.path() / "user" / "lock_servers");
  EXPECT_TRUE(refusal().contains("not a regular file"));
}

TEST_F(ConfigTest, NoBytesWhateverCrashIt) {
  std::uint32_t seed = 12345;
  for (int round = 0; round < 300; ++round) {
    std::string text;
    for (int i = 0; i < 200; ++i) {
      seed = seed * 1664525U + 1013904223U;
      text +=
          "ab:/@[]#-. \n\r\t~%'\"\\\0\x80\xff"
          "019"[(seed >> 16U) % 26];
    }
    for (const auto* name : {"lock_servers", "remote_path", "sshopt", "options"}) {
      put("user/lock_servers", "a b c");
      put(std::string("user/") + name, text);
      if (const auto config = load_config(places()); !config) {
        EXPECT_EQ(config.error().code, Errc::bad_config);
        EXPECT_FALSE(config.error().text.contains('\n')) << config.error().text;
      }
    }
    std::filesystem::remove_all(scratch_.path() / "user");
  }
}

}  // namespace
}  // namespace dexlock::config_test
