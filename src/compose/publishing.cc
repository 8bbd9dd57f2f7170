#include "compose/publishing.h"

#include "base/format.h"
#include "base/strings.h"

namespace nl::compose {

std::string image_variables_text(const std::vector<std::string>& variables) {
    if (variables.empty()) {
        return "# Written by `nomad-lite deploy`, which never overwrites your changes.\n";
    }
    std::string out = fmt::format(
        "# Written by `nomad-lite deploy`, which sets `{}` and never overwrites your changes.\n",
        fmt::join(variables, "`, `")
    );
    for (const std::string& name : variables) {
        out += fmt::format("variable \"{}\" {{}}\n", name);
    }
    return out + "\n";
}

void add_web_service(
    HclBody& group,
    const std::string& name,
    const std::string& port,
    const std::vector<std::string>& hosts,
    const std::string& health
) {
    HclBody& service = group.block("service");
    service.set_text("name", name);
    service.set_text("port", port);
    service.set_text("provider", "nomad");
    if (hosts.empty()) {
        // Published services get this delay by default. Without it, the servers warn.
        group.set_text("shutdown_delay", "2s");
        service.comment("publish { hosts = [\"www.example.org\"] }");
    } else {
        service.block("publish").set_list("hosts", hosts);
    }
    HclBody& check = service.block("check");
    check.set_text("type", health.empty() ? "tcp" : "http");
    if (!health.empty()) {
        check.set_text("path", health);
    }
    check.set_text("interval", "2s");
    check.set_text("timeout", "2s");
    if (!hosts.empty() && !health.empty()) {
        // Applications reject other host names, and redirect plain HTTP.
        HclBody& header = check.block("header");
        header.set_list("Host", {strings::replace_all(hosts.front(), "*", "www")});
        header.set_list("X-Forwarded-Proto", {"https"});
    }
}

void set_replacement(HclBody& update, bool overlaps, std::string_view min_healthy_time) {
    if (overlaps) {
        update.set("canary", "1 # the new version must be healthy before the old one stops");
        update.set("auto_promote", "true");
    }
    update.set("auto_revert", "true");
    update.set_text("min_healthy_time", min_healthy_time);
}

void add_spare_instances(HclBody& group) {
    group.block("disconnect")
        .set("spare", "true # starts a second instance within seconds if its machine dies");
}

}  // namespace nl::compose
