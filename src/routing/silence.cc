#include "routing/silence.h"

#include "base/check.h"

namespace nl::routing {
namespace {

constexpr Duration kSilentConnect = milliseconds(500);
/// Linux repeats a lost SYN after one second.
constexpr Duration kSilentStickyConnect = milliseconds(1500);
constexpr Duration kSilentRetransmission = milliseconds(750);
/// How long the newest keepalive probe has to be acknowledged.
constexpr Duration kProbeRoundTrip = milliseconds(250);
constexpr std::uint32_t kProbesBeforeError = 3;
constexpr std::uint32_t kProbesBeforeCut = 10;

bool has_missed_probes(const Silence& silence, std::uint32_t count) {
    return silence.probes >= count &&
           silence.quiet >= kSilenceProbeInterval * std::int64_t{count} + kProbeRoundTrip;
}

/// As has_missed_probes(), but unacknowledged data counts too: it keeps probes from being sent.
bool has_been_unanswered(const Silence& silence, std::uint32_t count) {
    return has_missed_probes(silence, count) ||
           (silence.retransmissions >= 2 &&
            silence.quiet >= kSilenceProbeInterval * std::int64_t{count});
}

}  // namespace

bool is_silent(const Silence& silence, Stake stake) {
    switch (stake) {
        case Stake::None:
            return silence.quiet >= kSilentConnect;
        case Stake::StickySession:
            return silence.quiet >= kSilentStickyConnect;
        case Stake::Repeat:
            // One lost packet proves nothing by itself.
            return (silence.retransmissions >= 1 && silence.quiet >= kSilentRetransmission) ||
                   has_missed_probes(silence, silence.is_suspected ? 1 : 2);
        case Stake::Request:
            return has_been_unanswered(silence, kProbesBeforeError);
        case Stake::Stream:
            return has_been_unanswered(silence, kProbesBeforeCut);
    }
    NL_UNREACHABLE();
}

}  // namespace nl::routing
