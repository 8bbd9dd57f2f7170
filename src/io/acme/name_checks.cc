// Resolves a name and checks the challenge response at its addresses.
#include "base/strings.h"
#include "crypto/openssl_ptr.h"
#include "dns/message.h"
#include "io/acme/calls.h"
#include "io/acme/transfer.h"
#include "io/clock.h"
#include "io/dns/forwarder.h"
#include "io/entropy.h"
#include "io/unique_fd.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <memory>
#include <set>

namespace nl::io {
namespace {

constexpr Duration kCheckTimeout = seconds(4);
constexpr Duration kResolverTimeout = seconds(2);
constexpr int kResolverRounds = 2;
constexpr int kCheckStopPollMs = 100;
constexpr std::size_t kCheckedAddressesMax = 16;
constexpr std::size_t kCheckedBodyBytesMax = 256;

using FoundAddresses = std::unique_ptr<addrinfo, decltype(&freeaddrinfo)>;

/// A non-blocking socket whose operations wait until `deadline`.
class CheckSocket {
public:
    CheckSocket(
        const std::string& host,
        const std::string& port,
        int type,
        Duration timeout,
        const std::atomic<bool>& stopping
    )
        : deadline_(now() + timeout), stopping_(&stopping) {
        addrinfo wanted{};
        wanted.ai_socktype = type;
        addrinfo* first = nullptr;
        if (::getaddrinfo(host.c_str(), port.c_str(), &wanted, &first) != 0) {
            return;
        }
        const FoundAddresses found(first, freeaddrinfo);
        fd_.reset(::socket(first->ai_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
        is_open_ = fd_ && (::connect(fd_.get(), first->ai_addr, first->ai_addrlen) == 0 ||
                           errno == EINPROGRESS);
    }

    int fd() const { return fd_.get(); }
    /// Returns false on error or timeout.
    bool wait(short events) const {
        pollfd ready{.fd = fd_.get(), .events = events, .revents = 0};
        while (is_open_ && !*stopping_ && now() < deadline_) {
            if (::poll(&ready, 1, kCheckStopPollMs) > 0) {
                return (ready.revents & POLLERR) == 0;
            }
        }
        return false;
    }

private:
    UniqueFd fd_;
    bool is_open_{false};
    Instant deadline_;
    const std::atomic<bool>* stopping_;
};

/// Returns the data of each record, or an empty list if the name does not exist.
Result<std::vector<Bytes>> query_resolvers(
    const std::vector<std::string>& resolvers,
    const std::string& name,
    dns::Type type,
    const std::atomic<bool>& stopping
) {
    if (dns::name_bytes(name).empty()) {
        return fail(ErrorCode::InvalidArgument, "the DNS name is too long");
    }
    std::string query = dns::make_query(name, type);
    std::string answer(dns::kMaxMessage, '\0');
    for (std::size_t i = 0; i < resolvers.size() * kResolverRounds; ++i) {
        const std::string_view at = resolvers[i % resolvers.size()];
        const std::string host(strings::trim(at.substr(0, at.rfind(':')), "[]"));
        const std::string port(at.substr(at.rfind(':') + 1));
        const CheckSocket socket(host, port, SOCK_DGRAM, kResolverTimeout, stopping);
        dns::set_message_id(query, static_cast<std::uint16_t>(random_seed()));
        if (!socket.wait(POLLOUT) || ::send(socket.fd(), query.data(), query.size(), 0) < 0 ||
            !socket.wait(POLLIN)) {
            continue;
        }
        const ssize_t size = ::recv(socket.fd(), answer.data(), answer.size(), 0);
        const BytesView got(answer.data(), static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
        if (dns::answers(got, query) && (dns::answer_code(got) == dns::Code::NoError ||
                                         dns::answer_code(got) == dns::Code::NXDomain)) {
            std::vector<Bytes> out;
            for (const auto& [ttl, data] : dns::read_records(got, type)) {
                out.emplace_back(data);
            }
            return out;
        }
    }
    return fail(ErrorCode::Unavailable, "no DNS resolver responded");
}

std::string numeric_text(int family, const void* bytes) {
    std::array<char, INET6_ADDRSTRLEN> text{};
    ::inet_ntop(family, bytes, text.data(), text.size());
    return text.data();
}

Result<std::set<std::string>> addresses_by_machine(const std::string& name) {
    addrinfo wanted{};
    wanted.ai_socktype = SOCK_STREAM;
    addrinfo* first = nullptr;
    const int failed = ::getaddrinfo(name.c_str(), nullptr, &wanted, &first);
    std::set<std::string> out;
    if (failed == EAI_NONAME || failed == EAI_NODATA) {
        return out;
    }
    if (failed != 0) {
        return fail(ErrorCode::Unavailable, "{}", ::gai_strerror(failed));
    }
    const FoundAddresses found(first, freeaddrinfo);
    for (const addrinfo* one = first; one != nullptr; one = one->ai_next) {
        std::array<char, NI_MAXHOST> text{};
        if (::getnameinfo(
                one->ai_addr, one->ai_addrlen, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST
            ) == 0) {
            out.insert(text.data());
        }
    }
    return out;
}

Result<std::set<std::string>> addresses_of(
    const acme::NameCheck& check, const std::atomic<bool>& stopping
) {
    if (check.resolvers.empty()) {
        return addresses_by_machine(check.name);
    }
    std::set<std::string> out;
    for (const dns::Type type : {dns::Type::A, dns::Type::AAAA}) {
        const bool is_short = type == dns::Type::A;
        NL_TRY(const auto records, query_resolvers(check.resolvers, check.name, type, stopping));
        for (const Bytes& data : records) {
            if (data.size() == (is_short ? sizeof(in_addr) : sizeof(in6_addr))) {
                out.insert(numeric_text(is_short ? AF_INET : AF_INET6, data.data()));
            }
        }
    }
    return out;
}

bool gives_key_authorization(
    const acme::NameCheck& check, const std::string& address, const std::atomic<bool>& stopping
) {
    AcmeTransfer transfer(
        fmt::format(
            "http://{}:{}/.well-known/acme-challenge/{}",
            address.contains(':') ? "[" + address + "]" : address,
            check.http_port,
            check.token
        ),
        kCheckTimeout,
        stopping,
        CurlProtocols::HttpOrHttps,
        CurlProxy::none()
    );
    transfer.add_header("Host: " + check.name);
    const auto response = transfer.fetch(kCheckedBodyBytesMax);
    return response && response->status == 200 &&
           strings::trim_right(response->body) == check.key_authorization;
}

/// Returns the challenge digest in hexadecimal, or "" if the certificate has none.
std::string challenge_digest_in(const X509* certificate) {
    const crypto::OpensslPtr<ASN1_OBJECT> identifier(OBJ_txt2obj("1.3.6.1.5.5.7.1.31", 1));
    const int at =
        certificate == nullptr ? -1 : X509_get_ext_by_OBJ(certificate, identifier.get(), -1);
    if (at < 0) {
        return {};
    }
    const ASN1_OCTET_STRING* value = X509_EXTENSION_get_data(X509_get_ext(certificate, at));
    const BytesView der(
        reinterpret_cast<const char*>(ASN1_STRING_get0_data(value)),
        static_cast<std::size_t>(ASN1_STRING_length(value))
    );
    // Skip the tag and length of the octet string.
    return hex_encode(der.substr(std::min<std::size_t>(2, der.size())));
}

bool gives_digest(
    const acme::NameCheck& check, const std::string& address, const std::atomic<bool>& stopping
) {
    static constexpr unsigned char kProtocols[] = "\nacme-tls/1";
    const CheckSocket socket(
        address, std::to_string(check.tls_port), SOCK_STREAM, kCheckTimeout, stopping
    );
    const crypto::OpensslPtr<SSL_CTX> context(SSL_CTX_new(TLS_client_method()));
    const crypto::OpensslPtr<SSL> ssl(SSL_new(context.get()));
    if (!ssl || !socket.wait(POLLOUT)) {
        return false;
    }
    std::string name = check.name;
    SSL_set_fd(ssl.get(), socket.fd());
    SSL_ctrl(ssl.get(), SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, name.data());
    SSL_set_alpn_protos(ssl.get(), kProtocols, sizeof kProtocols - 1);
    for (int result = SSL_connect(ssl.get()); result != 1; result = SSL_connect(ssl.get())) {
        const int why = SSL_get_error(ssl.get(), result);
        if ((why != SSL_ERROR_WANT_READ && why != SSL_ERROR_WANT_WRITE) ||
            !socket.wait(why == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT)) {
            ERR_clear_error();
            return false;
        }
    }
    return challenge_digest_in(SSL_get0_peer_certificate(ssl.get())) == check.digest;
}

}  // namespace

bool is_allowed_check_address(const std::string& address, bool may_be_loopback) {
    std::array<std::uint8_t, 16> bytes{};
    const std::string long_form = address.contains(':') ? address : "::ffff:" + address;
    if (::inet_pton(AF_INET6, long_form.c_str(), bytes.data()) != 1) {
        return false;
    }
    const bool begins_with_zeros = std::count(bytes.begin(), bytes.begin() + 10, 0) == 10;
    if (begins_with_zeros && bytes[10] == 0xff && bytes[11] == 0xff) {
        const bool is_link_local = bytes[12] == 169 && bytes[13] == 254;
        // 0.0.0.0 also reaches this machine, and addresses from 224 up are not unicast.
        return !is_link_local && bytes[12] != 0 && bytes[12] < 224 &&
               (bytes[12] != 127 || may_be_loopback);
    }
    if (begins_with_zeros) {
        return may_be_loopback && std::count(bytes.begin(), bytes.end(), 0) == 15 && bytes[15] == 1;
    }
    return bytes[0] != 0xff && (bytes[0] != 0xfe || (bytes[1] & 0xc0U) != 0x80U);
}

acme::CallEnd check_name(const acme::NameCheck& check, const std::atomic<bool>& stopping) {
    const auto addresses = addresses_of(check, stopping);
    if (!addresses) {
        return {.result = std::unexpected(addresses.error())};
    }
    acme::CallEnd out;
    for (const std::string& address : *addresses) {
        if (out.addresses.size() == kCheckedAddressesMax) {
            break;
        }
        const bool is_asked = is_allowed_check_address(address, check.may_be_loopback);
        out.addresses.push_back(
            {address,
             is_asked && check.http_port != 0 && gives_key_authorization(check, address, stopping),
             is_asked && check.tls_port != 0 && gives_digest(check, address, stopping)}
        );
    }
    return out;
}

acme::CallEnd check_record(const acme::RecordCheck& check, const std::atomic<bool>& stopping) {
    std::vector<std::string> resolvers = check.resolvers;
    if (resolvers.empty()) {
        for (const std::string& server : machine_resolvers().servers) {
            resolvers.push_back((server.contains(':') ? "[" + server + "]" : server) + ":53");
        }
    }
    const auto records = query_resolvers(resolvers, check.name, dns::Type::TXT, stopping);
    // The record is one length-prefixed string.
    const Bytes wanted = static_cast<char>(check.value.size()) + check.value;
    if (!records || std::ranges::count(*records, wanted) == 0) {
        return {
            .result = fail(
                ErrorCode::NotFound, "{} does not have the expected TXT record yet", check.name
            )
        };
    }
    return {};
}

}  // namespace nl::io
