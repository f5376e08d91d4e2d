// The compare-and-swap store in one PostgreSQL table. No statement relies on the state of a
// session, so a pooler may run each on another one.
#include <charconv>
#include <deque>
#include <random>
#include <set>
#include <utility>

#include "client/backends/cas/rules/store.hpp"
#include "client/backends/postgresql/plugin/pg_connection.hpp"
#include "client/backends/postgresql/plugin/pg_connection_use.hpp"
#include "client/backends/postgresql/plugin/pg_errors.hpp"
#include "client/backends/postgresql/plugin/pg_findings.hpp"
#include "client/backends/postgresql/plugin/pg_standbys.hpp"
#include "client/backends/postgresql/plugin/pg_statements.hpp"
#include "client/backends/postgresql/plugin/pg_table.hpp"

namespace dexlock {
namespace {

// A stricter isolation level reports a lost race with this code.
constexpr std::string_view kPgSerializationFailure = "40001";
constexpr std::string_view kPgUndefinedTable = "42P01";
constexpr std::chrono::seconds kPgListenRetry{1};
constexpr std::size_t kPgConnectionsMax = 4;
// At most this many batches of updates are running or waiting for a connection.
constexpr std::size_t kPgUpdatesRunningMax = 4;
constexpr std::size_t kPgBatchMax = 64;
constexpr std::size_t kPgParametersMax = 7;

template <class Number>
Number number_in(std::string_view text) {
  Number number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

class PgStore final : public CasStore {
 public:
  PgStore(const CasStoreOptions& options, std::shared_ptr<PluginLoop> loop)
      : loop_(std::move(loop)),
        address_(parse_pg_address(options.address)),
        pool_(*loop_,
              {.connections = kPgConnectionsMax,
               .backlog = 2,
               .may_grow = [this] { return use_.may_open_another(); }},
              [this](ConnectionEvents events) {
                auto made = std::make_shared<PgConnection>(
                    *loop_,
                    address_ ? Result<PgLogin>(table_.login()) : std::unexpected(address_.error()),
                    health_, [this](const std::string& schema) { table_.on_login(schema); },
                    std::move(events));
                newest_ = made;
                return made;
              }),
        table_(pool_, address_.value_or(PgAddress()), options.may_create) {}
  ~PgStore() override { alive_.forget(); }

  void read(const std::string& key, Handler<CasRead> handler) override {
    const bool is_root = key == kCasRootKey;
    const auto build = [this, key, is_root] {
      return PgStatement{pg_read_text(table_.name(), is_root),
                         is_root ? std::vector{key, early_.key} : std::vector{key},
                         is_root ? nullptr : prepared("dex_lock_read")};
    };
    call_table(build, [this, is_root, handler = std::move(handler)](const Result<PgOutcome>& row) {
      const EarlyRead early =
          is_root && !table_.name().empty() ? std::exchange(early_, {}) : EarlyRead{};
      if (is_root && table_.name().empty() && !row && row.error().code == Errc::store_gone) {
        handler(CasRead{});
      } else if (succeeded(row, handler)) {
        if (early.on_read) {
          early.on_read(pg_early_read_in(*row));
        }
        handler(pg_read_in(*row));
      }
    });
  }

  void read_with_root(const std::string& key,
                      const std::function<void(CasRead)>& on_read) override {
    if (table_.name().empty()) {
      early_ = {key, on_read};
    }
  }

  void write(CasWrite change, Handler<CasWritten> handler) override {
    const bool is_plain_update =
        change.text && !change.version.empty() && !notifies(change) && !change.creates;
    Write write{std::move(change), new_version(), std::move(handler)};
    if (is_plain_update && !(updates_.empty() && pool_.has_free_connection())) {
      updates_.push_back(std::move(write));
      send_updates();
    } else {
      send_alone(std::move(write));
    }
  }

  [[nodiscard]] bool takes_batches() const override { return true; }

  void read_batch(const std::vector<std::string>& keys,
                  const Handler<std::vector<CasRead>>& handler) override {
    const auto build = [this, keys] {
      return pg_batch_read(table_.name(), keys, prepared("dex_lock_read_batch"));
    };
    call_table(build, [handler](const Result<PgOutcome>& rows) {
      if (succeeded(rows, handler)) {
        handler(pg_values_in(*rows));
      }
    });
  }

  void write_batch(const std::vector<CasWrite>& changes,
                   const Handler<std::vector<CasWritten>>& handler) override {
    PgBatch rows;
    std::vector<std::pair<std::string, std::string>> versions;
    for (const CasWrite& change : changes) {
      rows.add(change, versions.emplace_back(change.key, new_version()).second);
    }
    call_table([this, rows = std::move(rows)] { return rows.statement(table_.name()); },
               [this, handler, versions = std::move(versions)](const Result<PgOutcome>& done) {
                 if (const auto error = write_error(done)) {
                   handler(std::unexpected(*error));
                   return;
                 }
                 const std::set<std::string> keys = pg_column(*done, 0);
                 std::vector<CasWritten> written;
                 written.reserve(versions.size());
                 for (const auto& [key, version] : versions) {
                   written.push_back(keys.contains(key) ? CasWritten(version) : std::nullopt);
                 }
                 handler(std::move(written));
               });
  }

  void list(const CasRange& range, Handler<Page> handler) override {
    call_table([this, range] { return pg_listing(table_.name(), range); },
               [range, handler = std::move(handler)](const Result<PgOutcome>& rows) {
                 if (succeeded(rows, handler)) {
                   handler(pg_page_in(*rows, range));
                 }
               });
  }

  void listen(const std::string& mailbox, Listener listener) override {
    channel_ = "dex_lock_" + mailbox;
    listener_ = std::move(listener);
    subscribe();
  }

  void examine(Handler<std::vector<StoreFinding>> handler) override {
    call(pg_findings_query(table_.name()),
         [this, handler = std::move(handler)](const Result<PgOutcome>& row) {
           if (succeeded(row, handler)) {
             handler(pg_findings(*row, table_.name(), !address_->lock_schema.empty()));
           }
         });
  }

  void await_standbys(const Handler<Replication>& handler) override { standbys_.await(handler); }

  void survey_standbys(const std::string& position,
                       const Handler<StandbySurvey>& handler) override {
    standbys_.survey(position, handler);
  }

  void check_table(const Handler<bool>& handler) override {
    if (!table_.name().empty()) {
      handler(true);
      return;
    }
    table_.find([this, handler](const Result<void>& found) {
      if (!found || !table_.name().empty()) {
        handler(found ? Result<bool>(true) : std::unexpected(found.error()));
        return;
      }
      table_.try_creation([handler](const Result<void>& done) {
        handler(done ? Result<bool>(false) : std::unexpected(done.error()));
      });
    });
  }

  void move_table(const Handler<std::string>& handler) override {
    if (table_.name() != kPgPublicTable) {
      handler(std::string());
      return;
    }
    call(PgTable::move_statement(), [this, handler](const Result<PgOutcome>& done) {
      // The table is missing if a second upgrade has just moved it.
      if (const auto error = PgTable::move_error(done); error && error->code != Errc::store_gone) {
        handler(std::unexpected(*error));
        return;
      }
      table_.find([this, handler](const Result<void>& found) {
        handler(found ? Result<std::string>(table_.name()) : std::unexpected(found.error()));
      });
    });
  }

  void set_role(Role role) override {
    use_.set_role(role);
    on_activity();
  }

  [[nodiscard]] bool is_short_of_connections() const override { return use_.must_disconnect(); }

  [[nodiscard]] std::string why_waiting() const override {
    const auto connection = newest_.lock();
    const std::string failures = connection ? connection->login_failures() : "";
    return failures.empty() && health_.lacks_standby() ? kPgMissingStandby : failures;
  }

 private:
  struct EarlyRead {
    std::string key;
    std::function<void(CasRead)> on_read;
  };
  struct Write {
    CasWrite change;
    std::string version;
    Handler<CasWritten> handler;
  };

  template <class Then>
  void call(PgStatement&& statement, Then then) {
    pool_.call(std::move(statement),
               [this, then = std::move(then)](const Result<PgOutcome>& done) mutable {
                 on_activity();
                 then(done);
               });
  }

  // Sends a statement that names the table. If the table has moved, the statement has had no
  // effect, so it is built and sent again.
  template <class Build, class Then>
  void call_table(Build build, Then then) {
    if (table_.name().empty()) {
      find_and_call(std::move(build), std::move(then),
                    fail(Errc::store_gone, "the table dex_lock does not exist"));
      return;
    }
    PgStatement statement = build();
    call(std::move(statement), [this, moves = table_.moves(), build = std::move(build),
                                then = std::move(then)](const Result<PgOutcome>& done) mutable {
      if (!done || done->error_code() != kPgUndefinedTable) {
        then(done);
      } else if (moves != table_.moves()) {
        call_table(std::move(build), std::move(then));
      } else {
        find_and_call(std::move(build), std::move(then), done);
      }
    });
  }

  void find_and_call(const std::function<PgStatement()>& build,
                     const std::function<void(const Result<PgOutcome>&)>& then,
                     const Result<PgOutcome>& if_missing) {
    table_.find([=, this, old_name = table_.name()](const Result<void>& found) {
      if (table_.name() != old_name) {
        call_table(build, then);
      } else {
        then(found ? if_missing : std::unexpected(found.error()));
      }
    });
  }

  // A connection keeps a prepared statement's text, so each place of the table needs new names.
  const char* prepared(const char* name) {
    return table_.moves() == 0
               ? name
               : prepared_names_.insert(name + std::to_string(table_.moves())).first->c_str();
  }

  void on_activity() {
    use_.on_activity();
    if (!use_.must_disconnect() && !use_.is_holder() && std::exchange(awaits_room_, false)) {
      retry_ = loop_->after({}, [this] { subscribe(); });
    }
  }

  static bool notifies(const CasWrite& change) { return !change.notified.empty(); }

  // A counter would repeat after a deletion.
  std::string new_version() { return std::to_string(random_() >> 1U); }

  // Returns nothing if the write has been confirmed, or has lost a race.
  [[nodiscard]] std::optional<Error> write_error(const Result<PgOutcome>& done) const {
    if (done && done->error_code() == kPgSerializationFailure) {
      return std::nullopt;
    }
    if (done && health_.lacks_standby() &&
        (!done->warning.empty() || done->error_code() == kPgLockTimeout)) {
      return Error{Errc::no_quorum, kPgMissingStandby};
    }
    return done && !done->warning.empty() ? pg_unconfirmed_commit(done->warning)
                                          : pg_error_of(done);
  }

  void report(Write& write, const Result<PgOutcome>& done) const {
    if (const auto error = write_error(done)) {
      write.handler(std::unexpected(*error));
    } else {
      const bool is_written = done->error_code().empty() && done->has_affected_rows();
      write.handler(is_written ? CasWritten(std::move(write.version)) : std::nullopt);
    }
  }

  void send_alone(Write&& write) {
    const auto shared = std::make_shared<Write>(std::move(write));
    call_table([this, shared] { return statement_of(shared->change, shared->version); },
               [this, shared](const Result<PgOutcome>& done) { report(*shared, done); });
  }

  // The next free connection takes all waiting updates. On a slow server, the renewals of several
  // locks would otherwise wait for each other's replies.
  void send_updates() {
    if (updates_.empty() || updates_running_ >= kPgUpdatesRunningMax) {
      return;
    }
    ++updates_running_;
    const auto batch = std::make_shared<std::optional<std::vector<Write>>>();
    const auto compose = [this, batch] {
      return batch_statement(*batch ? **batch : batch->emplace(take_updates()));
    };
    call_table([compose] { return PgStatement{.text = "", .compose = compose}; },
               [this, batch](const Result<PgOutcome>& done) {
                 report_batch(*batch ? std::move(**batch) : take_updates(), done);
                 --updates_running_;
                 send_updates();
               });
  }

  std::vector<Write> take_updates() {
    std::vector<Write> batch;
    while (!updates_.empty() && batch.size() < kPgBatchMax &&
           (batch.empty() || updates_.front().change.lineage == batch.front().change.lineage)) {
      batch.push_back(std::move(updates_.front()));
      updates_.pop_front();
    }
    return batch;
  }

  [[nodiscard]] PgStatement batch_statement(const std::vector<Write>& batch) {
    if (batch.empty()) {
      return {};
    }
    if (batch.size() == 1) {
      return statement_of(batch.front().change, batch.front().version);
    }
    PgBatch rows;
    for (const Write& write : batch) {
      rows.add(write.change, write.version);
    }
    return rows.statement(table_.name(), prepared("dex_lock_batch"));
  }

  // An update that a batch did not apply is sent again alone, because it may have been skipped.
  void report_batch(std::vector<Write> batch, const Result<PgOutcome>& done) {
    const bool may_have_skipped = batch.size() > 1 && done && done->error_code().empty();
    const auto written = may_have_skipped ? pg_column(*done, 1) : std::set<std::string>();
    for (Write& write : batch) {
      may_have_skipped && !written.contains(write.version) ? send_alone(std::move(write))
                                                           : report(write, done);
    }
  }

  // Reports an error to `handler`.
  template <class T>
  static bool succeeded(const Result<PgOutcome>& outcome, const Handler<T>& handler) {
    const auto error = pg_error_of(outcome);
    if (error) {
      handler(std::unexpected(*error));
    }
    return !error;
  }

  [[nodiscard]] PgStatement statement_of(const CasWrite& change, const std::string& version) {
    const std::string& table = table_.name();
    const std::string conditions = pg_write_conditions(table);
    const std::string lineage = pg_lineage_text(change.lineage);
    if (!change.text) {
      return {"DELETE FROM " + table + " WHERE key = $1 AND version = $3 AND " + conditions,
              {change.key, lineage, change.version}};
    }
    std::vector<std::string> values;
    values.reserve(kPgParametersMax);
    values.push_back(change.key);
    values.push_back(lineage);
    values.push_back(version);
    values.push_back(*change.text);
    if (change.version.empty()) {
      return {"INSERT INTO " + table + " (key, version, value) SELECT $1, $3::bigint, $4 WHERE " +
                  conditions + " ON CONFLICT DO NOTHING",
              std::move(values), prepared("dex_lock_insert")};
    }
    values.push_back(change.version);
    if (change.creates) {
      values.push_back(change.creates->key);
      values.push_back(change.creates->text);
      return {pg_creating_update_text(table), std::move(values), prepared("dex_lock_create")};
    }
    std::string update = "UPDATE " + table +
                         " SET version = $3, value = $4 WHERE key = $1 AND version = $5 AND " +
                         conditions;
    if (!notifies(change)) {
      return {std::move(update), std::move(values), prepared("dex_lock_update")};
    }
    values.push_back(std::to_string(change.news) + ' ' + values.front());
    values.emplace_back();
    for (const std::string& mailbox : change.notified) {
      values.back() += (values.back().empty() ? "dex_lock_" : ",dex_lock_") + mailbox;
    }
    return {"WITH done AS (" + update +
                " RETURNING 1) SELECT pg_notify(channel, $6) FROM done, "
                "unnest(string_to_array($7, ',')) AS channel",
            std::move(values), prepared("dex_lock_notify")};
  }

  void subscribe() {
    awaits_room_ = is_short_of_connections() || use_.is_asleep();
    if (awaits_room_) {
      subscribe_later();
      return;
    }
    call({.text = "LISTEN " + channel_,
          .on_notification = alive_.only([this](std::string_view text) { on_notification(text); })},
         [this](const Result<PgOutcome>& done) {
           if (pg_error_of(done)) {
             subscribe_later();
           } else if (!done->is_pooled) {
             listener_.on_listening(true);
           }
         });
  }

  void subscribe_later() {
    retry_ = loop_->after(kPgListenRetry, [this] { subscribe(); });
  }

  void on_notification(std::string_view text) {
    if (text.empty()) {
      loop_->soon(alive_.only([this] { listener_.on_listening(false); }));
      subscribe_later();
    } else {
      listener_.on_news(std::string(text.substr(text.find(' ') + 1)),
                        number_in<std::uint64_t>(text));
    }
  }

  static std::mt19937_64 seeded() {
    std::random_device device;
    std::seed_seq seed{device(), device(), device(), device()};
    return std::mt19937_64(seed);
  }

  const std::shared_ptr<PluginLoop> loop_;
  const Result<PgAddress> address_;
  std::mt19937_64 random_ = seeded();
  EarlyRead early_;
  std::set<std::string> prepared_names_;
  std::deque<Write> updates_;
  std::size_t updates_running_ = 0;
  std::string channel_;
  Listener listener_;
  PluginLoop::Timer retry_;
  bool awaits_room_ = false;  // The client listens as soon as it may keep a connection.
  PgHealth health_;
  std::weak_ptr<PgConnection> newest_;
  Alive alive_;
  CallPool<PgConnection> pool_;
  PgConnectionUse use_{*loop_, pool_, health_};
  PgTable table_;
  PgStandbys standbys_{*loop_, pool_};
};

}  // namespace

extern "C" [[gnu::visibility("default")]] void dexlock_postgresql_make(
    const CasStoreOptions& options, const std::shared_ptr<PluginLoop>& loop,
    std::unique_ptr<CasStore>& made) {
  made = std::make_unique<PgStore>(options, loop);
}

}  // namespace dexlock
