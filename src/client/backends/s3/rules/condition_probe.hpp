// Tests whether a server honors the conditions of writes. All clients share the object `probe`. The
// first one stores the form of ETag that works, and later ones only make writes that must fail.
//
// Invariants: the server passes only after it has answered 412 for each of the two conditions.
// Threads:    as CasStore.
#pragma once

#include <chrono>
#include <vector>

#include "client/backends/s3/rules/bucket.hpp"

namespace dexlock {

class ConditionProbe {
 public:
  ConditionProbe(Bucket& bucket, CasStore::Handler<EtagForm> handler)
      : bucket_(bucket), handler_(std::move(handler)) {}

  // This may be called again after the handler.
  void start() {
    rounds_ = conflicts_ = 0;
    unproven_ = {kIfNoneMatch, kIfMatch};
    read();
  }

 private:
  static constexpr const char* kKey = "probe";
  static constexpr const char* kUnproven = "dex-lock-probe-1 -";
  static constexpr const char* kIfNoneMatch = "If-None-Match";
  static constexpr const char* kIfMatch = "If-Match";
  static constexpr int kRoundsMax = 6;
  static constexpr int kConflictsMax = 10;
  static constexpr std::size_t kPauseStepMs = 80;

  static std::string proof_of(EtagForm form) {
    return form == EtagForm::bare ? "dex-lock-probe-1 bare" : "dex-lock-probe-1 quoted";
  }

  void read() {
    if (++rounds_ > kRoundsMax) {
      handler_(unsafe_server("rejects conditional writes whose condition holds"));
      return;
    }
    bucket_.get(kKey, unless_failed(handler_, [this](const BucketObject& seen) {
                  const EtagForm form =
                      seen.text() == proof_of(EtagForm::bare) ? EtagForm::bare : EtagForm::quoted;
                  if (seen.etag.empty()) {
                    put({}, form, kUnproven, [this](bool) { read(); });
                  } else if (seen.text() == proof_of(form)) {
                    expect_refusals(bucket_.new_nonce(), form);
                  } else {
                    replace(seen.etag, form);
                  }
                }));
  }

  void replace(const std::string& etag, EtagForm form) {
    put(etag, form, proof_of(form), [this, etag, form](bool is_written) {
      if (is_written) {
        expect_refusals(etag, form);
      } else {
        form == EtagForm::quoted ? replace(etag, EtagForm::bare) : read();
      }
    });
  }

  // Both conditions are false whatever the other write does, so the two are sent together. They
  // may collide, so they are sent one at a time after any conflict.
  void expect_refusals(const std::string& wrong_etag, EtagForm form) {
    const std::vector<std::string> headers =
        conflicts_ == 0 ? unproven_ : std::vector{unproven_.front()};
    open_writes_ = headers.size();
    verdict_ = form;
    has_conflict_ = false;
    for (const std::string& header : headers) {
      bucket_.try_text(kKey, header == kIfMatch ? wrong_etag : "", form, kUnproven,
                       [=, this](const Result<BucketWrite>& write) {
                         note_reply(header, write);
                         if (--open_writes_ == 0) {
                           conclude(wrong_etag, form);
                         }
                       });
    }
  }

  void note_reply(const std::string& header, const Result<BucketWrite>& write) {
    if (!write) {
      verdict_ = verdict_ ? std::unexpected(write.error()) : verdict_;
    } else if (write->etag) {
      verdict_ = unsafe_server("ignores " + header + " in conditional writes");
    } else if (write->has_failed_condition) {
      std::erase(unproven_, header);
    } else {
      has_conflict_ = true;
    }
  }

  void conclude(const std::string& wrong_etag, EtagForm form) {
    if (!verdict_ || unproven_.empty()) {
      handler_(verdict_);
    } else if (has_conflict_) {
      repeat_after_conflict([=, this] { expect_refusals(wrong_etag, form); });
    } else {
      expect_refusals(wrong_etag, form);
    }
  }

  // The first conflict is usually between this probe's own writes. Later ones are with other
  // clients, which a random pause separates.
  void repeat_after_conflict(const std::function<void()>& repeat) {
    if (++conflicts_ > kConflictsMax) {
      handler_(fail(Errc::no_quorum,
                    "cannot confirm that the server honors conditional writes, because it keeps "
                    "answering 409 or 404 instead of 412; try again, and if this persists, use a "
                    "server that docs/s3.md lists"));
      return;
    }
    const std::size_t longest = kPauseStepMs * static_cast<std::size_t>(conflicts_ - 1);
    const std::size_t pause = std::hash<std::string>()(bucket_.new_nonce()) % (longest + 1);
    bucket_.after(std::chrono::milliseconds(pause), repeat);
  }

  // `then` is only called if the server has stored the text, or has found the condition false.
  void put(const std::string& etag, EtagForm form, const std::string& text,
           const std::function<void(bool)>& then) {
    bucket_.try_text(kKey, etag, form, text,
                     unless_failed(handler_, [this, then](const BucketWrite& write) {
                       if (write.etag || write.has_failed_condition) {
                         then(write.etag.has_value());
                       } else {
                         --rounds_;
                         repeat_after_conflict([this] { read(); });
                       }
                     }));
  }

  static std::unexpected<Error> unsafe_server(const std::string& why) {
    return fail(Errc::bad_config,
                "the server " + why +
                    ", so it cannot keep locks safely; use a server that docs/s3.md "
                    "lists, and check that no proxy changes the requests");
  }

  Bucket& bucket_;
  const CasStore::Handler<EtagForm> handler_;
  int rounds_ = 0;
  int conflicts_ = 0;
  bool has_conflict_ = false;  // This applies to the writes that were sent last.
  std::vector<std::string> unproven_;
  std::size_t open_writes_ = 0;
  Result<EtagForm> verdict_;
};

}  // namespace dexlock
