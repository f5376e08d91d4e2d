// Times every call of an adapter, and reports the delay and any silence to the link's owner. A read
// that fails quickly is repeated once.
//
// Threads: as CasStore.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/backends/cas/cas_client.hpp"
#include "client/backends/cas/rules/store.hpp"
#include "client/engine/call_watch.hpp"

namespace dexlock {

class TimedCasStore final : public CasStore {
 public:
  // `handlers.on_silent` receives a text without the server's name.
  TimedCasStore(Runtime& runtime, CasClient& client, std::unique_ptr<CasStore> adapter,
                Link::Handlers handlers);

  void read(const std::string& key, Handler<CasRead> handler) override;
  void write(CasWrite change, Handler<CasWritten> handler) override;
  [[nodiscard]] bool takes_batches() const override { return adapter_->takes_batches(); }
  void read_batch(const std::vector<std::string>& keys,
                  const Handler<std::vector<CasRead>>& handler) override;
  void write_batch(const std::vector<CasWrite>& changes,
                   const Handler<std::vector<CasWritten>>& handler) override;
  void list(const CasRange& range, Handler<Page> handler) override;
  void listen(const std::string& mailbox, Listener listener) override;
  void examine(Handler<std::vector<StoreFinding>> handler) override;
  void await_standbys(const Handler<Replication>& handler) override;
  void survey_standbys(const std::string& position, const Handler<StandbySurvey>& handler) override;
  void check_table(const Handler<bool>& handler) override;
  void move_table(const Handler<std::string>& handler) override;
  void set_role(Role role) override;
  void prepare_for_writes() override { adapter_->prepare_for_writes(); }
  void read_with_root(const std::string& key,
                      const std::function<void(CasRead)>& on_read) override {
    adapter_->read_with_root(key, on_read);
  }
  [[nodiscard]] std::string why_waiting() const override { return adapter_->why_waiting(); }
  [[nodiscard]] bool awaits_credentials() const override { return adapter_->awaits_credentials(); }
  [[nodiscard]] bool is_short_of_connections() const override {
    return adapter_->is_short_of_connections();
  }

  [[nodiscard]] std::uint64_t answers() const { return watch_.answers(); }

 private:
  template <class T>
  Handler<T> timed(Handler<T> handler);
  template <class T, class Call, class Argument>
  void read_with_retry(Call call, const Argument& argument, Handler<T> handler);
  void recall_write_delay();

  Runtime& runtime_;
  CasClient& client_;
  const Link::Handlers handlers_;
  CallWatch watch_;
  std::optional<Role> role_;
  const std::unique_ptr<CasStore> adapter_;
};

}  // namespace dexlock
