#include "server/verdicts/template_waits.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::server::verdicts {
namespace {

struct TemplateWaitHint {
    std::string_view cause;
    std::string_view help;
    std::string_view action;
};

/// A type of template dependency. In `noun`, {} is replaced by its name.
struct Awaitable {
    /// The prefix that client/templates writes.
    std::string_view call;
    std::string_view noun;
    /// The description to use if the node reports no error.
    std::string_view state;
    TemplateWaitHint hint;
};

// clang-format off
constexpr TemplateWaitHint kCreateVariable{"secret-missing", "Create it with \"nomad-lite var put {argument} KEY=VALUE\", or correct its path in the template.", "variables"};
constexpr TemplateWaitHint kCreateVariables{"secret-missing", "Create one with \"nomad-lite var put {argument}/NAME KEY=VALUE\", or correct the path in the template.", "variables"};
constexpr TemplateWaitHint kCreateKey{"key-missing", "Create it with \"nomad-lite var put -namespace=default consul/kv/{argument} value=VALUE\", or correct its name in the template.", "alloc"};
constexpr TemplateWaitHint kCreateKeys{"key-missing", "Create one with \"nomad-lite var put -namespace=default consul/kv/{argument}/NAME value=VALUE\", or correct the path in the template.", "alloc"};
constexpr TemplateWaitHint kCreateSecret{"secret-missing", "Create it in Vault or correct its path, and let the job's role read it.", "alloc"};
constexpr TemplateWaitHint kAllowInVault{"secret-missing", "Correct the path, and check that the node can reach Vault and that the job's role may use the path.", "alloc"};
constexpr TemplateWaitHint kProvideFile{"file-missing", "Create a readable file at that path, or correct the path in the template.", "alloc"};
constexpr TemplateWaitHint kReachServers{"no-answer", "Check that the node can reach the servers and that the cluster has a leader.", "alloc"};
constexpr TemplateWaitHint kAllowByPolicy{"permission-denied", "Grant the job read access with a policy (nomad-lite acl policy apply -job). Without one, it can read only its own variables, at nomad/jobs/{parent}.", "variables"};
constexpr TemplateWaitHint kCorrectTemplate{"template-waits", "Correct the query in the template.", "alloc"};

constexpr std::string_view kNotKnownYet = "is not known yet";

constexpr Awaitable kAwaitables[] = {
    {"nomad.var.block(", "the variable {}", "does not exist", kCreateVariable},
    {"nomad.var.get(", "the variable {}", kNotKnownYet, kReachServers},
    {"nomad.var.list(", "the list of variables below {}", "is empty", kCreateVariables},
    {"nomad.service(", "the service {}", kNotKnownYet, kReachServers},
    {"nomad.services", "the list of services", kNotKnownYet, kReachServers},
    {"kv.block(", "the key {}", "does not exist", kCreateKey},
    {"kv.get(", "the key {}", kNotKnownYet, kReachServers},
    {"kv.list(", "the list of keys below {}", "is empty", kCreateKeys},
    {"health.service(", "the service {}", kNotKnownYet, kReachServers},
    {"catalog.services", "the list of services", kNotKnownYet, kReachServers},
    {"catalog.node(", "the node {}", kNotKnownYet, kReachServers},
    {"catalog.nodes", "the list of nodes", kNotKnownYet, kReachServers},
    {"catalog.", "the catalog", kNotKnownYet, kReachServers},
    {"vault.read(", "the secret {} in Vault", kNotKnownYet, kCreateSecret},
    {"vault.list(", "the list of secrets below {} in Vault", kNotKnownYet, kAllowInVault},
    {"vault.write(", "the response from Vault at {}", kNotKnownYet, kAllowInVault},
    {"vault.pki(", "the certificate from {} in Vault", kNotKnownYet, kAllowInVault},
    {"file(", "the file {}", "has not been read yet", kProvideFile},
};
// clang-format on

const Awaitable* awaitable_at(std::string_view text) {
    const auto* found = std::ranges::find_if(kAwaitables, [&](const Awaitable& one) {
        return text.starts_with(one.call);
    });
    return found == std::end(kAwaitables) ? nullptr : found;
}

/// Returns the length of the list's first entry. Names and errors may contain commas.
std::size_t awaited_length(std::string_view list) {
    std::size_t end = list.find(", ");
    while (end != list.npos && awaitable_at(list.substr(end + 2)) == nullptr &&
           !(list.substr(end).starts_with(", and ") && list.ends_with(" more"))) {
        end = list.find(", ", end + 2);
    }
    return std::min(end, list.size());
}

/// `entry` is "call(name)" or "call(name): error".
Evidence describe_template_dependency(
    Awaitable sort, std::string_view entry, std::string_view own_ns, const state::Snapshot* state
) {
    const std::size_t open = std::min(entry.find('('), entry.size() - 1);
    const std::size_t told = entry.find("): ");
    const std::string_view error = told == entry.npos ? "" : entry.substr(told + 3);
    std::string_view name = entry.substr(0, told).substr(open + 1);
    name.remove_suffix(told == entry.npos && name.ends_with(')') ? 1 : 0);
    std::string_view ns = own_ns;
    if (const std::size_t at = name.rfind('@'); at != name.npos && entry.starts_with("nomad.var")) {
        ns = name.substr(at + 1, name.find('.', at) - at - 1);
        name = name.substr(0, at);
    }
    // A node reports the same while its request has no answer. Creating the variable would
    // overwrite it.
    if (entry.starts_with("nomad.var.block(") && state != nullptr &&
        state->variable(ns, name) != nullptr) {
        sort.state = "has not reached the node yet";
        sort.hint = kReachServers;
    }
    const bool is_vault = entry.starts_with("vault.");
    Evidence out;
    out.what = fmt::format(
        "{}{} {}{}",
        fmt::format(fmt::runtime(sort.noun), fmt::format("\"{}\"", name)),
        ns == own_ns ? "" : fmt::format(" in namespace \"{}\"", ns),
        error.empty() ? sort.state : "cannot be read: ",
        error
    );
    const TemplateWaitHint& hint = error.empty() || is_vault                ? sort.hint
                                   : error.starts_with("Permission denied") ? kAllowByPolicy
                                                                            : kCorrectTemplate;
    out.hint = {std::string(hint.cause), std::string(hint.help), hint.action};
    name.remove_suffix(name.ends_with('/') ? 1 : 0);
    const bool needs_flag = entry.starts_with("nomad.var") && ns != "default";
    out.hint.argument = (needs_flag ? "-namespace=" + quote_hint_argument(ns) + " " : "") +
                        quote_hint_argument(name);
    return out;
}

}  // namespace

bool reword_template_wait(Evidence& evidence, std::string_view ns, const state::Snapshot* state) {
    constexpr std::string_view kMissing = "Missing: ";
    const std::string message = evidence.what;
    const std::size_t begin = message.find(kMissing);
    std::string_view list =
        begin == message.npos ? "" : std::string_view(message).substr(begin + kMissing.size());
    if (awaitable_at(list) == nullptr) {
        return false;
    }
    evidence.what = message.substr(0, begin) + "a template is waiting: ";
    for (bool is_first = true; const Awaitable* sort = awaitable_at(list); is_first = false) {
        const std::size_t length = awaited_length(list);
        Evidence one = describe_template_dependency(*sort, list.substr(0, length), ns, state);
        evidence.what += (is_first ? "" : "; ") + one.what;
        if (is_first) {
            evidence.hint = std::move(one.hint);
        }
        list.remove_prefix(std::min(length + 2, list.size()));
    }
    evidence.what += list.empty() ? "" : fmt::format("; {}", list);
    return true;
}

}  // namespace nl::server::verdicts
