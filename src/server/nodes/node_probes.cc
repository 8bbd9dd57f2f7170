#include "server/nodes/node_probes.h"

#include "base/backoff.h"
#include "base/check.h"

#include <algorithm>
#include <utility>

namespace nl::server {
namespace {

/// How often silence is checked for in each interval.
constexpr std::int64_t kChecksPerProbe = 2;
/// A heartbeat within this many intervals of the last one counts as a probe.
constexpr std::int64_t kProbeGapMax = 2;
/// If most watched nodes are quiet and there are this many, the leader is the one that is cut off.
constexpr std::size_t kMassSilenceMin = 3;

}  // namespace

std::vector<Uuid> NodeProbes::watch(const std::set<Uuid>& nodes, Instant now) {
    if (nodes_.empty()) {
        due_ = now;
    }
    // A silent node stays watched, so that its return is noticed.
    std::erase_if(nodes_, [&](const auto& entry) {
        return !nodes.contains(entry.first) && entry.second.phase != Phase::Silent;
    });
    std::erase_if(backoffs_, [&](const auto& entry) {
        return entry.second.until + kSilenceBackoffMax <= now;
    });
    std::vector<Uuid> added;
    for (const Uuid& node : nodes) {
        if (nodes_.try_emplace(node).second) {
            added.push_back(node);
        }
    }
    return added;
}

void NodeProbes::forget(const Uuid& node) {
    nodes_.erase(node);
}

Duration NodeProbes::interval() const {
    return std::max(kProbeIntervalMin, seconds(1) * std::ssize(nodes_) / kProbesPerSecondMax);
}

Duration NodeProbes::heard(const Uuid& node, Instant now) {
    const auto at = nodes_.find(node);
    if (at == nodes_.end()) {
        return {};
    }
    Watch& watch = at->second;
    watch.is_closed = false;
    if (watch.phase == Phase::Silent) {
        returned_.push_back(node);
        watch.phase = Phase::Unproven;
    } else if (watch.heard != Instant{} && now - watch.heard <= interval() * kProbeGapMax) {
        watch.phase = Phase::Probing;
    }
    watch.heard = now;
    return interval();
}

void NodeProbes::closed(const Uuid& node) {
    if (const auto at = nodes_.find(node);
        at != nodes_.end() && at->second.phase != Phase::Silent) {
        at->second = {};
        at->second.is_closed = true;
        // A machine that shuts down may soon be unable to show that probes reach it.
        machines_due_ = {};
    }
}

std::vector<Uuid> NodeProbes::take_silent(std::size_t ready_nodes, Instant now) {
    if (nodes_.empty() || now < due_) {
        return {};
    }
    const bool has_stalled = now - due_ > interval() * kProbeGapMax;
    due_ = now + interval() / kChecksPerProbe;
    std::size_t quiet = 0;
    std::vector<Uuid> silent;
    for (auto& [node, watch] : nodes_) {
        if (watch.phase == Phase::Probing && has_stalled) {
            // A node sends its next probe only when the leader has acknowledged the last one.
            watch.heard = now;
        }
        const Duration gap = now - watch.heard;
        quiet += watch.phase != Phase::Unproven && gap > interval() * kProbeGapMax ? 1U : 0U;
        if (watch.phase == Phase::Probing && gap >= interval() * kProbesMissedMax &&
            !is_backing_off(node, now, gap)) {
            silent.push_back(node);
        }
    }
    NL_ASSERT(silent.size() <= quiet);
    const bool is_mass_silence =
        quiet * 2 > ready_nodes || (quiet >= kMassSilenceMin && quiet * 2 > nodes_.size());
    if (is_mass_silence && !silent.empty()) {
        // The quiet nodes return one by one, and the last must not count as a single failure.
        for (auto& [node, watch] : nodes_) {
            if (watch.phase == Phase::Probing) {
                watch.phase = Phase::Unproven;
            }
        }
        return {};
    }
    for (const Uuid& node : silent) {
        mark_silent(node, now);
    }
    return silent;
}

std::vector<Uuid> NodeProbes::take_machines_to_probe(Instant now) {
    std::vector<Uuid> out;
    if (now < machines_due_) {
        return out;
    }
    for (const auto& [node, watch] : nodes_) {
        if (watch.is_closed && watch.phase == Phase::Unproven) {
            out.push_back(node);
        }
    }
    machines_due_ = now + interval() / (out.empty() ? kChecksPerProbe : 1);
    return out;
}

void NodeProbes::machine_is_reachable(const Uuid& node) {
    if (const auto at = nodes_.find(node); at != nodes_.end()) {
        at->second.is_machine_reachable = true;
    }
}

bool NodeProbes::is_backing_off(const Uuid& node, Instant now, Duration silence) const {
    const auto backoff = backoffs_.find(node);
    return backoff != backoffs_.end() && now < backoff->second.until &&
           (silence < interval() * kProbesMissedInBackoffMax || backoff->second.is_exception_used);
}

bool NodeProbes::is_flapping(const Uuid& node) const {
    const auto backoff = backoffs_.find(node);
    return backoff != backoffs_.end() && backoff->second.pause > kSilenceBackoffMin;
}

void NodeProbes::machine_shuts_down(const Uuid& node) {
    Watch& watch = nodes_.at(node);
    NL_ASSERT(watch.is_closed);
    watch.phase = Phase::Silent;
}

bool NodeProbes::machine_is_silent(const Uuid& node, Instant now) {
    const auto at = nodes_.find(node);
    if (at == nodes_.end() || at->second.phase != Phase::Unproven ||
        !at->second.is_machine_reachable || is_backing_off(node, now)) {
        return false;
    }
    mark_silent(node, now);
    return true;
}

void NodeProbes::mark_silent(const Uuid& node, Instant now) {
    nodes_.at(node).phase = Phase::Silent;
    Backoff& backoff = backoffs_[node];
    if (backoff.until + kSilenceBackoffMax <= now) {
        backoff = {};
    }
    backoff.is_exception_used = now < backoff.until;
    // The first silence causes no pause: its spares may be cancelled just before the machine dies.
    backoff.until = now + backoff.pause;
    backoff.pause = nl::Backoff{kSilenceBackoffMin, kSilenceBackoffMax}.after(backoff.pause);
}

std::vector<Uuid> NodeProbes::take_returned() {
    return std::exchange(returned_, {});
}

bool NodeProbes::is_responsive(const Uuid& node) const {
    const auto at = nodes_.find(node);
    return at != nodes_.end() && at->second.phase == Phase::Probing;
}

bool NodeProbes::is_silent(const Uuid& node) const {
    const auto at = nodes_.find(node);
    return at != nodes_.end() && at->second.phase == Phase::Silent;
}

}  // namespace nl::server
