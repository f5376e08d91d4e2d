#include "client/config/remote_path.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace dexlock::remote_path_test {
namespace {

constexpr std::string_view kMark = "\xef\xbb\xbf";

RemotePath parsed(const std::string& bytes) {
  const auto path = parse_remote_path_file("remote_path", bytes);
  EXPECT_TRUE(path) << bytes << ": " << (path ? "" : path.error().text);
  return path.value_or(RemotePath{});
}

TEST(RemotePath, IsAbsoluteOrBelowTheLoginDirectory) {
  EXPECT_EQ(parse_remote_path("/var/lib/locks"), "/var/lib/locks");
  EXPECT_EQ(parse_remote_path(".dex-lock"), ".dex-lock");
  EXPECT_EQ(parse_remote_path("~/locks"), "locks");
  EXPECT_EQ(parse_remote_path("~//locks"), "locks");
  EXPECT_EQ(parse_remote_path("it's \"here\" $HOME `x`"), "it's \"here\" $HOME `x`");
}

TEST(RemotePath, RefusesWhatAServerWouldMisread) {
  for (const std::string_view text :
       {std::string_view(""), std::string_view("~/"), std::string_view("~"),
        std::string_view("~root/x"), std::string_view("-rf"), std::string_view("a\nb"),
        std::string_view("a\0b", 3), std::string_view("~/~x"), std::string_view("~/-x")}) {
    const auto parsed = parse_remote_path(text);
    ASSERT_FALSE(parsed) << text;
    EXPECT_EQ(parsed.error().code, Errc::bad_config);
  }
  EXPECT_FALSE(parse_remote_path(std::string(2000, 'a')));
}

TEST(RemotePathFile, KnowsWhereOlderVersionsLookWithTheSameFile) {
  const std::string mark(kMark);
  EXPECT_EQ(parsed("/srv/locks\n"), (RemotePath{"/srv/locks", ""}));
  EXPECT_EQ(parsed("# ours\r\n~/my locks\r\n"), (RemotePath{"my locks", ""}));
  EXPECT_EQ(parsed(mark + "/srv/locks"), (RemotePath{"/srv/locks", mark + "/srv/locks"}));
  EXPECT_EQ(parsed("\"/srv/locks\""), (RemotePath{"/srv/locks", "\"/srv/locks\""}));
  EXPECT_EQ(parsed("/srv/locks # ours"), (RemotePath{"/srv/locks", "/srv/locks # ours"}));
  EXPECT_EQ(parsed("$HOME/locks"), (RemotePath{"locks", "$HOME/locks"}));
  EXPECT_EQ(parsed("\"${HOME}/locks\""), (RemotePath{"locks", "\"${HOME}/locks\""}));
  // They refuse it: the mark makes a line of its own.
  EXPECT_EQ(parsed(mark + "# ours\n/srv/locks"), (RemotePath{"/srv/locks", ""}));
}

TEST(RemotePathFile, RefusesWhatIsNoDirectoryOfAServer) {
  for (const auto& [bytes, why] :
       {std::pair("remote_path=/srv/locks", "write only the directory"),
        std::pair("remote_path = /srv/locks", "write only the directory"),
        std::pair("C:\\locks", "a Windows path"), std::pair("\\\\host\\locks", "a Windows path"),
        std::pair("''", "it is empty"), std::pair("~ann/locks", "~ can only refer to"),
        std::pair("/srv/locks/ # ours", "remove the / at the end")}) {
    const auto path = parse_remote_path_file("remote_path", bytes);
    ASSERT_FALSE(path) << bytes;
    EXPECT_TRUE(path.error().text.contains("line 1: ")) << path.error().text;
    EXPECT_TRUE(path.error().text.contains(why)) << path.error().text;
  }
}

// Whatever an older version made of a file that means `path`, a host that has the file right by now
// looks for it.
TEST(MisreadPaths, HaveTheLiteralOneOfEverySpelling) {
  for (const std::string& spelled :
       {std::string(kMark) + "/srv/locks", std::string("\"/srv/locks\""),
        std::string("'/srv/locks'"), std::string("$HOME/locks"), std::string("\"~/locks\""),
        std::string(kMark) + "~/locks"}) {
    const RemotePath path = parsed(spelled);
    EXPECT_THAT(misread_paths(path.path), ::testing::Contains(path.literal));
  }
  EXPECT_THAT(misread_paths("/srv/locks"), ::testing::Contains("remote_path=/srv/locks"));
}

}  // namespace
}  // namespace dexlock::remote_path_test
