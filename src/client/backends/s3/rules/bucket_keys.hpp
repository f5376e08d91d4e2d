// Implements the reads and writes of CasStore on a bucket.
//
// Never does: write before the server has passed the probe, or delete an object. Some servers
//             ignore conditions on a deletion, and on a write to an absent object.
// Threads:    as CasStore.
#pragma once

#include "client/backends/s3/rules/condition_probe.hpp"

namespace dexlock {

class BucketKeys {
 public:
  // `proven` is the result of an earlier probe in this process.
  BucketKeys(Bucket& bucket, std::optional<EtagForm> proven)
      : bucket_(bucket), form_(proven), probe_(bucket, [this](const Result<EtagForm>& form) {
          form_ = form ? std::optional(*form) : std::nullopt;
          for (const auto& handler : std::exchange(waiting_, {})) {
            handler(form);
          }
        }) {}

  // Probes the server unless it has passed already. In that case, `handler` is called immediately.
  void with_proof(CasStore::Handler<EtagForm> handler) {
    if (form_) {
      handler(*form_);
      return;
    }
    waiting_.push_back(std::move(handler));
    if (waiting_.size() == 1) {
      probe_.start();
    }
  }

  [[nodiscard]] bool has_proof() const { return form_.has_value(); }

  void read(const std::string& key, const CasStore::Handler<CasRead>& handler) {
    bucket_.get(key, unless_failed(handler, [handler](const BucketObject& seen) {
                  handler(seen.is_tombstone() ? CasRead{}
                                              : CasRead{.version = seen.etag, .text = seen.text()});
                }));
  }

  void write(const CasWrite& change, const CasStore::Handler<CasWritten>& handler) {
    with_proof(unless_failed(handler, [this, change, handler](EtagForm form) {
      const std::string text = change.text.value_or("");
      change.version.empty() ? create(change.key, form, text, handler)
                             : bucket_.put_text(change.key, change.version, form, text, handler);
    }));
  }

 private:
  // A key with a tombstone counts as absent, so replacing that tombstone is a creation too.
  void create(const std::string& key, EtagForm form, const std::string& text,
              const CasStore::Handler<CasWritten>& handler) {
    const auto on_read = unless_failed(handler, [=, this](const BucketObject& seen) {
      seen.is_tombstone() ? bucket_.put_text(key, seen.etag, form, text, handler)
                          : handler(CasWritten{});
    });
    bucket_.put_text(key, {}, form, text,
                     unless_failed(handler, [=, this](const CasWritten& written) {
                       written ? handler(written) : bucket_.get(key, on_read);
                     }));
  }

  Bucket& bucket_;
  std::optional<EtagForm> form_;
  ConditionProbe probe_;
  std::vector<CasStore::Handler<EtagForm>> waiting_;
};

}  // namespace dexlock
