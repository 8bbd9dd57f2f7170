// setup consul: Consul is not used here, and the command says so instead of configuring something
// that nothing would use.
#include "cli/commands.h"
#include "cli/context.h"

namespace nl::cli {

namespace {

int setup_consul(Context& context) {
    return context.fail(
        "{0} does not use Consul: services are registered with provider = \"nomad\" and "
        "found with `{0} service list`, so there is nothing to set up",
        context.program()
    );
}

std::vector<FlagSpec> setup_flags() {
    return {
        {.name = "destroy", .kind = FlagKind::Bool, .help = "Take back what was set up."},
        {.name = "y", .kind = FlagKind::Bool, .help = "Do not ask."},
        {.name = "jwks-url",
         .kind = FlagKind::Text,
         .help = "Where the keys of workload identities are.",
         .fallback = "http://localhost:4646/.well-known/jwks.json"},
        {.name = "jwks-ca-file", .kind = FlagKind::Text, .help = "The authority of that address."},
    };
}

}  // namespace

Command setup_consul_command() {
    return {
        .path = "setup consul",
        .usage = "[options]",
        .synopsis = "Consul is not used here",
        .help =
            "Nomad's command prepares a Consul cluster for workload identities. nomad-lite has "
            "its own service\ndiscovery and does not talk to Consul: this prints where to look "
            "instead and fails.\n\nExample:\n\n  $ nomad-lite setup consul",
        .flags = setup_flags(),
        .arguments = {},
        .run = setup_consul,
        .family = Family::Local,
    };
}

}  // namespace nl::cli
