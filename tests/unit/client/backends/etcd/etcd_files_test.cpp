#include "client/backends/etcd/etcd_files.hpp"

#include <gtest/gtest.h>

#include "scratch_directory.hpp"

namespace dexlock::etcd_files_test {
namespace {

TEST(EtcdUserFile, IsReadHoweverItIsSaved) {
  const ScratchDirectory dir;
  const auto access = [&](std::string_view text) {
    return read_etcd_access({"a:1"}, nullptr, dir.write("user", text));
  };
  for (const auto* text :
       {"lock:gehe1m", "lock:gehe1m\n", "lock:gehe1m\r\n", "\xef\xbb\xbflock:gehe1m\n"}) {
    const auto got = access(text);
    ASSERT_TRUE(got) << text;
    EXPECT_EQ(got->user, "lock");
    EXPECT_EQ(got->password, "gehe1m");
  }
  EXPECT_EQ(access("lock:'a: #b'  \n")->password, "'a: #b'  ");  // whatever a password may be
  EXPECT_TRUE(access(std::string_view("l\0o\0:\0", 6)).error().text.contains("UTF-16"));
}

}  // namespace
}  // namespace dexlock::etcd_files_test
