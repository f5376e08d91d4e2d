#include "net/program_output.hpp"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "os/platform/unique_fd.hpp"
#include "unit/scratch_directory.hpp"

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

// Runs the script from a new process, with a FIFO as descriptor 3. Returns what was written there
// by the time that the script and all of its children have ended.
std::string written_by_descendants(const std::string& script) {
  const ScratchDirectory place;
  const std::string fifo = place.path() / "fifo";
  EXPECT_EQ(::mkfifo(fifo.c_str(), 0600), 0);
  const UniqueFd reader(::open(fifo.c_str(), O_RDONLY | O_NONBLOCK));
  const pid_t caller = ::fork();
  if (caller == 0) {
    ::_exit(run_script("cat; exec 3>'" + fifo + "'; " + script) ? 0 : 1);
  }
  ::waitpid(caller, nullptr, 0);
  ::fcntl(reader.get(), F_SETFL, 0);
  std::string text;
  for (char byte = 0; ::read(reader.get(), &byte, 1) == 1;) {
    text += byte;
  }
  return text;
}

TEST(ProgramOutput, AProgramAndItsChildrenEndWhenTheCallerIsKilled) {
  EXPECT_EQ(
      written_by_descendants("echo started >&3; (sleep 20; echo alive >&3) & kill -9 $PPID; wait"),
      "started\n");
}

TEST(ProgramOutput, OnlyASuccessfulProgramKeepsItsChildren) {
  EXPECT_EQ(written_by_descendants("(sleep 20; echo alive >&3) & exit 1"), "");
  EXPECT_EQ(written_by_descendants(
                "(while kill -0 $PPID; do sleep 0.02; done; echo alive >&3) 2>/dev/null &"),
            "alive\n");
}

}  // namespace
}  // namespace dexlock::program_output_test
