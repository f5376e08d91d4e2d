#include "client/backends/etcd/etcd_files.hpp"

#include <algorithm>
#include <limits>
#include <tuple>
#include <utility>

#include "base/fields.hpp"
#include "base/try.hpp"
#include "net/pem_file.hpp"
#include "os/config_file.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kRememberedBytesMax = 64;

Result<std::string> text_in(const std::filesystem::path& file) {
  TRY_ASSIGN(auto content, read_config_file(file));
  if (!content) {
    return refuse_config(file, "is missing, but the options file refers to it");
  }
  return std::move(*content);
}

}  // namespace

Result<EtcdAccess> read_etcd_access(std::vector<std::string> endpoints, const TlsFiles* files,
                                    const std::filesystem::path& user_file) {
  EtcdAccess access{.service = {.endpoints = std::move(endpoints), .tls = files != nullptr}};
  if (files != nullptr) {
    for (const auto& [kind, file, text] :
         {std::tuple(PemKind::certificate, files->authority, &access.service.authority),
          std::tuple(PemKind::certificate, files->certificate, &access.service.certificate),
          std::tuple(PemKind::key, files->key, &access.service.key)}) {
      if (!file.empty()) {
        TRY_ASSIGN(*text, text_in(file));
        TRY(check_pem(kind, file, *text));
      }
    }
  }
  if (!user_file.empty()) {
    TRY_ASSIGN(auto content, text_in(user_file));
    TRY_ASSIGN(const auto text, config_text(user_file, content));
    const std::string line = text.substr(0, text.find('\n'));
    const auto colon = line.find(':');
    if (colon == std::string::npos || colon == 0) {
      return refuse_config(user_file, "the first line must be NAME:PASSWORD");
    }
    access.user = line.substr(0, colon);
    access.password = line.substr(colon + 1);
  }
  return access;
}

EtcdRemembered remembered_etcd(const StatePath& file) {
  const auto text = file.empty() ? std::nullopt : file.read_terminated(kRememberedBytesMax);
  const auto parts = text ? split_fields(*text, ' ', 3) : std::nullopt;
  if (!parts || parts->size() != 3) {
    return {};
  }
  const auto revision = parse_number((*parts)[0], std::numeric_limits<std::int64_t>::max());
  const auto endpoint = parse_number((*parts)[1], kSmallNumberMax);
  const auto cluster = parse_number((*parts)[2], std::numeric_limits<std::uint64_t>::max());
  return revision && endpoint && cluster
             ? EtcdRemembered{static_cast<std::int64_t>(*revision), *endpoint, *cluster}
             : EtcdRemembered{};
}

void remember_etcd(const StatePath& file, EtcdRemembered remembered) {
  const EtcdRemembered before = remembered_etcd(file);
  remembered.revision = std::max(remembered.revision, before.revision);
  if (file.empty() || remembered == before) {
    return;
  }
  std::string text;
  append(text, remembered.revision, ' ', remembered.endpoint, ' ', remembered.cluster, '\n');
  // Every command writes this file, so it is not synced.
  static_cast<void>(file.host().replace(file.path(), text, HostState::Lifetime::best_effort));
}

}  // namespace dexlock
