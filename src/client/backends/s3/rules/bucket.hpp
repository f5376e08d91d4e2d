// The calls that dex-lock needs from an object store, and the format of its objects. The code in
// this folder is inline, because both the plugin and the tests use it.
//
// Threads: as CasStore.
#pragma once

#include "client/backends/cas/rules/store.hpp"

namespace dexlock {

inline constexpr std::size_t kObjectNonceBytes = 32;
// A body is a text and a nonce, each on its own line. A tombstone has an empty text.
inline constexpr std::size_t kTombstoneBytes = kObjectNonceBytes + 2;

struct BucketObject {
  std::string etag;  // This has no quotes, and is empty if the object is absent.
  std::string body;

  [[nodiscard]] bool has_nonce() const {
    return body.size() >= kTombstoneBytes && body.ends_with('\n') &&
           body[body.size() - kTombstoneBytes] == '\n';
  }
  [[nodiscard]] bool is_tombstone() const { return body.size() == kTombstoneBytes && has_nonce(); }
  [[nodiscard]] std::string text() const {
    return has_nonce() ? body.substr(0, body.size() - kTombstoneBytes) : body;
  }
};

// Some servers only match an ETag that has no quotes.
enum class EtagForm { quoted, bare };

struct BucketWrite {
  CasWritten etag;  // This is empty if the write was refused.
  // Only the status 412 sets this. A server can refuse a write with 409 or 404 without having
  // looked at its condition.
  bool has_failed_condition = false;
};

class Bucket {
 public:
  Bucket() = default;
  Bucket(const Bucket&) = delete;
  Bucket& operator=(const Bucket&) = delete;
  virtual ~Bucket() = default;

  virtual void get(const std::string& key, CasStore::Handler<BucketObject> handler) = 0;
  // If `if_match` is empty, the object must be absent.
  virtual void put(const std::string& key, const std::string& if_match, std::string body,
                   CasStore::Handler<BucketWrite> handler) = 0;
  // Returns kObjectNonceBytes random characters.
  virtual std::string new_nonce() = 0;
  // Only one call may be waiting at a time.
  virtual void after(std::chrono::milliseconds pause, std::function<void()> then) = 0;

  // Equal bodies get equal ETags, so the nonce keeps a key from having a version twice.
  void try_text(const std::string& key, const std::string& etag, EtagForm form,
                const std::string& text, CasStore::Handler<BucketWrite> handler) {
    put(key, etag.empty() || form == EtagForm::bare ? etag : '"' + etag + '"',
        text + '\n' + new_nonce() + '\n', std::move(handler));
  }

  // This treats every refusal as a lost race. The result is the new ETag.
  void put_text(const std::string& key, const std::string& etag, EtagForm form,
                const std::string& text, CasStore::Handler<CasWritten> handler) {
    try_text(key, etag, form, text,
             [handler = std::move(handler)](const Result<BucketWrite>& write) {
               write ? handler(write->etag) : handler(std::unexpected(write.error()));
             });
  }
};

// Returns a handler that passes an error to `handler`, and a value to `then`.
template <class Handler, class Then>
auto unless_failed(Handler handler, Then then) {
  return [handler = std::move(handler), then = std::move(then)](const auto& result) {
    result ? then(*result) : handler(std::unexpected(result.error()));
  };
}

}  // namespace dexlock
