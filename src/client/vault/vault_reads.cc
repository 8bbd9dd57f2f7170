#include "client/vault/vault_reads.h"

#include "base/backoff.h"
#include "base/percent_encoding.h"
#include "expr/template/template_functions.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace nl::client {
namespace {

using expr::Dyn;
using expr::DynList;

/// The delay before reissuing a certificate that was already close to expiry when issued.
constexpr Duration kExpiringCertificateRetry = minutes(1);
/// The largest file that may hold a certificate.
constexpr std::uint64_t kMaxKeptBytes = 1U << 20;

std::string trimmed(const std::string& path) {
    constexpr std::string_view kAround = " \t\n/";
    const std::size_t from = path.find_first_not_of(kAround);
    return from == std::string::npos ? ""
                                     : path.substr(from, path.find_last_not_of(kAround) + 1 - from);
}

/// "key=value" to JSON; a value may hold further "=".
Dyn fields_of(const VaultReads::Parameters& parameters) {
    std::map<std::string, Dyn, std::less<>> out;
    for (const std::string& one : parameters) {
        const std::size_t equals = one.find('=');
        if (equals != std::string::npos) {
            out.insert_or_assign(one.substr(0, equals), Dyn(one.substr(equals + 1)));
        }
    }
    return expr::make_map(std::move(out));
}

}  // namespace

VaultReads::VaultReads(
    std::shared_ptr<const model::Allocation> alloc, std::string task, const model::Vault& spec
)
    : alloc_(std::move(alloc)),
      task_(std::move(task)),
      cluster_(spec.cluster.empty() ? "default" : spec.cluster),
      namespace_(spec.namespace_) {}

std::string VaultReads::title(const Query& query) {
    // Never the parameters: they may be secret.
    const char* verb = query.kind == Kind::List          ? "list"
                       : query.kind == Kind::Certificate ? "pki"
                       : query.parameters.empty()        ? "read"
                                                         : "write";
    return fmt::format("vault.{}({})", verb, query.path);
}

std::pair<std::string, const VaultReads::Item*> VaultReads::secret(
    RunnerContext& c, const std::string& path, const Parameters& parameters
) {
    Query query;
    query.kind = Kind::Secret;
    query.path = path;
    query.parameters = parameters;
    return want(c, std::move(query));
}

std::pair<std::string, const VaultReads::Item*> VaultReads::list(
    RunnerContext& c, const std::string& path
) {
    Query query;
    query.kind = Kind::List;
    query.path = path;
    return want(c, std::move(query));
}

std::pair<std::string, const VaultReads::Item*> VaultReads::certificate(
    RunnerContext& c, const std::string& path, const Parameters& parameters, const std::string& kept
) {
    Query query;
    query.kind = Kind::Certificate;
    query.path = path;
    query.parameters = parameters;
    query.kept = kept;
    query.step = kept.empty() ? Step::Data : Step::File;
    return want(c, std::move(query));
}

std::pair<std::string, const VaultReads::Item*> VaultReads::want(RunnerContext& c, Query query) {
    if (const std::size_t mark = query.path.find('?'); mark != std::string::npos) {
        query.query = query.path.substr(mark + 1);
        query.path.resize(mark);
    }
    query.path = trimmed(query.path);
    std::string key = fmt::format(
        "vault\n{}\n{}?{}\n{}\n{}",
        static_cast<int>(query.kind),
        query.path,
        query.query,
        query.kept,
        fmt::join(query.parameters, "\n")
    );
    const auto [at, fresh] = queries_.try_emplace(key);
    if (fresh) {
        at->second = std::move(query);
        ask(c, at->second);
    }
    return {std::move(key), &at->second.item};
}

const VaultReads::Mount* VaultReads::mount_of(const std::string& path) const {
    const auto at = std::ranges::find_if(mounts_, [&](const Mount& mount) {
        return (path + "/").starts_with(mount.path);
    });
    return at == mounts_.end() ? nullptr : &*at;
}

void VaultReads::ask(RunnerContext& c, Query& query) {
    query.due = Instant::max();
    if (token_.empty() || query.asked) {
        return;
    }
    switch (query.step) {
        case Step::File:
            query.asked = c.tickets.issue(alloc_->id);
            c.out.files.push_back(
                {*query.asked,
                 env::ReadTaskFile{
                     .alloc = alloc_->id,
                     .task = task_,
                     .path = query.kept,
                     .max_bytes = kMaxKeptBytes
                 }}
            );
            return;
        case Step::Mount:
            if (mount_of(query.path) == nullptr) {
                call(
                    c, query, "GET", "sys/internal/ui/mounts/" + percent_encode(query.path, "/"), ""
                );
                return;
            }
            query.step = Step::Data;
            [[fallthrough]];
        case Step::Data:
            request_data(c, query);
            return;
        case Step::Lease:
            call(
                c,
                query,
                "PUT",
                "sys/leases/renew",
                expr::to_json(
                    expr::make_map(
                        {{"lease_id", Dyn(query.lease.id)},
                         {"increment", Dyn(query.lease.length.ns / seconds(1).ns)}}
                    ),
                    false,
                    false
                )
            );
            return;
    }
}

void VaultReads::request_data(RunnerContext& c, Query& query) {
    const Mount* mount = mount_of(query.path);
    const bool kv2 = mount != nullptr && mount->kv2 && query.kind != Kind::Certificate;
    const bool lists = query.kind == Kind::List;
    const std::string path =
        kv2 ? kv2_path(query.path, mount->path, lists ? "metadata" : "data") : query.path;
    if (query.kind == Kind::Certificate || !query.parameters.empty()) {
        Dyn fields = fields_of(query.parameters);
        if (kv2) {
            fields = expr::make_map({{"data", std::move(fields)}});
        }
        call(c, query, "PUT", percent_encode(path, "/"), expr::to_json(fields, false, false));
        return;
    }
    std::string target = percent_encode(path, "/");
    if (lists) {
        target += "?list=true";
    } else if (!query.query.empty()) {
        target += "?" + query.query;
    }
    call(c, query, "GET", std::move(target), "");
}

void VaultReads::call(
    RunnerContext& c, Query& query, std::string method, std::string path, std::string body
) {
    query.asked = c.tickets.issue(alloc_->id);
    c.out.vault.push_back(
        {.ticket = *query.asked,
         .cluster = cluster_,
         .method = std::move(method),
         .path = std::move(path),
         .namespace_ = namespace_,
         .token = token_,
         .body = std::move(body)}
    );
}

void VaultReads::use_token(RunnerContext& c, const std::string& token) {
    if (token == token_ || token.empty()) {
        return;
    }
    token_ = token;
    for (auto& [key, query] : queries_) {
        // Do not repeat writes that have no lease. Certificates also outlive the token.
        const bool once = query.item.known && query.lease.id.empty() &&
                          (!query.parameters.empty() || query.kind == Kind::Certificate);
        if (once) {
            continue;
        }
        query.tries = 0;
        query.step = query.step == Step::Lease ? Step::Data : query.step;
        ask(c, query);
    }
}

bool VaultReads::on_vault(RunnerContext& c, const VaultDone& done) {
    const auto at = std::ranges::find_if(queries_, [&](const auto& entry) {
        return entry.second.asked == std::optional(done.ticket);
    });
    if (at == queries_.end()) {
        return false;
    }
    Query& query = at->second;
    query.asked.reset();
    const VaultResponse response = parse_vault_response(cluster_, done, {token_});
    switch (query.step) {
        case Step::Mount:
            if (response.verdict == VaultOutcome::Away) {
                failed(c, query, response.why);
            } else {
                handle_mount(c, query, response);
            }
            break;
        case Step::Data:
            handle_data(c, at->first, query, response);
            break;
        case Step::Lease:
            handle_lease(c, query, response);
            break;
        case Step::File:
            break;
    }
    return true;
}

void VaultReads::handle_mount(RunnerContext& c, Query& query, const VaultResponse& response) {
    // Without permission to read the mount, use the path as written.
    const Dyn data = dyn_field(response.body, "data");
    const Dyn path = dyn_field(data, "path");
    const Dyn version = dyn_field(dyn_field(data, "options"), "version");
    if (response.verdict == VaultOutcome::Good && path.as_string() != nullptr) {
        mounts_.push_back({*path.as_string(), version.text() == "2"});
    }
    query.step = Step::Data;
    ask(c, query);
}

void VaultReads::handle_data(
    RunnerContext& c, const std::string& key, Query& query, const VaultResponse& response
) {
    if (query.kind == Kind::List && response.verdict == VaultOutcome::Missing) {
        query.lease = {};
        learned(c, key, query, Dyn(DynList{}));
        return;
    }
    if (response.verdict == VaultOutcome::Missing) {
        failed(c, query, "no secret exists at this path");
        return;
    }
    if (response.verdict != VaultOutcome::Good) {
        failed(c, query, response.why);
        return;
    }
    query.lease = read_vault_lease(response.body, c.now.wall, c.rng);
    if (query.kind == Kind::List) {
        const Dyn keys = dyn_field(dyn_field(response.body, "data"), "keys");
        DynList names = keys.as_list() != nullptr ? *keys.as_list() : DynList{};
        std::ranges::sort(names, {}, [](const Dyn& name) { return name.text(); });
        learned(c, key, query, Dyn(std::move(names)));
        return;
    }
    if (query.kind == Kind::Certificate) {
        auto found =
            read_vault_certificate(concatenate_data_strings(response.body), c.now.wall, c.rng);
        if (!found) {
            failed(c, query, "Vault's response does not contain a certificate and private key");
            return;
        }
        query.lease = {};
        query.lease.refresh_after = found->good_for.value_or(kExpiringCertificateRetry);
        learned(c, key, query, std::move(found->value));
        return;
    }
    learned(c, key, query, make_vault_secret(response.body));
}

void VaultReads::learned(RunnerContext& c, const std::string& key, Query& query, expr::Dyn value) {
    query.item = {.known = true, .value = std::move(value), .error = ""};
    query.tries = 0;
    error_.clear();
    changed_.push_back(key);
    const bool written = query.kind == Kind::Secret && !query.parameters.empty();
    if (!query.lease.refresh_after) {
        if (written) {
            // The result has no expiry, so there is no reason to repeat the write.
            return;
        }
        query.lease.refresh_after = most_of(c.settings.vault.default_lease, c.rng);
    }
    query.step = query.lease.renewable ? Step::Lease : Step::Data;
    query.due = c.now.instant + std::max(*query.lease.refresh_after, milliseconds(100));
}

void VaultReads::handle_lease(RunnerContext& c, Query& query, const VaultResponse& response) {
    if (response.verdict == VaultOutcome::Away) {
        query.due = c.now.instant + c.settings.vault.backoff_max;
        // Its lease may run out meanwhile; then there is a new secret to read.
        query.step =
            query.lease.length < c.settings.vault.backoff_max * 3 ? Step::Data : Step::Lease;
        return;
    }
    const Duration given = dyn_seconds(response.body, "lease_duration");
    if (response.verdict != VaultOutcome::Good || given.ns <= 0) {
        query.step = Step::Data;
        ask(c, query);
        return;
    }
    // A shortened lease means that the secret is approaching its maximum TTL.
    const bool last = given < query.lease.length / 3 * 2;
    query.step = last ? Step::Data : Step::Lease;
    query.due = c.now.instant + (last ? most_of(given, c.rng) : given / 3 * 2);
}

void VaultReads::failed(RunnerContext& c, Query& query, std::string why) {
    query.item.error = std::move(why);
    const VaultSettings& how = c.settings.vault;
    Duration wait = Backoff{how.backoff, how.backoff_max}.at(query.tries++);
    if (!query.item.known && how.attempts > 0 && query.tries >= how.attempts) {
        // A task that is waiting to start fails, but a running task keeps retrying.
        error_ = fmt::format("{}: {}", title(query), query.item.error);
        wait = how.backoff_max;
    }
    query.due = c.now.instant + wait;
}

bool VaultReads::on_files(RunnerContext& c, const env::FileDone& done) {
    const auto at = std::ranges::find_if(queries_, [&](const auto& entry) {
        return entry.second.asked == std::optional(done.ticket);
    });
    if (at == queries_.end()) {
        return false;
    }
    Query& query = at->second;
    query.asked.reset();
    query.step = Step::Data;
    auto found = done.result ? read_vault_certificate(done.data, c.now.wall, c.rng) : std::nullopt;
    if (found && found->good_for) {
        query.lease.refresh_after = found->good_for;
        learned(c, at->first, query, std::move(found->value));
    } else {
        ask(c, query);
    }
    return true;
}

void VaultReads::tick(RunnerContext& c) {
    for (auto& [key, query] : queries_) {
        if (query.due <= c.now.instant) {
            ask(c, query);
        }
    }
}

Instant VaultReads::deadline() const {
    Instant at = Instant::max();
    for (const auto& [key, query] : queries_) {
        at = std::min(at, query.due);
    }
    return at;
}

}  // namespace nl::client
