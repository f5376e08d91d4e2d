#include "net/program_output.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace dexlock::program_output_test {
namespace {

Result<std::string> run_script(const std::string& script) {
  return program_output({"sh", "-c", script}, {"GREETING=hello"});
}

TEST(ProgramOutput, ReturnsAllOutputOfAProgramWithoutInput) {
  EXPECT_EQ(run_script("cat; echo $GREETING; echo noise >&2"), "hello\n");
  EXPECT_EQ(run_script("head -c 300000 /dev/zero").value_or("").size(), 300000U);
}

TEST(ProgramOutput, QuotesOnlyTheStandardErrorOfAFailedProgram) {
  EXPECT_EQ(run_script("echo secret; echo log in first >&2; exit 3").error().text,
            "sh failed with exit status 3 (log in first)");
  EXPECT_EQ(run_script("kill -9 $$").error().text, "sh was killed by signal 9");
}

TEST(ProgramOutput, StopsAProgramThatPrintsTooMuch) {
  EXPECT_EQ(run_script("yes").error().text, "sh printed more than 1 MiB");
}

}  // namespace
}  // namespace dexlock::program_output_test
