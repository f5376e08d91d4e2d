#include "net/http/http_stream.hpp"

#include <utility>

#include "net/tls/openssl_tls.hpp"

namespace dexlock {

HttpStream::HttpStream(PluginLoop& loop, HttpRoutePtr route, Handlers handlers)
    : loop_(loop), route_(std::move(route)), handlers_(std::move(handlers)) {
  const auto& proxy = route_->proxy;
  const auto on_end = [this](const std::string& why) {
    end(Errc::no_quorum,
        why + "; " +
            (route_->proxy ? route_->proxy->remedy
                           : "check the network, and the address in " + route_->source));
  };
  wire_ =
      loop_.connect(proxy ? proxy->host : route_->host, proxy ? proxy->port : route_->port,
                    {.on_open = [this] { on_connected(); },
                     .on_bytes = [this](std::string_view bytes) { receive(std::string(bytes)); },
                     .on_end = on_end});
}

void HttpStream::on_connected() {
  if (const auto& proxy = route_->proxy) {
    // Like kubectl, this verifies the proxy with the server's authorities.
    if (proxy->kind == HttpProxy::Kind::https) {
      layers_.emplace_back().tls = route_->tls->begin(proxy->host);
    }
    layers_.emplace_back().tunnel.emplace(*proxy, *route_);
  }
  if (route_->tls) {
    const std::string& name = route_->tls_name;
    layers_.emplace_back().tls = route_->tls->begin(name.empty() ? route_->host : name);
  }
  receive({});
}

// The bytes that arrived before an error or the end are still delivered.
void HttpStream::receive(std::string bytes) {
  Result<bool> continues = true;
  std::size_t ended_layer = 0;
  for (std::size_t index = 0; index < layers_.size(); ++index) {
    if (index == open_layers_) {
      if (!open_layer(index, std::exchange(bytes, {}))) {
        break;
      }
      ++open_layers_;
    }
    if (const auto& tls = layers_[index].tls) {
      tls->received(std::exchange(bytes, {}));
      if (auto more = tls->open(bytes); !more.value_or(false)) {
        continues = std::move(more);
        ended_layer = index;
      }
    }
  }
  if (open_layers_ == layers_.size() && !std::exchange(is_open_, true)) {
    handlers_.on_open();
  }
  if (!bytes.empty()) {
    handlers_.on_bytes(bytes);
  }
  if (!continues) {
    end_tls(ended_layer, continues.error());
  } else if (!*continues) {
    end(Errc::no_quorum, "it closed the connection; check whether it is restarting");
  }
}

// Continues the layer's handshake, and returns true if it is complete.
bool HttpStream::open_layer(std::size_t index, std::string_view received) {
  Layer& layer = layers_[index];
  if (layer.tunnel) {
    const auto next = layer.tunnel->advance(received);
    next ? send_below(index, *next)
         : end(next.error().code, next.error().text + "; " + route_->proxy->remedy);
    return layer.tunnel->is_done();
  }
  if (!layer.tls) {
    end(Errc::bad_config, "cannot start TLS; check the server's name in " + route_->source);
    return false;
  }
  layer.tls->received(received);
  const auto done = layer.tls->shake_hands();
  send_below(index + 1, {});
  if (!done) {
    end_tls(index, done.error());
  }
  return done.value_or(false);
}

void HttpStream::send_below(std::size_t index, std::string bytes) {
  for (; index > 0; --index) {
    if (const auto& tls = layers_[index - 1].tls) {
      if (const auto sealed = tls->seal(std::exchange(bytes, {})); !sealed) {
        loop_.soon(alive_.only([this, why = sealed.error().text] { end(Errc::no_quorum, why); }));
        return;
      }
      tls->take_to_send(bytes);
    }
  }
  if (wire_ && !bytes.empty()) {
    wire_->send(std::move(bytes));
  }
}

// The advice after the semicolon is for dex-lock's own servers, so it is replaced.
void HttpStream::end_tls(std::size_t index, const Error& error) {
  const bool is_proxy = index + 1 < layers_.size();
  const std::string why = (is_proxy ? "TLS to the proxy failed: " : "") +
                          error.text.substr(0, error.text.find(';')) + "; ";
  switch (openssl_failure(*layers_[index].tls)) {
    case TlsFailure::peer_dates:
      end(Errc::not_permitted, why + "check this host's clock, or have that certificate renewed");
      break;
    case TlsFailure::peer_untrusted:
      end(Errc::not_permitted, why + route_->trust_remedy);
      break;
    case TlsFailure::own_certificate:
      end(Errc::not_permitted, why + "check the client certificate of " + route_->source);
      break;
    case TlsFailure::other:
      end(Errc::no_quorum,
          why + (is_proxy ? route_->proxy->remedy
                          : "check the address and the TLS settings of " + route_->source));
      break;
  }
}

void HttpStream::end(Errc code, const std::string& why) {
  if (wire_) {
    wire_.reset();
    handlers_.on_end({code, route_->title + ": " + why});
  }
}

}  // namespace dexlock
