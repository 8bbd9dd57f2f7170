#include "balancer/challenges.h"

#include "base/letters.h"
#include "io/certificates.h"

#include <openssl/ssl.h>

#include <algorithm>
#include <utility>

namespace nl::balancer {
namespace {

constexpr std::string_view kChallengePath = "/.well-known/acme-challenge/";
constexpr std::string_view kChallengeProtocol = "acme-tls/1";

bool is_challenge_token(std::string_view text) {
    return !text.empty() && text.size() <= Challenges::kTokenMax &&
           std::ranges::all_of(text, [](char c) {
               return (lower_case(c) >= 'a' && lower_case(c) <= 'z') || (c >= '0' && c <= '9') ||
                      c == '-' || c == '_';
           });
}

/// Returns the ex_data index that marks a connection as a challenge.
int challenge_mark() {
    static const int index = SSL_get_ex_new_index(0, nullptr, nullptr, nullptr, nullptr);
    return index;
}

int note_challenge(SSL* ssl, int* /*alert*/, void* /*argument*/) {
    const unsigned char* list = nullptr;
    std::size_t size = 0;
    // A CA offers only this protocol, preceded by two length fields that total three bytes.
    if (SSL_client_hello_get0_ext(
            ssl, TLSEXT_TYPE_application_layer_protocol_negotiation, &list, &size
        ) == 1 &&
        size == kChallengeProtocol.size() + 3 &&
        std::string_view(reinterpret_cast<const char*>(list), size).ends_with(kChallengeProtocol)) {
        SSL_set_ex_data(ssl, challenge_mark(), ssl);
    }
    return SSL_CLIENT_HELLO_SUCCESS;
}

int choose_challenge_protocol(
    SSL* /*ssl*/,
    const unsigned char** out,
    unsigned char* out_size,
    const unsigned char* /*in*/,
    unsigned int /*in_size*/,
    void* /*argument*/
) {
    *out = reinterpret_cast<const unsigned char*>(kChallengeProtocol.data());
    *out_size = static_cast<unsigned char>(kChallengeProtocol.size());
    return SSL_TLSEXT_ERR_OK;
}

/// Returns null if the name or digest is invalid.
std::shared_ptr<SSL_CTX> challenge_context(const std::string& name, const std::string& digest) {
    const auto pair = io::make_challenge_certificate(name, digest);
    std::shared_ptr<SSL_CTX> out(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
    if (!pair || !out || !io::peer::use_identity(out.get(), pair->certificate, pair->key)) {
        return nullptr;
    }
    SSL_CTX_set_alpn_select_cb(out.get(), &choose_challenge_protocol, nullptr);
    return out;
}

}  // namespace

void Challenges::publish(std::shared_ptr<const routing::Table> table) {
    const std::lock_guard lock(mutex_);
    table_.swap(table);
}

void Challenges::replace(const std::string& thumbprint, const StringMap& digests) {
    // Generate keys without the lock, because no other thread writes the map.
    Map<Handshake> handshakes;
    for (const auto& [name, digest] : digests) {
        const auto known = handshakes_.find(name);
        if (known != handshakes_.end() && known->second.digest == digest) {
            handshakes.insert(*known);
        } else if (auto context = challenge_context(name, digest)) {
            handshakes.emplace(name, Handshake{digest, std::move(context)});
        }
    }
    const std::lock_guard lock(mutex_);
    thumbprint_ = thumbprint;
    handshakes_.swap(handshakes);
}

std::string Challenges::http_challenge_response(std::string_view host, std::string_view path)
    const {
    if (!path.starts_with(kChallengePath)) {
        return {};
    }
    const std::string_view token = path.substr(kChallengePath.size());
    const std::lock_guard lock(mutex_);
    if (!is_challenge_token(token) || thumbprint_.empty() || !table_ || !table_->has_host(host)) {
        return {};
    }
    // A service that publishes this very path orders its own certificates.
    if (const int at = table_->find(host, path); at >= 0) {
        const routing::Route& route = table_->entries()[static_cast<std::size_t>(at)].route;
        if (route.host == host && (route.path + "/").starts_with(kChallengePath)) {
            return {};
        }
    }
    return std::string(token) + "." + thumbprint_;
}

void Challenges::watch_hellos(SSL_CTX* context) {
    SSL_CTX_set_client_hello_cb(context, &note_challenge, nullptr);
}

bool Challenges::handle_challenge_handshake(SSL* ssl) const {
    const char* requested = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
    if (requested == nullptr || SSL_get_ex_data(ssl, challenge_mark()) == nullptr) {
        return false;
    }
    const std::string name = lower_case(requested);
    const std::lock_guard lock(mutex_);
    const auto found = handshakes_.find(name);
    return found != handshakes_.end() && table_ && table_->has_host(name) &&
           SSL_set_SSL_CTX(ssl, found->second.context.get()) != nullptr;
}

}  // namespace nl::balancer
