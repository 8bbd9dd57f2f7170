#pragma once
// The base class of all drivers, which provides the name and event delivery. Most drivers derive
// from SupervisedDriver (processes/) for host processes, or OciDriver (oci/) for containers.

#include "client/driver.h"
#include "drivers/event_sink.h"

#include <string>
#include <utility>

namespace nl::drivers {

class DriverBase : public client::Driver {
public:
    std::string_view name() const final { return name_; }
    /// Reports the driver as healthy by default.
    void fingerprint(Ticket ticket) override;
    /// Reports the result of `usage` immediately.
    void stats(const client::TaskId& id, Ticket ticket) override;
    /// Stops the threads that use the supervisor. Called before the supervisor client is destroyed.
    virtual void close() {}
    /// Applies client::Effects::item_weight_scale. Only the driver of items has a use for it.
    virtual void scale_item_weights(std::int64_t /*scale*/) {}

protected:
    DriverBase(std::string name, EventSink sink) : name_(std::move(name)), sink_(std::move(sink)) {}

    /// Returns a detected and healthy fingerprint with `attributes` and driver.<name>.
    model::DriverInfo healthy(StringMap attributes = {}) const;
    static model::DriverInfo undetected(std::string why);

    /// These methods send events to the node and are thread-safe.
    void tell(client::DriverEvent event) const { sink_(std::move(event)); }
    void report_fingerprint(Ticket ticket, model::DriverInfo info) const;
    void report_done(const client::TaskId& id, Ticket ticket, Result<void> result = {}) const;
    /// Reports an unrecoverable start failure.
    void reject_start(const client::TaskId& id, Ticket ticket, Error why) const;

private:
    std::string name_;
    EventSink sink_;
};

}  // namespace nl::drivers
