// Tests whether a server honors the conditions of writes. All clients share the object `probe`. The
// first one stores the form of ETag that works, and later ones only make writes that must fail.
//
// Threads: as CasStore.
#pragma once

#include "client/backends/s3/rules/bucket.hpp"

namespace dexlock {

class ConditionProbe {
 public:
  ConditionProbe(Bucket& bucket, CasStore::Handler<EtagForm> handler)
      : bucket_(bucket), handler_(std::move(handler)) {}

  // This may be called again after the handler.
  void start() {
    rounds_ = 0;
    read();
  }

 private:
  static constexpr const char* kKey = "probe";
  static constexpr const char* kUnproven = "dex-lock-probe-1 -";
  static constexpr int kRoundsMax = 6;

  static std::string proof_of(EtagForm form) {
    return form == EtagForm::bare ? "dex-lock-probe-1 bare" : "dex-lock-probe-1 quoted";
  }

  void read() {
    if (++rounds_ > kRoundsMax) {
      refuse("rejects conditional writes whose condition holds");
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

  void expect_refusals(const std::string& wrong_etag, EtagForm form) {
    const auto on_replaced = [this, form](bool is_written) {
      is_written ? refuse("ignores If-Match in conditional writes") : handler_(form);
    };
    put({}, form, kUnproven, [=, this](bool is_written) {
      is_written ? refuse("ignores If-None-Match in conditional writes")
                 : put(wrong_etag, form, kUnproven, on_replaced);
    });
  }

  void put(const std::string& etag, EtagForm form, const std::string& text,
           const std::function<void(bool)>& then) {
    bucket_.put_text(
        kKey, etag, form, text,
        unless_failed(handler_, [then](const CasWritten& written) { then(written.has_value()); }));
  }

  void refuse(const std::string& why) {
    handler_(
        fail(Errc::bad_config, "the server " + why +
                                   ", so it cannot keep locks safely; use a server that docs/s3.md "
                                   "lists, and check that no proxy changes the requests"));
  }

  Bucket& bucket_;
  const CasStore::Handler<EtagForm> handler_;
  int rounds_ = 0;
};

}  // namespace dexlock
