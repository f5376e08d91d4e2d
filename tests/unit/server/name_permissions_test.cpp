#include "server/name_permissions.hpp"

#include <gtest/gtest.h>

#include "protocol/record/lock_name.hpp"

namespace dexlock::name_permissions_test {
namespace {

TEST(NamePermissions, PermitWhatBeginsWithAPrefix) {
  const auto permissions = NamePermissions::parse("# who\nweb1 web/ deploy # both\n\n backup *\n");
  ASSERT_TRUE(permissions) << permissions.error().text;
  EXPECT_TRUE(permissions->may_use("web1", "web/a"));
  EXPECT_TRUE(permissions->may_use("web1", "deploy"));
  EXPECT_FALSE(permissions->may_use("web1", "we"));
  EXPECT_FALSE(permissions->may_use("web1", "db"));
  EXPECT_TRUE(permissions->may_use("backup", "anything"));
  EXPECT_FALSE(permissions->may_use("stranger", "web/a"));
  EXPECT_FALSE(permissions->may_use("", "web/a"));
  EXPECT_FALSE(permissions->may_list("web1"));
  EXPECT_TRUE(permissions->may_list("backup"));
  EXPECT_FALSE(permissions->may_use("web1", kSuccessorKey));
  EXPECT_TRUE(permissions->may_use("backup", kSuccessorKey));
}

TEST(NamePermissions, RefuseLinesThatSayNothingOrTwoThings) {
  EXPECT_TRUE(NamePermissions::parse("a x\nb\n").error().text.contains("line 2"));
  EXPECT_TRUE(NamePermissions::parse("a x\na y\n")
                  .error()
                  .text.contains("\"a\": this name is listed twice"));
  EXPECT_TRUE(NamePermissions::parse("")->may_use("a", "x") == false);
}

TEST(NamePermissions, AreReadHoweverTheFileIsSaved) {
  const auto permissions =
      NamePermissions::parse("\xef\xbb\xbfweb1 web/ \"deploy\"\r\n\"Web Server 1\" '*' # all\r\n");
  ASSERT_TRUE(permissions) << permissions.error().text;
  EXPECT_TRUE(permissions->may_use("web1", "web/a"));
  EXPECT_TRUE(permissions->may_use("web1", "deploy"));
  EXPECT_TRUE(permissions->may_list("Web Server 1"));
}

TEST(NamePermissions, RefuseWhatFitsNoLockAndNoCertificate) {
  for (const auto& [text, why] :
       {std::pair("a b\nweb1 web/, deploy", "line 2: \"web/,\": "),
        std::pair("web1 web/,deploy", "separate prefixes with spaces only"),
        std::pair("web1 dep*", "\"dep*\": remove the *"),
        std::pair("web1: deploy", "\"web1:\": write only the common name"),
        std::pair("web1 = deploy", "\"=\""),
        std::pair("CN=web1 deploy", "only the common name: web1")}) {
    const auto permissions = NamePermissions::parse(text);
    ASSERT_FALSE(permissions) << text;
    EXPECT_TRUE(permissions.error().text.contains(why)) << permissions.error().text;
  }
}

TEST(NamePermissions, NameAFileThatCannotBeRead) {
  EXPECT_TRUE(NamePermissions::read("/nowhere").error().text.contains("/nowhere"));
}

}  // namespace
}  // namespace dexlock::name_permissions_test
