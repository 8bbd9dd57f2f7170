// setup consul: Consul is not used here, and the command says so instead of configuring something
// that nothing would use.
#include "cli/context.h"

namespace nl::cli {

namespace {

Result<int> setup_consul(Context& context) {
    return failure(
        "{0} does not use Consul: its services and keys are built in, and are found with "
        "`{0} service list` and `{0} var list consul/kv/`, so there is nothing to set up",
        context.program()
    );
}

std::vector<FlagSpec> setup_flags() {
    return {
        bool_flag("destroy", "Take back what was set up."),
        bool_flag("y", "Do not ask."),
        text_flag(
            "jwks-url",
            "Where the keys of workload identities are.",
            "http://localhost:4646/.well-known/jwks.json"
        ),
        text_flag("jwks-ca-file", "The authority of that address."),
    };
}

}  // namespace

void add_setup_commands(Registry& registry) {
    registry.add("setup consul", "Consul is not used here", setup_consul)
        .help(
            "Nomad's command prepares a Consul cluster for workload identities. nomad-lite has its "
            "own service\n"
            "discovery and does not talk to Consul: this prints where to look instead and fails."
        )
        .example("setup consul")
        .flags(setup_flags())
        .family(Family::Local);
}

}  // namespace nl::cli
