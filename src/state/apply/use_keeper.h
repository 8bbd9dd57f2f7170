#pragma once
// Keeps the sums of state/uses.h while what they are of comes and goes: by commands that are
// applied, and by a state that is loaded. One object serves one command. Internal to state.

#include "state/containers/heap.h"
#include "state/tables.h"

#include <map>
#include <string>

namespace nl::state {

class UseKeeper {
public:
    UseKeeper(Heap& heap, Tables& tables) : heap_(heap), tables_(tables) {}

    /// A live allocation begins (1) or ends (-1) to hold what it has.
    void alloc(const AllocView& alloc, int sign);
    /// A job's groups count as demand for devices (1) or no longer do (-1), if it is alive.
    void job(const model::Job& job, int sign);
    /// The namespace's variables or volumes take so much more.
    void storage(const std::string& ns, const HeldStorage& more) {
        of_namespace(ns).storage.add(more);
    }
    /// Stores what was summed up. Nothing may be changed by this object afterwards.
    void flush();

private:
    void device(const Uuid& node, std::uint64_t device, std::int64_t percent);
    NamespaceUse& of_namespace(const std::string& name);

    Heap& heap_;
    Tables& tables_;
    std::map<std::string, NamespaceUse, std::less<>> namespaces_;
    /// The one used last, as most commands are about one.
    std::pair<const std::string, NamespaceUse>* last_{nullptr};
    std::map<std::string, DeviceDemand, std::less<>> demands_;
};

}  // namespace nl::state
