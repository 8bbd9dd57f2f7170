#pragma once
// Compares the versions of a job.

#include "cli/context.h"

namespace nl::cli {

/// Scaling, stopping and reverting also create versions. They are equal in this form.
inline Value::Map release_content(Doc version) {
    Value::Map out = version.map();
    for (const char* field :
         {"Version",
          "VersionTag",
          "Stable",
          "Stop",
          "Status",
          "StatusDescription",
          "SubmitTime",
          "CreateIndex",
          "ModifyIndex",
          "JobModifyIndex",
          "NomadTokenID"}) {
        out.erase(field);
    }
    Value::List groups;
    for (const Doc group : version["TaskGroups"].list()) {
        Value::Map fields = group.map();
        fields.erase("Count");
        fields.erase("Scaling");
        groups.emplace_back(std::move(fields));
    }
    out["TaskGroups"] = std::move(groups);
    return out;
}

}  // namespace nl::cli
