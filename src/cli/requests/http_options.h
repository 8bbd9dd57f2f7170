#pragma once

#include "cli/requests/http.h"
#include "io/http/client.h"

namespace nl::cli {

inline io::http::ClientOptions client_options(const HttpOptions& options) {
    io::http::ClientOptions out;
    out.address = options.address;
    out.tls.ca_file = options.ca_cert;
    out.tls.ca_path = options.ca_path;
    out.tls.cert_file = options.client_cert;
    out.tls.key_file = options.client_key;
    out.tls.server_name = options.tls_server_name;
    out.tls.skip_verify = options.tls_skip_verify;
    return out;
}

}  // namespace nl::cli
