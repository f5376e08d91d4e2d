#include "os/config_file.hpp"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <utility>

#include "scratch_directory.hpp"

namespace dexlock::config_file_test {
namespace {

std::string refusal(const std::filesystem::path& file) {
  const auto content = read_config_file(file);
  if (content) {
    ADD_FAILURE() << "accepted " << file;
    return {};
  }
  EXPECT_EQ(content.error().code, Errc::bad_config);
  EXPECT_TRUE(content.error().text.contains(file.filename().native())) << content.error().text;
  EXPECT_FALSE(content.error().text.contains('\n'));
  return content.error().text;
}

TEST(ConfigFile, IsReadWhole) {
  const ScratchDirectory dir;
  EXPECT_EQ(read_config_file(dir.write("a", "x\ny")), "x\ny");
  EXPECT_EQ(read_config_file(dir.write("b", "")), "");
  EXPECT_EQ(read_config_file(dir.write("c", std::string_view("a\0b", 3))), std::string("a\0b", 3));
}

TEST(ConfigFile, MayBeMissing) {
  const ScratchDirectory dir;
  EXPECT_EQ(read_config_file(dir.path() / "none"), std::nullopt);
  EXPECT_EQ(read_config_file(dir.path() / "no" / "folder"), std::nullopt);
  EXPECT_EQ(read_config_file(dir.write("file", "") / "below"), std::nullopt);
}

TEST(ConfigFile, Over64KiBIsRefused) {
  const ScratchDirectory dir;
  EXPECT_TRUE(read_config_file(dir.write("just", std::string(65536, ' '))));
  EXPECT_TRUE(refusal(dir.write("over", std::string(65537, ' '))).contains("64 KiB"));
}

TEST(ConfigFile, IsNamedWholeHoweverLongItsPathIs) {
  const std::string path = '/' + std::string(150, 'd') + "/lock_servers.txt";
  EXPECT_EQ(refuse_config(path, "why").error().text, '"' + path + "\": why");
}

TEST(ConfigFile, MustBeARegularFile) {
  const ScratchDirectory dir;
  std::filesystem::create_directory(dir.path() / "folder");
  EXPECT_TRUE(refusal(dir.path() / "folder").contains("not a regular file"));
  ASSERT_EQ(::mkfifo((dir.path() / "pipe").c_str(), 0600), 0);
  EXPECT_TRUE(refusal(dir.path() / "pipe").contains("not a regular file"));
}

TEST(ConfigFile, BehindABrokenLinkIsNoMissingFile) {
  const ScratchDirectory dir;
  std::filesystem::create_symlink("nowhere", dir.path() / "dangling");
  EXPECT_TRUE(refusal(dir.path() / "dangling").contains("cannot be read: No such file"));
  std::filesystem::create_symlink("loop", dir.path() / "loop");
  EXPECT_TRUE(refusal(dir.path() / "loop").contains("cannot be read: Too many levels"));
}

TEST(ConfigFile, ThatThisUserMayNotReadIsRefused) {
  const ScratchDirectory dir;
  const auto file = dir.write("secret", "x");
  ASSERT_EQ(::chmod(file.c_str(), 0), 0);
  const bool is_root = ::geteuid() == 0;
  ASSERT_TRUE(!is_root || ::chmod(dir.path().c_str(), 0755) == 0);
  ASSERT_TRUE(!is_root || ::seteuid(65534) == 0);
  const auto content = read_config_file(file);
  ASSERT_TRUE(!is_root || ::seteuid(0) == 0);
  ASSERT_FALSE(content);
  EXPECT_TRUE(content.error().text.contains("cannot be read: Permission denied"));
}

using Words = std::vector<std::string>;

Words words_of(std::string_view bytes) {
  const auto lines = config_lines("file", bytes);
  EXPECT_TRUE(lines) << (lines ? "" : lines.error().text);
  Words words;
  for (const ConfigLine& line : lines.value_or(std::vector<ConfigLine>())) {
    const auto some = config_words("file", line);
    EXPECT_TRUE(some) << (some ? "" : some.error().text);
    words.insert(words.end(), some->begin(), some->end());
  }
  return words;
}

std::string value_of(std::string_view bytes) {
  const auto lines = config_lines("file", bytes);
  const auto value = lines ? config_value("file", lines->front()) : std::unexpected(lines.error());
  return value ? *value : value.error().text;
}

TEST(ConfigText, IsTheSameHoweverItIsSaved) {
  for (const auto* bytes : {"a b\nc", "a b\r\nc\r\n", "a b\rc\r",
                            "\xef\xbb\xbf"
                            "a b\nc\n",
                            "\xef\xbb\xbf# ours\r\n a\tb # two\r\n\r\n#d\r\n'c' #"}) {
    EXPECT_EQ(words_of(bytes), (Words{"a", "b", "c"})) << bytes;
  }
}

TEST(ConfigText, InUtf16IsRefusedWithTheCure) {
  using namespace std::string_view_literals;
  for (const auto bytes : {"\xff\xfe/\0s\0"sv, "\xfe\xff\0/\0s"sv, "s\0001\0"sv, "\0s\0001"sv}) {
    const auto text = config_text("some/file", bytes);
    ASSERT_FALSE(text);
    EXPECT_EQ(text.error().text,
              "\"some/file\": contains NUL bytes, so it is not UTF-8 text; "
              "save it as UTF-8, not UTF-16");
  }
}

TEST(ConfigWords, MayStandInQuotes) {
  EXPECT_EQ(words_of(""), Words{});
  EXPECT_EQ(words_of("-i 'my key' \"it's\" \"#x\""), (Words{"-i", "my key", "it's", "#x"}));
  EXPECT_EQ(words_of("-oProxyCommand='nc \"%h\" %p'x"), (Words{"-oProxyCommand=nc \"%h\" %px"}));
  EXPECT_EQ(words_of("'' a\\ b#c"), (Words{"", "a\\", "b#c"}));
  EXPECT_EQ(words_of("dir:/it's"), Words{"dir:/it's"});
}

TEST(ConfigWords, ThatNobodyCanMeanAreRefusedByName) {
  for (const auto& [bytes, why] :
       {std::pair("x\na 'b", "line 2: a closing quote is missing"),
        std::pair("-i\xc2\xa0/key", "line 1: contains a no-break space"),
        std::pair("-i \xe2\x80\x9c/key\xe2\x80\x9d", "line 1: contains a curly quote"),
        std::pair("a\x1b", "line 1: control characters")}) {
    const auto lines = config_lines("file", bytes);
    ASSERT_TRUE(lines);
    const auto words = config_words("file", lines->back());
    ASSERT_FALSE(words) << bytes;
    EXPECT_TRUE(words.error().text.contains(why)) << words.error().text;
  }
  EXPECT_EQ(words_of("a # don\xe2\x80\x99t\xc2\xa0touch"), Words{"a"});
  EXPECT_EQ(words_of("'\xe2\x80\x99'"), Words{"\xe2\x80\x99"});
}

TEST(ConfigValue, IsTheLineWithoutQuotesAndComment) {
  EXPECT_EQ(value_of(" /my locks \r\n"), "/my locks");
  EXPECT_EQ(value_of("/srv/a # the place"), "/srv/a");
  EXPECT_EQ(value_of("/srv/a#b"), "/srv/a#b");
  EXPECT_EQ(value_of("\"/srv/a # b\" # the place"), "/srv/a # b");
  EXPECT_EQ(value_of("it's \"here\""), "it's \"here\"");
  EXPECT_TRUE(value_of("'/srv/a").contains("a closing quote is missing"));
  EXPECT_TRUE(value_of("'/srv'/a").contains("has text after the closing quote"));
  EXPECT_TRUE(value_of("\xe2\x80\x9c/srv/a\xe2\x80\x9d").contains("curly quote"));
}

}  // namespace
}  // namespace dexlock::config_file_test
