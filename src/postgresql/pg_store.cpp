// The compare-and-swap store in one PostgreSQL table. No statement relies on the state of a
// session, so a pooler may run each on another one.
#include <charconv>
#include <deque>
#include <random>
#include <set>
#include <utility>

#include "cas/store.hpp"
#include "postgresql/pg_connection.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kNoTable = "42P01";
constexpr std::size_t kPgPageKeys = 5000;
constexpr std::chrono::seconds kPgListenRetry{1};
// Updates wait while this many statements with updates are running, and then share one commit.
constexpr std::size_t kPgUpdatesRunningMax = 4;
constexpr std::size_t kPgBatchMax = 64;
constexpr std::size_t kPgParametersMax = 7;

constexpr const char* kCreateTable =
    R"(CREATE TABLE IF NOT EXISTS dex_lock (key text COLLATE "C" PRIMARY KEY, )"
    "version bigint NOT NULL, value text NOT NULL)";

// The name of a WAL file starts with the timeline. The control file lags after a promotion.
constexpr const char* kTimeline =
    "('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::bigint";

// Besides checking the timeline, these conditions override three settings for one transaction:
// - Without a synchronous commit, a crash loses writes and keeps the timeline.
// - Without warnings, a commit whose wait for the standby was cancelled would look replicated.
// - Without a lock timeout, abandoned writes pile up behind a commit that waits for the standby.
// Changing a setting is slow, so a direct connection sets the last two once, for its session.
std::string write_conditions() {
  return "starts_with(pg_walfile_name(pg_current_wal_lsn()), $2) AND "
         "(current_setting('synchronous_commit') NOT IN ('off', 'local') OR "
         "set_config('synchronous_commit', 'on', true) <> '') AND "
         "(current_setting('client_min_messages') = 'warning' OR "
         "set_config('client_min_messages', 'warning', true) <> '') AND "
         "(current_setting('lock_timeout') = '3s' OR set_config('lock_timeout', '3s', true) <> '')";
}

// Returns the start of the names of the timeline's WAL files.
std::string wal_prefix(std::uint32_t timeline) {
  std::string digits(8, '0');
  for (auto digit = digits.rbegin(); timeline != 0; ++digit, timeline /= 16) {
    *digit = std::string_view("0123456789ABCDEF")[timeline % 16];
  }
  return digits;
}

// Adds an element to the text of an array. The text must start as "{}".
void append_element(std::string& array, std::string_view element) {
  array.pop_back();
  array += array.size() > 1 ? ",\"" : "\"";
  for (const char c : element) {
    if (c == '"' || c == '\\') {
      array += '\\';
    }
    array += c;
  }
  array += "\"}";
}

// This skips locked rows, so batches cannot deadlock and a blocked row does not delay the others.
std::string batch_update_text() {
  return "UPDATE dex_lock AS t SET version = w.new, value = w.value FROM unnest($1::text[], "
         "$3::bigint[], $4::text[], $5::bigint[]) AS w (key, new, value, old), LATERAL (SELECT key "
         "FROM dex_lock WHERE key = w.key AND version = w.old FOR UPDATE SKIP LOCKED) AS free "
         "WHERE t.key = ANY ($1) AND t.key = free.key AND t.version = w.old AND (SELECT " +
         write_conditions() + ") RETURNING t.version";
}

template <class Number>
Number number_in(std::string_view text) {
  Number number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

Error error_of(const PgOutcome& outcome) {
  const std::string_view code = outcome.error_code();
  const std::string why = outcome.error_text();
  if (code == "42501") {
    return {Errc::not_permitted,
            why + "; create the table dex_lock and grant access to it as in docs/postgresql.md"};
  }
  if (code == kNoTable) {
    return {Errc::store_gone, "the table dex_lock was dropped, or is not in the search path"};
  }
  if (code == "55P03") {
    return {Errc::no_quorum,
            "another transaction keeps a row of dex_lock locked; check the synchronous standby, "
            "and look for open transactions in pg_stat_activity"};
  }
  if (code == "53100") {
    return {Errc::store_full, why + "; free some space on the database's disk"};
  }
  const bool is_lasting =
      code.starts_with("42") || code.starts_with("3F") || code.starts_with("0A");
  return {is_lasting ? Errc::bad_config : Errc::no_quorum,
          why + (is_lasting ? "; see the requirements in docs/postgresql.md" : "")};
}

std::vector<StoreFinding> findings_of(const PgOutcome& row) {
  using Level = StoreFinding::Level;
  std::vector<StoreFinding> found{
      {Level::ok, "server",
       "PostgreSQL " + row.at(0, 0) + (row.at(0, 1).empty() ? "" : ", table " + row.at(0, 1)) +
           (row.is_pooled ? "; waiters poll, because the connection goes through a pooler"
                          : "; waiters use LISTEN")}};
  if (row.at(0, 2) != "on") {
    found.push_back({Level::fail, "sync", "fsync is off, so a crash could give a lock two holders",
                     "set fsync = on"});
  }
  if (row.at(0, 3) == "u") {
    found.push_back({Level::fail, "sync", "the table is unlogged, so a crash empties it",
                     "run ALTER TABLE dex_lock SET LOGGED"});
  }
  if (!row.at(0, 4).empty()) {
    found.push_back({Level::ok, "sync",
                     "synchronous_standby_names is set; make sure that only a synchronous standby "
                     "can be promoted"});
  } else if (row.at(0, 5) != "0") {
    found.push_back({Level::warn, "sync",
                     "the standbys are asynchronous, so a failover can lose completed jobs, stored "
                     "values and freezes",
                     "set synchronous_standby_names, and always stop the old primary first"});
  }
  return found;
}

class PgStore final : public CasStore {
 public:
  PgStore(const CasStoreOptions& options, std::shared_ptr<PluginLoop> loop)
      : loop_(std::move(loop)),
        may_create_(options.may_create),
        pool_(*loop_, {.connections = 4, .backlog = 2},
              [this, url = options.address](ConnectionEvents events) {
                return std::make_shared<PgConnection>(*loop_, url, std::move(events));
              }) {}
  ~PgStore() override { alive_.forget(); }

  void read(const std::string& key, Handler<CasRead> handler) override {
    const bool is_root = key == kCasRootKey;
    const std::string text =
        std::string("SELECT version, value, ") + kTimeline +
        (is_root ? ", (SELECT system_identifier FROM pg_control_system())" : "") +
        " FROM (SELECT) AS one LEFT JOIN dex_lock ON key = $1";
    pool_.call({text, {key}, is_root ? nullptr : "dex_lock_read"},
               [this, key, is_root, handler = std::move(handler)](const Result<PgOutcome>& row) {
                 if (row && is_root && row->error_code() == kNoTable && !has_table_) {
                   may_create_ ? create_table(key, handler) : handler(CasRead{});
                 } else if (succeeded(row, handler)) {
                   has_table_ = true;
                   handler(CasRead{row->at(0, 0), row->at(0, 1),
                                   number_in<std::uint32_t>(row->at(0, 2)), row->at(0, 3)});
                 }
               });
  }

  void write(CasWrite change, Handler<CasWritten> handler) override {
    const bool is_plain_update = change.text && !change.version.empty() && !notifies(change);
    // A counter would repeat after a deletion.
    Write write{std::move(change), std::to_string(random_() >> 1U), std::move(handler)};
    if (is_plain_update) {
      updates_.push_back(std::move(write));
      send_updates();
    } else {
      send_alone(std::move(write), [] {});
    }
  }

  void list(const std::string& cursor, Handler<Page> handler) override {
    pool_.call(
        {"SELECT key FROM dex_lock WHERE key > $1 AND key < 'lock0' ORDER BY key LIMIT $2",
         {cursor.empty() ? std::string(kCasLockPrefix) : cursor, std::to_string(kPgPageKeys)}},
        [handler = std::move(handler)](const Result<PgOutcome>& rows) {
          if (!succeeded(rows, handler)) {
            return;
          }
          Page page;
          for (int row = 0; row < rows->rows(); ++row) {
            page.keys.push_back(rows->at(row, 0));
          }
          page.next = page.keys.size() == kPgPageKeys ? page.keys.back() : "";
          handler(std::move(page));
        });
  }

  void listen(const std::string& mailbox, Listener listener) override {
    channel_ = "dex_lock_" + mailbox;
    listener_ = std::move(listener);
    subscribe();
  }

  void examine(Handler<std::vector<StoreFinding>> handler) override {
    pool_.call({"SELECT current_setting('server_version'), relnamespace::regnamespace || '.' || "
                "relname, current_setting('fsync'), relpersistence, "
                "current_setting('synchronous_standby_names'), (SELECT count(*) FROM "
                "pg_stat_replication) FROM (SELECT) AS one LEFT JOIN pg_class ON oid = "
                "to_regclass('dex_lock')"},
               [handler = std::move(handler)](const Result<PgOutcome>& row) {
                 if (succeeded(row, handler)) {
                   handler(findings_of(*row));
                 }
               });
  }

 private:
  struct Write {
    CasWrite change;
    std::string version;
    Handler<CasWritten> handler;
  };

  static bool notifies(const CasWrite& change) {
    return change.is_news && !change.mailboxes.empty();
  }

  static void report(const Write& write, const Result<PgOutcome>& done) {
    if (done && done->error_code() == "40001") {
      write.handler(CasWritten());  // A stricter isolation level reports a lost race this way.
    } else if (done && !done->warning.empty()) {
      write.handler(fail(Errc::no_quorum, "the commit may not be replicated (" + done->warning +
                                              "); check the standby"));
    } else if (succeeded(done, write.handler)) {
      write.handler(done->has_affected_rows() ? CasWritten(write.version) : std::nullopt);
    }
  }

  void send_alone(Write write, std::function<void()> then) {
    PgStatement statement = statement_of(std::exchange(write.change, {}), write.version);
    pool_.call(std::move(statement),
               [write = std::move(write), then = std::move(then)](const Result<PgOutcome>& done) {
                 report(write, done);
                 then();
               });
  }

  void send_updates() {
    if (updates_.empty() || updates_running_ >= kPgUpdatesRunningMax) {
      return;
    }
    std::vector<Write> batch;
    const std::uint32_t timeline = updates_.front().change.timeline;
    while (!updates_.empty() && batch.size() < kPgBatchMax &&
           updates_.front().change.timeline == timeline) {
      batch.push_back(std::move(updates_.front()));
      updates_.pop_front();
    }
    ++updates_running_;
    const auto send_next = [this] {
      --updates_running_;
      send_updates();
    };
    batch.size() == 1 ? send_alone(std::move(batch.front()), send_next)
                      : send_together(std::move(batch), send_next);
  }

  // An update that the batch did not apply is sent again alone, because it may have been skipped.
  void send_together(std::vector<Write> batch, std::function<void()> then) {
    static const std::string kText = batch_update_text();
    std::vector<std::string> values{"{}", wal_prefix(batch.front().change.timeline), "{}", "{}",
                                    "{}"};
    for (const Write& write : batch) {
      append_element(values[0], write.change.key);
      append_element(values[2], write.version);
      append_element(values[3], *write.change.text);
      append_element(values[4], write.change.version);
    }
    pool_.call({kText, std::move(values), "dex_lock_batch"},
               [this, batch = std::move(batch),
                then = std::move(then)](const Result<PgOutcome>& done) mutable {
                 std::set<std::string> written;
                 for (int row = 0; done && row < done->rows(); ++row) {
                   written.insert(done->at(row, 0));
                 }
                 const bool has_run = done && done->error_code().empty();
                 for (Write& write : batch) {
                   has_run && !written.contains(write.version) ? send_alone(std::move(write), [] {})
                                                               : report(write, done);
                 }
                 then();
               });
  }

  // Reports an error to `handler`.
  template <class T>
  static bool succeeded(const Result<PgOutcome>& outcome, const Handler<T>& handler) {
    if (outcome && outcome->error_code().empty()) {
      return true;
    }
    handler(std::unexpected(outcome ? error_of(*outcome) : outcome.error()));
    return false;
  }

  static PgStatement statement_of(CasWrite change, const std::string& version) {
    static const std::string kIf = write_conditions();
    static const std::string kUpdate =
        "UPDATE dex_lock SET version = $3, value = $4 WHERE key = $1 AND version = $5 AND " + kIf;
    const std::string timeline = wal_prefix(change.timeline);
    if (!change.text) {
      return {"DELETE FROM dex_lock WHERE key = $1 AND version = $3 AND " + kIf,
              {change.key, timeline, change.version}};
    }
    std::vector<std::string> values;
    values.reserve(kPgParametersMax);
    values.insert(values.end(), {change.key, timeline, version});
    values.push_back(std::move(*change.text));
    if (change.version.empty()) {
      return {"INSERT INTO dex_lock (key, version, value) SELECT $1, $3::bigint, $4 WHERE " + kIf +
                  " ON CONFLICT DO NOTHING",
              std::move(values)};
    }
    values.push_back(change.version);
    if (!notifies(change)) {
      return {kUpdate, std::move(values), "dex_lock_update"};
    }
    values.push_back(std::to_string(change.news) + ' ' + change.key);
    values.emplace_back();
    for (const std::string& mailbox : change.mailboxes) {
      values.back() += (values.back().empty() ? "dex_lock_" : ",dex_lock_") + mailbox;
    }
    return {"WITH done AS (" + kUpdate +
                " RETURNING 1) SELECT pg_notify(channel, $6) FROM done, "
                "unnest(string_to_array($7, ',')) AS channel",
            std::move(values), "dex_lock_notify"};
  }

  void create_table(const std::string& key, const Handler<CasRead>& handler) {
    pool_.call({kCreateTable}, [this, key, handler](const Result<PgOutcome>& done) {
      const std::string_view code = done ? done->error_code() : "";
      // Another client has created it at the same moment.
      if (code == "23505" || code == "42P07" || code == "42710" || succeeded(done, handler)) {
        has_table_ = true;
        read(key, handler);
      }
    });
  }

  // Behind a pooler, LISTEN would stay with a session that other clients get.
  void subscribe() {
    pool_.call({"SELECT"}, [this](const Result<PgOutcome>& probe) {
      if (!probe) {
        subscribe_later();
      } else if (!probe->is_pooled) {
        pool_.call({.text = "LISTEN " + channel_,
                    .on_notification =
                        alive_.only([this](std::string_view text) { on_notification(text); })},
                   [this](const Result<PgOutcome>& done) {
                     done && done->error_code().empty() ? listener_.on_listening(true)
                                                        : subscribe_later();
                   });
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
  const bool may_create_;
  bool has_table_ = false;
  std::mt19937_64 random_ = seeded();
  std::deque<Write> updates_;
  std::size_t updates_running_ = 0;
  std::string channel_;
  Listener listener_;
  PluginLoop::Timer retry_;
  Alive alive_;
  CallPool<PgConnection> pool_;
};

}  // namespace

extern "C" [[gnu::visibility("default")]] void dexlock_postgresql_make(
    const CasStoreOptions& options, const std::shared_ptr<PluginLoop>& loop,
    std::unique_ptr<CasStore>& made) {
  made = std::make_unique<PgStore>(options, loop);
}

}  // namespace dexlock
