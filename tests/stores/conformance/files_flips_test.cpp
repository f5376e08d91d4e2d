// Flips bits throughout every file of a plain-file store. The server must answer correctly or
// refuse. With DEXLOCK_LONG set, the test flips a bit in every byte.
#include <gtest/gtest.h>

#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>

#include "client/backends/ssh/files_store_check.hpp"
#include "client/backends/ssh/rules/shell_acceptor.hpp"
#include "protocol/record/record.hpp"
#include "protocol/wire/durable_text.hpp"
#include "protocol/wire/greeting_line.hpp"
#include "protocol/wire/where.hpp"
#include "stores/conformance/shell_session.hpp"
#include "unit/scratch_directory.hpp"
#include "unit/stored_files.hpp"

namespace dexlock::testing::files_flips_test {
namespace {

class FilesFlipsTest : public ::testing::Test {
 protected:
  void SetUp() override {
    std::signal(SIGPIPE, SIG_IGN);
    const auto greeting = parse_greeting_line(connect());
    ASSERT_TRUE(greeting);
    where_ = Where{"group", greeting->incarnation, Epoch{1}};
    ASSERT_TRUE(session_->ask("F group 1 " + where_.incarnation + ",x,y").starts_with("= "));
    ASSERT_TRUE(session_->ask("A group 1").starts_with("ok"));
    for (const std::string name : {"first", "second"}) {
      Record record{.count = 1, .op = {"op"}};
      record.holders.push_back({.token = {1},
                                .client = {name},
                                .op = {"op"},
                                .terms = {std::chrono::seconds(30), {}, {}, 1},
                                .who = "ann"});
      const Ballot ballot{1, 1, {1, 7}, 0};
      ASSERT_TRUE(ask(name, Accept{.ballot = ballot, .value = record}));
      written_[name] = ask(name, Heartbeat{{1}, 77, ballot}).value();
    }
  }

  [[nodiscard]] std::filesystem::path root() const { return scratch_.path() / "store"; }

  // Returns the handshake line.
  std::string connect() {
    session_.reset();
    session_ = std::make_unique<ShellSession>(
        ShellKind{"sh", {"/bin/sh"}},
        Connecting{.root = root().string(), .path = std::getenv("PATH")});
    return session_->receive().value_or("");
  }

  // Returns the server's state as text, or nothing if the server refuses.
  std::optional<std::string> ask(const std::string& name, const Request& request) {
    ShellAcceptor acceptor({where_, name, name, BootId{"boot"}, "w", "server"});
    auto output = acceptor.start(request);
    while (!output.reply) {
      output = acceptor.on_result(session_->ask(*output.line));
    }
    const auto* answer = std::get_if<Answer>(&*output.reply);
    if (answer == nullptr) {
      return std::nullopt;
    }
    std::string text;
    append_durable(text, answer->state);
    return text + soft_text(SoftState{.beats = answer->state.beats});
  }

  void flip_throughout() {
    session_.reset();
    const SavedFiles saved(root(), scratch_.path() / "saved");
    const std::string greeting = connect();
    const std::size_t most = std::getenv("DEXLOCK_LONG") != nullptr ? SIZE_MAX : 7;
    std::size_t bit = 0;
    for (const auto& file : saved.files()) {
      for (const std::size_t offset : offsets_to_flip(file.bytes, most)) {
        SCOPED_TRACE(file.path.string() + ", byte " + std::to_string(offset));
        session_.reset();
        saved.restore_with_flip(file, offset, bit++);
        if (const std::string line = connect(); line.starts_with("dex-lock 1 error ")) {
          continue;
        } else {
          EXPECT_EQ(line, greeting);
        }
        for (const auto& [name, state] : written_) {
          const auto answer = ask(name, Read{});
          EXPECT_TRUE(answer == state || (!answer && file.path.parent_path().filename() == name))
              << name << ": " << answer.value_or("refused");
        }
      }
    }
  }

  ScratchDirectory scratch_;
  std::unique_ptr<ShellSession> session_;
  Where where_;
  std::map<std::string, std::string> written_;
};

TEST_F(FilesFlipsTest, AnswersCorrectlyOrRefusesAfterACleanStop) { flip_throughout(); }

// A process that is killed before it renames the pointer leaves a second content file behind.
TEST_F(FilesFlipsTest, AnswersCorrectlyOrRefusesAfterAKill) {
  session_->kill(SIGKILL);
  static_cast<void>(
      scratch_.write("store/" + where_text(where_) + "/first/c.2-wx9", "first 1;p=1.2"));
  flip_throughout();
}

TEST_F(FilesFlipsTest, TheCheckOnTheServerFindsAChangedRecord) {
  ASSERT_TRUE(check_files_store(root()));
  for (const auto& file :
       std::filesystem::directory_iterator(root() / where_text(where_) / "first")) {
    replace_bytes(file.path(), ":ann", ":bob");
  }
  EXPECT_FALSE(ask("first", Read{}));
  EXPECT_FALSE(check_files_store(root()));
}

TEST_F(FilesFlipsTest, ARecordThatAReleasedClientRewroteIsNotDamaged) {
  const std::string place = where_text(where_) + " first ";
  const std::string read = session_->ask("G " + place);
  const std::string pointer = read.substr(2, read.find(' ', 2) - 2);
  std::string value = read.substr(read.rfind(' ') + 1);
  value.replace(value.find(":ann"), 4, ":bob");
  ASSERT_TRUE(session_->ask("C " + place + pointer + " 0123456789abx1 77 first " + value)
                  .starts_with("ok"));
  EXPECT_TRUE(ask("first", Read{}).value_or("").contains(":bob"));
  EXPECT_TRUE(check_files_store(root()));
}

}  // namespace
}  // namespace dexlock::testing::files_flips_test
