#include "balancer/certificates.h"

#include "base/check.h"
#include "base/letters.h"
#include "crypto/openssl_ptr.h"
#include "io/certificates.h"
#include "io/clock.h"

#include <openssl/err.h>
#include <openssl/tls1.h>

#include <algorithm>
#include <map>
#include <span>
#include <tuple>
#include <utility>

namespace nl::balancer {

struct Certificates::Set {
    struct One {
        std::shared_ptr<SSL_CTX> context;
        Use use;
        CertificateText text;
    };
    using Loaded = std::shared_ptr<const One>;
    /// An unusable certificate is null, so that positions match the caller's list.
    std::vector<Loaded> all;
    /// Lowercase names, which may start with a wildcard, each with a source that has it.
    std::map<std::pair<std::string_view, std::string_view>, Loaded> names;

    static Result<Loaded> load(const CertificateText& text);

    void replace(
        std::size_t first, std::span<const Loaded> removed, std::span<const Loaded> added
    ) {
        for (const Loaded& one : removed) {
            for (std::size_t i = 0; one && i < one->use.names.size(); ++i) {
                names.erase({one->use.names[i], one->use.source});
            }
        }
        for (const Loaded& one : added) {
            for (std::size_t i = 0; one && i < one->use.names.size(); ++i) {
                names.try_emplace({one->use.names[i], one->use.source}, one);
            }
        }
        const auto at = all.begin() + static_cast<std::ptrdiff_t>(first);
        all.insert(all.erase(at, at + std::ssize(removed)), added.begin(), added.end());
    }

    /// Returns null if no certificate matches.
    Loaded find(std::string_view host, WallTime now) const {
        std::string name = lower_case(host);
        Loaded best;
        std::tuple<bool, bool, std::int64_t> best_rank;
        const auto look = [&](bool is_exact) {
            for (auto at = names.lower_bound({name, ""});
                 at != names.end() && at->first.first == name;
                 ++at) {
                const One& one = *at->second;
                const std::tuple rank{is_valid(one, now), is_exact, one.use.not_after.unix_ns};
                if (best == nullptr || rank > best_rank) {
                    best = at->second;
                    best_rank = rank;
                }
            }
        };
        look(true);
        if (const std::size_t dot = name.find('.'); dot != std::string::npos) {
            name.replace(0, dot, 1, '*');
            look(false);
        }
        return best;
    }
    Loaded default_certificate(WallTime now) const {
        Loaded first;
        for (const Loaded& one : all) {
            if (one && is_valid(*one, now)) {
                return one;
            }
            if (!first) {
                first = one;
            }
        }
        return first;
    }
    static bool is_valid(const One& one, WallTime now) {
        return one.use.not_before.unix_ns <= now.unix_ns &&
               now.unix_ns <= one.use.not_after.unix_ns;
    }
};

namespace {

using ContextHandle = crypto::OpensslPtr<SSL_CTX>;

/// A client that offers only other protocols than HTTP gets an alert, so that it does not
/// misinterpret the response (RFC 7301 3.2).
int choose_protocol(
    SSL* /*ssl*/,
    const unsigned char** out,
    unsigned char* out_size,
    const unsigned char* in,
    unsigned int in_size,
    void* /*argument*/
) {
    static constexpr unsigned char kProtocols[] =
        "\x02"
        "h2"
        "\x08"
        "http/1.1"
        "\x08"
        "http/1.0";
    unsigned char* chosen = nullptr;
    const int result =
        SSL_select_next_proto(&chosen, out_size, kProtocols, sizeof kProtocols - 1, in, in_size);
    *out = chosen;
    return result == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

ContextHandle make_context() {
    ContextHandle out(SSL_CTX_new(TLS_server_method()));
    NL_ASSERT(out != nullptr);
    SSL_CTX_set_min_proto_version(out.get(), TLS1_2_VERSION);
    SSL_CTX_set_options(
        out.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_CIPHER_SERVER_PREFERENCE
    );
    // Idle connections give their buffers back.
    SSL_CTX_set_mode(out.get(), SSL_MODE_RELEASE_BUFFERS);
    // This saves a system call for the header of each record.
    SSL_CTX_set_read_ahead(out.get(), 1);
    // Forward secrecy and authenticated encryption only; TLS 1.3 has nothing else.
    SSL_CTX_set_cipher_list(out.get(), "ECDHE+AESGCM+AES128:ECDHE+AESGCM:ECDHE+CHACHA20");
    // AES-128 is first, as in browsers: it is faster, and as strong as the key exchange.
    SSL_CTX_set_ciphersuites(
        out.get(), "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
    );
    constexpr std::string_view kSessions = "nomad-lite proxy";
    SSL_CTX_set_session_id_context(
        out.get(),
        reinterpret_cast<const unsigned char*>(kSessions.data()),
        static_cast<unsigned>(kSessions.size())
    );
    SSL_CTX_set_alpn_select_cb(out.get(), &choose_protocol, nullptr);
    return out;
}

}  // namespace

Certificates::Certificates() : first_(make_context()), set_(std::make_unique<Set>()) {
    // What SSL_CTX_set_tlsext_servername_callback expands to, without its old-style cast.
    SSL_CTX_callback_ctrl(
        first_.get(),
        SSL_CTRL_SET_TLSEXT_SERVERNAME_CB,
        reinterpret_cast<void (*)()>(&Certificates::choose)
    );
    SSL_CTX_ctrl(first_.get(), SSL_CTRL_SET_TLSEXT_SERVERNAME_ARG, 0, this);
    Challenges::watch_hellos(first_.get());
}

Certificates::~Certificates() = default;

Result<Certificates::Set::Loaded> Certificates::Set::load(const CertificateText& text) {
    NL_TRY(const auto info, io::read_certificate(text.certificate));
    One one{make_context(), {text.source, info.dns_names, info.not_before, info.not_after}, text};
    if (!io::peer::use_identity(one.context.get(), text.certificate, text.key)) {
        return fail(
            ErrorCode::InvalidArgument,
            "its private key is not unencrypted PEM, or belongs to another certificate"
        );
    }
    if (one.use.names.empty() && !info.common_name.empty()) {
        one.use.names.push_back(info.common_name);
    }
    for (std::string& name : one.use.names) {
        name = lower_case(name);
    }
    return std::make_shared<const One>(std::move(one));
}

std::vector<std::string> Certificates::replace(
    const std::vector<CertificateText>& texts, std::size_t kept_before, std::size_t kept_after
) {
    // Only this method writes, so it can read without the lock.
    NL_ASSERT(kept_before + kept_after <= set_->all.size());
    const std::vector<Set::Loaded> removed(
        set_->all.begin() + static_cast<std::ptrdiff_t>(kept_before),
        set_->all.end() - static_cast<std::ptrdiff_t>(kept_after)
    );
    // Parsing takes about a millisecond per certificate, so unchanged ones are reused.
    std::map<std::string_view, Set::Loaded> reusable;
    for (const Set::Loaded& one : removed) {
        if (one) {
            reusable.emplace(one->use.source, one);
        }
    }
    std::vector<std::string> problems;
    std::vector<Set::Loaded> added;
    for (const CertificateText& text : texts) {
        const auto found = reusable.find(text.source);
        const auto loaded = found != reusable.end() && found->second->text == text
                                ? found->second
                                : Set::load(text);
        if (!loaded) {
            problems.push_back(fmt::format(
                "ignoring the certificate from {}: {}", text.source, loaded.error().message
            ));
        }
        added.push_back(loaded.value_or(nullptr));
    }
    const std::lock_guard lock(mutex_);
    set_->replace(kept_before, removed, added);
    return problems;
}

io::peer::SslHandle Certificates::for_connection() {
    io::peer::SslHandle ssl(SSL_new(first_.get()));
    if (ssl) {
        SSL_set_accept_state(ssl.get());
    }
    return ssl;
}

int Certificates::choose(SSL* ssl, int* alert, void* self) {
    const auto* certificates = static_cast<const Certificates*>(self);
    if (certificates->challenges_.handle_challenge_handshake(ssl)) {
        return SSL_TLSEXT_ERR_OK;
    }
    const char* name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
    const WallTime now = io::wall_now();
    std::unique_lock lock(certificates->mutex_);
    const Set& set = *certificates->set_;
    const Set::Loaded found = name != nullptr ? set.find(name, now) : set.default_certificate(now);
    lock.unlock();
    // Another site's certificate would only make the client warn of an attack.
    if (found == nullptr || SSL_set_SSL_CTX(ssl, found->context.get()) == nullptr) {
        *alert = SSL_AD_UNRECOGNIZED_NAME;
        return SSL_TLSEXT_ERR_ALERT_FATAL;
    }
    return SSL_TLSEXT_ERR_OK;
}

bool Certificates::has_name(std::string_view host) const {
    const std::lock_guard lock(mutex_);
    return set_->find(host, io::wall_now()) != nullptr;
}

std::vector<Certificates::Use> Certificates::in_use(std::size_t first, std::size_t count) const {
    const std::lock_guard lock(mutex_);
    std::vector<Use> out;
    for (std::size_t i = first; i < set_->all.size() && i - first < count; ++i) {
        if (const Set::Loaded& one = set_->all[i]) {
            out.push_back(one->use);
        }
    }
    return out;
}

}  // namespace nl::balancer
