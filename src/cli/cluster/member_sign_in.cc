#include "cli/cluster/member_sign_in.h"

#include "cli/requests/connection.h"
#include "cli/requests/local_agent.h"
#include "io/url.h"
#include "model/runs/submitter.h"

namespace nl::cli {

bool is_team_member(const Api& api) {
    const std::string& address = api.settings().address;
    return address.starts_with("unix://") && address.ends_with(model::kMemberSocket);
}

Result<int> show_page_to_member(Context& context, Api& api, const std::string& page) {
    // The session is held by this machine's agent, so the link must lead to it.
    Connection local;
    use_local_agent(context.env(), local);
    NL_TRY_OR(
        const io::Url agent, io::parse_url(local.http.address), "Cannot find this machine's agent"
    );
    const std::string link =
        fmt::format("{}://{}:{}{}", agent.scheme, agent.host, agent.port, page);
    if (!context.on("authenticate")) {
        const std::string advice = fmt::format(
            "To sign in to the web interface as a member of the team, run: {} ui -authenticate",
            context.program()
        );
        if (!context.on("show-url")) {
            return failure("{}", advice);
        }
        context.line("URL for web UI: {}", link);
        context.ui().warn(advice);
        return 0;
    }
    const Result<Value> made = api.put({"submitter", "sign-in"});
    if (!made) {
        return failure("Could not get a sign-in link: {}", made.error().message);
    }
    const Doc grant(*made);
    // A fragment is sent to no server, so the code reaches no log.
    const std::string secret_link = fmt::format("{}#sign-in={}", link, grant["Code"].text());
    if (context.on("show-url")) {
        context.line("URL for web UI: {}", secret_link);
        return 0;
    }
    context.line(
        "Open this link within 10 minutes. It works once, and signs you in as {} for a day:\n\n  "
        "{}\n",
        grant["User"].text(),
        secret_link
    );
    context.line(
        "On a laptop, first forward the port, and leave this command running:\n\n"
        "  ssh -N -L {0}:{1}:{0} {2}@{3}",
        agent.port,
        agent.host,
        grant["User"].text(),
        grant["Hostname"].text()
    );
    if (agent.host != "127.0.0.1" && agent.host != "localhost") {
        context.line("\nThen replace {} in the link with localhost.", agent.host);
    }
    if (agent.scheme == "https") {
        context.line(
            "\nThe browser warns about the certificate until it trusts the cluster's CA, which is "
            "in {}.",
            local.http.ca_cert
        );
    }
    return 0;
}

}  // namespace nl::cli
