#include "cli/requests/stored_login.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "crypto/hash.h"
#include "io/files.h"

#include <algorithm>

namespace nl::cli {
namespace {

constexpr std::string_view kUserInvitationPrefix = "user1.";
constexpr const char* kLoginFile = "/login.json";
constexpr Duration kServerDiscoveryInterval = minutes(10);

std::string login_json(const StoredLogin& login, JsonStyle style) {
    return write_json(
        Value::Map{
            {"Addresses", Value::List(login.addresses.begin(), login.addresses.end())},
            {"Token", login.token},
            {"Namespace", login.namespace_},
            {"CACert", login.ca_cert},
            {"ServerName", login.server_name},
            {"Discovers", login.discovers},
            {"Discovered", login.discovered.unix_ns},
        },
        style
    );
}

bool is_visible_ascii(std::string_view text) {
    return !text.empty() && std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

std::optional<StoredLogin> parse_login(std::string_view json) {
    const Value parsed = parse_json(json).value_or(Value());
    const Doc doc(parsed);
    StoredLogin out{
        .addresses = texts(doc["Addresses"].list()),
        .token = doc["Token"].text(),
        .namespace_ = doc["Namespace"].text(),
        .ca_cert = doc["CACert"].text(),
        .server_name = doc["ServerName"].text(),
        .discovers = doc["Discovers"].flag(),
        .discovered = WallTime{doc["Discovered"].integer()}
    };
    const auto is_url = [](const std::string& text) {
        return is_visible_ascii(text) &&
               (text.starts_with("https://") || text.starts_with("http://"));
    };
    if (out.addresses.empty() || out.addresses.size() > kLoginAddressesMax ||
        !std::ranges::all_of(out.addresses, is_url) || !is_visible_ascii(out.token)) {
        return std::nullopt;
    }
    return out;
}

/// The file is named after its content, so a failed login cannot replace the CA of a working one.
std::string login_ca_path(const Environment& env, const StoredLogin& login) {
    constexpr std::size_t kNameBytes = 8;
    return fmt::format(
        "{}/ca-{}.pem",
        login_directory(env),
        hex_encode(crypto::sha256(login.ca_cert).substr(0, kNameBytes))
    );
}

Result<void> write_login(const Environment& env, const StoredLogin& login) {
    const auto& write = env.write_secret ? env.write_secret : env.write_file;
    return write(login_directory(env) + kLoginFile, login_json(login, JsonStyle::Indented) + "\n");
}

void fill_from_login(const Environment& env, const StoredLogin& login, Connection& to) {
    const auto fill = [](std::string& setting, const std::string& stored) {
        if (setting.empty()) {
            setting = stored;
        }
    };
    if (!login.ca_cert.empty() && to.http.ca_path.empty()) {
        fill(to.http.ca_cert, login_ca_path(env, login));
    }
    fill(to.http.tls_server_name, login.server_name);
    fill(to.api.namespace_, login.namespace_);
    // The token is never sent to an unverified server.
    fill(to.api.token, to.http.tls_skip_verify ? "" : login.token);
}

Result<Value> get_from_server(
    const Environment& env, Connection connection, const std::string& address, const ApiPath& path
) {
    connection.http.address = connection.api.address = address;
    connection.api.region.clear();
    connection.api.namespace_.clear();
    NL_TRY(auto http, env.connect_http(connection.http));
    return Api(std::move(http), connection.api).get(path);
}

/// Moves a server with the newest CA to the front, and returns its description of the cluster, or
/// null. Removed servers may have formed a cluster of their own, but the CA was rotated after their
/// removal.
Value prefer_newest_ca(
    const Environment& env, const Connection& connection, std::vector<std::string>& addresses
) {
    const auto rotations = [](Doc authority) { return authority["Ancestors"].list().size(); };
    Value newest;
    auto best = addresses.begin();
    for (auto at = addresses.begin(); at != addresses.end(); ++at) {
        auto authority = get_from_server(env, connection, *at, {"cluster", "authority"});
        if (authority && (at == addresses.begin() || rotations(*authority) > rotations(newest))) {
            newest = std::move(*authority);
            best = at;
        }
    }
    std::rotate(addresses.begin(), best, addresses.end());
    return newest;
}

/// Moves the first server that has a leader to the front. If none has one, a server that responds
/// is preferred, because it can explain the problem. Returns true if the login changed.
bool select_login_server(const Environment& env, Connection connection, StoredLogin& login) {
    connection.api.token.clear();
    std::vector<std::string>& addresses = login.addresses;
    auto best = addresses.begin();
    for (auto at = addresses.begin(); addresses.size() > 1 && at != addresses.end(); ++at) {
        const auto leader = get_from_server(env, connection, *at, {"status", "leader"});
        if (leader || leader.error().code == ErrorCode::Internal ||
            leader.error().code == ErrorCode::Aborted) {
            best = at;
        }
        if (leader && !Doc(*leader).text().empty()) {
            break;
        }
    }
    const bool has_moved = best != addresses.begin();
    std::rotate(addresses.begin(), best, addresses.end());
    if (!login.discovers ||
        (!has_moved && login.discovered > env.now() - kServerDiscoveryInterval)) {
        return has_moved;
    }
    const auto authority = prefer_newest_ca(env, connection, addresses);
    std::vector<std::string> current = server_urls(authority);
    if (current.empty()) {
        return has_moved || !authority.is_null();
    }
    std::erase(current, addresses.front());
    current.insert(current.begin(), addresses.front());
    addresses = std::move(current);
    login.discovered = env.now();
    return true;
}

}  // namespace

std::string encode_user_invitation(const StoredLogin& login) {
    return std::string(kUserInvitationPrefix) +
           base64url_encode(login_json(login, JsonStyle::Compact));
}

Result<StoredLogin> decode_user_invitation(std::string_view invitation) {
    // Accept the whole command too, because that is what people copy.
    const std::string_view word = strings::split(strings::trim(invitation), " ").back();
    if (word.starts_with(kUserInvitationPrefix)) {
        if (auto login =
                parse_login(base64url_decode(word.substr(kUserInvitationPrefix.size())).value_or("")
                )) {
            return std::move(*login);
        }
    }
    return failure(
        "the invitation is incomplete or invalid: copy the entire line that `nomad-lite user "
        "invite` printed"
    );
}

std::vector<std::string> server_urls(Doc authority) {
    std::vector<std::string> out;
    for (const Doc server : authority["Servers"].list()) {
        // One place is reserved for the address that is in use.
        if (const std::string address = server["HTTPAddress"].text();
            is_visible_ascii(address) && out.size() + 1 < kLoginAddressesMax) {
            out.push_back("https://" + address);
        }
    }
    return out;
}

std::string login_directory(const Environment& env) {
    if (const std::string base = env.variable("XDG_CONFIG_HOME").value_or("");
        base.starts_with('/')) {
        return base + "/nomad-lite";
    }
    const std::string home = env.variable("HOME").value_or("");
    return home.empty() ? "" : home + "/.config/nomad-lite";
}

Result<Value> store_login(const Environment& env, StoredLogin login, Connection base) {
    if (login_directory(env).empty()) {
        return failure("there is no directory for the login: set HOME or XDG_CONFIG_HOME");
    }
    NL_TRY_VOID(io::make_directories(login_directory(env), 0700));
    if (!login.ca_cert.empty()) {
        NL_TRY_VOID(io::write_file_atomic(login_ca_path(env, login), login.ca_cert));
    }
    Connection connection;
    connection.http.client_cert = std::move(base.http.client_cert);
    connection.http.client_key = std::move(base.http.client_key);
    fill_from_login(env, login, connection);
    select_login_server(env, connection, login);
    NL_TRY(
        Value token,
        get_from_server(env, connection, login.addresses.front(), {"acl", "token", "self"})
    );
    NL_TRY_VOID(write_login(env, login));
    return token;
}

Result<bool> remove_login(const Environment& env) {
    const std::string directory = login_directory(env);
    if (directory.empty() || !env.file_exists(directory + kLoginFile)) {
        return false;
    }
    NL_TRY_VOID(io::remove_file(directory + kLoginFile));
    return true;
}

bool use_stored_login(const Environment& env, Connection& to) {
    const std::string directory = login_directory(env);
    if (directory.empty() || !env.file_exists(directory + kLoginFile)) {
        return false;
    }
    auto login = parse_login(env.read_file(directory + kLoginFile).value_or(""));
    if (!login) {
        env.err(fmt::format(
            "Warning: {}{} is unreadable or damaged; log in again.\n", directory, kLoginFile
        ));
        return false;
    }
    if (!to.http.address.empty() && std::ranges::count(login->addresses, to.http.address) == 0) {
        return false;
    }
    fill_from_login(env, *login, to);
    if (to.http.address.empty()) {
        if (select_login_server(env, to, *login) && !to.http.tls_skip_verify) {
            // This only speeds up the next command, so a read-only directory is not an error.
            static_cast<void>(write_login(env, *login));
        }
        to.http.address = login->addresses.front();
    }
    return true;
}

}  // namespace nl::cli
