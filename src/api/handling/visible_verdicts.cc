#include "api/handling/visible_verdicts.h"

#include "api/handling/access.h"
#include "api/handling/listing.h"
#include "base/strings.h"
#include "expr/filter_fields.h"
#include "server/verdicts/status_names.h"
#include "server/verdicts/verdict_table.h"
#include "server/verdicts/verdicts.h"
#include "state/queries/job_switches.h"
#include "state/queries/network.h"
#include "wire/json.h"

#include <algorithm>

namespace nl::api {
namespace {

/// Returns true if the health status is also a value of the object's Status field, which takes
/// precedence.
bool is_own_status(std::string_view word, StatusOf noun) {
    switch (noun) {
        case StatusOf::Node:
            return word == server::verdicts::Word::Ready || word == server::verdicts::Word::Down ||
                   word == server::verdicts::Word::Disconnected;
        case StatusOf::Run:
            return word == server::verdicts::Word::Running ||
                   word == server::verdicts::Word::Failed ||
                   word == server::verdicts::Word::Stopped;
        case StatusOf::Job:
            break;
    }
    return word == server::verdicts::Word::Running;
}

/// Returns the length of the first token: a name, a quoted string, or one character.
std::size_t filter_token_length(std::string_view text) {
    const auto is_of_name = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '_' || c == '.';
    };
    if (text.front() != '"' && text.front() != '`') {
        const auto end = std::ranges::find_if_not(text, is_of_name);
        return std::max<std::size_t>(static_cast<std::size_t>(end - text.begin()), 1);
    }
    std::size_t end = 1;
    while (end < text.size() && text[end] != text.front()) {
        end += text[end] == '\\' && text.front() == '"' ? 2U : 1U;
    }
    return std::min(end + 1, text.size());
}

/// `rest` is what follows the name Status.
bool compares_with_verdict(std::string_view rest, StatusOf noun) {
    rest = strings::trim_left(rest);
    if (!rest.starts_with("==") && !rest.starts_with("!=")) {
        return false;
    }
    rest = strings::trim_left(rest.substr(2));
    const std::string_view word =
        rest.empty() ? rest : strings::trim(rest.substr(0, filter_token_length(rest)), "\"`");
    return server::verdicts::is_word(word) && !is_own_status(word, noun);
}

}  // namespace

model::Verdict VisibleVerdicts::of_job(const model::Job& job) {
    return shown(server::job_verdict(context_.state, job, context_.wall, &queue_), job.namespace_);
}

model::Verdict VisibleVerdicts::shown(model::Verdict verdict, std::string_view ns) {
    using policy::Capability;
    if (verdict.until != 0 && (until_.is_zero() || verdict.until < until_.unix_ns)) {
        until_ = WallTime{verdict.until};
    }
    if (!verdict.last_error.empty() &&
        !may(context_, ns, policy::bit(Capability::ReadLogs) | policy::bit(Capability::ReadFs))) {
        verdict.last_error.clear();
    }
    return verdict;
}

void VisibleVerdicts::watch(Look& look, std::string_view ns) const {
    look.keys.clear();
    for (const TableId table :
         {TableId::Jobs,
          TableId::Allocs,
          TableId::Deployments,
          TableId::Evals,
          TableId::Services,
          TableId::PeriodicLaunches,
          TableId::Runs}) {
        look.index = std::max(look.index, waitable_index(context_, table));
        look.keys.push_back(watch_list(table, ns));
    }
    if (state::has_private_network(context_.state)) {
        look.index = std::max(look.index, waitable_index(context_, state::kNetworkChanges));
        look.keys.push_back(state::watch_table(state::kNetworkChanges));
    }
    // Maintenance mode is a variable.
    look.index = std::max(look.index, waitable_index(context_, TableId::Variables));
    look.keys.push_back(watch_list(TableId::Variables, state::kMaintenanceNamespace));
    look.good_until = until_;
}

VerdictFilter::VerdictFilter(std::string_view written, StatusOf noun) {
    while (!written.empty()) {
        const std::string_view token = written.substr(0, filter_token_length(written));
        written.remove_prefix(token.size());
        text += token == "Status" && compares_with_verdict(written, noun) ? "Verdict.Word" : token;
    }
    if (text.contains("Verdict")) {
        const std::vector<std::string> fields = expr::filter_fields(text);
        names_verdict = std::ranges::find(fields, "Verdict") != fields.end();
    }
}

Value with_verdict(Value row, const model::Verdict& verdict) {
    row.as_map()->insert_or_assign("Verdict", wire::to_value(verdict));
    return row;
}

Value filtered_node(const model::Node& node, const VerdictFilter& filter, wire::ValueOptions only) {
    Value row = wire::to_value(node, only);
    // A filter could otherwise test the secret one digit at a time.
    row.as_map()->insert_or_assign("SecretID", "");
    return filter.names_verdict ? with_verdict(std::move(row), server::node_verdict(node)) : row;
}

}  // namespace nl::api
