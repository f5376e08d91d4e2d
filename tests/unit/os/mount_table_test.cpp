#include "os/platform/linux/mount_table.hpp"

#include <gtest/gtest.h>

namespace dexlock::mount_table_test {

constexpr const char* kMachine = "20 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw\n";
constexpr const char* kUnitRoot = "90 80 8:1 / / ro shared:9 master:1 - ext4 /dev/sda1 rw\n";
constexpr const char* kNewTmpfs = "91 90 0:50 / /var/tmp rw shared:10 - tmpfs tmpfs rw\n";

std::string mount_of(const std::string& table, const std::optional<std::string>& init,
                     const char* path = "/var/tmp/locks") {
  return private_mount_in(table, path, [&] { return init; }).value_or("shared");
}

TEST(MountTable, ATmpfsIsPrivateIfProcessOneDoesNotSeeIt) {
  const std::string table = std::string(kUnitRoot) + kNewTmpfs;
  EXPECT_EQ(mount_of(table, kMachine), "/var/tmp");
  EXPECT_EQ(mount_of(table, kMachine, "/var/tmp2/locks"), "shared");
  EXPECT_EQ(mount_of(table, std::string(kMachine) + "21 20 0:50 / /var/tmp rw - tmpfs tmpfs rw\n"),
            "shared");
}

TEST(MountTable, AContainerIsAMachineOfItsOwn) {
  const std::string table = std::string("90 80 0:40 / / rw - overlay overlay rw\n") + kNewTmpfs;
  EXPECT_EQ(mount_of(table, table), "shared");
  EXPECT_EQ(mount_of(table, kMachine), "shared") << "It shares the machine's process IDs.";
  EXPECT_EQ(mount_of(table, std::nullopt), "shared");
}

TEST(MountTable, PropagationDecidesIfProcessOneIsHidden) {
  const std::string root = kUnitRoot;
  EXPECT_EQ(mount_of(root + kNewTmpfs, std::nullopt), "/var/tmp");
  EXPECT_EQ(mount_of(root + "91 90 0:50 / /var/tmp rw master:4 - tmpfs tmpfs rw\n", std::nullopt),
            "shared");
}

TEST(MountTable, ADirectoryThatIsBoundToItsOwnPathIsShared) {
  const std::string table = std::string(kUnitRoot) + "91 90 0:50 / /var rw - tmpfs tmpfs rw\n" +
                            "92 91 8:1 /var/a\\040b /var/a\\040b rw - ext4 /dev/sda1 rw\n";
  EXPECT_EQ(mount_of(table, kMachine, "/var/a b/locks"), "shared");
  EXPECT_EQ(mount_of(table, kMachine, "/var/lib/locks"), "/var");
}

TEST(MountTable, AHiddenMountDoesNotCount) {
  const std::string table =
      std::string(kUnitRoot) + kNewTmpfs + "92 90 8:1 /var /var rw - ext4 /dev/sda1 rw\n";
  EXPECT_EQ(mount_of(table, kMachine), "shared");
  EXPECT_EQ(mount_of("", kMachine), "shared");
}

}  // namespace dexlock::mount_table_test
