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

  // Both conditions are false whatever the other write does, so the two are sent together.
  void expect_refusals(const std::string& wrong_etag, EtagForm form) {
    open_writes_ = 2;
    verdict_ = form;
    expect_refusal({}, form, "If-None-Match");
    expect_refusal(wrong_etag, form, "If-Match");
  }

  void expect_refusal(const std::string& etag, EtagForm form, const std::string& header) {
    bucket_.put_text(kKey, etag, form, kUnproven,
                     [this, header](const Result<CasWritten>& written) {
                       if (written && *written) {
                         verdict_ = unsafe_server("ignores " + header + " in conditional writes");
                       } else if (!written && verdict_) {
                         verdict_ = std::unexpected(written.error());
                       }
                       if (--open_writes_ == 0) {
                         handler_(verdict_);
                       }
                     });
  }

  void put(const std::string& etag, EtagForm form, const std::string& text,
           const std::function<void(bool)>& then) {
    bucket_.put_text(
        kKey, etag, form, text,
        unless_failed(handler_, [then](const CasWritten& written) { then(written.has_value()); }));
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
  int open_writes_ = 0;
  Result<EtagForm> verdict_;
};

}  // namespace dexlock
