// `operator import` copies objects from another cluster to this one, using transfer.cc.

#include "base/check.h"
#include "cli/context.h"
#include "cli/operator/consul_import.h"
#include "cli/operator/transfer.h"
#include "cli/requests/connection.h"
#include "cli/text_file.h"

#include <algorithm>

namespace nl::cli {

namespace {

/// Collapses a multi-line server error so that it fits in a table cell.
std::string in_one_line(std::string_view text) {
    std::string out;
    for (const char c : text) {
        const bool is_space = c == '\n' || c == '\t' || c == ' ';
        if (!is_space) {
            out += c;
        } else if (!out.empty() && out.back() != ' ') {
            out += ' ';
        }
    }
    return out;
}

std::string describe_import_action(const TransferItem& transfer_item, bool apply) {
    switch (transfer_item.step) {
        case TransferItem::Step::Create:
            return apply ? "created" : "would be created";
        case TransferItem::Step::Replace:
            return apply ? "replaced" : "would be replaced";
        case TransferItem::Step::Same:
            return "identical in both clusters";
        case TransferItem::Step::Keep:
            return "differs; left unchanged (use -overwrite to replace it)";
        case TransferItem::Step::Leave:
            return "not copied: " + transfer_item.why;
        case TransferItem::Step::Rejected:
            return "REJECTED: " + in_one_line(transfer_item.why);
    }
    NL_UNREACHABLE();
}

bool is_wanted(const TransferItem& transfer_item, const std::vector<std::string>& only) {
    return only.empty() || std::ranges::any_of(only, [&](const std::string& word) {
               return word == transfer_item.kind ||
                      word == transfer_item.kind + "/" + transfer_item.name;
           });
}

Result<std::unique_ptr<Api>> open_source(const Context& context) {
    const auto setting = [&](std::string_view flag, std::string& value) {
        if (const std::string given = context.text(flag); !given.empty()) {
            value = given;
        }
    };
    const std::string consul = context.text("from-consul");
    // CONSUL_HTTP_ADDR is usually written without a scheme.
    const std::string address = consul.empty()
                                    ? context.text("from")
                                    : (consul.contains("://") ? consul : "http://" + consul);
    Connection connection = connection_of(context, address);
    connection.http.address = address;
    setting("from-ca-cert", connection.http.ca_cert);
    setting("from-client-cert", connection.http.client_cert);
    setting("from-client-key", connection.http.client_key);
    setting("from-tls-server-name", connection.http.tls_server_name);
    // Neither cluster sees the other's token.
    ApiSettings settings{
        .address = connection.http.address,
        .region = context.text("from-region"),
        .namespace_ = {},
        .token = context.env().variable("NOMAD_FROM_TOKEN").value_or(""),
        .basic_auth = {}
    };
    if (!consul.empty()) {
        settings.token = context.env().variable("CONSUL_HTTP_TOKEN").value_or("");
    }
    setting("from-token", settings.token);
    NL_TRY_OR(auto http, context.env().connect_http(connection.http), "Error initializing client");
    return std::make_unique<Api>(std::move(http), std::move(settings), ReadRetries{&context.env()});
}

Result<std::vector<TransferItem>> read_source(const Context& context, Api& to) {
    if (const std::string file = context.text("from-consul-export"); !file.empty()) {
        NL_TRY_OR(const auto json, read_text(context, file), "Error reading {}", file);
        NL_TRY_OR(
            auto keys,
            read_exported_keys(json, to, context.on("overwrite")),
            "Error importing {}",
            file
        );
        return keys;
    }
    NL_TRY(const auto from, open_source(context));
    const Transfer transfer{
        .from = *from,
        .to = to,
        .overwrite = context.on("overwrite"),
        .only = context.flags().list("only")
    };
    const auto read = context.text("from").empty() ? read_consul_items : read_transfer_items;
    NL_TRY_OR(
        auto transfer_items, read(transfer), "Error reading from {}", from->settings().address
    );
    return transfer_items;
}

Result<int> run_import(Context& context) {
    const std::size_t sources =
        context
            .query({{"from", "from"}, {"from-consul", "consul"}, {"from-consul-export", "export"}})
            .size();
    if (sources != 1) {
        return context.usage_error(
            sources == 0 ? "-from is required: the address of the cluster to copy from"
                         : "Specify only one of -from, -from-consul and -from-consul-export"
        );
    }
    NL_TRY(const auto to, context.api());
    const bool apply = context.on("apply");
    NL_TRY(auto transfer_items, read_source(context, *to));
    std::erase_if(transfer_items, [&](const TransferItem& transfer_item) {
        return !is_wanted(transfer_item, context.flags().list("only"));
    });
    std::vector<Row> rows{{"Kind", "Name", apply ? "Result" : "Dry run"}};
    std::size_t to_write = 0;
    std::size_t refused = 0;
    for (TransferItem& transfer_item : transfer_items) {
        const bool writes = transfer_item.step == TransferItem::Step::Create ||
                            transfer_item.step == TransferItem::Step::Replace;
        if (apply && writes) {
            const auto done = transfer_item.kind == kConsulKeyKind
                                  ? write_consul_key(*to, transfer_item)
                                  : write_transfer_item(*to, transfer_item);
            if (!done) {
                transfer_item.step = TransferItem::Step::Rejected;
                transfer_item.why = done.error().message;
            }
        }
        to_write += writes ? 1 : 0;
        refused += transfer_item.step == TransferItem::Step::Rejected ? 1 : 0;
        rows.push_back(
            {transfer_item.kind, transfer_item.name, describe_import_action(transfer_item, apply)}
        );
    }
    if (transfer_items.empty()) {
        context.line("Nothing to copy");
        return 0;
    }
    context.ui().line(table(rows));
    if (!apply && to_write > 0) {
        context.line("\nNothing was written. Use -apply to write these {} objects.", to_write);
    }
    return refused > 0 ? 1 : 0;
}

}  // namespace

void add_operator_import_commands(Registry& registry) {
    registry
        .add(
            "operator import",
            "Copy jobs, policies, variables and more from another cluster",
            run_import
        )
        .usage("[options] -from=<address>")
        .help(
            "Copies quotas, namespaces, node pools, ACL policies and roles, variables and jobs "
            "from a Nomad or\n"
            "nomad-lite cluster to this one. Without -apply, it performs a dry run. Existing "
            "objects are not\n"
            "changed unless you set -overwrite.\n\n"
            "Copied jobs start immediately and also keep running in the source cluster, so use "
            "-only to migrate\n"
            "a few at a time. Finished batch jobs are not copied, and stopped jobs are copied only "
            "if -only\n"
            "names them. ACL tokens are not copied; create new ones.\n\n"
            "To migrate back, swap the addresses.\n\n"
            "With -from-consul or -from-consul-export, it copies Consul's keys into variables "
            "under consul/kv/."
        )
        .example("operator import -from http://10.0.0.5:4646")
        .example("operator import -from http://10.0.0.5:4646 -only job/default/web -apply")
        .example("operator import -from-consul http://127.0.0.1:8500 -apply")
        .text_flag("from", "The address of the cluster to copy from.")
        .text_flag(
            "from-consul",
            "The Consul address to copy keys from. Authenticates with -from-token or "
            "CONSUL_HTTP_TOKEN."
        )
        .text_flag(
            "from-consul-export",
            "A file written by \"consul kv export\" to copy keys from; - is standard input."
        )
        .bool_flag("apply", "Apply the changes instead of performing a dry run.")
        .bool_flag("overwrite", "Replace existing objects that differ.")
        .list_flag(
            "only",
            "Copy only this kind (quota, namespace, node-pool, policy, role, variable, job, key) "
            "or this object, such as job/default/web."
        )
        .text_flag(
            "from-token", "The ACL token for the source cluster. Overrides NOMAD_FROM_TOKEN."
        )
        .text_flag("from-region", "The source region. Defaults to the source agent's region.")
        .text_flag("from-ca-cert", "The source cluster's CA certificate. Defaults to -ca-cert.")
        .text_flag(
            "from-client-cert",
            "The client certificate for the source cluster. Defaults to -client-cert."
        )
        .text_flag(
            "from-client-key",
            "The client's private key for the source cluster. Defaults to -client-key."
        )
        .text_flag(
            "from-tls-server-name", "The name to expect in the source server's certificate."
        );
}

}  // namespace nl::cli
