#include "base/fault_injection.h"

#include "base/check.h"

#include <string>

namespace nl {
namespace {

struct InjectedFault {
    std::string point;
    std::string text;
    std::string_view kind;
};

constinit InjectedFault* injected_fault = nullptr;

}  // namespace

Result<void> inject_fault(std::string_view specification) {
    static InjectedFault fault;
    injected_fault = nullptr;
    if (specification.empty()) {
        return {};
    }
    for (const std::string_view kind : {":assert:", ":bounds:", ":crash:"}) {
        if (const std::size_t at = specification.find(kind); at != std::string_view::npos) {
            fault = {
                .point = std::string(specification.substr(0, at)),
                .text = std::string(specification.substr(at + kind.size())),
                .kind = kind
            };
            injected_fault = &fault;
            return {};
        }
    }
    return fail(
        ErrorCode::InvalidArgument,
        "invalid fault \"{}\": write POINT:KIND:TEXT, where KIND is assert, bounds or crash",
        specification
    );
}

void fault_point(std::string_view point, std::string_view subject) {
    const InjectedFault* fault = injected_fault;
    if (fault == nullptr || fault->point != point || !subject.contains(fault->text)) {
        return;
    }
    if (fault->kind == ":crash:") {
        __builtin_trap();
    }
    if (fault->kind == ":bounds:") {
        static_cast<void>(subject[subject.size()]);
        return;
    }
    assertion_failed("injected fault", __FILE__, __LINE__);
}

}  // namespace nl
