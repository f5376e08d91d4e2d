// A disk may hang, so the event loop of the library's engine must access host state only in file
// tasks.
#include "client/config/remembered_servers.hpp"
#include "client/ops/read_record.hpp"
#include "engine_fixture.hpp"

namespace dexlock::sim::host_state_test {
namespace {

// Forwards to a simulated process and its files, and counts where the files are accessed from.
class WatchedProcess final : public Runtime, public HostState {
 public:
  explicit WatchedProcess(Process& process) : inner_(process) {}

  Instant now() const override { return inner_.now(); }
  SteadyTime steady_now() const override { return inner_.steady_now(); }
  std::chrono::system_clock::time_point wall_now() const override { return inner_.wall_now(); }
  void random_bytes(std::span<std::byte> bytes) override { inner_.random_bytes(bytes); }
  void post(Runtime::Task task) override { inner_.post(std::move(task)); }
  bool run_until(const std::function<bool()>& done) override { return inner_.run_until(done); }
  bool is_running() const override { return inner_.is_running(); }
  std::unique_ptr<Link> make_link(const Config& config, std::size_t server, Link::Handlers handlers,
                                  const ServerLinkUse& use) override {
    return inner_.make_link(config, server, std::move(handlers), use);
  }
  HostState& host_state() override { return *this; }
  void run_file_task(FileTask task) override { run_latest_file_task("", std::move(task)); }
  void run_latest_file_task(const std::string& key, FileTask task) override {
    inner_.run_latest_file_task(key, [this, task = std::move(task)] {
      is_in_file_task_ = true;
      Runtime::Task next = task();
      is_in_file_task_ = false;
      return next;
    });
  }

  const std::string& boot_id() const override { return files().boot_id(); }
  std::optional<std::string> read(const Path& file, std::size_t bytes_max) override {
    return files().read(file, bytes_max);
  }
  Result<void> replace(const Path& file, std::string_view text, Lifetime lifetime) override {
    return files().replace(file, text, lifetime);
  }
  void remove(const Path& file) override { files().remove(file); }
  std::optional<std::filesystem::file_time_type> written_at(const Path& file) override {
    return files().written_at(file);
  }
  std::vector<Path> list(const Path& directory) override { return files().list(directory); }
  std::optional<std::string> read_part(const Path& file, std::uint64_t offset,
                                       std::size_t size) override {
    return files().read_part(file, offset, size);
  }
  void edit_part(const Path& file, std::uint64_t offset, std::size_t size,
                 const PartEditor& edit) override {
    files().edit_part(file, offset, size, edit);
  }
  void mark_holder(const Path& directory, const ClientId& client, const WorkPlace& work) override {
    files().mark_holder(directory, client, work);
  }
  void unmark_holder(const Path& directory, const ClientId& client) override {
    files().unmark_holder(directory, client);
  }
  bool is_holder_dead(const Path& directory, const ClientId& client) override {
    return files().is_holder_dead(directory, client);
  }

  mutable int accesses_in_file_tasks = 0;
  mutable int accesses_on_the_loop = 0;

 private:
  void wake_at(SteadyTime time) override { timer_.set(time); }

  HostState& files() const {
    accesses_in_file_tasks += is_in_file_task_ ? 1 : 0;
    accesses_on_the_loop += is_running() && !is_in_file_task_ ? 1 : 0;
    return inner_.host_state();
  }

  Process& inner_;
  Timer timer_{inner_, [this] { run_due_timers(); }};
  bool is_in_file_task_ = false;
};

class HostStateAccess : public EngineTest {
 protected:
  LeaseSource source_with(EngineOptions options) {
    ClientContext context = add_host(servers).context();
    context.paths.host = &watched;
    context.memory = memory_of_servers(context.paths.state(), context.config);
    return {std::make_shared<DrivenEngine>(watched, context, std::move(options)),
            std::make_shared<LeaseContext>(context, "me")};
  }

  // Goes through everything that makes a lease read or save something.
  void use_leases(const LeaseSource& source) {
    const WorkPlace work{.process = 1};
    hold({.name = "busy"});
    hold({.name = "dead"}).process.kill();
    EXPECT_FALSE(source.acquire({.name = "busy", .try_once = true}, {}, {}));
    EXPECT_FALSE(source.acquire({.name = "busy", .wait = 1s}, {.waiting_max = 0}, {}));
    auto lease = source.acquire({.name = "dead", .work = work}, {.replace = true}, {}).value();
    EXPECT_TRUE(lease->set_value("value", 1s));
    EXPECT_TRUE(source.engine->run<Record>(
        [](Engine& engine, auto done) { return start_read(engine, "dead", 1s, std::move(done)); }));
    EXPECT_TRUE(source.engine->run<AmendOutcome>([](Engine& engine, auto done) {
      return start_amend(engine, "frozen", PutOnHold{}, std::move(done));
    }));
    EXPECT_TRUE(source.engine->result_of<LeasePointer>([&](auto done) {
      source.start_acquire_all({.name = "a", .work = work}, {"a", "b"}, {}, std::move(done));
    }));
    EXPECT_TRUE(source.engine->result_of<LeasePointer>([&](auto done) {
      source.start_acquire_any({.work = work}, {"busy", "c"}, {}, std::move(done));
    }));
    advance(2min);
    hang(3);
    advance(1min);
    EXPECT_FALSE(lease->holds());
    hang(0);
    lease.reset();
    advance(1min);
  }

  WatchedProcess watched{new_client()};
};

TEST_F(HostStateAccess, HappensOnlyInFileTasksForTheEngineOfTheLibrary) {
  use_leases(source_with({}));
  EXPECT_EQ(watched.accesses_on_the_loop, 0);
  EXPECT_GT(watched.accesses_in_file_tasks, 10);
}

TEST_F(HostStateAccess, HappensOnTheLoopForAnEngineThatMayBlock) {
  use_leases(source_with({.may_block = true}));
  EXPECT_GT(watched.accesses_on_the_loop, 0);
}

}  // namespace
}  // namespace dexlock::sim::host_state_test
