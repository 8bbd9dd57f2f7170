#include "cli/deploy/address.h"

#include "acme/names.h"
#include "cli/deploy/url_probe.h"
#include "cli/requests/wait.h"
#include "expr/capture_adapter.h"

#include <algorithm>
#include <set>

namespace nl::cli {
namespace {

constexpr Duration kCertificateTimeout = seconds(60);
/// Time allowed for a new certificate to reach publishing nodes that cannot be probed.
constexpr Duration kCertificatePropagationDelay = seconds(1);
constexpr Duration kReplacedDrainTimeout = seconds(10);

struct PublishedEndpoint {
    bool is_published{};
    /// The host name; empty matches any host.
    std::string host;
    std::string path;
    /// The published service, or else the first service with a port.
    std::string service;
};

PublishedEndpoint published_endpoint(Doc job) {
    PublishedEndpoint out;
    for (const Doc service : services_of_job(job)) {
        if (out.service.empty() && !service["PortLabel"].text().empty()) {
            out.service = service["Name"].text();
        }
        for (const Value& item : service["Publish"].list()) {
            const Doc publish(item);
            for (const Value& host : publish["Hosts"].list()) {
                if (!Doc(host).text().contains('*')) {
                    return {
                        true, Doc(host).text(), publish["Path"].text_or("/"), service["Name"].text()
                    };
                }
            }
            if (!out.is_published && publish["Port"].integer() == 0) {
                out = {true, "", publish["Path"].text_or("/"), service["Name"].text()};
            }
        }
    }
    return out;
}

Result<Value> publishing_of(Api& api, const std::string& host) {
    return api.find_if_allowed({"services", "publishing"}, {{"name", host}});
}

bool is_certified(const Context& context, Doc publishing) {
    return parse_rfc3339(publishing["Names"].at(0)["NotAfter"].text()).value_or(WallTime{}) >
           context.env().now();
}

bool is_private_address(std::string_view host) {
    return expr::contains_match(
        host, R"(^(10|192\.168|172\.(1[6-9]|2\d|3[01])|100\.(6[4-9]|[7-9]\d|1[01]\d|12[0-7]))\.)"
    );
}

/// Behind one-to-one NAT, returns the node's public address instead of its private one.
std::string visitor_address(Api& api, Doc instance) {
    std::string own = instance["Address"].text();
    const Value node = is_private_address(own)
                           ? api.get_for_display({"node", instance["NodeID"].text()})
                           : Value();
    if (Doc(node)["Attributes"]["unique.network.ip-address"].text() != own) {
        return own;
    }
    for (const auto& [name, value] : Doc(node)["Attributes"].map()) {
        if (name.starts_with("unique.platform.") && !Doc(value).text().empty() &&
            (name.ends_with(".public-ipv4") || name.contains(".external-ip"))) {
            return Doc(value).text();
        }
    }
    const std::string advertised =
        expr::first_capture(Doc(node)["HTTPAddr"].text(), R"(^([\w.-]+):\d+$)");
    return advertised.empty() || is_private_address(advertised) ||
                   expr::contains_match(advertised, R"(^(127\.|0\.|localhost))")
               ? own
               : advertised;
}

bool is_in_maintenance(Doc job) {
    return std::ranges::any_of(services_of_job(job), [](Doc service) {
        return std::ranges::any_of(service["Publish"].list(), [](Doc publish) {
            return !publish["Maintenance"].text().empty();
        });
    });
}

/// Returns the address of an instance of the job's current version; empty if there is none.
Result<std::string> instance_address(
    const Context& context, Api& api, Doc job, const std::string& service, bool waits
) {
    const std::string id = job["ID"].text();
    std::string address;
    const WaitOptions options{.timeout = waits ? kReplacedDrainTimeout : Duration{}};
    for (Wait wait(context.env(), &api, options); wait.next_round();) {
        NL_TRY(const Value allocs, api.find_if_allowed({"job", id, "allocations"}));
        NL_TRY(const Value services, api.find_if_allowed({"job", id, "services"}));
        address.clear();
        bool has_others = false;
        for (const Value& item : Doc(services).list()) {
            const Doc one(item);
            const bool is_new = std::ranges::any_of(Doc(allocs).list(), [&](Doc alloc) {
                return alloc["ID"].text() == one["AllocID"].text() &&
                       alloc["DesiredStatus"].text() == "run" &&
                       alloc["JobVersion"].integer() == job["Version"].integer();
            });
            has_others = has_others || !is_new;
            if (is_new && address.empty() && one["ServiceName"].text() == service) {
                const std::string host = visitor_address(api, one);
                address = fmt::format(
                    "http://{}:{}/",
                    host.contains(':') ? "[" + host + "]" : host,
                    one["Port"].integer()
                );
            }
        }
        if (!has_others && !address.empty()) {
            break;
        }
    }
    return address;
}

/// Waits for the certificate of `host` and reports the outcome. Returns true if it was issued.
Result<bool> await_certificate(
    const Context& context, Api& api, const std::string& host, bool should_announce
) {
    std::string told;
    for (Wait wait(
             context.env(),
             &api,
             {.subject = "the certificate's order", .timeout = kCertificateTimeout}
         );
         wait.next_round();) {
        NL_TRY(const Value publishing, publishing_of(api, host));
        const Doc name = Doc(publishing)["Names"].at(0);
        if (is_certified(context, publishing)) {
            if (should_announce && !name["Authority"].text().empty()) {
                print_progress(
                    context,
                    fmt::format(
                        "{}: certificate from {} after {:.0f} s, valid until {}.",
                        host,
                        name["Authority"].text(),
                        wait.elapsed().seconds(),
                        format_day_and_month(
                            parse_rfc3339(name["NotAfter"].text()).value_or(WallTime{})
                        )
                    )
                );
            }
            return true;
        }
        if (!acme::can_be_ordered(host)) {
            return false;
        }
        if (!publishing.is_null() && !Doc(publishing)["Certificates"].flag()) {
            print_progress(
                context,
                "automatic certificates are not enabled; to enable them, run: nomad-lite operator "
                "publishing apply"
            );
            return false;
        }
        if (const std::string problem = last_lines(name["Problem"].text(), 3);
            !problem.empty() && problem != told) {
            print_progress(context, told = problem);
        }
    }
    print_progress(
        context,
        fmt::format("{} has no certificate yet. More: nomad-lite operator publishing status", host)
    );
    return false;
}

std::string published_address(
    const PublishedEndpoint& place, bool is_secure, const Value::List& ports
) {
    const bool is_usual =
        ports.empty() || std::ranges::count(ports, Value(is_secure ? 443 : 80)) > 0;
    return fmt::format(
        "{}://{}{}{}",
        is_secure ? "https" : "http",
        place.host,
        is_usual ? "" : ":" + Doc(ports.front()).integer_text(),
        place.path
    );
}

}  // namespace

std::vector<Doc> services_of_job(Doc job) {
    std::vector<Doc> services;
    for (const Value& group : job["TaskGroups"].list()) {
        services.insert(
            services.end(),
            Doc(group)["Services"].list().begin(),
            Doc(group)["Services"].list().end()
        );
        for (const Value& task : Doc(group)["Tasks"].list()) {
            services.insert(
                services.end(),
                Doc(task)["Services"].list().begin(),
                Doc(task)["Services"].list().end()
            );
        }
    }
    return services;
}

std::vector<std::string> published_hosts(Doc job) {
    std::vector<std::string> out;
    for (const Doc service : services_of_job(job)) {
        for (const Doc publish : service["Publish"].list()) {
            for (const Doc host : publish["Hosts"].list()) {
                out.push_back(host.text());
            }
        }
    }
    return out;
}

Result<std::string> publishing_domain(Api& api) {
    NL_TRY(const Value publishing, api.find_if_allowed({"services", "publishing"}));
    return Doc(publishing)["Domain"].text();
}

Result<std::vector<std::int64_t>> balancer_ports(Api& api) {
    NL_TRY(const Value ports, api.find_if_allowed({"services", "published"}));
    std::vector<std::int64_t> out;
    for (const char* protocol : {"HTTP", "HTTPS"}) {
        for (const Doc port : Doc(ports)[protocol].list()) {
            out.push_back(port.integer());
        }
    }
    return out;
}

bool has_certificate(const Context& context, Api& api, Doc job) {
    const std::string host = published_endpoint(job).host;
    return !host.empty() && is_certified(context, for_display(publishing_of(api, host)));
}

Result<std::string> current_address(const Context& context, Api& api, Doc job) {
    const PublishedEndpoint place = published_endpoint(job);
    if (!place.host.empty()) {
        NL_TRY(const Value ports, api.find_if_allowed({"services", "published"}));
        const Value::List& https = Doc(ports)["HTTPS"].list();
        if (!https.empty() && has_certificate(context, api, job)) {
            return published_address(place, true, https);
        }
        if (const Value::List& http = Doc(ports)["HTTP"].list(); !http.empty()) {
            return published_address(place, false, http);
        }
    }
    if (place.service.empty()) {
        return "";
    }
    return instance_address(context, api, job, place.service, false);
}

Result<void> print_deployed_address(
    const Context& context, Api& api, const JobFile& file, Doc job, bool had_certificate, bool waits
) {
    const PublishedEndpoint place = published_endpoint(job);
    const auto is_scaled_away = [](Doc group) {
        return group["Count"].integer() == 0 && !group["Services"].list().empty();
    };
    if (place.service.empty() || std::ranges::any_of(job["TaskGroups"].list(), is_scaled_away)) {
        return {};
    }
    NL_TRY(std::string address, instance_address(context, api, job, place.service, waits));
    const std::string until_then = address.empty() ? "" : " Until then: " + address;
    NL_TRY(const Value ports, api.find_if_allowed({"services", "published"}));
    const Value::List& http = Doc(ports)["HTTP"].list();
    const Value::List& https = Doc(ports)["HTTPS"].list();
    bool is_secure = !https.empty() && had_certificate;
    if (waits && !https.empty() && !place.host.empty()) {
        NL_TRY(is_secure, await_certificate(context, api, place.host, !had_certificate));
    }
    std::string published;
    if (http.empty() && https.empty()) {
        print_progress(
            context,
            "no node publishes services: add client { publish { http = \"0.0.0.0:80\" https = "
            "\"0.0.0.0:443\" } } to a node's configuration." +
                until_then
        );
    } else if (place.host.empty()) {
        print_progress(
            context,
            fmt::format(
                "{} has no host name: add one to publish {{ hosts }} in {}.{}",
                job["ID"].text(),
                file.location_of("publish"),
                until_then
            )
        );
    } else if (is_secure) {
        published = published_address(place, true, https);
        for (const std::string& host : published_hosts(job)) {
            if (waits && host != place.host && !host.contains('*')) {
                NL_TRY_VOID(await_certificate(
                    context,
                    api,
                    host,
                    !had_certificate ||
                        !is_certified(context, for_display(publishing_of(api, host)))
                ));
            }
        }
    } else if (!http.empty()) {
        published = published_address(place, false, http);
    }
    NL_TRY(
        const Value maintenance,
        waits && !published.empty() ? api.find_if_allowed({"maintenance", "job", job["ID"].text()})
                                    : Value()
    );
    if (Doc(maintenance)["Enabled"].flag()) {
        context.ui().warn(fmt::format(
            "The site is closed for maintenance. To open it: {} maintenance off {}",
            context.program(),
            job["ID"].text()
        ));
    } else if (waits && !published.empty() && !address.empty() && !is_in_maintenance(job)) {
        NL_TRY(const bool is_confirmed, await_published_url(context, api, published));
        if (!is_confirmed && !had_certificate && published.starts_with("https:")) {
            context.env().sleep(kCertificatePropagationDelay);
        }
    }
    address = published.empty() ? address : published;
    if (!address.empty()) {
        context.ui().line(address);
    }
    return {};
}

}  // namespace nl::cli
