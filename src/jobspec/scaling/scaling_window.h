#pragma once
// When a scaling policy, or one of its checks, counts: a window that opens and closes by cron
// expressions (`schedule { start, end }`) or stays open for a while (`schedule { start, duration
// }`). Pure values. Source: Nomad Autoscaler's documentation, schedule-based autoscaling.

#include "base/error.h"
#include "base/time.h"
#include "base/value.h"
#include "expr/cron.h"
#include "expr/zone.h"

#include <memory>
#include <optional>

namespace nl::jobspec {

class ScalingWindow {
public:
    /// Reads the block's content. Errors: InvalidArgument, naming the key.
    static Result<ScalingWindow> of(const ValueMap& block, const expr::ZoneSource* zones);

    bool is_open(WallTime at) const;
    /// When it closes, if it is open, else when it opens; nullopt for never.
    std::optional<WallTime> next_change(WallTime after) const;

private:
    explicit ScalingWindow(expr::Cron start) : start_(std::move(start)) {}

    expr::Cron start_;
    /// Absent: the window closes when `duration_` is over.
    std::optional<expr::Cron> end_;
    Duration duration_;
    std::shared_ptr<const expr::Zone> zone_;
};

}  // namespace nl::jobspec
