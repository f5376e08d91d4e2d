// The adapter that stores each key as an object in an S3 bucket.
#include <fmt/format.h>

#include <mutex>
#include <random>

#include "client/backends/s3/plugin/s3_api.hpp"
#include "client/backends/s3/plugin/s3_findings.hpp"
#include "client/backends/s3/plugin/s3_response.hpp"
#include "client/backends/s3/rules/bucket_keys.hpp"

namespace dexlock {
namespace {

constexpr int kS3Racers = 8;
// The probe's two writes overlap with the read of the lock.
constexpr std::size_t kS3FirstCalls = 3;

// Stores or finds the result of a probe, so that a new link does not delay a renewal with another.
std::optional<EtagForm> cached_s3_proof(const std::string& address, std::optional<EtagForm> form) {
  struct Cache {
    std::mutex mutex;
    std::map<std::string, std::optional<EtagForm>> forms;
  };
  static auto* const cache = new Cache;  // A thread may use it while the program exits.
  const std::scoped_lock lock(cache->mutex);
  return form ? cache->forms[address] = form : cache->forms[address];
}

class S3Store final : public CasStore, private Bucket {
 public:
  using Findings = std::vector<StoreFinding>;

  S3Store(const S3Address& address, const CasStoreOptions& options,
          std::shared_ptr<PluginLoop> loop)
      : loop_(std::move(loop)),
        address_(options.address),
        prefix_(address.prefix),
        api_(address, options, *loop_),
        keys_(*this, cached_s3_proof(address_, {})) {}

  void read(const std::string& key, Handler<CasRead> handler) override { keys_.read(key, handler); }

  void write(CasWrite change, Handler<CasWritten> handler) override {
    keys_.with_proof(unless_failed(handler, [this, change, handler](EtagForm form) {
      cached_s3_proof(address_, form);
      keys_.write(change, handler);
    }));
  }

  // If this probe fails, the first write starts another one.
  void prepare_for_writes() override {
    if (!keys_.has_proof()) {
      api_.expect_calls(kS3FirstCalls);
      keys_.with_proof([this](const Result<EtagForm>& form) {
        cached_s3_proof(address_, form ? std::optional(*form) : std::nullopt);
      });
    }
  }

  void list(const CasRange& range, Handler<Page> handler) override {
    const std::string cursor = range.cursor;
    S3Request request{
        .query = {{"list-type", "2"}, {"prefix", prefix_ + std::string(kCasLockPrefix)}}};
    if (!cursor.empty()) {
      request.query["continuation-token"] = cursor;
    }
    api_.call(std::move(request), unless_failed(handler, [=, this](const HttpResponse& response) {
                handler(response.status == 200 ? parse_s3_page(response.body, prefix_, cursor)
                                               : std::unexpected(api_.error_of(response)));
              }));
  }

  // S3 has no notifications, so waiters poll.
  void listen(const std::string& /*mailbox*/, Listener /*listener*/) override {}

  void examine(Handler<Findings> handler) override {
    const auto then = [this, handler](const Result<int>& winners) {
      read_settings({judge_s3_race(winners, kS3Racers)}, handler);
    };
    keys_.with_proof(unless_failed(then, [this, then](EtagForm form) { race(form, then); }));
  }

  [[nodiscard]] std::string why_waiting() const override { return api_.why_waiting(); }
  [[nodiscard]] bool awaits_credentials() const override { return api_.awaits_credentials(); }

 private:
  void get(const std::string& key, Handler<BucketObject> handler) override {
    api_.call({.object = prefix_ + s3_object_name(key)},
              unless_failed(handler, [this, handler](const HttpResponse& response) {
                if (const auto etag = etag_of(response); etag || is_s3_key_absent(response)) {
                  handler(etag ? BucketObject{*etag, response.body} : BucketObject{});
                } else {
                  handler(std::unexpected(etag.error()));
                }
              }));
  }

  void put(const std::string& key, const std::string& if_match, std::string body,
           Handler<BucketWrite> handler) override {
    S3Request request = s3_write_request(api_.address(), key, if_match, std::move(body));
    api_.call(
        std::move(request), unless_failed(handler, [this, handler](const HttpResponse& response) {
          const bool has_lost =
              response.status == 412 || is_s3_key_absent(response) ||
              (response.status == 409 && s3_error_code(response) == "ConditionalRequestConflict");
          if (has_lost) {
            handler(BucketWrite{.etag = {}, .has_failed_condition = response.status == 412});
          } else if (const auto etag = etag_of(response)) {
            handler(BucketWrite{.etag = *etag});
          } else {
            handler(std::unexpected(etag.error()));
          }
        }));
  }

  void after(std::chrono::milliseconds pause, std::function<void()> then) override {
    pause_ = loop_->after(pause, std::move(then));
  }

  std::string new_nonce() override {
    return fmt::format("{:08x}{:08x}{:08x}{:08x}", random_(), random_(), random_(), random_());
  }

  [[nodiscard]] Result<std::string> etag_of(const HttpResponse& response) const {
    return response.status == 200 ? s3_etag(response) : std::unexpected(api_.error_of(response));
  }

  // Counts the winners among writes with the same condition. The reads open their connections.
  void race(EtagForm form, const Handler<int>& handler) {
    struct Race {
      int reads = 0;
      int writes = 0;
      int winners = 0;
    };
    const auto state = std::make_shared<Race>();
    const auto on_written = [state, handler](const Result<CasWritten>& written) {
      state->winners += written && *written ? 1 : 0;
      if (++state->writes == kS3Racers) {
        written || state->winners > 0 ? handler(state->winners)
                                      : handler(std::unexpected(written.error()));
      }
    };
    const auto write_all = unless_failed(handler, [=, this](const BucketObject& seen) {
      for (int racer = 0; racer < kS3Racers; ++racer) {
        put_text("race", seen.etag, form, "dex-lock-race-1", on_written);
      }
    });
    for (int racer = 0; racer < kS3Racers; ++racer) {
      get("race", [state, write_all](const Result<BucketObject>& seen) {
        if (++state->reads == kS3Racers) {
          write_all(seen);
        }
      });
    }
  }

  void read_settings(const Findings& found, const Handler<Findings>& handler) {
    const std::string setting = kS3Settings.at(found.size() - 1);
    api_.call({.query = {{setting, ""}}},
              unless_failed(handler, [=, this](const HttpResponse& response) {
                Findings more = found;
                more.push_back(judge_s3_setting(setting, response, prefix_));
                more.size() > kS3Settings.size() ? handler(more) : read_settings(more, handler);
              }));
  }

  const std::shared_ptr<PluginLoop> loop_;
  const std::string address_;
  const std::string prefix_;
  std::random_device random_;
  S3Api api_;
  BucketKeys keys_;
  PluginLoop::Timer pause_;
};

}  // namespace

// The configuration has already checked the address.
extern "C" [[gnu::visibility("default")]] void dexlock_s3_make(
    const CasStoreOptions& options, const std::shared_ptr<PluginLoop>& loop,
    std::unique_ptr<CasStore>& made) {
  made = std::make_unique<S3Store>(parse_s3_address(options.address).value(), options, loop);
}

}  // namespace dexlock
