#pragma once
// The batch queue's three gRPC services on a BatchQueueHandler. Only for the .cc files of io/grpc.

#include "base/strong.h"
#include "io/grpc/batch_queue_types.h"

#include <grpcpp/impl/service_type.h>

#include <functional>
#include <memory>
#include <vector>

namespace nl::io {

/// `handler` may be null: then only RaftService is there.
std::vector<std::unique_ptr<::grpc::Service>> make_batch_queue_services(
    batch_queue::BatchQueueHandler* handler, std::function<Term()> current_term
);

}  // namespace nl::io
