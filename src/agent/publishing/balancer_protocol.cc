#include "agent/publishing/balancer_protocol.h"

#include "base/check.h"

#include <map>
#include <utility>

namespace nl::agent {

EncodedTable encode_table(const routing::Table& table) {
    EncodedTable out;
    // The host names of a service share their options, which may contain a whole page.
    std::map<const routing::Options*, std::size_t> numbers;
    for (const routing::Entry& entry : table.entries()) {
        routing::Route route = entry.route;
        if (entry.options) {
            const auto [number, is_new] = numbers.emplace(entry.options.get(), numbers.size() + 1);
            if (is_new) {
                out.options.push_back(*entry.options);
            }
            route.options = number->second;
        }
        out.routes.push_back(
            {routing::write_tag(route),
             entry.owner.namespace_,
             entry.owner.service,
             entry.targets,
             entry.other_versions,
             entry.job,
             entry.version}
        );
    }
    return out;
}

std::shared_ptr<const routing::Table> decode_table(const EncodedTable& table) {
    std::vector<std::shared_ptr<const routing::Options>> options{nullptr};
    for (const routing::Options& one : table.options) {
        options.push_back(std::make_shared<const routing::Options>(one));
    }
    std::vector<routing::Entry> entries;
    for (const EncodedRoute& one : table.routes) {
        auto route = routing::read_tag(one.tag).value_or(std::nullopt);
        if (route && route->options < options.size()) {
            const std::size_t number = std::exchange(route->options, 0);
            entries.push_back(
                {std::move(*route),
                 {one.namespace_, one.service},
                 one.targets,
                 one.other_versions,
                 one.job,
                 one.version,
                 options[number]}
            );
        }
    }
    for (const routing::ClosedJob& job : table.closed) {
        routing::close_sites(job, entries);
    }
    std::vector<routing::Route> wanted;
    for (const std::string& tag : table.wanted) {
        if (auto route = routing::read_tag(tag).value_or(std::nullopt)) {
            wanted.push_back(std::move(*route));
        }
    }
    return std::make_shared<const routing::Table>(std::move(entries), wanted);
}

void apply_certificate_update(
    std::optional<CertificateSet>& current, const CertificateSet& update
) {
    CertificateSet& set = current ? *current : current.emplace();
    auto& all = set.certificates;
    NL_ASSERT(update.kept_before + update.kept_after <= all.size());
    const auto gap = all.erase(all.begin() + update.kept_before, all.end() - update.kept_after);
    all.insert(gap, update.certificates.begin(), update.certificates.end());
    set.thumbprint = update.thumbprint;
    set.digests = update.digests;
}

std::vector<EncodedMetric> encode_metrics(const api::Metrics& metrics) {
    std::vector<EncodedMetric> out;
    const auto add = [&](const auto& metric, std::vector<double> values) {
        out.push_back({metric.name, metric.labels.map(), std::move(values)});
    };
    for (const api::Gauge& one : metrics.gauges) {
        add(one, {one.value});
    }
    for (const api::Counter& one : metrics.counters) {
        add(one, {static_cast<double>(one.count), one.sum});
    }
    for (const api::Sample& one : metrics.samples) {
        add(one, {static_cast<double>(one.count), one.sum, one.sum_of_squares, one.min, one.max});
        for (const api::Quantile& quantile : one.quantiles) {
            out.back().values.push_back(quantile.part);
            out.back().values.push_back(quantile.value);
        }
    }
    return out;
}

void decode_metric(const EncodedMetric& metric, api::Metrics& out) {
    constexpr std::size_t kSampleValues = 5;
    const std::vector<double>& v = metric.values;
    if (v.size() == 1) {
        out.gauges.push_back({metric.name, metric.labels, v[0]});
    } else if (v.size() == 2) {
        out.counters.push_back({metric.name, metric.labels, static_cast<std::uint64_t>(v[0]), v[1]}
        );
    } else if (v.size() >= kSampleValues) {
        out.samples.push_back(
            {metric.name, metric.labels, static_cast<std::uint64_t>(v[0]), v[1], v[2], v[3], v[4]}
        );
        for (std::size_t i = kSampleValues; i + 1 < v.size(); i += 2) {
            out.samples.back().quantiles.push_back({v[i], v[i + 1]});
        }
    }
}

}  // namespace nl::agent
