#include "os/process/unit_processes.hpp"

#include <gtest/gtest.h>

namespace dexlock::unit_processes_test {
namespace {

TEST(UnitProcesses, AGroupIsThatOfAUnitBelowSlicesOnly) {
  const auto is_nginx = [](std::string_view group, std::string_view root = "") {
    return is_group_of_unit(group, "nginx.service", root);
  };
  EXPECT_TRUE(is_nginx("/system.slice/nginx.service"));
  EXPECT_TRUE(is_nginx("/web.slice/web-one.slice/nginx.service/worker"));
  EXPECT_TRUE(is_nginx("/outer/system.slice/nginx.service", "/outer"));
  EXPECT_FALSE(is_nginx("/system.slice/nginx.service2"));
  EXPECT_FALSE(is_nginx("/system.slice/other.service/nginx.service"));
  EXPECT_FALSE(is_nginx("/user.slice/user-1.slice/user@1.service/app.slice/nginx.service"));
  EXPECT_FALSE(is_nginx("/machine.slice/box.scope/system.slice/nginx.service"));
  EXPECT_FALSE(is_nginx("/outer2/system.slice/nginx.service", "/outer"));
  EXPECT_FALSE(is_nginx("/"));
  EXPECT_FALSE(is_nginx(""));
  EXPECT_TRUE(is_group_of_unit("/system.slice/_memory.service", "memory.service", ""));
  EXPECT_FALSE(is_group_of_unit("/", "", ""));
}

}  // namespace
}  // namespace dexlock::unit_processes_test
