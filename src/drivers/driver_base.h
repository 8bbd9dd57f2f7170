#pragma once
// What every driver of a node has: a name, and the way its answers go. Most stand on one of two
// further classes: SupervisedDriver (processes/) for a process of the node, OciDriver (oci/) for a
// command in a container.

#include "client/driver.h"
#include "drivers/event_sink.h"

#include <string>
#include <utility>

namespace nl::drivers {

class DriverBase : public client::Driver {
public:
    std::string_view name() const final { return name_; }
    /// Healthy on every node.
    void fingerprint(Ticket ticket) override;
    /// What `usage` says, at once.
    void stats(const client::TaskId& id, Ticket ticket) override;
    /// Ends the threads that use the supervisor: called before its client goes.
    virtual void close() {}

protected:
    DriverBase(std::string name, EventSink sink) : name_(std::move(name)), sink_(std::move(sink)) {}

    /// Detected and healthy, with these attributes and driver.<name>.
    model::DriverInfo healthy(StringMap attributes = {}) const;
    static model::DriverInfo undetected(std::string why);

    /// These may be called from any thread.
    void tell(client::DriverEvent event) const { sink_(std::move(event)); }
    void tell_fingerprint(Ticket ticket, model::DriverInfo info) const;
    void tell_done(const client::TaskId& id, Ticket ticket, Result<void> result = {}) const;
    /// A start that no restart can help.
    void refuse_start(const client::TaskId& id, Ticket ticket, Error why) const;

private:
    std::string name_;
    EventSink sink_;
};

}  // namespace nl::drivers
